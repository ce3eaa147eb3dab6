/** Laws of charts and tooltips, from the rows of generated runs through buckets, axes and smoothing. */
import { expect, it, vi } from 'vitest'
import { axisOf } from '../../lib/ui/model/core-axis.ts'
import type { Sent } from '../../lib/ui/model/core-frame.ts'
import { coarsened, stepExtents } from '../../lib/ui/model/core-log-x.ts'
import { positionColumns, readingsAt, stepsOf, xOf } from '../../lib/ui/model/core-readings.ts'
import { cutOf, newColumns } from '../../lib/ui/model/core-series.ts'
import { ofRun, smoothedLine, type LineData } from '../../lib/ui/page/chart/line-data.ts'
import { Random } from '../sim/random.ts'

// The page's store looks for saved data when it is loaded.
vi.stubGlobal('document', { getElementById: () => null, body: { dataset: {} } })
vi.stubGlobal('location', new URL('http://127.0.0.1/'))
const { curvesOf, withPositiveX } = await import('../../lib/ui/page/curves.ts')
vi.unstubAllGlobals()

const AXES = {
  step: (step: number) => step,
  time: (step: number) => step / 10,
  tokens: (step: number) => 512 * step,
  epoch: (step: number) => Math.floor(step / 200),
}

interface Chart {
  axis: keyof typeof AXES
  isLogX: boolean
  most: number
  zoom: [number, number]
  factor: number
}

interface Run {
  steps: number
  every: number
  valueAt: (step: number) => number
}

function drawChart(random: Random): Chart {
  const axis = random.pick(['step', 'step', 'time', 'tokens', 'epoch'] as const)
  return {
    axis,
    isLogX: axis !== 'epoch' && random.chance(0.5),
    most: random.pick([300, 800]),
    zoom: random.chance(0.7) ? [0, Infinity] : [random.pick([0, 200]), random.between(2500, 6000)],
    factor: random.pick([0, 0.6, 0.9, 0.95, 0.99]),
  }
}

/** What the server sends. */
function sentOf(run: string, { steps, every, valueAt }: Run, { zoom, most, isLogX }: Chart): Sent {
  const length = Math.floor(steps / every)
  const all = newColumns(length)
  for (let at = 0; at < length; at++) {
    const step = (all.step[at] = all.lastStep[at] = at * every)
    all.time[at] = all.lastTime[at] = 1000 * AXES.time(step)
    all.value[at] = all.last[at] = all.low[at] = all.high[at] = valueAt(step)
    all.rows[at] = all.finite[at] = 1
  }
  const cut = cutOf({ columns: all, width: 1, length }, ...zoom, isLogX ? Infinity : most)
  const { columns, width } = isLogX
    ? coarsened(cut.columns, { extentsOf: stepExtents, xMin: 0, most }, Infinity)
    : cut
  return { run, metric: 'loss', length: columns.step.length, columns, width }
}

function linesOf(runs: readonly Run[], chart: Chart): { lines: LineData[]; axis: string } {
  const metrics = [{ metric: 'loss', step: 0, value: 0, stepMetric: chart.axis }]
  const axis = ['step', 'time'].includes(chart.axis) ? chart.axis : axisOf('', 'loss', [{ metrics }])
  const curves = curvesOf({
    runs: runs.map((run, at) => sentOf(String(at), run, chart)),
    by: runs.map((run, at) => sentOf(String(at), { ...run, valueAt: AXES[chart.axis] }, chart)),
    axis,
    rank: null,
    isLoading: false,
  })
  const raw = (chart.isLogX ? withPositiveX(curves) : curves).runs.map(ofRun)
  const range = [
    Math.min(...raw.map(({ xs }) => xs[0]!)),
    Math.max(...raw.map(({ xs }) => xs.at(-1)!)),
  ] as const
  const smoothing = { factor: chart.factor, range, isLogX: chart.isLogX }
  return { axis, lines: chart.factor === 0 ? raw : raw.map((line) => smoothedLine(line, axis, smoothing)) }
}

/** The steps of the points of the shorter line at which the tooltip lists `low` above `high`. */
function reversals([low, high]: LineData[], axis: string, from = 0): number[] {
  const shorter = low!.lastSteps.at(-1)! < high!.lastSteps.at(-1)! ? low! : high!
  const end = Math.max(...shorter.lastSteps)
  // Its last bucket has fewer steps than that of the other run.
  const places = [...shorter.xs.keys()].filter(
    (at) => shorter.lastSteps[at]! < end && shorter.firstSteps[at]! >= from,
  )
  expect(places.length).toBeGreaterThan(0)
  return places
    .filter(
      (at) =>
        readingsAt([low!, high!], { line: shorter, at }, axis).findIndex(({ line }) => line === high) > 0,
    )
    .map((at) => shorter.firstSteps[at]!)
}

function drawCurve(random: Random): (step: number) => number {
  const knee = random.between(100, 400)
  return random.pick([
    (step: number) => 2 * Math.exp(-step / knee),
    (step: number) => 2 / (1 + step / knee),
    (step: number) => 1 - Math.exp(-step / knee),
  ])
}

const SEEDS = Array.from({ length: 60 }, (_, seed) => seed)

it.each(SEEDS)('a run that is lower at every step stays lower, by however little (seed %i)', (seed) => {
  const random = new Random(seed, 1)
  const [chart, curve, every] = [drawChart(random), drawCurve(random), random.pick([1, 1, 3, 10])]
  const noise = (step: number): number => Math.sin(step ** 2) / 5
  const lengths = [random.between(600, 1500), random.between(4000, 12_000)]
  const runs = (random.chance(0.5) ? lengths : lengths.toReversed()).map((steps, at) => ({
    steps,
    every,
    valueAt: (step: number) => curve(step) + noise(step) + 1e-4 * at,
  }))
  const { lines, axis } = linesOf(runs, chart)
  expect(reversals(lines, axis), JSON.stringify(chart)).toEqual([])
})

it.each(SEEDS)('… and by 2% of its range, if they log at different intervals (seed %i)', (seed) => {
  const random = new Random(seed, 2)
  const [chart, curve] = [drawChart(random), drawCurve(random)]
  const runs = [0, 1].map((at) => ({
    steps: random.pick([random.between(600, 1500), random.between(4000, 12_000)]),
    every: random.pick([1, 2, 5, 20]),
    valueAt: (step: number) => curve(step) + 0.04 * at,
  }))
  const { lines, axis } = linesOf(runs, chart)
  // A sparse run says nothing about the steps before its first points.
  expect(reversals(lines, axis, chart.zoom[0] + 60), JSON.stringify([chart, runs])).toEqual([])
})

it.each(SEEDS)('a tooltip has the values of the position that it names, or says which (seed %i)', (seed) => {
  const random = new Random(seed, 3)
  const chart = { ...drawChart(random), factor: 0 }
  const runs = [0, 1, 2].map(() => ({
    steps: random.between(600, 5000),
    every: random.pick([1, 1, 7]),
    valueAt: (step: number) => step,
  }))
  const { lines, axis } = linesOf(runs, chart)
  const line = random.pick(lines)
  const faults: string[] = []
  for (let tries = 0; tries < 20; tries++) {
    const near = { line, at: random.below(line.xs.length) }
    const readings = readingsAt(lines, near, axis)
    const { hasSteps, hasX } = positionColumns(readings, near, axis)
    const [first, last] = stepsOf(near)
    for (const one of readings) {
      const isNamed = chart.axis === 'tokens' ? hasX || xOf(one) === xOf(near) : hasSteps
      const value = one.line.ys[one.at]!
      if (!isNamed && !(value >= first && value <= last)) faults.push(`${value} under ${first}–${last}`)
      // A run that has these steps is read at them.
      const has = [...one.line.xs.keys()].find(
        (at) => String(stepsOf({ ...one, at })) === String([first, last]),
      )
      if (has !== undefined && one.line.xs[has] === xOf(near) && one.at !== has)
        faults.push(`${value} in place of ${first}–${last}`)
    }
  }
  expect(faults).toEqual([])
})
