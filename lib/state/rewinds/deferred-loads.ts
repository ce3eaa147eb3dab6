/**
 * Loaded states that rewind nothing until training continues, because a script may load its best checkpoint
 * only to evaluate it (docs/contributing/merging.md#when-a-state-applies). Pure.
 */
import { valueAt } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import { Kind } from '../../record/index.ts'
import type { Metrics } from '../metrics.ts'
import { launchOf, type Call, type Member, type Metric, type Shape, type Stretch } from '../model.ts'
import { jsonOf } from '../payload.ts'
import { ownFamilies } from '../rows/rates.ts'
import type { Batch } from '../types.ts'
import { isAutomaticMetric } from './axes.ts'
import { passOf, type ShapedGroup } from './passes.ts'

/** The waiting loads of one launch. */
export interface DeferredLoads {
  /** The loads of each process since it last logged, in order. */
  calls: Map<Member, Call[]>
  /** The first of the latest loads. */
  first: Call
  /** The most frequent metrics before that load: several if they are equally frequent. */
  metrics: Metric[]
  /** Those of them that have had a value since. */
  seen: Set<Metric>
}

/** The records of a batch with `from <= seq < to`. */
export interface Records {
  batch: Batch
  groups: readonly ShapedGroup[]
  from: number
  to: number
}

const stretchesOf = ({ launches }: Shape, member: Member): Stretch[] =>
  launches.get(launchOf(member))?.unpack() ?? []

/** The script's metrics with the most values per rank before a load. */
export function mostFrequentMetrics(metrics: Metrics, loader: Member, { pass }: Call): Metric[] {
  const { role, members } = launchOf(loader)
  // The counts of records may already include what this launch has logged after the load.
  const counts = new Map(metrics.shapes.map((shape) => [shape, shape.records]))
  for (const [shape, count] of members.flatMap((member) => [...member.unpack().records]))
    counts.set(shape, (counts.get(shape) ?? count) - count)
  const isEarlier = (one: Stretch): boolean => one.pass < pass || (pass === 0 && one.member !== loader)
  const countOf = (shape: Shape): number =>
    stretchesOf(shape, loader)
      .filter(isEarlier)
      .reduce((sum, { steps }) => sum + steps.countBetween(-1, steps.top), counts.get(shape) ?? 0) /
    Math.max(1, shape.ranks.length)
  const candidates = ownFamilies(metrics).flatMap((family) => {
    const own = family.role === role ? family.metrics.filter(({ name }) => !isAutomaticMetric(name)) : []
    const count = own.length === 0 ? 0 : family.shapes.reduce((sum, shape) => sum + countOf(shape), 0)
    return count === 0 ? [] : { own, count }
  })
  const most = greatest(candidates.map(({ count }) => count))
  return candidates.flatMap(({ own, count }) => (count === most ? own : []))
}

/** An evaluation may repeat some of the metrics that a training logs once per epoch, but hardly most. */
const hasMost = ({ metrics, seen }: DeferredLoads): boolean => 2 * seen.size > metrics.length

/** Whether these records of a process show that training has continued after the loads. */
export function continuesIn(loads: DeferredLoads, member: Member, records: Records): boolean {
  const { batch, groups, from, to } = records
  const own = loads.calls.get(member)?.at(-1)
  const isInRange = (seq: number): boolean => from <= seq && seq < to
  const isUpdate = ({ kind, seq, body }: Batch['payloads'][number]): boolean =>
    kind === Kind.facts && isInRange(seq) && jsonOf(body)['isTraining'] === true
  if (own !== undefined && batch.payloads.some(isUpdate)) return true
  const { metrics, seen, first } = loads
  if ((own ?? first).awaits !== 'value') return false
  // A rank that has loaded nothing may still be training towards the load.
  const isAfterLoad = (seq: number, time: number): boolean =>
    own !== undefined || (passOf(member, seq) === first.pass && time + member.clock.offset > first.time)
  for (const [{ column }, { count, seqs, times }] of groups) {
    const isNew = seqs
      .subarray(0, count)
      .some((seq, i) => isInRange(seq) && isAfterLoad(seq, valueAt(times, i)))
    for (const metric of isNew ? metrics : []) if (column.has(metric)) seen.add(metric)
  }
  return hasMost(loads)
}

/** Whether the first load has nothing to wait for. The values of other ranks may have arrived before it. */
export function hasContinued(loads: DeferredLoads, loader: Member): boolean {
  const { first, metrics, seen } = loads
  if (first.awaits !== 'value') return false
  const beganAt = ({ member, pass }: Stretch): number =>
    member.turns[pass - 1]?.time ?? member.unpack().firstLoggedAt + member.clock.offset
  const isAfterLoad = (one: Stretch): boolean =>
    one.member !== loader && one.pass === first.pass && beganAt(one) > first.time
  for (const [{ shapes }, ofFamily] of Map.groupBy(metrics, ({ family }) => family)) {
    if (!shapes.some((shape) => stretchesOf(shape, loader).some(isAfterLoad))) continue
    for (const metric of ofFamily) seen.add(metric)
  }
  return metrics.length === 0 || hasMost(loads)
}
