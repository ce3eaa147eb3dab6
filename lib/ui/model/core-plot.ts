/** The chart of a logged table, as `wandb.plot` describes it in the asset's metadata. Pure. */
import { numberOf } from '../../reader/core-filter-fields.ts'
import { PLOT_BARS_MAX, PLOT_CLASSES_MAX, PLOT_POINTS_MAX } from '../limits.ts'
import type { MediaTable } from './core-media-table.ts'

const KINDS = ['line', 'scatter', 'bar', 'confusion'] as const
const TEXT_CHARS_MAX = 500

/** `x`, `y` and `series` name columns. In a confusion matrix, they are the prediction, count and truth. */
export type PlotSpec = Record<'title' | 'x' | 'y' | 'series' | 'xTitle' | 'yTitle', string> & {
  kind: (typeof KINDS)[number]
}

export type Plotted =
  | { series: { name: string; points: [x: number, y: number][] }[]; skipped: number }
  | { bars: [label: string, value: number][] }
  | { labels: string[]; matrix: number[][] }

export function plotSpecOf(metadata: unknown): PlotSpec | null {
  const given = (metadata ?? {}) as Record<string, unknown>
  const kind = KINDS.find((one) => one === given['kind'])
  if (kind === undefined) return null
  const [title = '', x = '', y = '', series = '', xTitle, yTitle] = [
    'title',
    'x',
    'y',
    'series',
    'xTitle',
    'yTitle',
  ]
    .map((key) => given[key])
    .map((text) => (typeof text === 'string' ? text.slice(0, TEXT_CHARS_MAX) : ''))
  return { kind, title, x, y, series, xTitle: xTitle || x, yTitle: yTitle || y }
}

/** A string says why the table cannot be drawn. */
export function plotted(spec: PlotSpec, { head, rows }: MediaTable): Plotted | string {
  const missing = [spec.x, spec.y, spec.series || spec.x].find((name) => !head.includes(name))
  if (missing !== undefined) return `it has no column “${missing}”`
  const most = spec.kind === 'bar' ? PLOT_BARS_MAX : PLOT_POINTS_MAX
  if (rows.length > most) return `it has more than ${most.toLocaleString('en')} rows`
  const [xAt, yAt, nameAt] = [
    head.indexOf(spec.x),
    head.indexOf(spec.y),
    spec.series ? head.indexOf(spec.series) : -1,
  ]
  const cells = rows.map((row) => ({
    x: row[xAt] ?? '',
    y: numberOf(row[yAt]) ?? NaN,
    name: row[nameAt] ?? '',
  }))
  if (spec.kind === 'bar') return { bars: cells.map(({ x, y }) => [x, y]) }
  if (spec.kind === 'confusion') {
    const labels = [...new Set(cells.flatMap(({ name, x }) => [name, x]))]
    if (labels.length > PLOT_CLASSES_MAX) return `it has more than ${PLOT_CLASSES_MAX} classes`
    const pairs = Map.groupBy(cells, ({ name, x }) => JSON.stringify([name, x]))
    const countOf = (...pair: string[]): number =>
      pairs.get(JSON.stringify(pair))?.reduce((sum, { y }) => sum + y, 0) ?? 0
    return { labels, matrix: labels.map((actual) => labels.map((predicted) => countOf(actual, predicted))) }
  }
  const finite = cells
    .map((cell) => ({ ...cell, x: numberOf(cell.x) ?? NaN }))
    .filter(({ x, y }) => Number.isFinite(x) && Number.isFinite(y))
  if (finite.length === 0) return `no row has numbers in “${spec.x}” and “${spec.y}”`
  const series = [...Map.groupBy(finite, ({ name }) => name)].map(([name, own]) => ({
    name,
    points: own.map(({ x, y }): [number, number] => [x, y]).sort(([a], [b]) => a - b),
  }))
  return { series, skipped: cells.length - finite.length }
}
