/**
 * Loaded states that rewind nothing until training continues, because a script may load its best checkpoint
 * only to evaluate it (docs/contributing/merging.md#when-a-state-applies). Pure.
 */
import { valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import type { Metrics } from '../metrics.ts'
import { launchOf, type Call, type Member, type Metric, type Shape, type Stretch } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { Batch } from '../types.ts'
import { isAutomaticMetric } from './axes.ts'
import { passOf, type ShapedGroup } from './passes.ts'

/** The waiting loads of one launch. */
export interface DeferredLoads {
  /** The loads of each process since it last logged, in order. */
  calls: Map<Member, Call[]>
  /** The first of the latest loads. */
  first: Call
  /** The most frequent metric before that load. Null if the role had none. */
  metric: Metric | null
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

/** The script's metric with the most values per rank before a load. Of equal ones, the oldest. */
export function mostFrequentMetric(metrics: Metrics, loader: Member, { pass }: Call): Metric | null {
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
  const candidates = [...metrics.families].flatMap((family) => {
    const own = family.role === role ? family.metrics.filter(({ name }) => !isAutomaticMetric(name)) : []
    const count = own.length === 0 ? 0 : family.shapes.reduce((sum, shape) => sum + countOf(shape), 0)
    return count === 0 ? [] : { metric: own.reduce((a, b) => (a.id < b.id ? a : b)), count }
  })
  return candidates.sort((a, b) => b.count - a.count || a.metric.id - b.metric.id)[0]?.metric ?? null
}

/** Whether these records of a process show that training has continued after the loads. */
export function continuesIn(loads: DeferredLoads, member: Member, records: Records): boolean {
  const { batch, groups, from, to } = records
  const own = loads.calls.get(member)?.at(-1)
  const isInRange = (seq: number): boolean => from <= seq && seq < to
  const isUpdate = ({ kind, seq, body }: Batch['payloads'][number]): boolean =>
    kind === Kind.facts && isInRange(seq) && jsonOf(body)['isTraining'] === true
  if (own !== undefined && batch.payloads.some(isUpdate)) return true
  const { metric, first } = loads
  if (metric === null || (own ?? first).awaits !== 'value') return false
  // A rank that has loaded nothing may still be training towards the load.
  const isAfterLoad = (seq: number, time: number): boolean =>
    own !== undefined || (passOf(member, seq) === first.pass && time + member.clock.offset > first.time)
  return groups.some(([shape, { count, seqs, times }]) => {
    if (!shape.column.has(metric)) return false
    for (let i = 0; i < count; i++) {
      if (isInRange(valueAt(seqs, i)) && isAfterLoad(valueAt(seqs, i), valueAt(times, i))) return true
    }
    return false
  })
}

/** Whether the first load has nothing to wait for. The values of other ranks may have arrived before it. */
export function hasContinued({ first, metric }: DeferredLoads, loader: Member): boolean {
  if (first.awaits !== 'value') return false
  const beganAt = ({ member, pass }: Stretch): number =>
    member.turns[pass - 1]?.time ?? member.unpack().firstLoggedAt + member.clock.offset
  const isAfterLoad = (one: Stretch): boolean =>
    one.member !== loader && one.pass === first.pass && beganAt(one) > first.time
  return metric?.family.shapes.some((shape) => stretchesOf(shape, loader).some(isAfterLoad)) ?? true
}
