/**
 * Backend tensorboard: event files, which TensorBoard shows while they grow.
 *
 * In: what a run has. Out: a directory for its metrics, and below it one each for its nodes, histograms,
 * pictures, texts, and ranks if wanted, since TensorBoard follows one growing file of a directory only.
 * Invariants: exactly once (append-file.ts). Steps of a series grow: of a step that goes back, TensorBoard
 * would throw away all that is later, so the series is written again from there (state/rows/unordered.ts).
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import { OUTBOX_AGE_MS } from '../limits.ts'
import {
  TENSORBOARD_BATCH_BYTES, TENSORBOARD_BATCH_ROWS, TENSORBOARD_RANKS_MAX, TENSORBOARD_IMAGE_BYTES_MAX,
  TENSORBOARD_TEXT_AGE_MS, TENSORBOARD_TEXT_LINES,
} from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { AppendFile } from '../append-file.ts'
import { onIntegerSteps, pointsOf, type Point, type RankSeries } from '../core-series.ts'
import type {
  Backend, BackendPlace, Capabilities, Writer, Outcome, StreamAsset, StreamText,
} from '../port.ts'
import {
  hparamsRecords, histogramRecord, rowRecord, scalarsRecord, versionRecord, type Hparam, imageRecord,
  textRecord,
} from './core-events.ts'
import { contentOf, isThere } from '../../artifact/index.ts'
import { ASSET_BATCH_BYTES } from '../../artifact/limits.ts'
import { contentOfAsset } from '../../record/index.ts'
import { RankWriter } from './ranks.ts'

const can: Capabilities = {
  rowsMax: TENSORBOARD_BATCH_ROWS, bytesMax: TENSORBOARD_BATCH_BYTES, ageMs: OUTBOX_AGE_MS, amends: true,
  ascends: true, ranks: true,
}

/** `runDir`: run directory. */
export function tensorboardBackend(place: BackendPlace, runDir: string): Backend {
  const { dir = '', logdir = '', at = '0', run = '', host } = place
  const choice = (place['rankSeries'] ?? 'none') as RankSeries
  // Time and host, as all writers name them: some readers, such as W&B's, take no others.
  const source = host === undefined ? run : `${host}.${run}`
  const nameOf = (part: string): string => `events.out.tfevents.${part}.${source}`
  const seconds = `${Math.floor(Number(at) / 1000)}`.padStart(10, '0')
  const fileIn = (...folder: string[]): AppendFile =>
    new AppendFile(join(dir, ...folder, nameOf(seconds)), versionRecord(Number(at)))
  const hparams = new HparamsFile(join(dir, nameOf('0000000000')))
  // A run that began with a tag for each rank goes on so.
  const ranks = choice === 'all' && place['ranks'] === 'runs'
    ? new RankWriter(fileIn(), (rank) => fileIn(`rank-${rank}`)) : null
  const cut = `ranks ${TENSORBOARD_RANKS_MAX} and above get no separate TensorBoard run`
  return {
    name: 'tensorboard',
    announce() {},
    status: (picture) => hparams.tell(picture),
    use: () => ({
      fault: hparams.fault, warning: ranks?.isCut ? cut : '', calls: null,
      link: `tensorboard --logdir ${logdir}`,
    }),
    rows: ranks ?? writerOf(fileIn(), (streamed) => {
      const row = onIntegerSteps(streamed)
      const points = pointsOf(row, choice)
      return points.length === 0 ? null : rowRecord(row, points)
    }),
    systems: writerOf(fileIn('nodes'), ({ host, time, step, values }) =>
      scalarsOf(time, step, values.map(([name, value]) => [name.replace(/^sys\//, `${host}/`), value]))),
    counts: writerOf(fileIn('histograms'), (each) =>
      each.type === 'histogram' ? histogramRecord(each.time, each.step, each.name, each) : null),
    texts: textWriter(fileIn('texts')),
    assets: imageWriter(fileIn('images'), dirname(runDir)),
  }
}

const scalarsOf = (at: number, step: number, points: readonly Point[]): Uint8Array | null =>
  points.length === 0 ? null : scalarsRecord(at, step, points.map(([tag, value]) => [tag, Number(value)]))

/** `recordOf`: null where TensorBoard has nothing to show. */
function writerOf<Item>(file: AppendFile, recordOf: (item: Item) => Uint8Array | null): Writer<Item> {
  return {
    can,
    encode: (item) => ({ data: recordOf(item) ?? new Uint8Array(), values: 1 }),
    pack: (parts) => Buffer.concat(parts),
    open: (cursor) => file.open(cursor),
    write: (bytes) => file.write(bytes),
    end: () => file.close(),
  }
}

/** Parameters and end of the run: a file that is replaced as a whole, and sorts before the growing one. */
class HparamsFile {
  fault = ''
  private readonly path: string
  private told = ''

  constructor(path: string) {
    this.path = path
  }

  /** False: it could not be written. */
  tell({ params, startedAt, endedAt, status }: RunStatus): boolean {
    const said = JSON.stringify([params, status])
    if (said === this.told || params.length === 0) return true
    const values = new Map(params.map(({ key, value }) => [key, plainOf(value)]))
    const ended = status === null ? null : { at: endedAt ?? startedAt, isGood: status === 'finished' }
    try {
      mkdirSync(dirname(this.path), { recursive: true })
      const unfinished = join(dirname(this.path), '.hparams')
      writeFileSync(unfinished, hparamsRecords(values, startedAt, ended))
      renameSync(unfinished, this.path)
      this.told = said
      this.fault = ''
    } catch (error) {
      this.fault = `${this.path}: ${messageOf(error)}`
    }
    return this.fault === ''
  }
}

const plainOf = (value: unknown): Hparam =>
  ['number', 'boolean', 'string'].includes(typeof value) ? value as Hparam : JSON.stringify(value)

/** Pictures of a run; TensorBoard has no place for other files. `parent`: of the store of contents. */
const imageWriter = (file: AppendFile, parent: string): Writer<StreamAsset> => ({
  can: { rowsMax: 1, bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true },
  encode: (asset) => ({ data: Buffer.from(JSON.stringify(asset)), values: 1 }),
  pack: (parts) => parts[0]!,
  open: (cursor) => file.open(cursor),
  async write(data): Promise<Outcome> {
    const asset = JSON.parse(Buffer.from(data).toString()) as StreamAsset
    const { type, name, step, time, host } = asset
    const content = contentOfAsset(asset)
    if (type !== 'image' || content === null) return file.write(new Uint8Array())
    if (content.size > TENSORBOARD_IMAGE_BYTES_MAX) {
      return { is: 'refused', message: `${name} is too large to display as an image (${content.size} bytes)` }
    }
    if (!isThere(parent, content)) {
      return { is: 'refused', message: `the content of ${name} is on ${host}, which does not share the run `
        + 'directory' }
    }
    const parts: Uint8Array[] = []
    for await (const part of contentOf(parent, content)) parts.push(part)
    const encoded = Buffer.concat(parts)
    return file.write(imageRecord(time, step ?? 0, name.replace(/\.\w+$/, ''), encoded, sizeOf(encoded)))
  },
  end: () => file.close(),
})

/** Width and height of a PNG, which all our own calls make; null: another kind. */
function sizeOf(encoded: Buffer): [number, number] | null {
  const isPng = encoded.length > 24 && encoded.subarray(1, 4).toString('latin1') === 'PNG'
  return isPng ? [encoded.readUInt32BE(16), encoded.readUInt32BE(20)] : null
}

/** By the tag under which the page has them. */
const TAGS = { said: 'texts', printed: 'output' } as const

type Line = Pick<StreamText, 'n' | 'rank' | 'line'> & { of: keyof typeof TAGS }

/** What ranks say or print: the lines of a batch are one piece of text there, each with its rank. */
const textWriter = (file: AppendFile): Writer<StreamText> => ({
  can: {
    rowsMax: TENSORBOARD_TEXT_LINES, bytesMax: TENSORBOARD_BATCH_BYTES, ageMs: TENSORBOARD_TEXT_AGE_MS,
    amends: true,
  },
  encode({ n, rank, stream, line }) {
    const told: Line = { n, rank, line, of: stream === null ? 'said' : 'printed' }
    return { data: Buffer.from(`${JSON.stringify(told)},`), values: 1 }
  },
  pack(parts, at) {
    const lines = JSON.parse(`[${Buffer.concat(parts).toString().slice(0, -1)}]`) as Line[]
    return Buffer.concat(Object.entries(TAGS).map(([of, tag]) => {
      const own = lines.filter((line) => line.of === of)
      return own.length === 0 ? new Uint8Array() : textRecord(at, own[0]!.n, tag, markdownOf(own))
    }))
  },
  open: (cursor) => file.open(cursor),
  write: (bytes) => file.write(bytes),
  end: () => file.close(),
})

/** Code by its indent, so that nothing in a line is markup. */
const markdownOf = (lines: readonly Line[]): string =>
  lines.map(({ rank, line }) => `    ${rank}: ${line.replaceAll('\n', '\n    ')}`).join('\n')
