/** What the Sweep page shows of a set of runs. Pure. */
import { fieldOf, flattened, namesOf, partsOf } from '../../reader/core-filter-fields.ts'
import { isValidation, scriptFirst } from '../../reader/core-metric-order.ts'
import { bestOf, declaredMetrics, kindLabel, type Goal } from './core-best.ts'
import { isSeed, mergedParams, paramOf } from './core-groups.ts'
import { importanceFor, type Importance } from './core-importance.ts'
import { inSight } from './core-list.ts'
import { sortNaturally } from './core-search.ts'
import { scaleOf, type Scale } from './core-sweep-scale.ts'
import type { RunLine } from '../types.ts'

/** One axis. Its lists have an entry for each of `Sweep.runs`. */
export interface Dimension<Value = unknown> {
  /** A column of the run table, such as `param:lr`. */
  column: string
  name: string
  values: readonly Value[]
  scale: Scale
}

export interface Sweep {
  /** The runs that have the target, best first, or highest first without a goal. NaN comes last. */
  runs: RunLine[]
  target: Dimension<number>
  goal: Goal | null
  /** Which value of the target stands for a run, such as "best" or "last". */
  kind: string
  /** For each run, its place among the finite targets, from 0 for the worst to 1 for the best. */
  merits: number[]
  /** The hyperparameters that differ, most important first. `alike`: those that it also represents. */
  params: (Dimension & Importance & { alike: string[] })[]
}

/**
 * The columns that can be the target. The first is the default: a declared or held-out metric of most runs.
 */
export function targetsOf(runs: readonly RunLine[]): { declared: string[]; others: string[] } {
  const counts = new Map<string, number>()
  for (const { metric } of runs.flatMap(({ metrics }) => metrics)) {
    counts.set(metric, (counts.get(metric) ?? 0) + 1)
  }
  const declared = declaredMetrics(runs)
  // Trials that have failed or only begun lack the validation, and must not change the target.
  const isHeldOut = (name: string): number =>
    Number(isValidation(name) && 2 * (counts.get(name) ?? 0) >= runs.length)
  const columns = (names: string[]): string[] =>
    scriptFirst(names.sort((a, b) => isHeldOut(b) - isHeldOut(a) || counts.get(b)! - counts.get(a)!)).map(
      (name) => `metric:${name}`,
    )
  const summaries = [...namesOf(runs, 'summary')]
    .filter((name) => runs.some(({ summary }) => typeof flattened(summary).get(name) === 'number'))
    .map((name) => `summary:${name}`)
  const others = columns(inSight(counts.keys()).filter((name) => !declared.includes(name)))
  return { declared: columns(declared), others: [...others, ...summaries.sort()] }
}

/** Undefined if the run lacks the target. A metric that ended without a finite value is NaN. */
function targetOf(run: RunLine, column: string): number | undefined {
  const [value, { kind, name }] = [fieldOf(run, column), partsOf(column)]
  if (typeof value === 'number') return value
  return kind === 'metric' && run.metrics.some(({ metric }) => metric === name) ? NaN : undefined
}

/**
 * Relates the hyperparameters of runs to a target.
 *
 * @param all The runs. Those without the target are skipped.
 * @param column The target, from `targetsOf`.
 * @param chosenGoal Overrides the direction that is declared or that the target's name implies.
 * @param chosen Hyperparameters to include, even if another represents them.
 */
export function sweepOf(
  all: readonly RunLine[],
  column: string,
  chosenGoal: Goal | null,
  chosen: readonly string[] = [],
): Sweep {
  const { kind, name } = partsOf(column)
  const best = bestOf(all, name)
  const goal = chosenGoal ?? best.goal
  const rows = all
    .map((run) => ({ run, value: targetOf(run, column) }))
    .filter((row): row is { run: RunLine; value: number } => row.value !== undefined)
    .sort(({ value: a }, { value: b }) => {
      return Number(Number.isNaN(a)) - Number(Number.isNaN(b)) || (goal === 'min' ? a - b : b - a) || 0
    })
  const [runs, targets] = [rows.map(({ run }) => run), rows.map(({ value }) => value)]
  const merged = mergedParams(runs)
  const added = chosen.filter((param) => runs.some((run) => paramOf(run, param) !== undefined))
  const names = sortNaturally([...new Set([...merged.keys(), ...added])])
  const importanceOf = importanceFor(targets, goal, names.length)
  const params = names
    .map((param) => {
      const values = runs.map((run) => paramOf(run, param))
      const scale = scaleOf(values, { isCategorical: isSeed(param) })
      const importance = importanceOf(param, values)
      const alike = merged.get(param)?.filter((other) => !added.includes(other)) ?? []
      return { column: `param:${param}`, name: param, alike, values, scale, ...importance }
    })
    .sort(
      (a, b) =>
        Number(b.isSignificant) - Number(a.isSignificant) ||
        (b.score ?? -1) - (a.score ?? -1) ||
        Number(isSeed(a.name)) - Number(isSeed(b.name)),
    )
  const places = new Map([...new Set(targets.filter(Number.isFinite))].map((value, at) => [value, at]))
  return {
    runs,
    merits: targets.map((value) => 1 - (places.get(value) ?? NaN) / Math.max(1, places.size - 1)),
    target: { column, name, values: targets, scale: scaleOf(targets, { metric: name }) },
    goal,
    kind: kind === 'summary' ? kind : kindLabel(best),
    params,
  }
}
