/** The columns, order and best rows of a table of versions. Pure. */
import { isAbandoned } from '../../artifact/core-names.ts'
import { collectionOf } from '../../artifact/core-projects.ts'
import { isValidation, validationFirst } from '../../reader/core-metric-order.ts'
import { VERSION_METRICS_SHOWN } from '../limits.ts'
import { goalOf, type Goal } from '../model/core-best.ts'
import { inSight } from '../model/core-list.ts'
import type { Entry } from './core-catalog.ts'
import type { VersionColumn } from './types.ts'

/** The metrics of each version, by its ID. */
export type Figures = ReadonlyMap<string, ReadonlyMap<string, number>>

/**
 * Metrics with a declared goal come first, and then validation. A name may imply a goal.
 *
 * @param most How many of the declared ones, and of the others.
 */
export function columnsOf(
  names: Iterable<string>,
  declared: ReadonlyMap<string, Goal>,
  most: number = VERSION_METRICS_SHOWN,
): VersionColumn[] {
  const columnOf = (name: string) => ({ name, goal: declared.get(name) ?? goalOf([], name).goal })
  const isUndirected = (name: string): number => Number(columnOf(name).goal === null)
  const all = validationFirst(inSight(names).sort((a, b) => isUndirected(a) - isUndirected(b))).map(columnOf)
  const decides = ({ name }: (typeof all)[number]): boolean => declared.has(name) || isValidation(name)
  // The lowest training loss is usually that of the most overfitted version.
  const hasBetter = all.some((one) => one.goal !== null && decides(one))
  return [true, false]
    .flatMap((isDeclared) => all.filter(({ name }) => declared.has(name) === isDeclared).slice(0, most))
    .map((one) => ({ ...one, hasBest: decides(one) || !hasBetter }))
}

/**
 * Versions without the value come last.
 *
 * @param sort `step`, `at`, `bytes` or `metric:<name>`; with `-` in front, the highest is first.
 */
export function sortVersions(entries: readonly Entry[], sort: string, figures: Figures): readonly Entry[] {
  const [column, sign] = sort.startsWith('-') ? [sort.slice(1), -1] : [sort, 1]
  const field = (['step', 'at', 'bytes'] as const).find((one) => one === column)
  const keyOf = (entry: Entry): number => {
    const value = field ? entry[field] : figures.get(entry.id)?.get(column.replace(/^metric:/, ''))
    return typeof value === 'number' && !Number.isNaN(value) ? sign * value : Infinity
  }
  return sort === '' ? entries : entries.toSorted((a, b) => keyOf(a) - keyOf(b) || 0)
}

/** The metrics in which each version is the best of its name. One that cannot be used is never the best. */
export function bestVersions(
  entries: readonly Entry[],
  columns: readonly VersionColumn[],
  figures: Figures,
): Map<string, string[]> {
  const best = new Map<string, string[]>()
  const usable = entries.filter((entry) => entry.missing === '' && !isAbandoned(entry))
  for (const versions of Map.groupBy(usable, collectionOf).values()) {
    for (const { name, goal, hasBest } of columns) {
      const valueOf = ({ id }: Entry): number => figures.get(id)?.get(name) ?? NaN
      const values = new Set(versions.map(valueOf).filter(Number.isFinite))
      if (goal === null || !hasBest || values.size < 2) continue
      const winner = [...values].reduce((a, b) => Math[goal](a, b))
      // Until the next validation, a run's later versions repeat the value that was measured on the first.
      const winners = versions.filter((one) => valueOf(one) === winner).sort((a, b) => b.version - a.version)
      for (const { id } of new Map(winners.map((one) => [one.run, one])).values())
        best.set(id, [...(best.get(id) ?? []), name])
    }
  }
  return best
}
