/**
 * Hyperparameter importance: the share of the variance in the runs' ranking that one hyperparameter explains
 * alone. This is a one-way analysis of variance on ranks, adjusted for the number of levels. Pure.
 */
import { least } from '../../base/extremes.ts'
import { numberOf } from '../../reader/core-filter-fields.ts'
import type { Goal } from './core-best.ts'
import { identityOf, isSeed } from './core-groups.ts'
import { meanAndStd, ranksOf } from './core-statistics.ts'
import { IMPORTANCE_BINS_MAX, IMPORTANCE_NO_EFFECT_RUNS_MIN, IMPORTANCE_RUNS_MIN } from '../limits.ts'

export interface Importance {
  /** 0 to 1. Null if there are too few runs, or too few with the same value, to tell. */
  score: number | null
  /** Whether the Kruskal–Wallis test rejects chance at the 5% level, by its chi-squared approximation. */
  isSignificant: boolean
  /** The hyperparameter's values in the level with the best mean rank. Empty without a goal or an effect. */
  bestValues: unknown[]
}

const UNKNOWN: Importance = { score: null, isSignificant: false, bestValues: [] }
/** The 95th percentile of the standard normal distribution. */
const Z_95 = 1.6449

/** A finite number, also if it is stored as text; otherwise null. */
export function finiteOf(value: unknown): number | null {
  const number = numberOf(value)
  return Number.isFinite(number) ? number : null
}

/**
 * Scores one hyperparameter.
 *
 * @param name Its name. The values of a seed are categories, since their order means nothing.
 * @param values Its value in each run; undefined is a level like any other.
 * @param targets The target metric of each run. NaN ranks last, or is skipped if there is no goal.
 * @param goal The direction in which the target improves.
 */
export function importanceOf(
  name: string,
  values: readonly unknown[],
  targets: readonly number[],
  goal: Goal | null,
): Importance {
  const used = [...targets.keys()].filter((at) => goal !== null || !Number.isNaN(targets[at]))
  const [own, count] = [used.map((at) => values[at]), used.length]
  const { levels, isBinned } = levelsOf(own, !isSeed(name))
  if (count < IMPORTANCE_RUNS_MIN || levels.length < 2) return UNKNOWN
  // Levels of one run each would explain everything, as an output directory or a unique seed does.
  if (levels.length > Math.ceil(count / 2)) return UNKNOWN
  const costs = used.map((at) => (goal === 'max' ? -targets[at]! : targets[at]!))
  const ranks = ranksOf(costs.map((cost) => (Number.isNaN(cost) ? Infinity : cost)))
  const total = meanAndStd(ranks).std ** 2 * (count - 1)
  if (total === 0) return { ...UNKNOWN, score: 0 }
  const means = levels.map((level) => meanAndStd(level.map((at) => ranks[at])).mean)
  const between = levels.reduce(
    (sum, { length }, at) => sum + length * (means[at]! - (count - 1) / 2) ** 2,
    0,
  )
  const score = Math.max(0, 1 - ((1 - between / total) * (count - 1)) / (count - levels.length))
  // With so few runs, bins can hide even an effect that decides everything.
  if (score === 0 && isBinned && count < IMPORTANCE_NO_EFFECT_RUNS_MIN) return UNKNOWN
  const best = goal === null || score === 0 ? [] : levels[means.indexOf(least(means))]!
  return {
    score: Math.min(1, score),
    isSignificant: ((count - 1) * between) / total > chiSquared95(levels.length - 1),
    bestValues: best.map((at) => own[at]),
  }
}

/** The Wilson–Hilferty approximation of the critical value. */
const chiSquared95 = (freedom: number): number =>
  freedom * (1 - 2 / (9 * freedom) + Z_95 * Math.sqrt(2 / (9 * freedom))) ** 3

/** The runs in each level, by index: a level per value, or about √n quantile bins of many numbers. */
function levelsOf(values: readonly unknown[], isOrdered: boolean): { levels: number[][]; isBinned: boolean } {
  const numbers = values.map((value) => (isOrdered ? finiteOf(value) : null))
  const finite = numbers.filter((one) => one !== null)
  const isBinned = new Set(finite).size > Math.min(finite.length / 2, IMPORTANCE_BINS_MAX)
  // An optimum in the middle, as a learning rate has, needs three bins.
  const binsMin = finite.length >= 6 ? 3 : 2
  const bins = Math.max(binsMin, Math.min(IMPORTANCE_BINS_MAX, Math.floor(Math.sqrt(finite.length))))
  const ranks = new Map(ranksOf(finite).map((rank, at) => [finite[at], rank]))
  const levels = new Map<number | string, number[]>()
  for (const [at, number] of numbers.entries()) {
    const level =
      number === null
        ? identityOf(values[at])
        : isBinned
          ? Math.floor(((ranks.get(number)! + 0.5) * bins) / finite.length)
          : number
    if (!levels.has(level)) levels.set(level, [])
    levels.get(level)!.push(at)
  }
  return { levels: [...levels.values()], isBinned }
}
