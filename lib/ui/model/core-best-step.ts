/** A run's best step, and its metrics at that step. They are found by zooming into chart series. Pure. */
import type { Goal } from './core-best.ts'
import type { Sent } from './core-frame.ts'

/** The columns that a `ReadSeries` must return. */
export const STEP_FIELDS = ['step', 'lastStep', 'last', 'low', 'high'] as const

/** One run's series between two steps. The buckets at both ends may reach beyond them. */
export type ReadSeries = (metrics: readonly string[], from: number, to: number) => Promise<readonly Sent[]>

export interface StepValue {
  value: number
  /** Before the requested step if the metric was not logged there. */
  step: number
}

/** The first step with the best value. Null without a finite value, or if the series is downsampled. */
export async function bestStepOf(read: ReadSeries, metric: string, goal: Goal): Promise<number | null> {
  for (let [from, to] = [0, Infinity]; ;) {
    const [series] = await read([metric], from, to)
    if (series === undefined) return null
    const { step, lastStep, low, high } = series.columns
    const costs = goal === 'min' ? low : high.map((value) => -value)
    let best = -1
    for (const [at, cost] of costs.entries()) {
      if (Number.isFinite(cost) && (best < 0 || cost < costs[best]!)) best = at
    }
    if (best < 0) return null
    if (step[best] === lastStep[best]) return step[best]!
    if (lastStep[best]! - step[best]! >= to - from) return null
    ;[from, to] = [step[best]!, lastStep[best]!]
  }
}

/** Each metric's value at the step, or else its latest one before. Metrics that began later are absent. */
export async function valuesAtStep(
  read: ReadSeries,
  metrics: readonly string[],
  step: number,
): Promise<Map<string, StepValue>> {
  const found = new Map<string, StepValue>()
  /** Returns, by their first step, the metrics whose last bucket reaches beyond the step. */
  const look = async (names: readonly string[], from: number): Promise<Map<number, string[]>> => {
    const unresolved = new Map<number, string[]>()
    for (const { metric, columns } of names.length === 0 ? [] : await read(names, from, step)) {
      const at = columns.step.findLastIndex((first) => first <= step)
      if (at < 0) continue
      const [first, last] = [columns.step[at]!, columns.lastStep[at]!]
      if (last <= step) found.set(metric, { value: columns.last[at]!, step: last })
      else if (first > from) unresolved.set(first, [...(unresolved.get(first) ?? []), metric])
    }
    return unresolved
  }
  // Most metrics are logged at the step itself, which is the cheapest range to read.
  await look(metrics, step)
  const queue: [number, string[]][] = [[0, metrics.filter((metric) => !found.has(metric))]]
  for (const [from, names] of queue) for (const closer of await look(names, from)) queue.push(closer)
  return found
}
