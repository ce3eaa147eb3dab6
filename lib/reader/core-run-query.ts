/** Filters, sorts and limits a list of runs for `rankzero runs` and the readers. Pure. */
import { RankzeroError } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import { ALL_METRICS, metricsNamed, unpack, type PackedMetrics } from './catalog/core-packed.ts'
import {
  columnOf,
  metricsMeantBy,
  missingName,
  quoted,
  sortRuns,
  type ListedRun,
} from './core-filter-fields.ts'
import { namesInFilter, parseFilter } from './core-filter.ts'

/** Which runs to list, and in which order. */
export interface RunQuery {
  /** A filter such as `lr=3e-3 val/acc>0.9 tag:baseline`. See docs/reference/filters.md. */
  filter?: string
  /** A name to sort by, as in a filter. With `-` in front, the highest value comes first. */
  sort?: string
  /** The maximum number of runs, applied after sorting. */
  limit?: number
  /** Include archived runs. */
  archived?: boolean
}

const EXAMPLE =
  "write terms such as 'lr=3e-3 val/acc>0.9 tag:baseline'; rankzero runs --help describes the syntax"

/**
 * Returns the selected runs, and the columns that the sort order and the filter refer to.
 * @throws RankzeroError `USAGE` if the filter, the sort name or the limit is invalid.
 */
export function queryRuns<Run extends ListedRun>(
  all: readonly Run[],
  query: RunQuery,
): { runs: Run[]; columns: string[] } {
  const { matches, error, columns } = parseFilter(query.filter ?? '', all, query.archived)
  if (error !== null) throw new RankzeroError('USAGE', printable(`invalid filter ${error.message}`), EXAMPLE)
  const limit = limitOf(query.limit)
  const matching = all.filter((run) => matches(run))
  if (!query.sort) return { runs: matching.slice(0, limit), columns: [...new Set(columns)] }
  const [, sign = '', name = ''] = /^(-?)(.*)$/s.exec(query.sort) ?? []
  const column = columnOf(name, all)
  if (column === null) {
    const remedy = 'sort by one name, with - in front for descending order, for example -val/acc'
    throw new RankzeroError('USAGE', printable(`cannot sort: ${missingName(name, all)}`), remedy)
  }
  return {
    runs: sortRuns(matching, sign + column).slice(0, limit),
    columns: [...new Set([column, ...columns])],
  }
}

/** A run with only the metrics that a query names. `packed` has all. */
export type Narrowed<Run> = Run & { packed: PackedMetrics }

type Entries<Run> = readonly { facts: Run; metrics: PackedMetrics }[]

/** Unpacks the metrics that the filter and the sort order need, so that the others cost nothing. */
export function narrowed<Run extends ListedRun>(entries: Entries<Run>, query: RunQuery): Narrowed<Run>[] {
  const names = [...namesInFilter(query.filter ?? ''), (query.sort ?? '').replace(/^-/, '')]
  const select = metricsNamed(names.flatMap(metricsMeantBy))
  return entries.map(({ facts, metrics }) => ({
    packed: metrics,
    ...facts,
    metrics: unpack(metrics, select),
  }))
}

/** Gives the first run of each layout all its metrics. An error message suggests the closest of them. */
export function withEveryName<Run extends ListedRun>(runs: readonly Narrowed<Run>[]): Narrowed<Run>[] {
  const seen = new Set<unknown>()
  return runs.map((run) => {
    if (seen.has(run.packed.layout)) return run
    seen.add(run.packed.layout)
    return { ...run, metrics: unpack(run.packed, ALL_METRICS) }
  })
}

/** `queryRuns` for catalog entries. */
export function queryEntries<Run extends ListedRun>(
  entries: Entries<Run>,
  query: RunQuery,
): { runs: Narrowed<Run>[]; columns: string[] } {
  const runs = narrowed(entries, query)
  try {
    return queryRuns(runs, query)
  } catch {
    return queryRuns(withEveryName(runs), query)
  }
}

/** @throws RankzeroError `USAGE` unless the limit is absent or a whole number. */
export function limitOf(limit: number | string | undefined): number | undefined {
  if (limit === undefined) return undefined
  if (/^\d+$/.test(String(limit))) return Number(limit)
  const message = printable(`the limit is ${quoted(String(limit))}`)
  throw new RankzeroError('USAGE', message, 'specify a whole number of runs, for example 10')
}
