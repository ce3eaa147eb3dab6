/** Loads a zoom on a custom axis. Each run gets the steps at which it reaches those x values. Pure. */
import type { StepRange } from '../../query/core-ranges.ts'
import { metricOfAxis } from './core-axis.ts'
import type { Span } from './core-chart-options.ts'
import { LINE, type Sent } from './core-frame.ts'
import type { SeriesAsked } from '../types.ts'

type Asked = Omit<SeriesAsked, 'metrics' | 'rank'>

export type Load = (
  ids: readonly string[],
  metrics: readonly string[],
  asked: Asked,
  rank: number | null,
  fields: readonly string[],
) => Promise<{ series: readonly Sent[]; isPart: boolean; isLost: boolean }>

/** Each look at the axis narrows a run's steps to some buckets out of hundreds. */
const LOOKS = 2

/**
 * Returns a `Load` that ignores the steps asked for, and loads those in which each run is within `span`.
 *
 * @param runs The start of each run, in ms since the epoch, is the origin of its time axis.
 * @param metrics The metrics to be drawn. On the time axis, their own rows tell the steps.
 */
export async function loadOfSpan(
  load: Load,
  span: Span,
  runs: readonly { id: string; startedAt: number | null }[],
  metrics: readonly string[],
  most: number,
): Promise<Load> {
  const axis = metricOfAxis(span[0])
  let ranges = new Map(runs.map(({ id }): [string, StepRange] => [id, [0, Infinity]]))
  const state = { isPart: false, isLost: false }
  const inRanges: Load = async (ids, names, asked, rank, fields) => {
    const sharing = new Map<string, string[]>()
    for (const id of ids.filter((one) => ranges.has(one))) {
      sharing.set(String(ranges.get(id)), [...(sharing.get(String(ranges.get(id))) ?? []), id])
    }
    const answers = await Promise.all(
      [...sharing.values()].map((same) => {
        const [from, to] = ranges.get(same[0]!)!
        return load(same, names, { ...asked, from, to }, rank, fields)
      }),
    )
    for (const flag of ['isPart', 'isLost'] as const) state[flag] ||= answers.some((one) => one[flag])
    return { ...state, series: answers.flatMap(({ series }) => series) }
  }
  const [names, fields] = axis === null ? [metrics, [...LINE, 'time', 'lastTime']] : [[axis], LINE]
  for (let look = 0; look < LOOKS; look++) {
    const asked = { from: 0, to: Infinity, most }
    const { series } = await inRanges([...ranges.keys()], names, asked, null, fields)
    const narrowed = new Map<string, StepRange>()
    for (const one of series) {
      const origin =
        axis === null ? (runs.find(({ id }) => id === one.run)!.startedAt ?? one.columns.time[0]!) : null
      const steps = stepsOf(one, span, origin)
      if (steps === null) continue
      const [first, last] = narrowed.get(one.run) ?? [Infinity, 0]
      const end = Math.min(steps[1], ranges.get(one.run)![1])
      narrowed.set(one.run, [Math.min(first, steps[0]), Math.max(last, end)])
    }
    ranges = narrowed
    if (series.every(({ width }) => width === 1)) break
  }
  return inRanges
}

/** @param origin Null if `sent` holds the values of the axis. A row takes the last one up to its step. */
function stepsOf({ columns }: Sent, [, from, to]: Span, origin: number | null): StepRange | null {
  const { step, low, high, time, lastTime } = columns
  const overlaps = (_: number, at: number): boolean =>
    origin === null
      ? high[at]! >= from && low[at]! <= to
      : lastTime[at]! >= origin + 1000 * from && time[at]! <= origin + 1000 * to
  const [first, last] = [step.findIndex(overlaps), step.findLastIndex(overlaps)]
  if (first < 0) return null
  const end = Math.max(columns.lastStep[last]!, (step[last + 1] ?? Infinity) - 1)
  return [Math.floor(step[first]!), Math.ceil(end)]
}
