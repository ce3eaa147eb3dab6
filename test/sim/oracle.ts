/**
 * The points and rows that docs/reference/rows.md prescribes for a job with roles, launches and rewinds.
 *
 * It compares every point with every other and shares no code with lib/.
 */
import { Kind } from '../../lib/record/index.ts'
import type { Point } from '../../lib/state/types.ts'
import { statistics, toldBy, type EventLog, type NaiveRow } from '../state/oracle.ts'
import type { Sender } from '../state/sender.ts'

/** A process, with the records that one ledger has of it. Its `startedAt` is by the aggregator's clock. */
export interface Writer {
  sender: Sender
  /** The same process with its unmatched calls, which `sender` lacks. */
  unmatched?: Sender
  role: string
  /** Higher for a later launch of the role. Null in a pool. */
  launch: number | null
  isRejected: boolean
  /** What is added to the times of its records. */
  offset: number
  /** By metric: the last step that its launch leaves of earlier ones, by retraining without a call. */
  retrained?: ReadonlyMap<string, number> | undefined
}

interface Logged extends EventLog {
  writer: Writer
}

export interface Expected {
  points: Point[]
  unmatched: Point[]
  rows: NaiveRow[]
  /** How many points were superseded by a rewind, and how many others by a larger or smaller launch. */
  rewound: number
  /** Of the rewound ones: by a state. */
  restored: number
  grown: number
  shrunk: number
  /** The keys of the points that a later value for the same step replaced. */
  replaced: string[]
}

const rankOf = ({ sender }: Writer): number => sender.origin.rank
const shown = (x: number): number | string => (Number.isFinite(x) ? x : String(x))

function startedBefore({ sender: a }: Writer, { sender: b }: Writer): boolean {
  const gap = b.origin.startedAt - a.origin.startedAt
  return gap > 0 || (gap === 0 && a.instance < b.instance)
}

/** Whether a point is not part of what the ranks had logged at the checkpoint with this state. */
function isAfter(point: Logged, state: string, writers: readonly Writer[], all: readonly Logged[]): boolean {
  const [, instance, , stateTime, stateStep] = state.split(':')
  const saver = writers.find(({ sender, isRejected }) => !isRejected && sender.instance.startsWith(instance!))
  if (saver === undefined) return false
  if (point.writer.launch !== saver.launch) return point.writer.launch! > saver.launch!
  const isPeer = ({ launch, role, isRejected }: Writer): boolean =>
    launch === saver.launch && role === saver.role && !isRejected
  const calls = writers
    .filter(isPeer)
    .flatMap((writer) =>
      writer.sender.records.flatMap(({ kind, seq, time, ...record }) =>
        kind === Kind.checkpoint && 'body' in record
          ? { writer, seq, time: time + writer.offset, ...(record.body as { state: string }) }
          : [],
      ),
    )
  const own = calls.find((call) => call.state === state) ?? {
    writer: saver,
    seq: Infinity,
    time: Number(stateTime) + saver.offset,
  }
  const timeOf = ({ time, writer }: Logged): number => time + writer.offset
  const nextValues = all.filter(({ writer, seq }) => writer === saver && seq > own.seq).map(timeOf)
  const nextCalls = calls
    .filter(({ writer, seq }) => writer === saver && seq > own.seq)
    .map(({ time }) => time)
  const until = Math.min(...(nextValues.length > 0 ? nextValues : nextCalls))
  const others = calls.filter(({ writer, time }) => writer !== saver && time >= own.time && time < until)
  const last = others.sort((a, b) => a.time - b.time).at(-1) ?? own
  const isBefore = (one: Logged): boolean => {
    const call = [own, last].find(({ writer }) => writer === one.writer)
    return call === undefined || call.seq === Infinity
      ? timeOf(one) <= (call ?? last).time
      : one.seq < call.seq
  }
  const series = all.filter(({ writer, metric }) => isPeer(writer) && metric === point.metric)
  const saved = series.filter(({ writer }) => writer === saver)
  const isAhead = (step: number): boolean =>
    stateStep !== '' && step >= Number(stateStep) && point.writer !== saver && saved.some(isBefore)
  const isKept = (step: number): boolean =>
    saved.some((one) => one.step >= step && isBefore(one)) ||
    (!isAhead(step) &&
      !saved.some((one) => one.step === step) &&
      series.some((one) => one.step === step && isBefore(one)))
  return !series.some(({ writer, step }) => writer === point.writer && step >= point.step && isKept(step))
}

/** A rewind reaches all ranks of earlier launches, and the earlier attempts of the caller's own rank. */
function isRewound(point: Logged, writers: readonly Writer[], all: readonly Logged[] | null): boolean {
  const { writer, metric, step } = point
  return writers.some((caller) => {
    if (caller.isRejected || caller.role !== writer.role) return false
    if (caller.launch === null || writer.launch === null || caller.launch < writer.launch) return false
    const isOwnAttempt = rankOf(caller) === rankOf(writer) && startedBefore(writer, caller)
    if (caller.launch === writer.launch && !isOwnAttempt) return false
    if (caller.launch > writer.launch && step > (caller.retrained?.get(metric) ?? Infinity)) return true
    return caller.sender.records.some((record) => {
      if (record.kind !== Kind.resume) return false
      const call = record.body as { step: number; metrics?: string[]; state?: string }
      if (call.state !== undefined) return all !== null && isAfter(point, call.state, writers, all)
      return step > call.step && (call.metrics?.includes(metric) ?? true)
    })
  })
}

const keyOf = ({ sender, seq, metric }: EventLog): string => `${sender.instance} ${seq} ${metric}`

/** `absent`: the keys of points that a fork did not copy. */
export function expectedOf(writers: readonly Writer[], absent: ReadonlySet<string>): Expected {
  const bySender = new Map(writers.map((writer) => [writer.sender, writer]))
  // Sorted by metric, step, rank, attempt and sequence number.
  const all = toldBy([...bySender.keys()])
    .filter((one) => !absent.has(keyOf(one)))
    .map((one): Logged => ({
      ...one,
      writer: bySender.get(one.sender)!,
    }))
  const byRow = new Map<string, Logged[]>()
  for (const one of all) {
    const key = `${one.writer.role} ${one.metric} ${one.step}`
    byRow.set(key, [...(byRow.get(key) ?? []), one])
  }
  const expected: Expected = {
    points: [],
    unmatched: unmatchedOf(writers),
    rows: [],
    rewound: 0,
    restored: 0,
    grown: 0,
    shrunk: 0,
    replaced: [],
  }
  for (const logged of byRow.values()) {
    const accepted = logged.filter(({ writer }) => !writer.isRejected)
    const left = accepted.filter((one) => !isRewound(one, writers, all))
    const latest = Math.max(...left.map(({ writer }) => writer.launch ?? 0))
    const ofLatest = left.filter(({ writer }) => (writer.launch ?? 0) === latest)
    const kept = [...new Map(ofLatest.map((one) => [rankOf(one.writer), one])).values()]
    expected.points.push(...logged.map((one) => pointOf(one, kept.includes(one), writers)))
    expected.replaced.push(...left.filter((one) => !kept.includes(one)).map(keyOf))
    expected.rewound += accepted.length - left.length
    expected.restored += accepted.filter((one) => !isRewound(one, writers, null)).length - left.length
    if (kept.length === 0) continue
    expected.rows.push(rowOf(kept, all))
    const { worldSize } = kept[0]!.sender.origin
    expected.grown += left.filter(({ sender }) => sender.origin.worldSize < worldSize).length
    expected.shrunk += left.filter(({ sender }) => sender.origin.worldSize > worldSize).length
  }
  return expected
}

function rowOf(kept: readonly Logged[], all: readonly Logged[]): NaiveRow {
  const {
    metric,
    step,
    writer: { role, launch },
  } = kept[0]!
  const awaited =
    launch === null
      ? kept
      : all.filter(
          ({ metric: name, writer }) =>
            name === metric && writer.role === role && writer.launch === launch && !writer.isRejected,
        )
  const expected = new Set(awaited.map(({ writer }) => rankOf(writer))).size
  return { ...statistics(kept, 'mean'), metric, step, role, expected }
}

function pointOf(point: Logged, counts: boolean, writers: readonly Writer[]): Point {
  const { metric, step, value, weight, time, writer } = point
  const earlier = writers.filter(
    (other) => other.role === writer.role && rankOf(other) === rankOf(writer) && startedBefore(other, writer),
  )
  return {
    metric,
    step,
    role: writer.role,
    rank: rankOf(writer),
    value: shown(value),
    time,
    weight: Number.isNaN(weight) ? null : shown(weight),
    instance: writer.sender.instance,
    attempt: earlier.length + 1,
    ...(writer.isRejected
      ? { rejected: 'rank-conflict' as const }
      : counts
        ? {}
        : { superseded: true as const }),
  }
}

/** The points of unmatched calls, at the steps that their processes counted. */
function unmatchedOf(writers: readonly Writer[]): Point[] {
  const bySender = new Map(writers.flatMap((one) => (one.unmatched ? [[one.unmatched, one] as const] : [])))
  return toldBy([...bySender.keys()]).map((one) => ({
    ...pointOf({ ...one, writer: bySender.get(one.sender)! }, true, writers),
    rejected: 'unmatched',
  }))
}
