/** Groups of runs and their statistics. Pure. */
import { flattened } from '../../reader/core-filter-fields.ts'
import { isSeed, LABEL_CHARS_MAX, varyingSettings } from '../../reader/core-labels.ts'
import type { RunLine } from '../types.ts'

export { groupCurve, type GroupCurve, type GroupSeries } from './core-group-curve.ts'
export { meanAndStd } from './core-statistics.ts'
export { isSeed, varyingSettings }

type Groupable = Pick<RunLine, 'group' | 'params'>

export interface RunGroup<Run = RunLine> {
  /** Unique among the groups. Labels are not: the number 1 and the text "1" look alike. */
  key: string
  label: string
  /** For legends and lists: only the values, if the labels are too long for those. */
  shortLabel: string
  runs: Run[]
}

/** Grouping keys besides those of `keyOfParams`: the run's group, and all hyperparameters but the seed. */
export const [BY_GROUP, BY_ALL_BUT_SEED] = ['group', 'all-but-seed'] as const

/** The grouping key for these hyperparameters: `param:lr`, or `params:["lr","hidden"]` for several. */
export function keyOfParams(names: readonly string[]): string {
  if (names.length === 0) return ''
  return names.length === 1 ? `param:${names[0]}` : `params:${JSON.stringify(names)}`
}

/** The inverse of `keyOfParams`. Other keys, including malformed ones from a link, name none. */
export function paramsOfKey(key: string): string[] {
  if (key.startsWith('param:')) return [key.slice('param:'.length)]
  if (!key.startsWith('params:')) return []
  try {
    const names: unknown = JSON.parse(key.slice('params:'.length))
    return Array.isArray(names) ? [...new Set(names.filter((name) => typeof name === 'string'))] : []
  } catch {
    return []
  }
}

/** A hyperparameter by its dotted name, or undefined if the run lacks it. */
export const paramOf = ({ params }: Pick<RunLine, 'params'>, name: string): unknown =>
  flattened(params).get(name)

/** Equal for equal values of a hyperparameter. */
export const identityOf = (value: unknown): string => JSON.stringify(value) ?? ''

/** A hyperparameter's value in full, as text. */
export const paramText = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : (JSON.stringify(value) ?? 'not set')

const natural = new Intl.Collator('en', { numeric: true })
const kindOf = (value: unknown): number => (typeof value === 'number' ? 0 : value === undefined ? 2 : 1)

/** Numbers ascending, then other values in natural order, then missing ones. */
export function compareParams(a: unknown, b: unknown): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b
  return kindOf(a) - kindOf(b) || natural.compare(paramText(a), paramText(b))
}

/** The sorted names of the hyperparameters that differ between runs, or that only some runs have. */
export function varyingParams(runs: readonly Pick<RunLine, 'params'>[]): string[] {
  const names = [...new Set(runs.flatMap(({ params }) => [...flattened(params).keys()]))]
  const varies = (name: string): boolean => {
    const first = identityOf(paramOf(runs[0]!, name))
    return runs.some((run) => identityOf(paramOf(run, name)) !== first)
  }
  return names.filter(varies).toSorted(natural.compare)
}

const allButSeed = (runs: readonly Groupable[]): string[] =>
  varyingSettings(runs)
    .filter((name) => !isSeed(name))
    .sort(natural.compare)

/** Whether some runs differ only in their seed, so that BY_ALL_BUT_SEED is worth offering. */
export const hasSeedRepeats = (runs: readonly Groupable[]): boolean =>
  varyingParams(runs).some(isSeed) && groupRuns(runs, BY_ALL_BUT_SEED).length < runs.length

/**
 * Splits runs into groups, ordered by value. Runs that lack a value form a group of their own.
 *
 * @param runs The runs, which keep their order within each group.
 * @param key BY_GROUP, BY_ALL_BUT_SEED or a result of `keyOfParams`. Any other key gives no groups.
 */
export function groupRuns<Run extends Groupable>(runs: readonly Run[], key: string): RunGroup<Run>[] {
  const names = key === BY_ALL_BUT_SEED ? allButSeed(runs) : paramsOfKey(key)
  if (names.length === 0 && key !== BY_GROUP && key !== BY_ALL_BUT_SEED) return []
  const valuesOf = (run: Run): unknown[] =>
    key === BY_GROUP ? [run.group || undefined] : names.map((name) => paramOf(run, name))
  const labelOf = (run: Run): string =>
    key === BY_GROUP ? run.group || 'No group' : names.map((name) => settingOf(run, name)).join(', ')
  const groups = new Map<string, Omit<RunGroup<Run>, 'shortLabel'>>()
  for (const run of runs) {
    const id = JSON.stringify(valuesOf(run).map(identityOf))
    if (!groups.has(id)) groups.set(id, { key: id, label: labelOf(run) || 'All seeds', runs: [] })
    groups.get(id)!.runs.push(run)
  }
  const isLong = names.length > 0 && [...groups.values()].some(({ label }) => label.length > LABEL_CHARS_MAX)
  const labeled = [...groups.values()].map((group) => ({
    ...group,
    shortLabel: isLong ? group.runs.slice(0, 1).flatMap(valuesOf).map(paramText).join(', ') : group.label,
  }))
  return labeled.toSorted((a, b) => {
    const others = valuesOf(b.runs[0]!)
    return valuesOf(a.runs[0]!).reduce<number>((order, one, at) => order || compareParams(one, others[at]), 0)
  })
}

function settingOf(run: Groupable, name: string): string {
  const value = paramOf(run, name)
  return value === undefined ? `${name} not set` : `${name}=${paramText(value)}`
}
