/** Descriptive statistics of small samples. Pure. */

export interface MeanAndStd {
  /** NaN without values. */
  mean: number
  /** The sample standard deviation (divisor n − 1, as in pandas and `torch.std`). NaN for n < 2. */
  std: number
  /** The number of finite values. */
  count: number
}

/** Summarizes the finite numbers among `values`. NaN, infinities and missing values are not counted. */
export function meanAndStd(values: readonly unknown[]): MeanAndStd {
  const finite = values.filter((value): value is number => Number.isFinite(value))
  const count = finite.length
  // Summing differences from one value keeps the mean of equal values exact, and their deviation 0.
  const origin = finite[0] ?? NaN
  const mean = origin + finite.reduce((sum, value) => sum + (value - origin), 0) / count
  const squares = finite.reduce((sum, value) => sum + (value - mean) ** 2, 0)
  return { mean, std: count < 2 ? NaN : Math.sqrt(squares / (count - 1)), count }
}

/** The rank of each value, from 0. Equal values share the mean of their ranks. No value may be NaN. */
export function ranksOf(values: readonly number[]): number[] {
  const sorted = values.toSorted((a, b) => (a === b ? 0 : a - b))
  const spans = new Map<number, [first: number, last: number]>()
  for (const [at, value] of sorted.entries()) spans.set(value, [spans.get(value)?.[0] ?? at, at])
  return values.map((value) => (spans.get(value)![0] + spans.get(value)![1]) / 2)
}
