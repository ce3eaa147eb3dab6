/**
 * Backend wandb: a run as a run directory of W&B, and its delivery.
 *
 * In: rows, texts, samples, assets, histograms, the picture of the run. Out: a run file that grows while the
 * run goes on. With upload `live`, live/ follows it and calls the server. With `end`, it is sorted when the
 * run ends, and `wandb sync` uploads it.
 * Invariants: each item is once in the file, whoever was killed; the file holds the whole run, all lives of
 * it. Only what the server has confirmed counts as delivered.
 */
import { dirname, join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import type { BackendSettings } from '../../config/settings.ts'
import { OUTBOX_AGE_MS } from '../limits.ts'
import { WANDB_BATCH_BYTES, WANDB_BATCH_ROWS, WANDB_SEND_MS } from './limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import { edgesOf } from '../../record/histogram.ts'
import { AssetWriter } from '../asset-writer.ts'
import { pointsOf, withdrawnOf, type RankSeries } from '../core-series.ts'
import type {
  Backend, BackendPlace, Capabilities, Encoded, StreamCounts, StreamRow, StreamSystem, StreamText, Writer,
} from '../port.ts'
import { VersionWriter } from '../version-writer.ts'
import { WandbArtifacts } from './artifacts.ts'
import { packRecords, packSteps, partOf, stepPartOf } from './core-batches.ts'
import { OptOuts } from './core-opt-outs.ts'
import { item, outputRecord, rowItem, statsRecord, WITHDRAWN } from './core-records.ts'
import { WandbFiles } from './files.ts'
import type { WandbAccess } from './login.ts'
import { WandbRun } from './run.ts'

/** `parent`: where W&B's folder `wandb` is to be. */
export function placeOf(
  run: string, parent: string,
  { wandbEntity, wandbProject, wandbUpload, tags, rankSeries }:
    Pick<BackendSettings, 'wandbEntity' | 'wandbProject' | 'wandbUpload' | 'tags' | 'rankSeries'>,
  startedAt = wallMs(),
): BackendPlace {
  const at = new Date(startedAt)
  const two = (value: number): string => `${value}`.padStart(2, '0')
  const day = `${at.getFullYear()}${two(at.getMonth() + 1)}${two(at.getDate())}`
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join('')
  const id = idOf(run)
  // `wandb sync` skips a directory that is not named offline. It would upload a live run a second time.
  const dir = join(parent, 'wandb', `${wandbUpload === 'live' ? '' : 'offline-'}run-${day}_${time}-${id}`)
  return {
    dir, id, at: `${at.getTime()}`, entity: wandbEntity ?? '', project: wandbProject ?? '',
    tags: tags.join(','), rankSeries, upload: wandbUpload,
  }
}

/** Eight letters and digits, as W&B makes them; the same for each life of a run. */
export const idOf = (run: string): string =>
  BigInt(`0x${sha256(run).slice(0, 16)}`).toString(36).padStart(8, '0').slice(-8)

const CAN: Capabilities = {
  rowsMax: WANDB_BATCH_ROWS, bytesMax: WANDB_BATCH_BYTES, ageMs: OUTBOX_AGE_MS, amends: true,
}

/** `runDir`: run directory. */
export function wandbBackend(
  place: BackendPlace, runDir: string, access: WandbAccess, optOuts = new OptOuts(() => []),
): Backend {
  const startedAt = Number(place['at'])
  const run = new WandbRun(place, access)
  const isLive = place['upload'] === 'live'
  const can = isLive ? { ...CAN, ageMs: WANDB_SEND_MS } : CAN
  const steps = (parts: readonly Uint8Array[]): Uint8Array => packSteps(parts, startedAt)
  const assets = new AssetWriter(new WandbFiles(run, place, dirname(runDir), optOuts), dirname(runDir))
  const artifacts = new WandbArtifacts(run, access, place['dir'] ?? '', dirname(runDir))
  return {
    name: 'wandb',
    announce() {},
    status(picture) {
      run.status(optOuts.status(picture), picture.provenance)
      artifacts.job.update(picture)
      return true
    },
    use: () => ({
      fault: run.fault, warning: joined(assets.warning, run.warning, run.client?.warning),
      calls: run.calls, link: run.link, problem: run.problem,
      notice: joined(run.notice, run.client?.notice),
    }),
    takeStopRequest: () => run.client?.takeStopRequest() ?? false,
    rows: rowWriter(run, place, can, steps),
    texts: writerOf(run, can, 'texts', packRecords, partUnless((one) => optOuts.text(one), outputRecord)),
    systems: writerOf(run, can, 'systems', packRecords,
      partUnless((one) => optOuts.sample(one), statsRecord)),
    counts: writerOf(run, can, 'counts', steps, histogramPart),
    assets,
    versions: new VersionWriter(artifacts, dirname(runDir)),
    isStarting: () => artifacts.isStarting,
    ...isLive && { passed: (frontier) => run.passed(frontier) },
    leave: (status) => run.leave(status),
    close() {
      run.close()
      artifacts.close()
    },
    background: () => run.client?.background,
  }
}

function rowWriter(
  run: WandbRun, place: BackendPlace, can: Capabilities, pack: Writer<StreamRow>['pack'],
): Writer<StreamRow> {
  const choice = (place['rankSeries'] ?? 'none') as RankSeries
  // By the place, not the present mode: a batch must have the same bytes after any restart.
  const hasPoints = 'upload' in place
  return {
    ...writerOf<StreamRow>(run, can, 'rows', pack, (row) => {
      const points = pointsOf(row, choice)
      return stepPartOf(row.n, row.row.step, row.at, [
        ...points.map(([name, value], at) => !hasPoints ? item(name, `${value}`)
          : rowItem(name, `${value}`, at === 0 ? row.of.length : 0, row.amends)),
        ...withdrawnOf(row, points).map((name) => item(name, WITHDRAWN)),
      ])
    }),
    can: { ...can, eager: true, ranks: choice !== 'none', addedAt: Number(place['addedAt'] ?? 0) },
    receipt: () => run.receipt('points'),
    end: (status) => run.end(status),
  }
}

/** An item that is withheld has an empty record. */
const partUnless = <Item extends StreamText | StreamSystem>(
  permit: (item: Item) => Item | null, recordOf: (item: Item) => Uint8Array,
) => (item: Item): Encoded => {
    const permitted = permit(item)
    return partOf(item.n, permitted === null ? new Uint8Array() : recordOf(permitted))
  }

const joined = (...texts: (string | undefined)[]): string => texts.filter(Boolean).join('; ')

function writerOf<Item>(
  run: WandbRun, can: Capabilities, stream: string, pack: Writer<Item>['pack'],
  encode: (item: Item) => Encoded,
): Writer<Item> {
  return {
    can, encode, pack,
    open: (cursor) => run.open(stream, cursor),
    write: (bytes) => run.write(stream, bytes),
    end: async () => ({ is: 'done' }),
  }
}

/** A confusion matrix has no place in W&B that needs no table of its own: nothing. */
function histogramPart(counts: StreamCounts): Encoded {
  const { n, name, step, time } = counts
  if (counts.type !== 'histogram' || counts.counts.length === 0) return stepPartOf(n, step, time, [])
  const value = { _type: 'histogram', values: counts.counts, bins: edgesOf(counts) }
  return stepPartOf(n, step, time, [item(name, JSON.stringify(value))])
}
