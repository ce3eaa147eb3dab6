/**
 * The values of each metric's highest sealed row, which status shows after the row's own memory is given
 * back. Pure.
 *
 * In: rows as they close, late values of them. Out: the row as an export has it, by the view that is declared
 * now.
 * Invariant: only metrics that status has room for keep theirs, so memory is bounded by ranks alone.
 */
import type { Merge } from './merge.ts'
import type { Family, Launch, Member, Metric, Newest } from '../model.ts'
import type { Sample } from './reduce.ts'

/** Before a row closes. Its values are read only if it is the one to show. */
export function keepNewest(family: Family, step: number, merge: Merge): void {
  const isNewest = (metric: Metric): boolean => metric.shown && (metric.newest?.step ?? -1) < step
  if (family.sealed.has(step) || !family.metrics.some(isNewest)) return
  for (const [metric, sample] of merge.rows(family, step)) {
    if (isNewest(metric)) keep(metric, step, sample, merge.pickedLaunch())
  }
}

function keep(
  metric: Metric, step: number, { n, ranks, values, weights }: Sample, launch: Launch | null,
): void {
  if (n === 0) return
  const newest = withRoom(metric.newest, n)
  newest.step = step
  newest.n = n
  newest.launch = launch
  for (let i = 0; i < n; i++) {
    newest.ranks[i] = ranks[i]!
    newest.values[i] = values[i]!
    newest.weights[i] = weights[i]!
  }
  metric.newest = newest
}

/** A value that replaces what its rank had in a sealed row, or is the first of its rank there. */
export function amendNewest(
  metric: Metric, step: number, member: Member, value: number, weight: number,
): void {
  const { rank, isPool } = member.rank!
  if (!metric.shown || step < (metric.newest?.step ?? -1)) return
  const same = metric.newest?.step === step
  const known = same ? metric.newest!.n : 0
  const newest = withRoom(metric.newest, known + 1)
  metric.newest = newest
  newest.step = step
  newest.n = known
  newest.launch = !isPool ? member.launch : same ? newest.launch : null
  const { ranks, values, weights } = newest
  let at = known
  while (at > 0 && ranks[at - 1]! >= rank) at--
  if (at === known || ranks[at] !== rank) {
    for (const column of [ranks, values, weights]) column.copyWithin(at + 1, at, known)
    newest.n++
  }
  ranks[at] = rank
  values[at] = value
  weights[at] = weight
}

/** What is in stays. */
function withRoom(newest: Newest | null, size: number): Newest {
  if (newest !== null && newest.ranks.length >= size) return newest
  const column = (old: Float64Array | undefined): Float64Array => {
    const grown = new Float64Array(Math.max(size, 2 * (old?.length ?? 0)))
    if (old !== undefined) grown.set(old)
    return grown
  }
  return {
    step: newest?.step ?? -1, n: newest?.n ?? 0, ranks: column(newest?.ranks), values: column(newest?.values),
    weights: column(newest?.weights), launch: newest?.launch ?? null,
  }
}
