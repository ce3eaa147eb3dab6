/** The pure parts of views and of comparing runs. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { differenceOf } from '../../lib/ui/model/core-baseline.ts'
import { bestStepOf, valuesAtStep, type ReadSeries } from '../../lib/ui/model/core-best-step.ts'
import { USUAL, viewOf } from '../../lib/ui/model/core-link.ts'
import { cutOf, newColumns } from '../../lib/ui/model/core-series.ts'
import { extrasOf, hasShapeOf, linkWithLayout, settingsOf } from '../../lib/ui/model/core-views.ts'
import { DEFAULT_SELECTION } from '../../lib/ui/model/core-workspace.ts'

test('settings are all but the place and the project, and a link carries any layout', () => {
  const settings = { smooth: 0.6, sort: 'name', project: 'a&b', baseline: 'r1', patterns: ['layers/*'] }
  const view = { ...USUAL, ...settings, runs: ['r2'], filter: 'loss', from: 1, to: 9, rank: 3 }
  expect(viewOf(settingsOf(view))).toEqual({ ...USUAL, ...settings, project: '' })
  const layout = { pinned: ['a?b#c&layout=1'] }
  for (const one of [view, USUAL]) {
    const link = linkWithLayout(one, layout)
    expect([viewOf(link), extrasOf(link).layout]).toEqual([one, layout])
  }
  for (const text of ['[]', 'null', '{']) expect(extrasOf(`#/?layout=${text}`).layout).toBeNull()
})

test('a stored value of another shape is not used', () => {
  const values = [{ others: 'all', runs: { a: true } }, {}, { others: 'all', runs: null }, [], null]
  expect(values.map((value) => hasShapeOf(value, DEFAULT_SELECTION))).toEqual([
    true,
    false,
    false,
    false,
    false,
  ])
})

test('a difference from the baseline is better or worse by the direction of the metric', () => {
  expect(differenceOf(1, 4, 'min')).toEqual({ delta: -3, relative: -0.75, tone: 'better' })
  expect(differenceOf(-8, -4, 'max')).toEqual({ delta: -4, relative: -1, tone: 'worse' })
  expect(differenceOf(1, 0, null)).toEqual({ delta: 1, relative: null, tone: '' })
  for (const other of [NaN, Infinity, undefined, '1']) expect(differenceOf(1, other, 'min')).toBeNull()
})

/** Like the server, it answers with whole buckets, which reach beyond the requested steps. */
function readerOf(rows: readonly (readonly [step: number, value: number])[]): ReadSeries {
  const columns = newColumns(rows.length)
  for (const [at, [step, value]] of rows.entries()) {
    for (const field of ['step', 'lastStep'] as const) columns[field][at] = step
    for (const field of ['value', 'last', 'low', 'high'] as const) columns[field][at] = value
    columns.rows[at] = columns.finite[at] = 1
  }
  return async ([metric], from, to) => {
    const end = to + Math.floor((to - from) / 8)
    const cut = cutOf({ columns, width: 1, length: rows.length }, from, end, 8)
    return [{ run: 'a', metric: metric!, length: cut.columns.step.length, ...cut }]
  }
}

test('the best step and the value at a step are exact, however coarse the first answer is', async () => {
  const row = fc.tuple(fc.nat(5000), fc.integer({ min: -50, max: 50 }))
  const logged = fc.uniqueArray(row, {
    selector: ([step]) => step,
    minLength: 1,
    maxLength: 200,
    size: 'max',
  })
  await fc.assert(
    fc.property(logged, fc.nat(5000), async (unsorted, step) => {
      const rows = unsorted.toSorted(([a], [b]) => a - b)
      const read = readerOf(rows)
      expect(await bestStepOf(read, 'm', 'min')).toBe(rows.toSorted((a, b) => a[1] - b[1])[0]![0])
      expect(await bestStepOf(read, 'm', 'max')).toBe(rows.toSorted((a, b) => b[1] - a[1])[0]![0])
      const latest = rows.findLast(([at]) => at <= step)
      const found = (await valuesAtStep(read, ['m'], step)).get('m')
      expect(found && [found.step, found.value]).toEqual(latest)
    }),
    { numRuns: 30 },
  )
})
