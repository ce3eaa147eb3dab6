/**
 * The statistics of a plain row, for who needs a million of them. Pure.
 *
 * In: where the values of a row are, one per rank, ascending by rank. Out: what `reduce` and `quantiles` of
 * reduce.ts say, bit for bit, without an object and a sort per row; or false: the row holds something
 * that only they work out (values that are not finite, or so large or small that a sum or a square may
 * overflow or vanish, or a weight of 0).
 */
import { goodWeight, linear } from '../../state/rows/reduce.ts'
import type { Order } from '../core-order.ts'

/** Up to so many values, sorting by insertion is faster than a call. */
const INSERTED_MAX = 24

export class Figures {
  count = 0
  mean = 0
  sum = 0
  min = 0
  max = 0
  minRank = 0
  maxRank = 0
  std = 0
  last = 0
  median = 0
  p95 = 0
  #finite = new Float64Array(64)

  /** `values`, `weights` and `ranks` by the place of the records; null: nothing there has a weight. */
  take(
    order: Order, row: number, values: readonly Float64Array[],
    weights: readonly (Float64Array | null)[] | null, ranks: Float64Array,
  ): boolean {
    if (!this.takeMean(order, row, values, weights, ranks)) return false
    const { count, sum } = this
    this.std = this.min === this.max ? 0 : deviation(this.#finite, count, sum / count)
    this.quantiles(this.#finite, count)
    return true
  }

  /** Like `take`, without the deviation and the quantiles, which charts do not need. */
  takeMean(
    { starts, of, at }: Order, row: number, values: readonly Float64Array[],
    weights: readonly (Float64Array | null)[] | null, ranks: Float64Array,
  ): boolean {
    const from = starts[row]!
    const n = starts[row + 1]! - from
    if (n === 0) return false
    if (this.#finite.length < n) this.#finite = new Float64Array(2 * n)
    const finite = this.#finite
    let sum = -0
    let min = Infinity
    let max = -Infinity
    let minAt = 0
    let maxAt = 0
    let top = -0
    let bottom = 0
    let isWeighted = false
    for (let i = 0; i < n; i++) {
      const one = of[from + i]!
      const place = at[from + i]!
      const value = values[one]![place]!
      if (weights !== null) {
        const weight = weights[one]?.[place] ?? NaN
        if (weight === 0) return false
        const factor = goodWeight(weight) ? weight : 1
        if (factor !== 1) isWeighted = true
        top += factor * value
        bottom += factor
      }
      sum += value
      if (value < min) {
        min = value
        minAt = i
      }
      if (value > max) {
        max = value
        maxAt = i
      }
      finite[i] = value
    }
    const largest = Math.max(-min, max)
    // Any NaN, too, makes the sum one.
    if (!(sum - sum === 0 && (largest < 1e150 && largest > 1e-130 || largest === 0))) return false
    this.count = n
    this.sum = sum
    this.min = min
    this.max = max
    this.minRank = ranks[of[from + minAt]!]!
    this.maxRank = ranks[of[from + maxAt]!]!
    this.last = finite[n - 1]!
    if (min === max) {
      this.mean = min === 0 ? sum : min
    } else {
      const mean = top / bottom
      if (isWeighted && !(mean - mean === 0 && bottom > 1e-250 && bottom < 1e250)) return false
      this.mean = isWeighted ? mean : sum / n
    }
    return true
  }

  private quantiles(finite: Float64Array, n: number): void {
    if (n > INSERTED_MAX) finite.subarray(0, n).sort()
    else insert(finite, n)
    const middle = n >> 1
    // Sums of two cannot overflow here.
    this.median = n % 2 === 1 ? finite[middle]! : (finite[middle - 1]! + finite[middle]!) / 2
    this.p95 = linear(finite, n, 0.95)
  }
}

function deviation(finite: Float64Array, n: number, mean: number): number {
  let squares = 0
  let rest = 0
  for (let i = 0; i < n; i++) {
    const off = finite[i]! - mean
    squares += off * off
    rest += off
  }
  return Math.sqrt(Math.max(0, squares - (rest * rest) / n) / n)
}

/** As a typed array sorts: -0 is below 0. */
function insert(finite: Float64Array, n: number): void {
  for (let i = 1; i < n; i++) {
    const value = finite[i]!
    let to = i
    for (; to > 0; to--) {
      const other = finite[to - 1]!
      if (!(other > value || (other === value && value === 0 && 1 / other > 1 / value))) break
      finite[to] = other
    }
    finite[to] = value
  }
}
