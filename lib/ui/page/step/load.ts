/** Reads what the step panel shows. */
import { STEP_LINES_SHOWN, STEP_METRICS_MAX, SERIES_ASKED_MAX } from '../../limits.ts'
import { type AxisSeries, axisText, stepsText } from '../../model/core-axis.ts'
import { type ReadSeries, valuesAtStep } from '../../model/core-best-step.ts'
import type { Sent } from '../../model/core-frame.ts'
import { inSight } from '../../model/core-list.ts'
import { type Edge, narrowed, placeOfEdge, type Steps } from '../../model/core-pointer.ts'
import { FIELDS } from '../../model/core-series.ts'
import { changesOf, gapOf, medianOf, type Move, movesOf, noiseBefore } from '../../model/core-step.ts'
import type { PlacedLine, RankValue } from '../../types.ts'
import { chartedRun, client } from '../store.ts'
import { loadAxis } from './axis.tsx'

/** The earlier rows that tell what is usual. */
const ROWS_BEFORE = 32
const BUCKETS = 64

export interface Point {
  run: string
  metric: string
  /** Those of the clicked point. */
  steps: Steps
  /** Which of several steps to open. */
  edge?: Edge
  /** Set if the point is on the line of one rank. */
  rank?: number | null
  /** The usual number of steps between two rows of the metric. */
  gap: number
}

export interface Spot extends Point {
  /** The one of `steps` at `edge`. It is still a range in a saved report, which has no finer data. */
  step: number
  lastStep: number
  /** The merged value, or the mean of the range. */
  value: number
  time: number
  ranks: RankValue[]
  /** The usual value of one rank before this step; NaN at the first. */
  earlier: number
  /** See `noiseBefore`. */
  noise: number
  /** The declared axis, if it has a value at this step. */
  axis: AxisSeries | null
  /** False in a saved report, which has only the lowest and the highest rank. */
  hasAllRanks: boolean
  previous: number | null
  next: number | null
  /** The steps that the links zoom to, and when they were logged. */
  around: Steps
  times: Steps
  role: string | undefined
}

async function seriesOf(
  run: string,
  metrics: readonly string[],
  [from, to]: Steps,
  isStale: () => boolean,
  most = BUCKETS,
  rank: number | null = null,
): Promise<Sent[]> {
  for (;;) {
    // A report's logarithmic series are its finest.
    const asked = { metrics, from, to, most, rank, logX: client.isSaved ? ('step' as const) : undefined }
    const { series, isPart } = await client.series([run], asked, FIELDS)
    if (!isPart || isStale()) return series
  }
}

export async function loadSpot(point: Point, isStale: () => boolean): Promise<Spot> {
  const { run, metric, gap, steps, edge = 'high' } = point
  const read = async (some: Steps) =>
    (await seriesOf(run, [metric], some, isStale, BUCKETS, point.rank))[0]?.columns
  const found = steps[1] > steps[0] ? await narrowed(read, steps, (finer) => placeOfEdge(finer, edge)) : null
  const wanted = found ?? steps
  const own = (await seriesOf(run, [metric], wanted, isStale))[0]?.columns
  const place = own?.lastStep.findIndex((one) => one >= wanted[0]) ?? -1
  if (own === undefined || place < 0) throw new Error(`${metric} no longer has a value at step ${wanted[0]}`)
  const of = (field: keyof typeof own): number => own[field][place] ?? NaN
  const [step, lastStep] = [of('step'), of('lastStep')]
  const around: Steps = [Math.max(0, step - ROWS_BEFORE * gap), lastStep + ROWS_BEFORE * gap]
  const [[near], all, axis] = await Promise.all([
    seriesOf(run, [metric], around, isStale, 8 * ROWS_BEFORE),
    step === lastStep ? client.rankValues(run, metric, step, around[0]) : null,
    loadAxis(chartedRun(run), [metric], [step, lastStep]),
  ])
  const columns = near?.columns ?? own
  const at = columns.lastStep.findIndex((one) => one >= step)
  const extremes = [
    { rank: of('minRank'), value: of('min'), host: '', time: of('time') },
    { rank: of('maxRank'), value: of('max'), host: '', time: of('time') },
  ]
  const saved = step === lastStep && of('minRank') === of('maxRank') ? extremes.slice(1) : extremes
  return {
    ...point,
    step,
    lastStep,
    around,
    value: of(of('rows') === 1 ? 'last' : 'value'),
    time: of('time'),
    times: [columns.time[0] ?? NaN, columns.lastTime.at(-1) ?? NaN],
    ranks: all ?? saved.filter(({ rank }) => rank >= 0),
    earlier: medianOf([...columns.min.subarray(0, at), ...columns.max.subarray(0, at)]),
    noise: noiseBefore(columns, at, all !== null),
    axis: axisText(axis, step) === null ? null : axis,
    hasAllRanks: all !== null,
    previous: columns.lastStep.findLast((one) => one < step) ?? null,
    next: columns.step.find((one) => one > lastStep) ?? null,
    role: chartedRun(run)?.metrics.find((one) => one.metric === metric)?.role,
  }
}

export interface Moved {
  moves: Move[]
  compared: number
  total: number
  /** The first step that a chart needs to show the moves. */
  from: number
}

/** Roles count their own steps, so only the metrics of the same role are compared. */
function otherMetrics({ run, metric, role }: Spot): { names: string[]; total: number } {
  const all = (chartedRun(run)?.metrics ?? []).filter((one) => one.role === role && one.metric !== metric)
  return { names: inSight(all.map((one) => one.metric)).slice(0, STEP_METRICS_MAX), total: all.length }
}

/** @param since An earlier value of the declared axis, or else an earlier step. */
export async function loadChanges(spot: Spot, since: number, isStale: () => boolean): Promise<Moved> {
  const { run, metric, axis, step, lastStep, around } = spot
  const read: ReadSeries = async (metrics, from, to) => {
    const series: Sent[] = []
    for (let at = 0; at < metrics.length && !isStale(); at += SERIES_ASKED_MAX) {
      series.push(...(await seriesOf(run, metrics.slice(at, at + SERIES_ASKED_MAX), [from, to], isStale)))
    }
    return series
  }
  const found = await narrowed(
    async (steps) => (await read([axis?.metric ?? metric], ...steps))[0]?.columns,
    [0, lastStep],
    (columns) => columns[axis === null ? 'step' : 'low'].findLastIndex((x) => x <= since),
  )
  if (found === null || found[1] >= step) {
    throw new Error(`enter a value from the start of ${metric} to before ${stepsText(axis, step)}`)
  }
  const earlier = axis === null ? Math.max(found[1], Math.floor(since)) : found[1]
  const { names, total } = otherMetrics(spot)
  const moves = changesOf(await valuesAtStep(read, names, earlier), await valuesAtStep(read, names, lastStep))
  return { moves, compared: names.length, total, from: Math.min(earlier, around[0]) }
}

export async function loadMoves(spot: Spot, isStale: () => boolean): Promise<Moved> {
  const { run, step, lastStep, previous, next, around, gap: clickedGap } = spot
  const { names, total } = otherMetrics(spot)
  const steps: Steps = [previous ?? step, next ?? lastStep]
  const rowsMin = (0.75 * (steps[1] - around[0])) / clickedGap
  const series: Sent[] = []
  for (let from = 0; from < names.length && !isStale(); from += SERIES_ASKED_MAX) {
    const some = names.slice(from, from + SERIES_ASKED_MAX)
    const near = await seriesOf(run, some, [around[0], steps[1]], isStale)
    const dense = near.filter(({ length }) => length >= rowsMin)
    series.push(...dense)
    // A sparser metric needs its own earlier rows. Those with a similar gap share a request.
    const sparse = some.filter((name) => !dense.some((one) => one.metric === name))
    const whole = sparse.length === 0 ? [] : await seriesOf(run, sparse, [0, Infinity], isStale, 8)
    for (const [gap, alike] of Map.groupBy(
      whole,
      ({ columns }) => 2 ** Math.round(Math.log2(gapOf(columns))),
    )) {
      const window: Steps = [Math.max(0, steps[0] - ROWS_BEFORE * gap), steps[1] + 2 * gap]
      series.push(
        ...(await seriesOf(
          run,
          alike.map((one) => one.metric),
          window,
          isStale,
          2 * BUCKETS,
        )),
      )
    }
  }
  return { moves: movesOf(series, steps), compared: names.length, total, from: around[0] }
}

export async function loadLines(
  { run, role = '' }: Spot,
  { rank, time }: Pick<RankValue, 'rank' | 'time'>,
  isStale: () => boolean,
): Promise<PlacedLine[]> {
  for (;;) {
    const asked = { text: '', rank, role, first: null, step: null, around: time, most: STEP_LINES_SHOWN }
    const { lines, isPart } = await client.lines(run, asked)
    if (!isPart || isStale()) return lines
  }
}
