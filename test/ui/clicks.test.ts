/** From a click to its step, its rank and its label on a declared axis. */
import { expect, it } from 'vitest'
import { stepsText } from '../../lib/ui/model/core-axis.ts'
import { marksOf } from '../../lib/ui/model/core-marks.ts'
import {
  edgeAt,
  hitsOf,
  narrowed,
  nonFiniteStarts,
  placeOfEdge,
  type Steps,
} from '../../lib/ui/model/core-pointer.ts'
import { type Columns, cutOf, newColumns } from '../../lib/ui/model/core-series.ts'
import { changesOf, noiseBefore, outlierFirst } from '../../lib/ui/model/core-step.ts'
import { random } from '../scenario/harness.ts'

const [WIDTH, HEIGHT] = [200, 160]

/** @param rows The values of all ranks in each row. */
function columnsOf(rows: readonly number[][], every = 1): Columns {
  const columns = newColumns(rows.length)
  for (const [at, values] of rows.entries()) {
    const mean = values.reduce((a, b) => a + b) / values.length
    for (const field of ['value', 'last', 'low', 'high'] as const) columns[field][at] = mean
    columns.min[at] = Math.min(...values)
    columns.max[at] = Math.max(...values)
    columns.step[at] = columns.lastStep[at] = at * every
    columns.rows[at] = 1
    columns[Number.isNaN(mean) ? 'odd' : 'finite'][at] = 1
  }
  return columns
}

/** Draws values from 0 to 20, and clicks at the height of `value` where `step` is drawn. */
function click(all: Columns, step: number, value: number): Promise<Steps | null> {
  const { length } = all.step
  const cut = ([from, to]: Steps, most: number): Columns =>
    cutOf({ columns: all, length, width: 1 }, from, to, most).columns
  const drawn = cut([0, Infinity], WIDTH)
  const band = drawn.max.some((one, at) => one > drawn.min[at]!) ? { low: drawn.min, high: drawn.max } : null
  const shape = { xs: drawn.step, ys: drawn.value, raw: null, band }
  const to = { left: (x: number) => (WIDTH * x) / length, top: (y: number) => HEIGHT - 8 * y, height: HEIGHT }
  const left = to.left(drawn.step.findLast((one) => one <= step)!)
  const { at, part } = hitsOf(shape, [0, drawn.step.length - 1], to, [left, to.top(value)], drawn.odd)[0]!
  const edge = part === 'odd' ? part : edgeAt(shape, drawn, at, value)
  const read = (steps: Steps) => Promise.resolve(cut(steps, 4))
  return narrowed(read, [drawn.step[at]!, drawn.lastStep[at]!], (finer) => placeOfEdge(finer, edge))
}

it('a click on a spike or dip opens its tip, and highlights only a rank that differs', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const next = random(seed)
    const below = (bound: number): number => Math.floor(next() * bound)
    const [length, ranks, width] = [150 * 3 ** below(3), 2 ** below(4), 1 + below(4 ** below(4))]
    const [tip, height] = [40 + below(length - 110), (below(2) === 0 ? 1 : -1) * (4 + below(5))]
    const culprit = ranks > 1 && below(2) === 0 ? below(ranks) : undefined
    const shareAt = (step: number): number => (step < tip ? 0 : Math.max(0, 1 - (step - tip) / width))
    const rows = Array.from({ length }, (_, step) =>
      Array.from(
        { length: ranks },
        (_, rank) => 10 + 0.04 * next() + ((culprit ?? rank) === rank ? height * shareAt(step) : 0),
      ),
    )
    const columns = columnsOf(rows)
    expect(await click(columns, tip, 10 + height), `seed ${seed}`).toEqual([tip, tip])
    if (width === 1) expect(await click(columns, tip, 10 + height / 5), `seed ${seed}`).toEqual([tip, tip])
    expect((await click(columns, tip - 16, 10))![0], `seed ${seed}`).toBeLessThan(tip)
    const values = rows[tip]!.map((value, rank) => ({ rank, value, host: '', time: 0 }))
    const highlighted = outlierFirst(values, 10, noiseBefore(columns, tip, true)).differing
    expect(highlighted?.rank, `seed ${seed}`).toBe(culprit)
  }
})

it('a spike, a dip and a NaN in one drawn point each open their own step', async () => {
  const columns = columnsOf(
    Array.from({ length: 1000 }, (_, at) => [{ 401: 19, 403: 7, 406: NaN }[at] ?? 10]),
  )
  const opened = await Promise.all([19, 7, 0].map((value) => click(columns, 400, value)))
  expect(opened.map((steps) => steps?.[0])).toEqual([401, 403, 406])
})

it('lists the changes since a chosen step by their factor', () => {
  const at = (values: Record<string, number>) =>
    new Map(Object.entries(values).map(([name, value]) => [name, { value, step: 0 }]))
  const before = at({ tokens: 1e9, same: 1, logit: 20, speed: 90, norm: 1 })
  const now = at({ tokens: 1.1e9, same: 1, logit: 200, speed: 30, norm: NaN, late: 5 })
  expect(changesOf(before, now).map(({ metric }) => metric)).toEqual(['norm', 'logit', 'speed', 'tokens'])
})

it('labels steps and places a rewind by the axis, also between the rows of a sparse metric', () => {
  const axis = { metric: 'tokens', parts: [columnsOf([NaN, 1000, 2000, 3000, 4000].map((x) => [x]))] }
  const labels = [stepsText(axis, 1, 2), stepsText(axis, 0), stepsText(null, 1, 2)]
  expect(labels).toEqual(['tokens 1,000–2,000', 'step 0', 'steps 1–2'])
  const curve = { axis, xs: Float64Array.of(0, 4000), columns: columnsOf([[1], [1]], 4) }
  const run = { metrics: [], rewinds: [{ role: 'a', at: 1, step: 1 }] }
  expect(marksOf(run, 'loss', curve, false)).toMatchObject([{ x: 1000, text: 'Rewound to tokens 1,000' }])
})

it.each([
  ['..NNNNNN', 8, 0, [2]],
  ['N.NN..N.', 8, 0, [0, 2, 6]],
  ['........', 8, 0, []],
  ['..NNNNNN', 8, 5, [5]],
  ['...NNNNN', 4, 0, [1]],
  ['N.N.N...', 4, 0, [0, 1, 2]],
])('a stretch of NaN has one marker: %s as %d points, shown from %d', (rows, most, first, marked) => {
  const all = columnsOf(Array.from(rows, (row) => [row === 'N' ? NaN : 1]))
  const { columns } = cutOf({ columns: all, length: rows.length, width: 1 }, 0, Infinity, most)
  expect(columns.odd.length).toBe(most)
  expect(nonFiniteStarts(columns, (at) => at >= first)).toEqual(marked)
})
