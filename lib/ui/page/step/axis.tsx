/** Loads a declared x axis, to label steps outside a line chart. */
import type { JSX } from 'preact'
import { type AxisSeries, axisOf, metricOfAxis, stepsText } from '../../model/core-axis.ts'
import { LINE, type Sent } from '../../model/core-frame.ts'
import { narrowed, type Steps } from '../../model/core-pointer.ts'
import type { Columns } from '../../model/core-series.ts'
import type { RunLine } from '../../types.ts'
import { useLoaded } from '../side-panel.tsx'
import { chartedRun, client, view } from '../store.ts'

const BUCKETS = 800

/** The rows of a table mostly ask for the same step, and share one request. */
const pending = new Map<string, Promise<Sent[]>>()

/** The axis that all these metrics declare, unless the x selector asks for steps. */
export function declaredAxis(run: RunLine | undefined, metrics: readonly string[]): string | null {
  if (run === undefined || view.value.x === 'step') return null
  const [first = 'step'] = metrics.slice(0, 1).map((metric) => axisOf('', metric, [run]))
  const name = metricOfAxis(first)
  const declaring = new Set(run.metrics.filter((one) => one.stepMetric === name).map((one) => one.metric))
  return metrics.every((metric) => declaring.has(metric)) ? name : null
}

async function read(runs: readonly string[], metric: string, [from, to]: Steps): Promise<Sent[]> {
  const asked = { metrics: [metric], from, to, most: BUCKETS, rank: null }
  for (;;) {
    const { series, isPart } = await client.series(runs, asked, LINE)
    if (isPart) continue
    // A step takes the latest value of the axis, which may have been logged long before.
    const late = series.flatMap(({ run, columns }) => ((columns.step[0] ?? Infinity) > from ? run : []))
    return from <= 0 || late.length === 0 ? series : [...series, ...(await read(late, metric, [0, from - 1]))]
  }
}

/** The parts of each run's axis that these steps need, later steps first. */
export function readAxis(runs: readonly string[], metric: string, steps: Steps): Promise<Sent[]> {
  const key = JSON.stringify([runs, metric, steps])
  const series = pending.get(key) ?? read(runs, metric, steps).finally(() => pending.delete(key))
  pending.set(key, series)
  return series
}

/** The last step at which the axis is at most `x`; 0 if there is none, and null if it still is. */
export async function stepAtAxis(run: string, metric: string, x: number): Promise<number | null> {
  const columnsOf = async (steps: Steps): Promise<Columns | undefined> =>
    (await readAxis([run], metric, steps))[0]?.columns
  const found = await narrowed(columnsOf, [0, Infinity], ({ low }) => low.findLastIndex((one) => one <= x))
  if (found === null) return 0
  // The value holds until the axis is logged again.
  const next = await narrowed(columnsOf, [found[1], Infinity], ({ lastStep }) =>
    lastStep.findIndex((one) => one > found[1]),
  )
  return next === null ? null : next[0] - 1
}

export async function loadAxis(
  run: RunLine | undefined,
  metrics: readonly string[],
  steps: Steps,
): Promise<AxisSeries | null> {
  const metric = declaredAxis(run, metrics)
  if (run === undefined || metric === null) return null
  return { metric, parts: (await readAxis([run.id], metric, steps)).map(({ columns }) => columns) }
}

/** The axis for the columns of a heatmap. */
export const loadAxisOfMap = (
  run: string,
  metrics: readonly string[],
  { steps, width }: { steps: Float64Array; width: number },
): Promise<AxisSeries | null> =>
  loadAxis(chartedRun(run), metrics, [steps[0] ?? 0, (steps.at(-1) ?? 0) + width - 1])

/** Such as `epoch 3`, or `step 1,200` without a declared axis. */
export function StepText(props: { run: RunLine | undefined; metric: string; step: number }): JSX.Element {
  const { run, metric, step } = props
  const name = declaredAxis(run, [metric])
  const { value: axis } = useLoaded([run?.id, name, step], () => loadAxis(run, [metric], [step, step]))
  return <>{name !== null && axis === undefined ? `${name} …` : stepsText(axis, step)}</>
}
