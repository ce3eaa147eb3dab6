/** Filters, sorts and pages the server's runs, and searches their metric names. Pure. */
import {
  ALL_METRICS,
  metricsNamed,
  unpack,
  type Layout,
  type PackedMetrics,
  type Selector,
} from '../../reader/catalog/core-packed.ts'
import { columnOf, partsOf, sortRuns } from '../../reader/core-filter-fields.ts'
import { parseFilter } from '../../reader/core-filter.ts'
import { narrowed, withEveryName } from '../../reader/core-run-query.ts'
import { mostCommonFirst } from './core-list.ts'
import { parseSearch } from './core-search.ts'
import { newestFirst } from './core-workspace.ts'
import { RUN_COLUMNS_COMMON, RUN_PAGE_BYTES_MAX, TABLE_COLUMNS_AT_FIRST } from '../limits.ts'
import type { MetricNames, RunLine, RunPage, RunPageAsked } from '../types.ts'

interface Packed {
  facts: RunLine
  metrics: PackedMetrics
}

/** Null: all metrics. */
export const selectorOf = (names: readonly string[] | null): Selector =>
  names === null ? ALL_METRICS : metricsNamed(names)

export const lineOf = ({ facts, metrics }: Packed, select: Selector): RunLine => ({
  ...facts,
  metrics: unpack(metrics, select).map((one) => ({
    ...one,
    best: one.best?.value,
    bestStep: one.best?.step,
  })),
})

/** As many of the first runs as fit into `bytesMax` of JSON, and at least one. */
export function linesOf(runs: readonly Packed[], select: Selector, bytesMax: number): RunLine[] {
  const lines: RunLine[] = []
  let bytes = 0
  for (const run of runs) {
    const line = lineOf(run, select)
    if (bytesMax < Infinity) bytes += Buffer.byteLength(JSON.stringify(line)) + 1
    if (bytes > bytesMax && lines.length > 0) break
    lines.push(line)
  }
  return lines
}

/** `isLarge`: whether to limit the metrics. */
export function runPage(
  entries: readonly Packed[],
  asked: RunPageAsked,
  isLarge: boolean,
): Omit<RunPage, 'isPart'> {
  const runs = narrowed(entries, asked)
  const { matches, columns, error } = parseFilter(asked.filter, runs, asked.archived)
  const explained = error && parseFilter(asked.filter, withEveryName(runs)).error
  const [, sign = '', name = ''] = /^(-?)(.*)$/s.exec(asked.sort) ?? []
  const sortColumn = columnOf(name, runs) ?? name
  const listed = runs.filter((run) => (!asked.project || run.project === asked.project) && matches(run))
  const matching = sortRuns(newestFirst(listed), sign + sortColumn)
  const named = [...columns, sortColumn]
    .map(partsOf)
    .flatMap((column) => (column.kind === 'metric' || column.kind === 'last' ? column.name : []))
  const metrics = isLarge
    ? [...new Set([...defaultMetrics(matching.map(({ packed }) => packed)), ...named, ...asked.metrics])]
    : null
  const page = matching
    .slice(asked.offset, asked.offset + asked.limit)
    .map(({ packed, ...facts }) => ({ facts, metrics: packed }))
  return {
    runs: linesOf(page, selectorOf(metrics), RUN_PAGE_BYTES_MAX),
    matching: matching.length,
    total: runs.length,
    metrics,
    error: explained?.message ?? '',
  }
}

/** What the table and the Sweep page choose their defaults from. */
function defaultMetrics(runs: readonly PackedMetrics[]): string[] {
  const { counts, declared } = namesIn(runs)
  const names = mostCommonFirst(counts)
  const first = names.filter((name) => declared.has(name)).slice(0, TABLE_COLUMNS_AT_FIRST)
  return [...first, ...names.slice(0, RUN_COLUMNS_COMMON)]
}

export function metricNames(entries: readonly Packed[], search: string, limit: number): MetricNames {
  const { matches, error } = parseSearch(search)
  if (error !== '') return { names: [], matching: 0, error }
  const { counts } = namesIn(entries.map(({ metrics }) => metrics))
  const found = new Map([...counts].filter(([name]) => matches(name)))
  return { names: mostCommonFirst(found).slice(0, limit), matching: found.size }
}

/** How many runs have each metric, and which metrics have a declared best value. */
function namesIn(runs: readonly PackedMetrics[]): { counts: Map<string, number>; declared: Set<string> } {
  const layouts = new Map<Layout, number>()
  for (const { layout } of runs) layouts.set(layout, (layouts.get(layout) ?? 0) + 1)
  const [counts, declared] = [new Map<string, number>(), new Set<string>()]
  for (const [layout, users] of layouts) {
    for (const [{ metric, goal, best }] of layout.all()) {
      counts.set(metric, (counts.get(metric) ?? 0) + users)
      if (goal !== undefined || best !== undefined) declared.add(metric)
    }
  }
  return { counts, declared }
}
