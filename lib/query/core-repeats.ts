/** Applies `define(metric, merge=...)` to collected records. Pure. */
import { append, partOf, resultOf, survivorsOf, type Part } from '../state/rows/combine.ts'
import { modeAt, type MergeRules } from '../state/rows/merge-rules.ts'
import { passOf } from '../state/rewinds/passes.ts'
import type { Metric } from '../state/model.ts'
import { orderOf, type Order } from './core-order.ts'
import type { Records } from './core-records.ts'

/** The parts of a state that decide which values are combined. */
export interface Merging {
  metrics: { merges: MergeRules }
}

/**
 * The same order, in which the last record of each process and step holds the combination of its values.
 *
 * @param byPass Combines the values of each pass apart, for rows that rewinds have abandoned.
 */
export function withMerged(order: Order, metric: Metric, merging: Merging, byPass = false): Order {
  if (!merging.metrics.merges.applies(metric)) return order
  const records = order.records.map((one): Records => {
    const column = one.shape.column.get(metric)!
    return {
      ...one,
      columns: one.columns.with(column, one.columns[column]!.slice(0, one.n)),
      weights: one.weights?.slice(0, one.n) ?? new Float64Array(one.n).fill(NaN),
    }
  })
  const all = orderOf(order.records)
  for (const { entries, result } of combinations(all, metric, merging, byPass)) {
    const last = entries.at(-1)!
    const { shape, columns, weights } = records[all.of[last]!]!
    columns[shape.column.get(metric)!]![all.at[last]!] = result.value
    weights![all.at[last]!] = result.weight
  }
  return { ...order, records }
}

/** A copy of `superseded` in which values that were combined share the mark of the last one. */
export function supersededAfterMerge(
  order: Order,
  metric: Metric,
  merging: Merging,
  marks: Uint8Array,
): Uint8Array {
  if (!merging.metrics.merges.applies(metric)) return marks
  const after = marks.slice()
  for (const { entries } of combinations(order, metric, merging)) {
    for (const entry of entries) after[entry] = marks[entries.at(-1)!]!
  }
  return after
}

/** For each process and step with several records: the entries that are combined, and their result. */
function* combinations(
  { records, steps, starts, of, at }: Order,
  metric: Metric,
  { metrics: { merges } }: Merging,
  byPass = false,
): Generator<{ entries: number[]; result: Part }> {
  const modes = records.map(({ member }) => merges.modesOf(member, metric))
  const seqOf = (entry: number): number => records[of[entry]!]!.seqs[at[entry]!]!
  const isMatched = (entry: number): boolean => records[of[entry]!]!.isUnmatched !== true
  for (let row = 0; row < steps.length; row++) {
    for (let from = starts[row]!, to = from + 1; from < starts[row + 1]!; from = to++) {
      const { member } = records[of[from]!]!
      const pass = byPass ? passOf(member, seqOf(from)) : null
      while (to < starts[row + 1]! && records[of[to]!]!.member === member) {
        if (pass !== null && passOf(member, seqOf(to)) !== pass) break
        to++
      }
      if (to - from === 1) continue
      const all = Array.from({ length: to - from }, (_, i) => from + i).filter(isMatched)
      if (all.length < 2) continue
      const parts: Part[] = []
      for (const entry of all) {
        const [{ shape, columns, weights }, place, seq] = [records[of[entry]!]!, at[entry]!, seqOf(entry)]
        const value = columns[shape.column.get(metric)!]![place]!
        const next = partOf(member, modeAt(modes[of[entry]!]!, seq), seq, value, weights?.[place] ?? NaN)
        append(parts, next, metric, steps[row]!, merges)
      }
      const left = survivorsOf(parts, metric, steps[row]!)
      const entries = all.filter((entry) =>
        left.some((one) => one.firstSeq <= seqOf(entry) && seqOf(entry) <= one.seq),
      )
      if (entries.length > 1) yield { entries, result: resultOf(left)! }
    }
  }
}
