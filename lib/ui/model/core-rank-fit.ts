/** How much of the variance of ranks the levels of one hyperparameter explain, and what chance does. Pure. */
import { valueAt } from '../../base/assert.ts'
import { meanAndStd, type MeanAndStd } from './core-statistics.ts'

/** The runs of each level, by index. */
export interface Levels {
  /** In the order of their values. Their fit may change direction once, as a learning rate's effect does. */
  ordered: number[][]
  /** Each is fitted by its own mean. */
  free: number[][]
}

export const sumOf = (ranks: ArrayLike<number>, runs: readonly number[]): number =>
  runs.reduce((sum, at) => sum + (ranks[at] ?? 0), 0)

/** So many shuffles give the mean and the spread of what chance explains. */
const SAMPLE = 40
/** The significance level of all hyperparameters together. */
const LEVEL = 0.04
/** The test makes so many shuffles that these may reach a significant fit. More are exact, and fewer fast. */
const reachingFor = (runs: number): number => Math.max(4, Math.min(20, Math.floor(500 / runs)))
/** A fit this many standard deviations above chance needs no further shuffles, which take long. */
const OBVIOUS = 12
/** Of the generator of Park and Miller. */
const [MODULUS, MULTIPLIER] = [2 ** 31 - 1, 48_271]

/** Fits levels of given sizes. Hyperparameters with the same sizes share one, and so its shuffles. */
export class RankFit {
  readonly #ranks: readonly number[]
  readonly #sizes: number[]
  readonly #ordered: number
  readonly #shuffled: Float64Array
  readonly #byChance: number[] = []
  /** Work space: the sum of each level, the fits from both ends, and the pools of a regression. */
  readonly #work: Record<'sums' | 'left' | 'right' | 'poolSums' | 'poolSizes' | 'poolFits', Float64Array>
  #random: number

  /**
   * @param ranks They have the mean 0.
   * @param seed Taken from the data, so that the same sweep always gives the same result.
   */
  constructor({ ordered, free }: Levels, ranks: readonly number[], seed: number) {
    this.#ranks = ranks
    this.#sizes = [...ordered, ...free].map(({ length }) => length)
    this.#ordered = ordered.length
    this.#shuffled = Float64Array.from(ranks)
    this.#random = 1 + (seed % (MODULUS - 1))
    const room = (): Float64Array => new Float64Array(this.#sizes.length + 1)
    this.#work = {
      sums: room(),
      left: room(),
      right: room(),
      poolSums: room(),
      poolSizes: room(),
      poolFits: room(),
    }
  }

  /** The sum of squares that these levels explain. */
  explainedBy({ ordered, free }: Levels): number {
    return this.#explained(Float64Array.from([...ordered, ...free].flat(), (at) => valueAt(this.#ranks, at)))
  }

  /** What chance explains. The margin keeps the scores of idle numbers low, whose fit varies widely. */
  chance(): number {
    const { mean, std } = this.#sample(SAMPLE)
    return mean + std / 4
  }

  /** A permutation test, with Bonferroni's correction for `compared` hyperparameters. */
  beatsChance(explained: number, compared: number): boolean {
    const own = explained * (1 - 1e-9)
    const most = reachingFor(this.#ranks.length)
    let reaching = 0
    for (let at = 0; at < (most * compared) / LEVEL - 1; at++) {
      if (this.#shuffle(at) >= own && ++reaching === most) return false
      if (at !== 2 * SAMPLE || this.#ranks.length < SAMPLE) continue
      const { mean, std } = this.#sample(at)
      if (std > 0 && own > mean + OBVIOUS * std) break
    }
    return true
  }

  #sample(size: number): MeanAndStd {
    return meanAndStd(Array.from({ length: size }, (_, at) => this.#shuffle(at)))
  }

  /** What the fit explains after the n-th shuffle. */
  #shuffle(n: number): number {
    const shuffled = this.#shuffled
    while (this.#byChance.length <= n) {
      for (let at = shuffled.length - 1; at > 0; at--) {
        this.#random = (this.#random * MULTIPLIER) % MODULUS
        const [other, own] = [Math.floor((this.#random / MODULUS) * (at + 1)), valueAt(shuffled, at)]
        shuffled[at] = valueAt(shuffled, other)
        shuffled[other] = own
      }
      this.#byChance.push(this.#explained(shuffled))
    }
    return valueAt(this.#byChance, n)
  }

  /** @param ranks Level by level. */
  #explained(ranks: Float64Array): number {
    const { sums, left, right } = this.#work
    const count = this.#ordered
    let [free, best] = [0, 0]
    for (let level = 0, at = 0; level < this.#sizes.length; level++) {
      const size = valueAt(this.#sizes, level)
      let sum = 0
      for (const end = at + size; at < end; at++) sum += ranks[at] ?? 0
      sums[level] = sum
      if (level >= count) free += sum ** 2 / size
    }
    for (const sign of [1, -1]) {
      this.#fitMonotone(left, sign, 0, 1)
      this.#fitMonotone(right, sign, count - 1, -1)
      for (let at = 0; at <= count; at++) best = Math.max(best, (left[at] ?? 0) + (right[count - at] ?? 0))
    }
    return best + free
  }

  /** What an isotonic regression explains of 0, 1, 2, … levels from `first` on, by pooling violators. */
  #fitMonotone(fits: Float64Array, sign: number, first: number, direction: number): void {
    const { sums, poolSums, poolSizes, poolFits } = this.#work
    for (let at = 0, pools = 0; at < this.#ordered; at++) {
      let sum = sign * (sums[first + direction * at] ?? 0)
      let size = this.#sizes[first + direction * at] ?? 1
      for (; pools > 0 && (poolSums[pools] ?? 0) * size > sum * (poolSizes[pools] ?? 0); pools--) {
        sum += poolSums[pools] ?? 0
        size += poolSizes[pools] ?? 0
      }
      fits[at + 1] = poolFits[pools + 1] = (poolFits[pools] ?? 0) + (sum * sum) / size
      poolSums[++pools] = sum
      poolSizes[pools] = size
    }
  }
}
