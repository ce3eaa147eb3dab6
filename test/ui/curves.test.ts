/** What charts draw when they go by another metric than the step. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { axisOf, metricOfAxis } from '../../lib/ui/model/core-axis.ts'
import { FIELDS } from '../../lib/ui/model/core-series.ts'

const sent = (run: string, metric: string, value: number) => ({
  run,
  metric,
  length: 1,
  width: 1,
  columns: Object.fromEntries(FIELDS.map((field) => [field, Float64Array.of(field === 'step' ? 0 : value)])),
})

beforeEach(() => {
  // The store of the page looks for saved data when it is loaded.
  vi.stubGlobal('document', { getElementById: () => null, body: { dataset: {} } })
  vi.stubGlobal('location', new URL('http://127.0.0.1/'))
})

test('a chart by another metric goes by the same run, also where a run lacks that metric', async () => {
  const { curvesOf } = await import('../../lib/ui/page/curves.ts')
  const runs = [sent('a', 'loss', 1), sent('b', 'loss', 2)]
  const drawn = curvesOf({ runs, by: [sent('b', 'epoch', 7)], rank: null } as never, 'epoch')
  expect(drawn.runs.map(({ run, xs }) => [run, [...xs]])).toEqual([['a', []], ['b', [7]]])
})

const series = (metric: string, steps: number[], values: number[]) => ({
  ...sent('a', metric, 0),
  length: steps.length,
  columns: Object.fromEntries(
    FIELDS.map((field) => [field, Float64Array.from(field === 'step' ? steps : values)]),
  ),
})
const declaring = (stepMetric?: string) => ({ metrics: [{ metric: 'loss', step: 0, value: 0, stepMetric }] })

test('a chart uses the axis that all its runs declare, unless one is selected', () => {
  expect(metricOfAxis(axisOf('', 'loss', [declaring('time'), { metrics: [] }]))).toBe('time')
  expect(axisOf('', 'loss', [declaring('epoch'), declaring()])).toBe('step')
  expect(axisOf('step', 'loss', [declaring('epoch')])).toBe('step')
})

test('a zoomed chart takes its x from before the zoom, and one without any x uses the step', async () => {
  const { curvesOf, stepsWithin } = await import('../../lib/ui/page/curves.ts')
  const axis = axisOf('', 'loss', [declaring('epoch')])
  const by = [series('epoch', [7], [0.5])]
  const shown = { runs: [series('loss', [5, 6, 7], [1, 2, 3])], axis, by, rank: null }
  const { runs } = curvesOf({ ...shown, earlier: [series('epoch', [0, 2], [1, 2])] } as never)
  expect([[...runs[0]!.xs], [...runs[0]!.columns.value]]).toEqual([[0.5, 2, 2], [3, 1, 2]])
  expect(stepsWithin(runs, 1, 3)).toEqual([5, 6])
  expect(curvesOf({ ...shown, by: [] } as never).axis).toBe('step')
})

test('a range is drawn at its middle, but not at a time when the job was down', async () => {
  const { curvesOf } = await import('../../lib/ui/page/curves.ts')
  const { runs } = await import('../../lib/ui/page/store.ts')
  const loss = series('loss', [0, 8], [1, 2])
  const ends = { lastStep: [7, 15], time: [1000, 9000], lastTime: [8000, 900_000] }
  for (const [field, values] of Object.entries(ends)) loss.columns[field] = Float64Array.from(values)
  const before = runs.peek()
  onTestFinished(() => void (runs.value = before))
  runs.value = new Map([['a', { startedAt: 0, restarts: [{ at: 800_000 }] } as never]])
  const shown = { runs: [loss], by: [], rank: null } as never
  const xsOn = (axis: string) => [...curvesOf(shown, axis).runs[0]!.xs]
  expect(xsOn('step')).toEqual([3.5, 11.5])
  expect(xsOn('time')).toEqual([4.5, 9])
})

test.each([
  ['a line that reaches it over one that has ended', 30, [], 'long'],
  ['the end of a line that is under it', 12, [], 'short'],
  ['the nearest point, where one run has ended and the other was down', 30, [100], 'short'],
])('the pointer chooses %s', async (_, left, restarts, key) => {
  vi.stubGlobal('matchMedia', () => new EventTarget())
  // The tests' tsconfig has no JSX, which this module's types need.
  const { pointerNear } = await vi.importActual<{
    pointerNear: (drawn: object, left: number, top: number) => { line: string } | null
  }>('../../lib/ui/page/chart/pointer.ts')
  const lineOf = (name: string, xs: number[], y: number) => ({
    key: name,
    xs: Float64Array.from(xs),
    ys: Float64Array.from(xs, () => y),
    raw: null,
    band: null,
    group: null,
    curves: [],
    restarts,
  })
  const plot = { posToVal: Number, valToPos: Number, over: { clientHeight: 200 } }
  const lines = [lineOf('short', [0, 10], 0), lineOf('long', [0, 100], 150)]
  expect(pointerNear({ plot, scene: { lines, abandoned: [] } }, left, 0)?.line).toBe(key)
})
