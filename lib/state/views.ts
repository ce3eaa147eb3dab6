/** Snapshots of members and metrics for status, session and dashboard. Pure. */
import type { Lifetime } from '../record/duration.ts'
import { jsonNumber, type Bodies, type Origin, type SupervisorEvent } from '../record/index.ts'
import type { MetricStatus } from '../record/run-status.ts'
import type { MemberEnd, Seen } from '../session/core-ends.ts'
import { bestView } from './rows/best.ts'
import { forOpenBlocks } from './rows/blocks.ts'
import { ranksLogging } from './rows/expected.ts'
import { attemptOf } from './membership/members.ts'
import type { Merge } from './rows/merge.ts'
import { valueOf } from './rows/mesh.ts'
import type { Metrics } from './metrics.ts'
import type { Family, Member, Metric, Role } from './model.ts'
import { reduce, type Sample, type View } from './rows/reduce.ts'
import type { EventView, MemberView } from './types.ts'

export function memberView(member: Member): MemberView {
  const { instance, state, lastTime, soft } = member
  const { origin, joinedAt, acked, first, ledgerBefore, lastStep, highestOwn } = member.unpack()
  const { open, end, ended, holder, badWeights, textLines } = member.unpack()
  return {
    instance, origin, rank: origin.rank, attempt: attemptOf(member), state, joinedAt, acked, first,
    // A call on a slower counter, such as an epoch's validation, does not take the process back.
    ledgerBefore, lastStep: lastStep === null ? null : Math.max(lastStep, highestOwn),
    lastTime, open, end, ended, holder, badWeights, textLines,
    alive: soft?.alive ?? null, backlog: soft?.backlog ?? null, heardAt: soft?.at ?? null,
  }
}

export function memberEnd(view: MemberView): MemberEnd {
  const { rank, attempt, instance, origin, lastStep, lastTime, state, ended } = view
  return {
    rank, attempt, instance, host: origin.node, localWorldSize: origin.localWorldSize ?? null,
    pid: origin.pid, pidns: origin.pidns, startedAt: origin.startedAt, lastStep, lastTime,
    state: state === 'rank-conflict' ? 'conflict' : state === 'ended' ? 'ended' : 'live',
    endRecord: view.end as Bodies['end'] | null,
    departure: ended?.departure ?? null, endedAt: ended?.at ?? null,
    ...origin.terminable && { terminable: true },
    ...origin.elastic !== undefined && { elastic: origin.elastic },
  }
}

/** The events of the supervisors in `origins`. */
export const seenOf = (events: readonly EventView[], origins: ReadonlyMap<string, Origin>): Seen[] =>
  events.filter(({ instance }) => origins.has(instance)).map(({ instance, time, event }) => {
    const { node: host, pidns } = origins.get(instance)!
    return { host, pidns, at: time, event: event as unknown as SupervisorEvent }
  })

/** A process that was killed counts up to its last record, because its end may be noticed days later. */
export const lifetimeOf = (one: Pick<MemberView, 'origin' | 'state' | 'lastTime'>): Lifetime =>
  [one.origin.startedAt, one.state === 'live' ? Infinity : one.lastTime ?? one.origin.startedAt]

type Shown = Omit<MetricStatus, 'metric' | 'role' | 'expected' | 'sealed' | 'best'>

function shownOf(step: number, sample: Sample, view: View): Shown {
  const stats = reduce(sample)
  const { count, min, max, minRank, maxRank } = stats
  const value = valueOf(sample, stats, view)
  const shown = value === null ? null : jsonNumber(value)
  if (count === 0) return { step, value: shown, min: null, max: null, count, minRank: null, maxRank: null }
  return { step, value: shown, min, max, count, minRank, maxRank }
}

/** null while the metric is only defined, not logged. */
export function metricView(metric: Metric, merge: Merge, metrics: Metrics, role: Role): MetricStatus | null {
  const { family, name } = metric
  const step = newestOpen(family, merge)
  const { newest } = metric
  const sealed = newest !== null && newest.step > step
  if (!sealed && step < 0) return null
  const hasPool = family.shapes.some(({ launches }) =>
    [...launches.keys()].some(({ kind }) => kind !== 'ranks'))
  const rowOf = (closed: Metric['newest']): Shown & { expected: number } => {
    const view = metrics.viewOf(metric)
    const sample = closed !== null ? merge.sampleOf(closed, view, role) : merge.column(metric, step)
    const shown = shownOf(closed?.step ?? step, sample, view)
    const isPool = (rank: number): boolean => role.ranks.get(rank)?.isPool === true
    const pooled = hasPool ? sample.ranks.subarray(0, sample.n).filter(isPool).length : 0
    const launch = closed !== null ? closed.launch : merge.pickedLaunch()
    const isOpen = launch === null || launch.isElastic === true
    return { ...shown, expected: isOpen ? sample.n : ranksLogging(family, launch) + pooled }
  }
  const row = rowOf(sealed ? newest : null)
  const before = !sealed && newest !== null && row.count < row.expected && { lastSealed: rowOf(newest) }
  const stepMetric = metrics.stepMetricOf(metric)
  const goal = metrics.hasBests ? metrics.bestOf(metric) : null
  const declared = { ...(goal !== null && { goal }), ...(stepMetric !== null && { stepMetric }) }
  return { metric: name, role: metric.role, ...row, sealed, ...before, ...bestView(metric), ...declared }
}

/** The highest open row that has a value; -1 if there is none. */
function newestOpen(family: Family, merge: Merge): number {
  const steps: number[] = []
  let top = -1
  forOpenBlocks(family, ({ step }) => {
    top = Math.max(top, step)
    if (family.cuts !== null) steps.push(step)
  })
  if (family.cuts === null) return top
  return steps.sort((a, b) => b - a).find((step) => merge.holders(family, step).length > 0) ?? -1
}
