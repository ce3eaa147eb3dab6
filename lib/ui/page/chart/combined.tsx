/** One chart for all metrics that a search matches: lines of all runs, lines of one run, or a heatmap. */
import type { JSX } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { COMBINED_LINES_MAX, OVERLAY_METRICS_MAX } from '../../limits.ts'
import { hasGlob, parseSearch, sortNaturally } from '../../model/core-search.ts'
import { Chart } from '../chart.tsx'
import { HeatmapCard } from '../heatmap/card.tsx'
import { Rows } from '../series.ts'
import { chartedRun } from '../store.ts'
import { count } from '../words.ts'
import { looksOf, RANK_LINE, type ChartGroup } from './lines.ts'
import { changeOptions, optionsFor, patterns } from './options.ts'

interface Props {
  search: string
  metrics: readonly string[]
  rows: Rows
  groups: readonly ChartGroup[] | undefined
}

/** Without a search, the pinned ones. A pattern is combined at once, and plain words on request. */
export function CombinedCharts({ search, metrics, ...rest }: Props): JSX.Element | null {
  const [requested, setRequested] = useState('')
  const searches = search === '' ? patterns.value : [search]
  const found = useMemo(
    () => searches.map((one) => sortNaturally(metrics.filter(parseSearch(one).matches))),
    [JSON.stringify(searches), metrics],
  )
  const isWanted = search === '' || patterns.value.includes(search)
  if (!isWanted && found[0]!.length < 2) return null
  if (!isWanted && !hasGlob(search) && requested !== search) {
    return (
      <button type="button" class="combine" onClick={() => setRequested(search)}>
        Combine {count(found[0]!.length)} metrics in one chart
      </button>
    )
  }
  // A pinned search may belong to the runs of another project.
  const charts = searches.flatMap((one, at) =>
    found[at]!.length === 0 ? (
      []
    ) : (
      <Combined key={search === '' && one} search={one} metrics={found[at]!} {...rest} />
    ),
  )
  return charts.length === 0 ? null : <div class="charts combined-charts">{charts}</div>
}

function Combined({ search, metrics, rows, groups }: Props): JSX.Element {
  const ids = useMemo(() => {
    const wanted = new Set(metrics)
    const having = rows.ids.filter((id) => chartedRun(id)?.metrics.some(({ metric }) => wanted.has(metric)))
    // The run list has no system metrics.
    return having.length > 0 ? having : rows.ids
  }, [metrics, rows])
  if (metrics.length <= OVERLAY_METRICS_MAX)
    return <Chart metric={search} matches={metrics} {...{ rows, groups }} />
  const run = ids.find((id) => id === optionsFor(search).run) ?? ids[0]!
  const select = rows.ids.length > 1 && (
    <select
      aria-label={`Run of ${search}`}
      value={run}
      onChange={({ currentTarget }) => changeOptions(search, { run: currentTarget.value })}
    >
      {looksOf(ids).map(
        ({ id, name }) =>
          id !== RANK_LINE && (
            <option key={id} value={id}>
              {name}
            </option>
          ),
      )}
    </select>
  )
  const Card = metrics.length > COMBINED_LINES_MAX ? HeatmapCard : LinesOfRun
  return <Card {...{ search, metrics, run }}>{select}</Card>
}

function LinesOfRun({ search, metrics, run, children }: Parameters<typeof HeatmapCard>[0]): JSX.Element {
  const rows = useMemo(() => new Rows([run]), [run])
  useEffect(() => () => rows.close(), [rows])
  return (
    <Chart metric={search} matches={metrics} rows={rows}>
      {children}
    </Chart>
  )
}
