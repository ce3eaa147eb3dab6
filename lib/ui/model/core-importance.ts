/**
 * Hyperparameter importance: the share of the variance in the runs' ranking that one hyperparameter explains
 * alone, beyond what chance does (docs/contributing/dashboard.md#importance). Pure.
 */
import { lastAtMost } from '../../query/core-ranges.ts'
import { numberOf } from '../../reader/core-filter-fields.ts'
import type { Goal } from './core-best.ts'
import { identityOf, isSeed } from './core-groups.ts'
import { RankFit, sumOf, type Levels } from './core-rank-fit.ts'
import { ranksOf } from './core-statistics.ts'
import { IMPORTANCE_LEVELS_MAX, IMPORTANCE_ORDERED_RUNS_MIN, IMPORTANCE_RUNS_MIN } from '../limits.ts'

export interface Importance {
  /** 0 to 1. Null if there are too few runs, or too few with the same value, to tell. */
  score: number | null
  /** Chance gives such a result to any of the compared hyperparameters in less than 5% of sweeps. */
  isSignificant: boolean
  /** The hyperparameter's values with the best mean rank. Empty without a goal, or if it may be chance. */
  bestValues: unknown[]
}

const UNKNOWN: Importance = { score: null, isSignificant: false, bestValues: [] }

/** A finite number, also if it is stored as text; otherwise null. */
export function finiteOf(value: unknown): number | null {
  const number = numberOf(value)
  return Number.isFinite(number) ? number : null
}

/**
 * Returns what scores one hyperparameter, from its name and its value in each run. Undefined is a level like
 * any other. The values of a seed are categories, since their order means nothing.
 *
 * @param targets The target metric of each run. NaN ranks last, or is skipped if there is no goal.
 * @param goal The direction in which the target improves.
 * @param compared How many hyperparameters are tested together; 0 skips the test.
 */
export function importanceFor(
  targets: readonly number[],
  goal: Goal | null,
  compared: number,
): (name: string, values: readonly unknown[]) => Importance {
  const used = [...targets.keys()].filter((at) => goal !== null || !Number.isNaN(targets[at]))
  const count = used.length
  const costs = used.map((at) => (goal === 'max' ? -1 : 1) * (targets[at] ?? NaN))
  const places = ranksOf(costs.map((cost) => (Number.isNaN(cost) ? Infinity : cost)))
  const ranks = places.map((place) => place - (count - 1) / 2)
  const total = ranks.reduce((sum, rank) => sum + rank ** 2, 0)
  const seed = new Uint32Array(Float64Array.from(costs).buffer).reduce(
    (hash, word) => (31 * hash + word) >>> 0,
    0,
  )
  const fits = new Map<string, RankFit>()
  return (name, values) => {
    const own = used.map((at) => values[at])
    const levels = levelsOf(own, !isSeed(name))
    const { ordered, free } = levels
    if (count < (ordered.length > 0 ? IMPORTANCE_ORDERED_RUNS_MIN : IMPORTANCE_RUNS_MIN)) return UNKNOWN
    // Levels of one run each would explain everything, as an output directory or a unique seed does.
    if (ordered.length + free.length < 2 || free.length > Math.ceil(count / 2)) return UNKNOWN
    if (total === 0) return { ...UNKNOWN, score: 0 }
    const sizes = JSON.stringify([ordered, free].map((some) => some.map(({ length }) => length)))
    const fit = fits.get(sizes) ?? new RankFit(levels, ranks, seed)
    fits.set(sizes, fit)
    const explained = fit.explainedBy(levels)
    const byChance = ordered.length === 0 ? (total * (free.length - 1)) / (count - 1) : fit.chance()
    const share = byChance < total ? (explained - byChance) / (total - byChance) : 0
    // Rounding must not decide between two perfect fits.
    const score = Math.max(0, Math.min(1, Number(share.toFixed(12))))
    const isSignificant = score > 0 && compared > 0 && fit.beatsChance(explained, compared)
    const best = goal !== null && isSignificant ? bestRuns(levels, ranks) : []
    return { score, isSignificant, bestValues: best.map((at) => own[at]) }
  }
}

/** The level with the best mean rank. Neighboring ordered levels count as one, of about √n runs. */
function bestRuns({ ordered, free }: Levels, ranks: readonly number[]): number[] {
  const line = ordered.flat()
  const count = line.length
  const size = Math.ceil(count / Math.max(3, Math.min(IMPORTANCE_LEVELS_MAX, Math.floor(Math.sqrt(count)))))
  const sums = [0]
  for (const at of line) sums.push((sums.at(-1) ?? 0) + (ranks[at] ?? 0))
  const edges = [0]
  for (const { length } of ordered) edges.push((edges.at(-1) ?? 0) + length)
  let best = { mean: Infinity, from: 0, to: 0 }
  for (const from of size === 0 ? [] : edges) {
    const to = edges[lastAtMost(edges, from + size - 1) + 1] ?? NaN
    const mean = ((sums[to] ?? NaN) - (sums[from] ?? NaN)) / (to - from)
    if (mean < best.mean) best = { mean, from, to }
  }
  const meanOf = (runs: readonly number[]): number =>
    runs.length === 0 ? Infinity : sumOf(ranks, runs) / runs.length
  return free.reduce((a, b) => (meanOf(b) < meanOf(a) ? b : a), line.slice(best.from, best.to))
}

/** A level per value. Numbers are ordered unless they are the few, repeated values of a grid. */
function levelsOf(values: readonly unknown[], canOrder: boolean): Levels {
  const numbers = values.map((value) => (canOrder ? finiteOf(value) : null))
  const finite = numbers.filter((one) => one !== null)
  const isOrdered = new Set(finite).size > Math.max(2, Math.min(finite.length / 2, IMPORTANCE_LEVELS_MAX))
  const levels = [...Map.groupBy(values.keys(), (at) => numbers[at] ?? identityOf(values[at]))]
  const ordered = levels.filter(([value]) => isOrdered && typeof value === 'number')
  return {
    ordered: ordered.sort(([a], [b]) => Number(a) - Number(b)).map(([, runs]) => runs),
    free: levels.filter(([value]) => !isOrdered || typeof value !== 'number').map(([, runs]) => runs),
  }
}
