/** How much of the variance of ranks the levels of one hyperparameter explain, and what chance does. Pure. */
import { meanAndStd } from './core-statistics.ts'

/** The runs of each level, by index. */
export interface Levels {
  /** In the order of their values. Their fit may change direction once, as a learning rate's effect does. */
  ordered: number[][]
  /** Each is fitted by its own mean. */
  free: number[][]
}

export const sumOf = (ranks: ArrayLike<number>, runs: readonly number[]): number =>
  runs.reduce((sum, at) => sum + (ranks[at] ?? 0), 0)

/** The sum of squares that the fit explains. `ranks` have the mean 0. */
export function explainedBy({ ordered, free }: Levels, ranks: ArrayLike<number>): number {
  const sums = ordered.map((runs) => sumOf(ranks, runs))
  const sizes = ordered.map(({ length }) => length)
  let best = 0
  for (const sign of [1, -1]) {
    const left = monotoneFits(sums, sizes, sign)
    const right = monotoneFits(sums.toReversed(), sizes.toReversed(), sign)
    for (const [at, one] of left.entries()) best = Math.max(best, one + (right[sums.length - at] ?? 0))
  }
  return free.reduce((sum, runs) => sum + sumOf(ranks, runs) ** 2 / runs.length, best)
}

/** What an isotonic regression explains of the first 0, 1, 2, … levels, by pooling adjacent violators. */
function monotoneFits(sums: readonly number[], sizes: readonly number[], sign: number): number[] {
  const fits = [0]
  const pools: { sum: number; size: number; fit: number }[] = []
  for (const [at, own] of sums.entries()) {
    let [sum, size] = [sign * own, sizes[at] ?? 1]
    for (let last = pools.at(-1); last && last.sum * size > sum * last.size; last = pools.at(-1)) {
      sum += last.sum
      size += last.size
      pools.pop()
    }
    const fit = (pools.at(-1)?.fit ?? 0) + sum ** 2 / size
    pools.push({ sum, size, fit })
    fits.push(fit)
  }
  return fits
}

/** What the fit explains after each shuffle of the ranks. The same data give the same shuffles. */
function* shuffledFits(levels: Levels, ranks: readonly number[]): Generator<number, never> {
  const shuffled = Float64Array.from(ranks)
  const order = [...levels.ordered, ...levels.free].flat()
  let state = order.reduce((hash, at) => (31 * hash + 2 * at + 1) % (2 ** 31 - 2), 7) + 1
  for (;;) {
    for (let at = shuffled.length - 1; at > 0; at--) {
      // The generator of Park and Miller.
      state = (state * 48_271) % (2 ** 31 - 1)
      const [other, own] = [state % (at + 1), shuffled[at] ?? 0]
      shuffled[at] = shuffled[other] ?? 0
      shuffled[other] = own
    }
    yield explainedBy(levels, shuffled)
  }
}

/** So many shuffles give the mean and the spread of what chance explains. */
const SAMPLE = 40
/** A fit is significant if fewer shuffles reach it, of SHUFFLES per hyperparameter: a level of 4% for all. */
const [REACHING, SHUFFLES] = [4, 100]
/** A fit this many standard deviations above chance needs no further shuffles, which take long. */
const OBVIOUS = 12

/** What chance explains. The margin keeps the scores of idle numbers low, whose fit varies widely. */
export function chanceFit(levels: Levels, ranks: readonly number[]): number {
  const { mean, std } = meanAndStd([...shuffledFits(levels, ranks).take(SAMPLE)])
  return mean + std / 4
}

/** A permutation test, with Bonferroni's correction for `compared` hyperparameters. */
export function beatsChance(levels: Levels, ranks: readonly number[], compared: number): boolean {
  const own = explainedBy(levels, ranks) * (1 - 1e-9)
  const fits: number[] = []
  let reaching = 0
  for (const fit of shuffledFits(levels, ranks).take(SHUFFLES * compared - 1)) {
    if (fit >= own && ++reaching === REACHING) return false
    if (fits.push(fit) !== 2 * SAMPLE || ranks.length < SAMPLE) continue
    const { mean, std } = meanAndStd(fits)
    if (std > 0 && own > mean + OBVIOUS * std) break
  }
  return true
}
