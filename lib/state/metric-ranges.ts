/** Metrics as notes name them: by ranges of IDs. Pure. */
import type { Metrics } from './metrics.ts'
import type { Family, Metric } from './model.ts'

export function rangesOf(ids: number[]): [number, number][] {
  const ranges: [number, number][] = []
  for (const id of ids.sort((a, b) => a - b)) {
    const last = ranges.at(-1)
    if (last !== undefined && last[1] === id - 1) last[1] = id
    else ranges.push([id, id])
  }
  return ranges
}

/** The families of these metrics. Unlike `familiesOf`, it changes nothing. */
export const familiesIn = ({ list }: Metrics, ranges: readonly [number, number][]): Set<Family> =>
  new Set(ranges.flatMap(([from, to]) => list.slice(from, to + 1).map(({ family }) => family)))

/** The families that a group of a note means; one of which only a part is meant is split. */
export function familiesOf(metrics: Metrics, ranges: readonly [number, number][]): Set<Family> {
  const parts = new Map<Family, Metric[]>()
  for (const [from, to] of ranges) {
    for (let id = from; id <= Math.min(to, metrics.list.length - 1); id++) {
      const metric = metrics.list[id]
      if (metric === undefined) continue
      const part = parts.get(metric.family)
      if (part === undefined) parts.set(metric.family, [metric])
      else part.push(metric)
    }
  }
  return new Set([...parts].map(([family, part]) => metrics.split(family, part)))
}
