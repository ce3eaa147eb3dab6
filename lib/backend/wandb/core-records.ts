/**
 * Records of W&B's run files (its proto/wandb_internal.proto), as bytes. Pure.
 *
 * In: rows, texts, samples, pictures of a run. Out: one record each. `item` bytes are the same in history
 * and summary, so that the newest values of a run need no second encoding.
 */
import { message, text, whole } from '../core-proto.ts'
import { ownedLine } from '../core-text.ts'
import type { StreamSystem, StreamText } from '../port.ts'

type Bytes = Uint8Array

/** Field numbers of Record. */
export const [HISTORY, SUMMARY, CONFIG, FILES, STATS] = [2, 3, 5, 6, 7] as const
export const [METRIC, OUTPUT, RUN, EXIT, MARK] = [12, 13, 17, 18, 19] as const
export const [HEADER, FOOTER, PREEMPTING, ENVIRONMENT] = [21, 22, 23, 26] as const

/** A field number that W&B's messages do not use, for what only live delivery reads. */
export const OWN = 900

const record = (field: number, ...fields: readonly Bytes[]): Bytes => message(field, ...fields)

/** google.protobuf.Timestamp; `at`: ms since the epoch. */
const timestamp = (field: number, at: number): Bytes =>
  message(field, whole(1, Math.floor(at / 1000)), whole(2, Math.round(at % 1000 * 1e6)))

/** A value under its name, in a history, a summary or a configuration. */
export const item = (name: string, json: string): Bytes => message(1, text(1, name), text(16, json))

/** An item of a row for live delivery, which counts `points` once the server has confirmed its line. */
export const rowItem = (name: string, json: string, points: number, amends: boolean): Bytes =>
  message(1, text(1, name), text(OWN, `${amends ? '=' : '+'}${points}`), text(16, json))

const itemsOf = (values: ReadonlyMap<string, string>): Bytes =>
  Buffer.concat([...values].map(([name, json]) => item(name, json)))

/** As an item's value, it cancels the step's earlier item of that name. */
export const WITHDRAWN = 'null'

/** The first record, which says what can read the file: as W&B's own package writes it. */
export const headerRecord = (): Bytes =>
  record(HEADER, message(1, text(1, 'rankzero'), text(2, '0.70.0')))

/** A record must be of some type, or W&B's program dies of it; of this one it takes no notice. */
export const nothingRecord = (): Bytes => record(FOOTER)

/** Live delivery may send the steps before this `Frontier`, given as JSON. */
export const frontierRecord = (json: string): Bytes => record(FOOTER, text(OWN, json))

/** One step of the history. Its number comes first, where it is found fast. */
export const historyRecord = (step: number, items: readonly Bytes[]): Bytes =>
  record(HISTORY, message(2, whole(1, step)), Buffer.concat(items))

/** As `define_metric(name, step_metric=axis)` writes it: with the options `step_sync` and `defined`. */
export const metricRecord = (name: string, axis: string): Bytes =>
  record(METRIC, text(1, name), text(4, axis), message(6, whole(1, 1), whole(3, 1)))

/** Newest values. */
export const summaryRecord = (items: readonly Bytes[], removed: readonly string[] = []): Bytes =>
  record(SUMMARY, Buffer.concat([...items, ...removed.map((name) => message(2, text(1, name)))]))

/** The names of `timesOf`. */
export const TIMES: readonly string[] = ['_step', '_timestamp', '_runtime']

/** What each step has beside its metrics. `startedAt`: of the run. */
export const timesOf = (step: number, at: number, startedAt: number): Bytes[] => [
  item('_step', `${step}`), item('_timestamp', `${at / 1000}`),
  item('_runtime', `${Math.max(0, at - startedAt) / 1000}`),
]

export interface RunFacts {
  id: string
  entity: string
  project: string
  name: string
  group: string
  jobType: string
  notes: string
  tags: readonly string[]
  host: string
  startedAt: number
  /** Parameters by name, as JSON. */
  config: ReadonlyMap<string, string>
  remote: string
  commit: string
}

export function runRecord(run: RunFacts): Bytes {
  const said = (field: number, value: string): Bytes[] => value === '' ? [] : [text(field, value)]
  const git = [...said(1, run.remote), ...said(2, run.commit)]
  return record(RUN,
    text(1, run.id), ...said(2, run.entity), ...said(3, run.project),
    message(4, itemsOf(run.config)),
    ...said(6, run.group), ...said(7, run.jobType), ...said(8, run.name), ...said(9, run.notes),
    ...run.tags.map((tag) => text(10, tag)), ...said(13, run.host), timestamp(17, run.startedAt),
    ...git.length === 0 ? [] : [message(21, ...git)])
}

/** Parameters that are new, or have changed. */
export const configRecord = (config: ReadonlyMap<string, string>): Bytes => record(CONFIG, itemsOf(config))

export interface Environment {
  os: string
  python: string
  program: string
  args: readonly string[]
  directory: string
  host: string
  gpu: string
  gpus: number
  startedAt: number
}

export const environmentRecord = (of: Environment): Bytes => record(ENVIRONMENT,
  text(1, of.os), text(2, of.python), timestamp(3, of.startedAt), text(6, of.program), text(11, of.directory),
  ...of.args.map((word) => text(5, word)),
  text(12, of.host), ...of.gpus === 0 ? [] : [text(18, of.gpu), whole(19, of.gpus)])

/** With several ranks, a line says whose it is. */
export const outputRecord = (said: StreamText): Bytes => record(OUTPUT,
  whole(1, said.stream === 'stderr' ? 0 : 1), timestamp(2, said.time), text(3, ownedLine(said)))

/** By W&B's names, where it has one for the same, so that its own charts show them; each node is a label. */
export function statsRecord({ host, time, values }: StreamSystem): Bytes {
  const all = new Map(values)
  const items = [...all].flatMap(([name, value]) => {
    const told = systemName(name, value, all.get(`${name}/total`))
    return told === null ? [] : [message(3, text(1, `${told[0]}/l:${host}`), text(16, `${told[1]}`))]
  })
  return record(STATS, timestamp(2, time), Buffer.concat(items))
}

/** Of a GPU. */
const GPU: Readonly<Record<string, string>> = {
  utilization: 'gpu', power: 'powerWatts', temperature: 'temp', 'clock/sm': 'smClock',
  'ecc/corrected': 'correctedMemoryErrors', 'ecc/uncorrected': 'uncorrectedMemoryErrors',
}

/** `total`: what there is of it. Null: it is in the percentage of another one. */
function systemName(name: string, value: number, total: number | undefined): [string, number] | null {
  const [, gpu, what = ''] = /^sys\/gpu\/(\d+)\/(.*)$/.exec(name) ?? []
  if (name.endsWith('/memory/total')) return null
  const percent = total === undefined || total === 0 ? null : value / total * 100
  if (gpu !== undefined) {
    if (what === 'memory' && percent !== null) return [`gpu.${gpu}.memoryAllocated`, percent]
    return [`gpu.${gpu}.${GPU[what] ?? what.replaceAll('/', '.')}`, value]
  }
  if (name === 'sys/memory' && percent !== null) return ['memory_percent', percent]
  return [name.slice('sys/'.length).replaceAll('/', '.'), value]
}

/** What W&B does with a file of `files/`; its numbers. */
export const [OTHER, OF_WANDB, MEDIA] = [0, 1, 2] as const

export const fileRecord = (path: string, type: number): Bytes =>
  record(FILES, message(1, text(1, path), whole(3, type)))

export const exitRecord = (code: number, runtimeS: number): Bytes =>
  record(EXIT, whole(1, code), whole(2, runtimeS))

export const preemptingRecord = (): Bytes => record(PREEMPTING)

/** With what only we read: `uuid` is a field that W&B's own programs leave alone. */
export const marked = (data: Bytes, mark: string): Bytes => Buffer.concat([data, text(MARK, mark)])
