/** How runs differ, for `rankzero compare` and the dashboard's Differences tab. Pure. */
import { greatest, least } from '../base/extremes.ts'
import type { Provenance } from '../record/provenance.ts'
import { fieldOf, namesOf, type ListedRun } from './core-filter-fields.ts'

/** One value per run, in the order of the runs. Undefined: that run has none. */
export interface Difference {
  name: string
  values: unknown[]
}

/** The values of one metric in one run, by ascending step. */
export interface Series {
  steps: number[]
  values: number[]
  /** The declared axis, and its value at each step; NaN where it has none. */
  axis?: { name: string; xs: number[] }
}

export interface AtStep {
  /** The step in the first run. */
  step: number
  values: number[]
  /** If the runs were matched by an axis: its value, and the step in each run. */
  x?: number
  steps?: number[]
}

export interface MetricComparison {
  /** The axis by which values were matched; null: the step. */
  stepMetric: string | null
  /** Why the step was used although a run declares an axis. */
  axisProblem: 'not shared' | 'not aligned' | null
  /** How many steps each run has, and how many of them all runs have. */
  steps: number[]
  commonSteps: number
  /** Null: there is no common step. */
  last: AtStep | null
  /** The first common step at which two runs are further apart than the tolerance. */
  firstDifference: AtStep | null
  /** There is such a step, or one that only some runs have. */
  differs: boolean
}

const sortedKeys = (_: string, value: unknown): unknown =>
  typeof value !== 'object' || value === null || Array.isArray(value)
    ? value
    : Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))

const isSame = (a: unknown, b: unknown): boolean =>
  a === b || JSON.stringify(a, sortedKeys) === JSON.stringify(b, sortedKeys)

/** Whether the runs have different values in a column, or only some have one. */
export function differs(runs: readonly ListedRun[], column: string): boolean {
  const first = runs[0] && fieldOf(runs[0], column)
  return runs.some((run) => !isSame(fieldOf(run, column), first))
}

/** Sorted by name. */
export const differingParams = (runs: readonly ListedRun[]): Difference[] =>
  [...namesOf(runs, 'param')]
    .filter((name) => differs(runs, `param:${name}`))
    .sort()
    .map((name) => ({ name, values: runs.map((run) => fieldOf(run, `param:${name}`)) }))

function differing(
  facts: readonly Readonly<Record<string, unknown>>[],
  names: readonly string[],
): Difference[] {
  const all = names.map((name) => ({ name, values: facts.map((one) => one[name]) }))
  return all.filter(({ values }) => values.some((value) => !isSame(value, values[0])))
}

const keysOf = (all: readonly object[]): string[] =>
  [...new Set(all.flatMap((one) => Object.keys(one)))].sort()

/** Each command with `…` in place of the words that all have. An option counts as one with its value. */
export function differingWords(commands: readonly string[]): string[] {
  const word = String.raw`(?:'[^']*'|\S)+`
  const item = new RegExp(String.raw`-[^\s=']+ (?!-(?![\d.]))${word}|${word}`, 'g')
  const all = commands.map((command) => command.match(item) ?? [])
  const common = all.map((items) => new Set(items)).reduce((a, b) => a.intersection(b))
  const short = all.map((items) =>
    items
      .map((one) => (common.has(one) ? '…' : one))
      .filter((one, at, shown) => one !== '…' || shown[at - 1] !== '…')
      .join(' '),
  )
  // They may differ only in the order or the number of their words.
  return new Set(short).size === new Set(commands).size ? short : [...commands]
}

/** The name of a patch contains its digest, so equal names mean equal changes. */
export function differingProvenance(
  runs: readonly { ranks: number; provenance?: Provenance }[],
): Record<'code' | 'packages' | 'variables' | 'hardware', Difference[]> {
  const facts = runs.map(({ ranks, provenance }) => ({ ...provenance, ranks }))
  const packages = facts.map((one) => one.packages ?? {})
  const variables = facts.map((one) => one.variables)
  // A run that has not recorded its variables may have had any.
  const recorded = variables.filter((one) => one !== undefined)
  const changed = differing(recorded, keysOf(recorded)).map(({ name }) => name)
  return {
    code: differing(facts, ['commit', 'branch', 'remote', 'patch', 'leftOut', 'command', 'launch']),
    packages: [...differing(facts, ['python', 'node']), ...differing(packages, keysOf(packages))],
    variables: changed.map((name) => ({ name, values: variables.map((one) => one?.[name]) })),
    hardware: differing(facts, ['ranks', 'gpus', 'gpuDriver', 'os']),
  }
}

/** NaN equals only NaN, and an infinity only itself. */
function areApart(values: readonly number[], tolerance: number): boolean {
  if (values.every((value) => Object.is(value, values[0]))) return false
  const low = values.reduce((a, b) => Math.min(a, b))
  return !(values.reduce((a, b) => Math.max(a, b)) - low <= tolerance)
}

function* commonSteps(all: readonly Series[]): Generator<AtStep> {
  const cursors = all.map((series) => ({ ...series, at: 0 }))
  for (const step of all[0]?.steps ?? []) {
    for (const one of cursors) while ((one.steps[one.at] ?? Infinity) < step) one.at++
    if (cursors.every(({ steps, at }) => steps[at] === step)) {
      yield { step, values: cursors.map(({ values, at }) => values[at] ?? NaN) }
    }
  }
}

/** The rows at each value of the axis, in the order of their steps. */
const rowsByX = ({ axis }: Series): Map<number, number[]> =>
  Map.groupBy([...(axis?.xs.keys() ?? [])], (row) => axis?.xs[row] ?? NaN)

/** The rows that all runs have on their axis, with repeated values in order. Null if they do not align. */
function commonOnAxis(all: readonly Series[]): AtStep[] | null {
  const runs = all.map((series) => ({ series, byX: rowsByX(series) }))
  if (runs.some(({ byX }) => byX.has(NaN))) return null
  const common: AtStep[] = []
  for (const x of runs[0]?.byX.keys() ?? []) {
    const here = runs.map(({ series, byX }) => ({ series, rows: byX.get(x) ?? [] }))
    const counts = here.map(({ rows }) => rows.length)
    const [fewest, most] = [least(counts), greatest(counts)]
    // Runs that log at different rates within an epoch would pair unrelated values. A run may end within one.
    const hasGaps = here.some(({ series, rows }) => rows.length < most && series.axis?.xs.at(-1) !== x)
    const varies = ({ series, rows }: (typeof here)[number]): boolean =>
      new Set(rows.map((row) => series.values[row])).size > 1
    if (fewest > 0 && hasGaps && here.some(varies)) return null
    for (let nth = 0; nth < fewest; nth++) {
      const of = (field: 'steps' | 'values'): number[] =>
        here.map(({ series, rows }) => series[field][rows[nth] ?? -1] ?? NaN)
      const steps = of('steps')
      common.push({ step: steps[0] ?? NaN, values: of('values'), x, steps })
    }
  }
  return common.length > 0 ? common : null
}

/** `tolerance` is an absolute difference. */
export function compareSeries(all: readonly Series[], tolerance: number): MetricComparison {
  let [count, last, firstDifference]: [number, AtStep | null, AtStep | null] = [0, null, null]
  const axis = all.find((series) => series.axis)?.axis?.name ?? null
  const isShared = axis !== null && all.every((series) => series.axis?.name === axis)
  const onAxis = isShared ? commonOnAxis(all) : null
  const stepMetric = onAxis === null ? null : axis
  const axisProblem = stepMetric === axis ? null : isShared ? 'not aligned' : 'not shared'
  for (const one of onAxis ?? commonSteps(all)) {
    count++
    last = one
    if (firstDifference === null && areApart(one.values, tolerance)) firstDifference = one
  }
  const steps = all.map((series) => series.steps.length)
  const isApart = firstDifference !== null || steps.some((own) => own !== count)
  return { steps, commonSteps: count, last, firstDifference, differs: isApart, stepMetric, axisProblem }
}

/** All values that were assigned to `run.summary`, sorted by name. */
export const compareSummaries = (
  runs: readonly ListedRun[],
  tolerance: number,
): (Difference & { differs: boolean })[] =>
  [...namesOf(runs, 'summary')].sort().map((name) => {
    const values = runs.map((run) => fieldOf(run, `summary:${name}`))
    const areNumbers = values.every((value) => typeof value === 'number')
    return {
      name,
      values,
      differs: areNumbers ? areApart(values, tolerance) : differs(runs, `summary:${name}`),
    }
  })
