/** The columns, order and best rows of a table of versions. Pure. */
import { isAbandoned } from '../../artifact/core-names.ts'
import { collectionOf } from '../../artifact/core-projects.ts'
import { VERSION_METRICS_SHOWN } from '../limits.ts'
import { goalOf, type Goal } from '../model/core-best.ts'
import { inSight } from '../model/core-list.ts'
import type { Entry } from './core-catalog.ts'
import type { VersionColumn } from './types.ts'

/** The metrics of each version, by its ID. */
export type Figures = ReadonlyMap<string, ReadonlyMap<string, number>>

/** Metrics with a declared goal come first. The others have a goal if their name implies one. */
export function columnsOf(names: Iterable<string>, declared: ReadonlyMap<string, Goal>): VersionColumn[] {
  const all = inSight(names).map((name) => ({ name, goal: declared.get(name) ?? goalOf([], name).goal }))
  const others = all.filter(({ name }) => !declared.has(name))
  const directed = others.toSorted((a, b) => Number(a.goal === null) - Number(b.goal === null))
  return [all.filter(({ name }) => declared.has(name)), directed].flatMap((some) =>
    some.slice(0, VERSION_METRICS_SHOWN),
  )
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
    for (const { name, goal } of columns) {
      const valueOf = ({ id }: Entry): number => figures.get(id)?.get(name) ?? NaN
      const values = new Set(versions.map(valueOf).filter(Number.isFinite))
      if (goal === null || values.size < 2) continue
      const winner = [...values].reduce((a, b) => Math[goal](a, b))
      for (const { id } of versions.filter((one) => valueOf(one) === winner))
        best.set(id, [...(best.get(id) ?? []), name])
    }
  }
  return best
}
