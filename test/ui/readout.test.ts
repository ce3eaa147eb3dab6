/** From rows to the numbers that a chart prints, through the wire format and a saved page. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { ALL_STEPS } from '../../lib/query/core-ranges.ts'
import { bucketsOf, Chart } from '../../lib/ui/model/core-chart.ts'
import { downtimeGaps } from '../../lib/ui/model/core-downtime.ts'
import { decodeSeries, encodeSeries, LINE, type Sent } from '../../lib/ui/model/core-frame.ts'
import { axisValueAt, readoutAt } from '../../lib/ui/model/core-readout.ts'
import { cutOf, DEFAULT_FIELDS, FIELDS, type Field } from '../../lib/ui/model/core-series.ts'

/** The values of steps 0, 1, 2 and so on, in at most `most` buckets. */
function served(values: number[], most: number): Sent {
  const [last, steps] = [Float64Array.from(values), Float64Array.from(values.keys())]
  const mean = last.map((one) => (Number.isFinite(one) ? one : NaN))
  const counts = { rows: last.map(() => 1), finite: last.map((one) => Number(Number.isFinite(one))) }
  const places = { firstStep: steps, lastStep: steps, firstTime: steps, lastTime: steps }
  const chart = new Chart(4096)
  chart.replace(
    0,
    bucketsOf({ length: values.length, ...counts, ...places, last, mean, low: mean, high: mean }),
    1,
  )
  const cut = chart.cut(ALL_STEPS, most)
  return { run: 'r', metric: 'm', length: cut.columns.step.length, ...cut }
}

const encoded = (sent: Sent, fields: readonly Field[]): ArrayBuffer =>
  encodeSeries([sent], false, fields).buffer as ArrayBuffer
const received = (sent: Sent, fields: readonly Field[]): Sent =>
  decodeSeries(encoded(sent, fields)).series[0]!

it('prints exact rows or true summaries, served or saved', async () => {
  const value = fc.oneof(
    { weight: 4, arbitrary: fc.integer({ min: -1e6, max: 1e6 }).map((one) => one / 7) },
    { weight: 1, arbitrary: fc.constantFrom(NaN, Infinity, -Infinity) },
  )
  const inputs = [fc.array(value, { minLength: 1, maxLength: 60, size: 'max' }), fc.nat(60)] as const
  await fc.assert(
    fc.property(...inputs, (values, more) => {
      const saved = cutOf(received(served(values, 32), FIELDS), 0, Infinity, 2 + more)
      for (const { columns } of [received(served(values, 2 + more), LINE), saved]) {
        const readouts = [...columns.step.keys()].map((at) => readoutAt(columns, at))
        expect(readouts.flatMap(({ step, lastStep }) => values.slice(step, lastStep + 1))).toEqual(values)
        for (const { isExact, step, lastStep, ...shown } of readouts) {
          const finite = values.slice(step, lastStep + 1).filter((one) => Number.isFinite(one))
          const mean = finite.reduce((sum, one) => sum + one, 0) / finite.length
          expect(isExact).toBe(step === lastStep)
          expect(shown).toEqual({
            value: isExact ? values[step] : finite.length === 0 ? NaN : expect.closeTo(mean, 6),
            rows: lastStep - step + 1,
            low: finite.length === 0 ? NaN : Math.min(...finite),
            high: finite.length === 0 ? NaN : Math.max(...finite),
          })
        }
        expect([columns.lastStep.at(-1), columns.last.at(-1)]).toEqual([values.length - 1, values.at(-1)])
      }
    }),
  )
})

it('rounds no value that a 32-bit float cannot hold', () => {
  const values = [81_920_001, 1e-50, 1e39, 0.1]
  expect([...received(served(values, 16), LINE).columns.value]).toEqual(values)
})

it('sends equal columns once, and the default fields in their fixed layout', () => {
  const sent = served(
    [...Array(1000).keys()].map((step) => step / 7),
    1000,
  )
  const bytesPerRow = (fields: readonly Field[]): number =>
    Math.floor(encoded(sent, fields).byteLength / 1000)
  expect(bytesPerRow(LINE)).toBe(8 + 3 * 4)
  expect(bytesPerRow(DEFAULT_FIELDS)).toBe(2 * 8 + 10 * 4)
})

it('tells an exact x of a custom axis from the mean of a bucket', () => {
  const { columns } = served([10, 20, 30, 40, 7, 7, 7, 7], 2)
  expect([-1, 1, 3, 5, 99].map((step) => axisValueAt([columns], step))).toEqual([
    { x: NaN, isExact: false },
    { x: 25, isExact: false },
    { x: 40, isExact: true },
    { x: 7, isExact: true },
    { x: 7, isExact: true },
  ])
})

it('interrupts a line on the time axis at the restarts of its own role', () => {
  const restarts = [500, 2500, 3500, 9500, 20_000].map((at) => ({ role: 'learner', at: 1000 + at }))
  const metrics = ['learner', 'actor'].map((role) => ({ metric: role, role, step: 0, value: 0 }))
  const gaps = (metric: string) =>
    downtimeGaps({ startedAt: 1000, restarts, metrics }, metric, Float64Array.of(1, 2, 8, 9, 12))
  expect(gaps('learner').join(' ')).toBe('2,8 9,12')
  expect(gaps('actor')).toEqual([])
})
