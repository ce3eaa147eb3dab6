/** The line plots of one name, from several runs, in one chart. */
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { MEDIA_RUNS_SHOWN, TABLE_BYTES_MAX } from '../../limits.ts'
import { NO_STEP, stemOf, type MediaCard } from '../../model/core-media.ts'
import { plotted, type PlotSpec, type Plotted } from '../../model/core-plot.ts'
import { ChartItems } from '../arrange/menus.tsx'
import { useInSight } from '../chart/sight.ts'
import { Menu } from '../menu.tsx'
import { preference } from '../preferences.ts'
import { errorText } from '../request.ts'
import { colourOfRun, dashOfRun, styleOfGroup } from '../run-colours.ts'
import { labelOfRun, nameOfRun, wholeLabelOfRun } from '../run-name.tsx'
import { useStepLabels } from '../step/labels.tsx'
import { count } from '../words.ts'
import { PlotLegend, Points } from './plot.tsx'
import { loadTables } from './row-panel.tsx'

type Tile = MediaCard['tiles'][number]
type Curves = Extract<Plotted, { series: unknown }> & { spec: PlotSpec }

/** Color tells runs apart, so dash patterns (px) tell series apart. */
const DASHES = [[], [6, 3], [2, 3], [10, 3, 2, 3], [12, 4], [2, 2, 2, 7], [6, 2, 2, 2, 2, 2], [4, 8]]

/** The one series that a plot shows, by file name. Without an entry it shows all. */
const chosenSeries = preference<Record<string, string | undefined>>('plotSeries', {})

/** A string says why there are none. */
async function loadCurves({ run, file }: Tile): Promise<Curves | string> {
  if (file?.plot === undefined) return 'it has no plot up to this step'
  if (file.size > TABLE_BYTES_MAX) return 'its table is too large'
  const [table] = await loadTables(run, file)
  const data = table === undefined ? 'it has no table' : plotted(file.plot, table)
  if (typeof data === 'string') return data
  return 'series' in data ? { ...data, spec: file.plot } : 'it is not a line plot'
}

export function SharedPlot({ card, namesRuns }: { card: MediaCard; namesRuns: boolean }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const isSeen = useInSight(box)
  const key = JSON.stringify(card.tiles)
  const [loaded, setLoaded] = useState({ key: '', all: [] as (Tile & { data: Curves | string })[] })
  useEffect(() => {
    if (!isSeen || loaded.key === key) return undefined
    let isCurrent = true
    const unread = (error: unknown): string => `its table cannot be read: ${errorText(error)}`
    const loads = card.tiles.map(async (tile) => ({ ...tile, data: await loadCurves(tile).catch(unread) }))
    void Promise.all(loads).then((all) => isCurrent && setLoaded({ key, all }))
    return () => {
      isCurrent = false
    }
  }, [key, isSeen])
  // Plots of different quantities must not share axes.
  const byAxes = useMemo(() => {
    const drawn = loaded.all.flatMap(({ data, ...tile }) =>
      typeof data === 'string' ? [] : { ...tile, ...data },
    )
    return [...Map.groupBy(drawn, ({ spec }) => JSON.stringify([spec.xTitle, spec.yTitle]))]
  }, [loaded])
  return (
    <div class="shared-plot" ref={box} aria-busy={loaded.key !== key}>
      {loaded.key === '' && <p class="none">Loading…</p>}
      {byAxes.map(([axes, plots]) => (
        <Overlay key={axes} name={card.name} plots={plots} namesRuns={namesRuns} />
      ))}
      {loaded.all.map(
        ({ run, data }, at) =>
          typeof data === 'string' && (
            <p class="dim" key={at}>
              {wholeLabelOfRun(run)} is not drawn, because {data}.
            </p>
          ),
      )}
    </div>
  )
}

interface OverlayProps {
  name: string
  plots: readonly (Tile & Curves)[]
  namesRuns: boolean
}

function Overlay({ name, plots, namesRuns }: OverlayProps): JSX.Element | null {
  const labels = useStepLabels(plots.map(({ run, file }) => ({ run, step: file?.step ?? null })))
  const spec = plots[0]?.spec
  if (spec === undefined) return null
  const names = [...new Set(plots.flatMap(({ series }) => series.map((one) => one.name)))]
  const chosen = names.findIndex((one) => one === chosenSeries.value[name])
  const hasSeveral = names.length > 1 && chosen < 0
  const isComparison = namesRuns || plots.length > 1
  const keys = new Map(
    names.map((label, at) => {
      const dashed = { colour: 'currentColor', dash: DASHES[at % DASHES.length] ?? [] }
      return [label, { label, ...(isComparison ? dashed : styleOfGroup(at)) }]
    }),
  )
  const sources = plots.map(({ run, file, series }, at) => {
    const rank = plots.filter((one) => one.run === run).length > 1 ? `, rank ${file?.rank}` : ''
    const step = file === null || file.step === NO_STEP ? '' : `, ${labels.text({ run, step: file.step })}`
    const style = namesRuns ? { colour: colourOfRun(run), dash: dashOfRun(run) } : styleOfGroup(at)
    return { run, series, label: labelOfRun(run) + rank, title: nameOfRun(run) + rank + step, ...style }
  })
  const lines = sources.flatMap(({ series, ...source }) =>
    series
      .filter((one) => chosen < 0 || one.name === names[chosen])
      .map((one) => ({
        ...source,
        ...(hasSeveral && keys.get(one.name)),
        ...(isComparison && { colour: source.colour }),
        label: [source.title, one.name].filter(Boolean).join(': '),
        points: one.points,
      })),
  )
  const choose = (at: number): void => {
    chosenSeries.value = { ...chosenSeries.peek(), [name]: names[at] }
  }
  return (
    <>
      <div class="plot-head">
        <span class="ellipsis spacer">{spec.title}</span>
        {names.length > 1 && (
          <select
            aria-label={`Series of ${stemOf(name)}`}
            value={chosen}
            onChange={(event) => choose(Number(event.currentTarget.value))}
          >
            {[`All ${count(names.length)} series`, ...names].map((label, at) => (
              <option key={at} value={at - 1}>
                {label}
              </option>
            ))}
          </select>
        )}
      </div>
      <Points spec={spec} lines={lines} skipped={plots.reduce((sum, one) => sum + one.skipped, 0)}>
        {hasSeveral && <PlotLegend label="Series" entries={[...keys.values()]} />}
        {isComparison && <PlotLegend label="Runs" entries={sources} />}
      </Points>
    </>
  )
}

/** A plot among the charts of a section. */
export function PlotChart(props: { card: MediaCard; namesRuns: boolean; hasMoreRuns: boolean }): JSX.Element {
  const name = stemOf(props.card.name)
  return (
    <section class="chart plot-chart" data-chart={name}>
      <h3 title={name}>
        <span class="metric">{name}</span>
      </h3>
      <div class="chart-actions">
        <Menu label={`Options for ${name}`}>
          <small class="chart-hint">
            The newest plot of each run. Media has earlier steps and the tables.
          </small>
          <ChartItems name={name} />
        </Menu>
      </div>
      <SharedPlot card={props.card} namesRuns={props.namesRuns} />
      {props.hasMoreRuns && <small>Showing the first {MEDIA_RUNS_SHOWN} visible runs that have plots.</small>}
    </section>
  )
}
