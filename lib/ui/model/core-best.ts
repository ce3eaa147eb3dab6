/** Which value of a metric stands for a run, and which run is best. Pure. */
import { assignedValue } from '../../reader/core-filter-fields.ts'
import type { RunLine } from '../types.ts'

export type Goal = 'min' | 'max'
type Run = Pick<RunLine, 'metrics'> & Partial<Pick<RunLine, 'summary'>>
type Metric = RunLine['metrics'][number]

export interface ShownValue {
  /** A string is `NaN`, `Infinity` or `-Infinity`. Null: no rank logged a finite value at that step. */
  value: number | string | null
  /** A value assigned to `run.summary`, or else the declared best, a rate over the whole run, or the last. */
  kind: 'summary' | 'best' | 'overall' | 'last'
  /** The step of that value, if it has one. */
  step: number | null
}

export interface BestOf {
  metric: string
  /** Null if it is unknown, or if the runs declare opposite directions. */
  goal: Goal | null
  /** False if the direction is only guessed from the metric's name. */
  isDeclared: boolean
  /** What all cells show; with `mixed`, each cell needs its own label. */
  kind: ShownValue['kind'] | 'mixed'
  /** One per run; null where the run lacks the metric. */
  cells: (ShownValue | null)[]
  /** The winning value. Null without a direction, or if the runs do not differ. */
  best: number | null
}

/** Last words of metric names that imply a direction. docs/reference/dashboard.md lists them. */
export const DIRECTED_WORDS: Readonly<Record<Goal, readonly string[]>> = {
  min: ['loss', 'error', 'err', 'perplexity', 'ppl', 'nll', 'mse', 'rmse', 'mae', 'wer', 'cer', 'fid'],
  max: ['accuracy', 'acc', 'reward', 'return', 'f1', 'auc', 'bleu', 'iou', 'precision', 'recall', 'r2'],
}

/** Words that say where or how a metric was measured, as in `Loss/val` and `val_loss_epoch`. */
const QUALIFIERS = [
  /^(train(ing)?|val(id(ation)?)?|eval|test|dev)$/,
  /^(epoch|step|batch|mean|avg|total|macro|micro|top\d*|dataloader|idx|\d*)$/,
]

function goalOfName(metric: string): Goal | null {
  const spaced = metric.replace(/\/role\/.*/s, '').replace(/([a-z]{2})([A-Z])/g, '$1 $2')
  const word =
    spaced
      .toLowerCase()
      .split(/[^a-z\d]+/)
      .findLast((one) => !QUALIFIERS.some((words) => words.test(one))) ?? ''
  return (['min', 'max'] as const).find((goal) => DIRECTED_WORDS[goal].includes(word)) ?? null
}

const metricOf = ({ metrics }: Run, name: string): Metric | undefined =>
  metrics.find(({ metric }) => metric === name)

/** The value of a table cell, or null if the run lacks the metric. */
export function shownValue(run: Run, metric: string): ShownValue | null {
  const assigned = assignedValue(run, metric)
  if (assigned !== undefined) {
    return { value: Number.isFinite(assigned) ? assigned : String(assigned), kind: 'summary', step: null }
  }
  const found = metricOf(run, metric)
  if (found === undefined) return null
  const { best, bestStep, value, step, isOverall } = found
  if (best === undefined && isOverall) return { value, kind: 'overall', step: null }
  return best === undefined
    ? { value, kind: 'last', step }
    : { value: best, kind: 'best', step: bestStep ?? step }
}

/** The status of a run that has not finished, such as `live` or `failed`; otherwise null. */
export function unfinishedStatus({ state, status }: Pick<RunLine, 'state' | 'status'>): string | null {
  const word = state === 'ended' ? status : state
  return word === 'finished' ? null : word
}

/** Whether `define(best=...)` applies to the metric. Runs of earlier versions store only the best value. */
export const hasGoal = ({ goal, best }: Metric): boolean => goal !== undefined || best !== undefined

/** The metrics for which any run declares a best value, by name. */
export const declaredMetrics = (runs: readonly Run[]): string[] =>
  [...new Set(runs.flatMap(({ metrics }) => metrics.filter(hasGoal).map(({ metric }) => metric)))].sort()

/** The direction in which a metric improves. Its name decides only if no run declares a best value. */
export function goalOf(runs: readonly Run[], metric: string): Pick<BestOf, 'goal' | 'isDeclared'> {
  const declared = runs.flatMap((run) => metricOf(run, metric) ?? []).filter(hasGoal)
  if (declared.length === 0) return { goal: goalOfName(metric), isDeclared: false }
  const goals = [...new Set(declared.flatMap((one) => one.goal ?? impliedGoal(one) ?? []))]
  return { goal: goals.length === 1 ? goals[0]! : null, isDeclared: true }
}

function impliedGoal({ best, value }: Metric): Goal | null {
  if (best === undefined || typeof value !== 'number' || best === value) return null
  return best < value ? 'min' : 'max'
}

/** What the cells show, such as `last` or `best or last`. */
export const kindLabel = ({ cells }: Pick<BestOf, 'cells'>): string =>
  [...new Set(cells.flatMap((cell) => cell?.kind ?? []))].toSorted().join(' or ') || 'last'

/** Compares runs by one metric. */
export function bestOf(runs: readonly Run[], metric: string): BestOf {
  const { goal, isDeclared } = goalOf(runs, metric)
  const cells = runs.map((run) => shownValue(run, metric))
  const kinds = [...new Set(cells.flatMap((cell) => cell?.kind ?? []))]
  const values = new Set(cells.flatMap((cell) => (cell === null ? [] : [cell.value])))
  const numbers = [...values].filter((one) => typeof one === 'number')
  const hasWinner = goal !== null && values.size > 1 && numbers.length > 0
  return {
    metric,
    goal,
    isDeclared,
    kind: kinds.length > 1 ? 'mixed' : (kinds[0] ?? 'last'),
    cells,
    best: hasWinner ? numbers.reduce((a, b) => Math[goal](a, b)) : null,
  }
}
