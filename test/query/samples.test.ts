import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { stepsOfFlags, stepsOfOptions, type StepOptions } from '../../lib/query/tables/step-options.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Desk } from '../state/desk.ts'
import { Driver, everySeed } from '../state/driver.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'

type Ledger = Desk['ledger']

function ledgerOf(steps: number, loss: (step: number, rank: number) => number): Ledger {
  const launch = launchOf(2, 1000)
  launch.forEach((one, rank) => one.train(0, steps - 1, (step) => ({ loss: loss(step, rank) })))
  return deliver(newDesk(), launch).drain().ledger
}

const stepsOf = (all: Iterable<{ step: number }>): number[] => [...new Set([...all].map(({ step }) => step))]

describe('samples', () => {
  const spikes: Record<string, number> = { '333/1': 500, '777/0': -500, '601/1': NaN, '902/0': Infinity }
  const spiky = ledgerOf(1000, (step, rank) => spikes[`${step}/${rank}`] ?? Math.sin(step / 7))

  test.each([
    [1, [333]],
    [2, [333, 777]],
    [3, [333, 601, 777]],
    [5, [0, 333, 601, 777, 999]],
  ])('%i of them are the most important steps', (samples, steps) => {
    expect(stepsOf(rows(spiky, { samples }))).toEqual(steps)
    expect(stepsOf(points(spiky, { samples }))).toEqual(steps)
  })

  test('include local spikes and later non-finite values', () => {
    const ledger = ledgerOf(1000, (step) => (step === 950 || step === 5 ? NaN : step % 100 === 37 ? step : 0))
    const peaks = Array.from({ length: 10 }, (_, i) => 100 * i + 37)
    expect(stepsOf(rows(ledger, { samples: 40 }))).toEqual(expect.arrayContaining([...peaks, 5, 950]))
  })

  test('include the extremes of single ranks that cancel in the mean', () => {
    const ledger = ledgerOf(500, (step, rank) => step + (step === 123 ? 1e6 * (2 * rank - 1) : 0))
    expect(stepsOf(rows(ledger, { samples: 3 }))).toEqual([0, 123, 499])
  })

  test('of any curve are as many as asked for, with its extremes and without large gaps', async () => {
    const value = fc.oneof({ weight: 8, arbitrary: fc.integer({ min: -3, max: 3 }) }, fc.constant(NaN))
    const curve = fc.array(value, { minLength: 1, maxLength: 200, size: 'max' })
    const check = (values: number[], samples: number): void => {
      const steps = stepsOf(
        rows(
          ledgerOf(values.length, (step) => values[step]!),
          { samples },
        ),
      )
      const kept = steps.map((step) => values[step]!)
      const finite = values.filter(Number.isFinite)
      expect(steps).toHaveLength(Math.min(samples, values.length))
      expect([steps[0], steps.at(-1), kept.includes(NaN)]).toEqual([
        0,
        values.length - 1,
        values.includes(NaN),
      ])
      if (finite.length > 0)
        expect(kept).toEqual(expect.arrayContaining([Math.min(...finite), Math.max(...finite)]))
      const gap = Math.max(...steps.slice(1).map((step, i) => step - steps[i]!))
      expect(gap).toBeLessThanOrEqual(2 * Math.ceil(values.length / ((samples - 5) >> 1)))
    }
    await fc.assert(fc.property(curve, fc.integer({ min: 7, max: 60 }), check), { numRuns: 60 })
  })

  test('are unaltered rows and points, however little memory there is', () => {
    everySeed(3400, (seed) => {
      const { ledger } = new Driver({ seed, ticks: 60, crash: 0.03, rival: 0.02, delay: 300 }).run().desk
      for (const read of [rows, points]) {
        const all = [...read(ledger)]
        const sampled = [...read(ledger, { samples: 9 })]
        const stepsIn = (some: typeof all, name: string): number[] =>
          stepsOf(some.filter(({ metric }) => metric === name))
        expect(sampled).toEqual(all.filter(({ metric, step }) => stepsIn(sampled, metric).includes(step)))
        for (const metric of new Set(all.map((one) => one.metric))) {
          expect(stepsIn(sampled, metric)).toHaveLength(Math.min(9, stepsIn(all, metric).length))
        }
        expect([...read(ledger, { samples: 9, bytesMax: 3000 })]).toEqual(sampled)
      }
    })
  })

  test('are not chosen by values that a rewind has superseded', () => {
    const [first, second] = [launchOf(1, 1000), launchOf(1, 900_000)]
    first[0]!.train(0, 99, (step) => ({ loss: step === 70 ? 1e9 : step === 20 ? 5 : 0 }))
    second[0]!.resume(50).train(51, 99, () => ({ loss: 1 }))
    const { ledger } = deliver(deliver(newDesk(), first), second).drain()
    expect(stepsOf(rows(ledger, { samples: 1 }))).toEqual([20])
    expect(stepsOf(points(ledger, { samples: 1 }))).toEqual([20])
  })

  test('are chosen by merged values', () => {
    const launch = launchOf(1, 1000)
    launch[0]!.say(Kind.define, { metric: 'loss', merge: 'sum' })
    for (let step = 0; step < 50; step++) {
      for (const loss of step === 30 ? [4, 4] : [0, step === 10 ? 5 : 1]) launch[0]!.log({ loss }, step)
    }
    const { ledger } = deliver(newDesk(), launch).drain()
    expect([...rows(ledger, { samples: 1 })]).toMatchObject([{ step: 30, value: 8 }])
  })
})

describe('steps and samples are validated', () => {
  test.each([
    ['3:7', [3, 7]],
    ['3:', [3, Infinity]],
    [':7', [0, 7]],
    ['5:5', [5, 5]],
  ])('--steps %s', (steps, range) => expect(stepsOfFlags({ steps }).steps).toEqual(range))

  test.each(['', '5', '7:3', '-1:4', '1.5:2', 'a:b', '1:2:3', `0:${2 ** 53}`])(
    '--steps "%s" fails',
    (steps) => {
      expect(() => stepsOfFlags({ steps })).toThrow(`--steps is '${steps}'`)
    },
  )

  test.each(['', '0', '-1', '2.5', 'ten'])('--samples "%s" fails', (samples) => {
    expect(() => stepsOfFlags({ samples })).toThrow(`--samples is '${samples}'`)
  })

  test.each([
    { steps: 5 },
    { steps: [1] },
    { steps: [2, 1] },
    { steps: [-1, null] },
    { steps: ['1', 2] },
    { steps: [0, NaN] },
    { samples: 0 },
    { samples: 1.5 },
    { samples: '3' },
  ])('%o fails', (options) => {
    expect(() => stepsOfOptions(options as StepOptions)).toThrow(`${Object.keys(options)[0]} is `)
  })
})
