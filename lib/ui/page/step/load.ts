/** Reads what the step panel shows. */
import { groupBy } from '../../../state/group-by.ts'
import { STEP_LINES_SHOWN, STEP_METRICS_MAX, SERIES_ASKED_MAX } from '../../limits.ts'
import type { Sent } from '../../model/core-frame.ts'
import { inSight } from '../../model/core-list.ts'
import { FIELDS } from '../../model/core-series.ts'
import { gapOf, medianOf, mostExtreme, type Move, movesOf } from '../../model/core-step.ts'
import type { PlacedLine, RankValue } from '../../types.ts'
import { chartedRun, client } from '../store.ts'

/** The earlier rows that tell what is usual. */
const ROWS_BEFORE = 32
const BUCKETS = 64

type Steps = readonly [from: number, to: number]

export interface Point {
  run: string
  metric: string
  /** Those of the clicked point. */
  steps: Steps
  /** The usual number of steps between two rows of the metric. */
  gap: number
}

export interface Spot extends Point {
  /** The most extreme of `steps`. It is still a range in a saved report, which has no finer data. */
  step: number
  lastStep: number
  /** The merged value, or the mean of the range. */
  value: number
  time: number
  ranks: RankValue[]
  /** The usual value of one rank before this step; NaN at the first. */
  earlier: number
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
): Promise<Sent[]> {
  for (;;) {
    const asked = { metrics, from, to, most, smoothing: 0, rank: null }
    const { series, isPart } = await client.series([run], asked, FIELDS)
    if (!isPart || isStale()) return series
  }
}

export async function loadSpot(point: Point, isStale: () => boolean): Promise<Spot> {
  const { run, metric, gap } = point
  let [step, lastStep] = point.steps
  let usual: number | undefined
  while (lastStep > step) {
    const [finer] = await seriesOf(run, [metric], [step, lastStep], isStale)
    if (finer === undefined || finer.length < 2) break
    const at = mostExtreme(finer, (usual ??= medianOf(finer.columns.value)))
    ;[step = step, lastStep = step] = [finer.columns.step[at], finer.columns.lastStep[at]]
  }
  const around: Steps = [Math.max(0, step - ROWS_BEFORE * gap), lastStep + ROWS_BEFORE * gap]
  const [[near], all] = await Promise.all([
    seriesOf(run, [metric], around, isStale, 8 * ROWS_BEFORE),
    client.rankValues(run, metric, step),
  ])
  const at = near?.columns.lastStep.findIndex((one) => one >= step) ?? -1
  if (near === undefined || at < 0) throw new Error(`${metric} no longer has a value at step ${step}`)
  const { columns } = near
  const of = (field: keyof typeof columns, place = at): number => columns[field].at(place) ?? NaN
  const extremes = [
    ['minRank', 'min'],
    ['maxRank', 'max'],
  ] as const
  const known = new Map(extremes.map(([rank, value]) => [of(rank), of(value)]))
  const saved = [...known].map(([rank, value]) => ({ rank, value, host: '', time: of('time') }))
  return {
    ...point,
    step,
    lastStep,
    around,
    value: of(of('rows') === 1 ? 'last' : 'value'),
    time: of('time'),
    times: [of('time', 0), of('lastTime', -1)],
    ranks: all ?? saved.filter(({ rank }) => rank >= 0),
    earlier: medianOf([...columns.min.subarray(0, at), ...columns.max.subarray(0, at)]),
    hasAllRanks: all !== null,
    previous: columns.lastStep[at - 1] ?? null,
    next: columns.step[at + 1] ?? null,
    role: chartedRun(run)?.metrics.find((one) => one.metric === metric)?.role,
  }
}

/** Roles count their own steps, so only the metrics of the same role are compared. */
export async function loadMoves(
  { run, metric, role, step, lastStep, previous, next, around, gap: clickedGap }: Spot,
  isStale: () => boolean,
): Promise<{ moves: Move[]; compared: number; total: number }> {
  const all = (chartedRun(run)?.metrics ?? []).filter((one) => one.role === role && one.metric !== metric)
  const names = inSight(all.map((one) => one.metric)).slice(0, STEP_METRICS_MAX)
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
    for (const [gap, alike] of groupBy(whole, ({ columns }) => 2 ** Math.round(Math.log2(gapOf(columns))))) {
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
  return { moves: movesOf(series, steps), compared: names.length, total: all.length }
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
