/** Groups of runs and their statistics. Pure. */
import { paramLabels } from '../../reader/core-labels.ts'
import {
  differingNames,
  identityOf,
  isRunLabel,
  isSeed,
  mergedParams,
  normalized,
  paramOf,
} from '../../reader/core-params.ts'
import type { RunLine } from '../types.ts'

export { groupCurve, type GroupCurve, type GroupSeries } from './core-group-curve.ts'
export { meanAndStd } from './core-statistics.ts'
export { identityOf, isSeed, mergedParams, paramOf }

type Groupable = Pick<RunLine, 'group' | 'params'>

export interface RunGroup<Run = RunLine> {
  /** Unique among the groups. Labels are not: `true` and the text "true" look alike. */
  key: string
  label: string
  /** For legends and lists. */
  shortLabel: string
  runs: Run[]
}

/** Grouping keys besides those of `keyOfParams`: the run's group, and one group of all runs. */
export const [BY_GROUP, BY_NOTHING] = ['group', 'params:[]'] as const
/** It names no hyperparameters, so that a group's runs differ only in the seed under any filter. */
export const BY_ALL_BUT_SEED = 'all-but-seed'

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

/** A hyperparameter's value in full, as text. */
export const paramText = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : (JSON.stringify(value) ?? 'not set')

const natural = new Intl.Collator('en', { numeric: true })
const kindOf = (value: unknown): number => (typeof value === 'number' ? 0 : value === undefined ? 2 : 1)

/** Numbers ascending, then other values in natural order, then missing ones. */
export function compareParams(a: unknown, b: unknown): number {
  const [x, y] = [normalized(a), normalized(b)]
  if (typeof x === 'number' && typeof y === 'number') return x - y
  return kindOf(x) - kindOf(y) || natural.compare(paramText(a), paramText(b))
}

/** The sorted names of the hyperparameters that differ between runs, or that only some runs have. */
export const varyingParams = (runs: readonly Pick<RunLine, 'params'>[]): string[] =>
  differingNames(runs).sort(natural.compare)

const identityIn = (run: Groupable, names: readonly string[]): string =>
  JSON.stringify(names.map((name) => identityOf(paramOf(run, name))))

const countOf = (runs: readonly Groupable[], names: readonly string[]): number =>
  new Set(runs.map((run) => identityIn(run, names))).size

/**
 * Replaces BY_ALL_BUT_SEED with a key that names the hyperparameters of these runs.
 * A run's name or directory is left out if each of its values has one seed, as it would keep all seeds apart.
 */
export function explicitKey(runs: readonly Groupable[], key: string): string {
  if (key !== BY_ALL_BUT_SEED) return key
  const varying = varyingParams(runs)
  const seeds = varying.filter(isSeed)
  const spansSeeds = (name: string): boolean => countOf(runs, [name, ...seeds]) > countOf(runs, [name])
  const matters = (name: string): boolean => spansSeeds(name) || !isRunLabel(runs, name, seeds)
  const names = varying.filter((name) => seeds.length === 0 || (!isSeed(name) && matters(name)))
  return keyOfParams([...mergedParams(runs, names).keys()]) || BY_NOTHING
}

/**
 * Splits runs into groups, ordered by value. Runs that lack a value form a group of their own.
 *
 * @param runs The runs, which keep their order within each group.
 * @param given A BY_ constant or a result of `keyOfParams`. Any other key gives no groups.
 * @param labelBy The hyperparameters in the short labels. Those that differ within a group are skipped.
 */
export function groupRuns<Run extends Groupable>(
  runs: readonly Run[],
  given: string,
  labelBy: readonly string[] = [],
): RunGroup<Run>[] {
  const key = explicitKey(runs, given)
  const names = paramsOfKey(key)
  if (names.length === 0 && key !== BY_GROUP && key !== BY_NOTHING) return []
  const valuesOf = (run: Run): unknown[] =>
    key === BY_GROUP ? [run.group || undefined] : names.map((name) => paramOf(run, name))
  const labelOf = (run: Run): string =>
    key === BY_GROUP ? run.group || 'No group' : names.map((name) => settingOf(run, name)).join(', ')
  const groups = [...Map.groupBy(runs, (run) => JSON.stringify(valuesOf(run).map(identityOf)))]
    .flatMap(([id, own]) => own.slice(0, 1).map((first) => ({ id, own, first, values: valuesOf(first) })))
    .sort((a, b) => a.values.reduce<number>((order, one, at) => order || compareParams(one, b.values[at]), 0))
  const shared = labelBy.filter((name) => groups.every(({ own }) => countOf(own, [name]) === 1))
  const firsts = groups.map(({ first }) => first)
  const texts = paramLabels(firsts, shared.length > 0 ? shared : names)
  const alike = Map.groupBy(texts.keys(), (at) => texts[at])
  return groups.map(({ id, own, first }, at) => {
    const [label, text] = [labelOf(first) || 'All runs', texts[at]]
    const places = alike.get(text) ?? []
    const number = places.length > 1 ? ` (${places.indexOf(at) + 1})` : ''
    return { key: id, label, shortLabel: text ? text + number : label, runs: own }
  })
}

function settingOf(run: Groupable, name: string): string {
  const value = paramOf(run, name)
  return value === undefined ? `${name} not set` : `${name}=${paramText(value)}`
}
