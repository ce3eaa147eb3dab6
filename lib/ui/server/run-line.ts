/** Turns an entry of the catalog into what the dashboard lists. */
import { basename } from 'node:path'
import { Layout, pack } from '../../reader/catalog/core-packed.ts'
import type { Entry } from '../../reader/catalog/index.ts'
import type { Cataloged } from '../../reader/run-catalog.ts'
import { withChartNames } from '../model/core-roles.ts'
import type { RunLine } from '../types.ts'

export function asLine({ fingerprint, facts, metrics }: Entry<Cataloged>): Entry<RunLine> {
  const { run, state, status, project, name, group, tags, notes, archived, startedAt, durationMs } =
    facts.summary
  const { dir, key, user, ranks, books, params, summary } = facts.summary
  const line = {
    id: basename(dir),
    run,
    state,
    status,
    project,
    name,
    key,
    user,
    group,
    tags,
    notes,
    archived,
    startedAt,
    durationMs,
    ranks,
    points: books?.logged ?? 0,
    params,
    summary,
    metrics: [],
    ...facts.outline,
  }
  return {
    fingerprint,
    facts: line,
    metrics: { layout: chartLayoutOf(metrics.layout), numbers: metrics.numbers },
  }
}

/** Each maps to the other, because the catalog shares a layout between runs only while someone holds it. */
const [chartLayouts, origins] = [new WeakMap<Layout, Layout>(), new WeakMap<Layout, Layout>()]

/** Names each x axis as its chart is named. The numbers keep their places. */
function chartLayoutOf(layout: Layout): Layout {
  let renamed = chartLayouts.get(layout)
  if (renamed !== undefined) return renamed
  renamed = layout.text.includes('"stepMetric"')
    ? pack(withChartNames(layout.all().map(([template]) => template)), (text) => new Layout(text)).layout
    : layout
  chartLayouts.set(layout, renamed)
  origins.set(renamed, layout)
  return renamed
}
