/** What smoothing draws, from the buckets of seeded runs to the lines of a chart. */
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import type { Sent } from '../../lib/ui/model/core-frame.ts'
import { cutOf, newColumns } from '../../lib/ui/model/core-series.ts'
import { smoothed } from '../../lib/ui/model/core-smoothing.ts'
import { ofGroup, ofRun, smoothedLine, type LineData } from '../../lib/ui/page/chart/line-data.ts'

// The page's store looks for saved data when it is loaded.
vi.stubGlobal('document', { getElementById: () => null, body: { dataset: {} } })
vi.stubGlobal('location', new URL('http://127.0.0.1/'))
const { curvesOf, withPositiveX } = await import('../../lib/ui/page/curves.ts')
vi.unstubAllGlobals()

const ROWS = 600
const SEED = 7
const NOISE = await fc.sample(fc.noBias(fc.integer({ min: -1000, max: 1000 })), {
  seed: SEED,
  numRuns: 2 * ROWS,
})
const noise = (step: number): number => NOISE[step]! / 1000

interface Axis {
  name: string
  xAt?: (step: number) => number
  isLogX?: boolean
}

const AXES: Record<string, Axis> = {
  step: { name: 'step' },
  time: { name: 'time' },
  logarithmic: { name: 'step', isLogX: true },
  'integer epoch': { name: 'x', xAt: (step) => Math.floor(step / 50) },
  'epoch with straddling points': { name: 'x', xAt: (step) => Math.floor(step / 50) - (step % 50 ? 0 : 0.5) },
  falling: { name: 'x', xAt: (step) => ROWS - step },
  restarting: { name: 'x', xAt: (step) => step % 250 },
  'restarting epoch': { name: 'x', xAt: (step) => Math.floor((step % 250) / 50) },
  constant: { name: 'x', xAt: () => 3 },
}
/** The first and the last step. */
const ZOOMS = [
  [0, ROWS],
  [0, 330],
  [149, 480],
  [290, 340],
] as const

function sentOf(run: string, values: readonly number[], [from, to]: readonly [number, number]): Sent {
  const columns = newColumns(values.length)
  for (const [step, value] of values.entries()) {
    columns.step[step] = columns.lastStep[step] = step
    columns.time[step] = 1000 * step + 400 * noise(step)
    columns.value[step] = columns.last[step] = columns.low[step] = columns.high[step] = value
    columns.rows[step] = columns.finite[step] = 1
  }
  const cut = cutOf({ columns, width: 1, length: values.length }, from, to, ROWS)
  return { run, metric: 'loss', length: cut.columns.step.length, ...cut }
}

/** One line per run, or per group of the runs with these indexes. */
function chartOf(
  runs: number[][],
  { name, xAt = Number, isLogX = false }: Axis,
  zoom: readonly [number, number],
  factor: number,
  groups?: number[][],
): LineData[] {
  const sent = runs.map((values, at) => sentOf(String(at), values, zoom))
  const by = runs.map((values, at) => sentOf(String(at), [...values.keys()].map(xAt), zoom))
  const curves = curvesOf({ runs: sent, by, axis: name, rank: null, isLoading: false })
  const { runs: all } = isLogX ? withPositiveX(curves) : curves
  const membersOf = (group: number[]) => group.map((at) => all[at]!)
  const lines = groups?.map((group) => ofGroup(membersOf(group), name === 'step')) ?? all.map(ofRun)
  const xs = lines.flatMap((line) => [...line.xs])
  const range = [Math.min(...xs), Math.max(...xs)] as const
  return lines.map((line) => smoothedLine(line, name, { factor, range, isLogX }))
}

const rowsOf = (valueAt: (step: number) => number): number[] =>
  Array.from({ length: ROWS }, (_, step) => valueAt(step))
const LOSS = rowsOf((step) => 2 + 40 / (step + 10) + noise(step))
const byStep = ({ firstSteps, ys }: LineData): Map<number, number> =>
  new Map([...firstSteps].map((step, at) => [step, ys[at]!]))

describe.each(Object.entries(AXES))('on a %s axis', (_, axis) => {
  const settings = [fc.integer({ min: 300, max: ROWS - 1 }), fc.constantFrom(0.3, 0.6, 0.9, 0.99)] as const
  const atEachZoom = async (
    check: (zoom: readonly [number, number], step: number, factor: number) => void,
  ): Promise<void> => {
    for (const zoom of ZOOMS) {
      const property = fc.property(...settings, (step, factor) => check(zoom, step, factor))
      await fc.assert(property, { seed: SEED + zoom[1], numRuns: 2 })
    }
  }

  it('a run and its prefix agree on the points that they share', async () => {
    await atEachZoom((zoom, length, factor) => {
      const [whole, prefix] = chartOf([LOSS, LOSS.slice(0, length)], axis, zoom, factor).map(byStep)
      expect(prefix!.size).toBeGreaterThan(9)
      expect([...prefix!].filter(([step, y]) => !(Math.abs(y - whole!.get(step)!) < 1e-9))).toEqual([])
    })
  })

  it('a run or a group that is always higher stays higher', async () => {
    await atEachZoom((zoom, shift, factor) => {
      const higher = LOSS.map((value, step) => value + 1e-6 + Math.max(0, noise(step + shift)) ** 8)
      const runs = [LOSS, higher, rowsOf(noise)]
      for (const groups of [undefined, [0, 1].map((run) => [run, 2])]) {
        const [low, high] = chartOf(runs, axis, zoom, factor, groups)
        expect(low!.ys.length).toBeGreaterThan(0)
        expect(low!.ys.every((y, at) => y < high!.ys[at]!)).toBe(true)
      }
    })
  })

  it('every row is smoothed, and counts', () => {
    const zigzag = rowsOf((step) => (step % 2 ? 1 : -1))
    const drawn = byStep(chartOf([zigzag], axis, ZOOMS[0], 0.9)[0]!)
    // The first rows have little to average, and lie far apart on a logarithmic axis.
    expect([...drawn].filter(([step, y]) => step > 20 && !(Math.abs(y) < 0.3))).toEqual([])
    for (const step of [99, 100, 101, 250, 420]) {
      const raised = byStep(chartOf([zigzag.with(step, 9)], axis, ZOOMS[0], 0.9)[0]!)
      expect(raised.get(step)).toBeGreaterThan(drawn.get(step)!)
    }
  })
})

it('draws a group as the mean of its smoothed runs, with their spread', () => {
  const runs = [LOSS, rowsOf(noise)]
  const [high, low] = chartOf(runs, AXES.step!, ZOOMS[2], 0.9)
  const [group] = chartOf(runs, AXES.step!, ZOOMS[2], 0.9, [[0, 1]])
  expect(group!.ys.every((y, at) => Math.abs(2 * y - low!.ys[at]! - high!.ys[at]!) < 1e-9)).toBe(true)
  expect([group!.band!.low, group!.band!.high]).toEqual([low!.ys, high!.ys])
})

it.each([
  ['linear', [0, 1000], false],
  ['logarithmic', [1, 1e10], true],
])('halves a weight over 1.3 percent of a %s axis at 0.9', (_, [from, to], isLogX) => {
  const smoothing = { factor: 0.9, range: [from!, to!], isLogX } as const
  // A jump from 1 to 0, long after the start, so that the weights hardly grow any more.
  const along = (share: number): number => (isLogX ? from! * (to! / from!) ** share : share * to!)
  const xs = Float64Array.from({ length: 1001 }, (_, at) => along(at / 1000))
  const ys = smoothed(
    xs,
    xs.map((_, at) => Number(at <= 986)),
    smoothing,
  )
  expect(ys[1000]).toBeCloseTo(0.5, 1)
})

it('leaves a gap at values that are not finite, and continues as if they were absent', () => {
  const smoothing = { factor: 0.9, range: [0, 500], isLogX: false } as const
  const ys = smoothed(Float64Array.of(0, 1, 2, 3, 4), Float64Array.of(NaN, 5, Infinity, NaN, 1), smoothing)
  const [first, last] = smoothed(Float64Array.of(1, 4), Float64Array.of(5, 1), smoothing)
  expect([...ys]).toEqual([NaN, first, NaN, NaN, expect.closeTo(last!, 12)])
})
