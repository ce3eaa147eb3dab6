import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { VALUE_BYTES } from '../../lib/query/core-records.ts'
import { histogramsOf } from '../../lib/query/counts.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { SUMMARY_BYTES_MAX } from '../../lib/query/limits.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { launchFields } from '../../lib/query/status/launch-history.ts'
import { largestWorldSize } from '../../lib/state/membership/launch-views.ts'
import { outcomeOf, roleViews } from '../../lib/state/outcome.ts'
import type { Desk } from './desk.ts'
import { deliver, finalRows, launchOf, newDesk, recompute, Trainer, type Brief } from './resume-desk.ts'
import { rounds } from '../setup/tier.ts'

const loss = (value: number) => (): Record<string, number> => ({ loss: value })

const span = (from: number, to: number, value: number, count: number, metric = 'loss'): Brief[] =>
  Array.from({ length: to - from + 1 }, (_, i) => [metric, from + i, value, count, count])

const bestOf = (desk: Desk): unknown => desk.state.metrics(1)[0]!.best

describe('launches', () => {
  test.each([false, true])(
    'a script and the ranks that it starts are one launch (reversed: %s)',
    (isReversed) => {
      const script = new Trainer(0, 1, 1000).train(0, 3, loss(1))
      const started = new Trainer(1, 2, 1002, { parent: script.origin.instance }).train(0, 3, loss(3))
      const desk = deliver(newDesk(), isReversed ? [started, script] : [script, started])
      expect(finalRows(desk)).toEqual(span(0, 3, 2, 2))
    },
  )

  test('hyperparameters are those of the last launch that set them, also on fewer ranks', () => {
    const setting = (params: object) => (one: Trainer) =>
      one.say(Kind.params, { params }).train(0, 1, loss(1))
    const desk = deliver(newDesk(), launchOf(8, 1000).map(setting({ batch: 32, seed: 7 })))
    deliver(desk, launchOf(2, 2000).map(setting({ batch: 128 })))
    expect(desk.state.params()).toEqual([
      { key: 'batch', value: 128 },
      { key: 'seed', value: 7 },
    ])
  })

  test('a role keeps its largest world size when another role joins', () => {
    const desk = deliver(
      newDesk(),
      launchOf(4, 1000).map((one) => one.train(0, 3, loss(1))),
    )
    deliver(
      desk,
      launchOf(2, 2000).map((one) => one.train(2, 5, loss(2))),
    )
    deliver(desk, [new Trainer(0, 1, 3000, { jobRole: 'eval' }).train(5, 5, loss(3))])
    expect(roleViews(desk.state, outcomeOf(desk.state))).toMatchObject([
      { role: 'default', ranks: 4, joined: 4 },
      { role: 'eval', ranks: 1, joined: 1 },
    ])
  })

  test('a row has the values and the world size of the last launch that logged it', () => {
    const desk = deliver(
      newDesk(),
      launchOf(4, 1000).map((one) => one.train(0, 7, loss(1))),
    )
    deliver(
      desk,
      launchOf(2, 2000).map((one) => one.train(4, 9, loss(2))),
    )
    expect(finalRows(desk)).toEqual([...span(0, 3, 1, 4), ...span(4, 9, 2, 2)])
    expect([...points(desk.ledger)].filter(({ superseded }) => superseded)).toHaveLength(16)
    expect(largestWorldSize(desk.state.roster, desk.state.timeline)).toBe(4)
    expect(launchFields(desk.state).launches).toMatchObject([{ ranks: 4 }, { launch: 2, ranks: 2 }])
  })

  test('a launch starts with its earliest process, whichever joins first', () => {
    const desk = newDesk()
    for (const launch of [launchOf(2, 1000), launchOf(2, 2000).reverse()]) {
      for (const one of launch) desk.join(one.train(0, 3, loss(1))).take(one)
      for (const one of launch) desk.end(one).decide()
    }
    expect(launchFields(desk.state).launches).toMatchObject([{ startedAt: 1000 }, { startedAt: 2000 }])
  })

  test('a ledger of an earlier version keeps replacing values by rank', () => {
    const desk = newDesk()
    desk.isLegacy = true
    deliver(
      desk,
      launchOf(4, 1000).map((one) => one.train(0, 2, loss(1))),
    )
    deliver(
      desk,
      launchOf(2, 2000).map((one) => one.resume(1).train(1, 1, loss(2))),
    )
    expect(finalRows(desk)).toEqual([...span(0, 0, 1, 4), ...span(1, 1, 1.5, 4), ...span(2, 2, 1, 4)])
    desk.isLegacy = false
    deliver(
      desk,
      launchOf(2, 3000).map((one) => one.resume(1).train(1, 1, loss(3))),
    )
    expect(finalRows(desk)).toEqual([...span(0, 0, 1, 4), ...span(1, 1, 3, 2)])
  })

  test('rows do not wait for a rank of an earlier launch whose end is not known', () => {
    const desk = newDesk()
    const old = launchOf(2, 1000).map((one) => one.train(0, 1, loss(1)))
    for (const one of old) desk.join(one).take(one)
    const next = new Trainer(0, 1, 2000).train(2, 3, loss(2))
    desk.end(old[0]!).join(next).take(next).decide()
    expect([...rows(desk.ledger)].map(({ sealed }) => sealed)).toEqual([true, true, true, true])
  })

  test.each(['in reach', 'out of reach'])('one rank is replaced while the other runs on, %s', (other) => {
    const desk = newDesk()
    const [zero, one] = launchOf(2, 1000).map((each) => each.train(0, 3, loss(1)))
    desk.join(zero!).join(one!).take(zero!).take(one!).end(zero!)
    const heir = new Trainer(0, 2, 2000).resume(2).train(2, 5, loss(3))
    desk.join(heir).take(heir)
    if (other === 'out of reach') {
      for (let i = 0; i < 3; i++, desk.now += 40_000) desk.decide()
      expect(launchFields(desk.state).launches).toHaveLength(2)
    }
    one!.time = 2000
    desk.take(one!.train(4, 5, loss(1))).decide()
    expect(finalRows(desk.end(one!).end(heir))).toEqual([...span(0, 1, 1, 2), ...span(2, 5, 2, 2)])
  })

  test('a child logs for the launch of its parent', () => {
    const desk = deliver(
      newDesk(),
      launchOf(2, 1000).map((one) => one.train(0, 0, loss(1))),
    )
    const [zero, one] = launchOf(2, 2000)
    const child = new Trainer(0, 2, 2010, { shared: true, parent: zero!.instance }).train(0, 0, loss(2))
    expect(finalRows(deliver(desk, [child, zero!, one!.train(0, 0, loss(4))]))).toEqual(span(0, 0, 3, 2))
  })

  test('pool processes never supersede each other', () => {
    const desk = deliver(newDesk(), [new Trainer(0, 1, 1000, { pool: true }).train(0, 2, loss(1))])
    deliver(desk, [new Trainer(0, 1, 2000, { pool: true }).resume(1).train(1, 1, loss(3))])
    expect(finalRows(desk)).toEqual([...span(0, 0, 1, 1), ...span(1, 1, 2, 2), ...span(2, 2, 1, 1)])
  })
})

describe('resume()', () => {
  test('takes the last and the best value from the steps that remain', () => {
    const first = new Trainer(0, 1, 1000).say(Kind.define, { metric: 'loss', best: 'min' })
    const desk = deliver(newDesk(), [first.train(0, 9, (step) => ({ loss: step === 8 ? 0 : 20 - step }))])
    expect(bestOf(desk)).toEqual({ step: 8, value: 0 })
    const second = new Trainer(0, 1, 2000).resume(4)
    recompute(desk.join(second).take(second))
    expect(desk.state.metrics(1)).toMatchObject([{ step: 4, value: 16, best: { step: 4, value: 16 } }])
    desk.take(second.train(4, 6, loss(30))).end(second)
    expect(finalRows(desk).at(-1)).toEqual(['loss', 6, 30, 1, 1])
    expect(bestOf(desk)).toEqual({ step: 3, value: 17 })
  })

  test('finds the last values in one reading, even if the records exceed the memory limit', () => {
    const wide = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`m${i}`, i]))
    const steps = Math.ceil(SUMMARY_BYTES_MAX / (1000 * VALUE_BYTES))
    const [first, desk] = [new Trainer(0, 1, 1000).train(0, steps, () => wide), newDesk()]
    desk.join(first)
    for (let seq = 500; seq < first.seq; seq += 500) desk.take(first, seq).decide()
    desk.take(first).end(first).decide()
    deliver(desk, [new Trainer(0, 1, 90_000).resume(steps - 1)])
    const readings = vi.spyOn(desk.ledger, 'entries')
    const summary = recompute(desk).state.metrics(1000).at(-1)
    expect(summary).toMatchObject({ metric: 'm999', step: steps - 1, value: 999 })
    // The desk itself reads from a later position.
    expect(readings.mock.calls.filter(([from = 1]) => from === 1)).toHaveLength(1)
  })

  test('recomputes the rewinds of a role a few times per launch, not for every rank', () => {
    const desk = deliver(
      newDesk(),
      launchOf(16, 1000).map((one) => one.train(0, 5, loss(1))),
    )
    const renew = vi.spyOn(desk.state.timeline, 'renew')
    deliver(
      desk,
      launchOf(16, 2000).map((one) => one.resume(3).train(3, 4, loss(2))),
    )
    expect(renew.mock.calls.length).toBeLessThan(5)
    expect(finalRows(desk)).toEqual([...span(0, 2, 1, 16), ...span(3, 4, 2, 16)])
  })

  /** Ten epochs of 100 batches; only rank 0 validates. */
  function epochs(ranks: readonly Trainer[], from: number, to: number, value: number): readonly Trainer[] {
    for (let epoch = from; epoch <= to; epoch++) {
      for (const one of ranks) one.train(100 * epoch, 100 * epoch + 99, loss(value))
      ranks[0]!.train(epoch, epoch, () => ({ acc: value }))
    }
    return ranks
  }

  test.each([600, 6])('at step %i leaves the earlier part of the other axis alone', (step) => {
    const desk = deliver(newDesk(), epochs(launchOf(2, 1000), 0, 9, 1))
    deliver(
      desk,
      epochs(
        launchOf(2, 9000).map((one) => one.resume(step)),
        6,
        7,
        2,
      ),
    )
    expect(finalRows(desk)).toEqual([
      ...span(0, 5, 1, 1, 'acc'),
      ...span(6, 7, 2, 1, 'acc'),
      ...span(0, 599, 1, 2),
      ...span(600, 799, 2, 2),
    ])
  })

  test('of an earlier version, at a batch that could also be an epoch, drops the abandoned epochs', () => {
    const first = new Trainer(0, 1, 1000, { rewindRules: undefined })
    const second = new Trainer(0, 1, 9000, { rewindRules: undefined }).resume(20, { rule: undefined })
    for (const [one, from, to, value] of [
      [first, 0, 29, 1],
      [second, 2, 3, 2],
    ] as const) {
      for (let epoch = from; epoch <= to; epoch++) {
        one.train(10 * epoch, 10 * epoch + 9, loss(value)).train(epoch, epoch, () => ({ acc: value }))
      }
    }
    expect(finalRows(deliver(deliver(newDesk(), [first]), [second]))).toEqual([
      ...span(0, 1, 1, 1, 'acc'),
      ...span(2, 3, 2, 1, 'acc'),
      ...span(0, 19, 1, 1),
      ...span(20, 39, 2, 1),
    ])
  })

  test.each([1, 1000])('keeps earlier epochs after a baseline at epoch 0, in batches of %i', (size) => {
    const desk = deliver(newDesk(), epochs(launchOf(1, 1000), 0, 4, 1))
    const second = new Trainer(0, 1, 9000).resume(300).train(0, 0, () => ({ acc: 9 }))
    epochs([second], 3, 3, 2)
    for (desk.join(second); desk.state.acked(second.instance) < second.seq; desk.decide()) {
      desk.take(second, Math.min(second.seq, desk.state.acked(second.instance) + size))
    }
    const acc = [...span(0, 0, 9, 1, 'acc'), ...span(1, 2, 1, 1, 'acc'), ...span(3, 3, 2, 1, 'acc')]
    expect(finalRows(desk)).toEqual([...acc, ...span(0, 299, 1, 1), ...span(300, 399, 2, 1)])
  })

  test('with metrics= changes no other metric of the same call', () => {
    const desk = deliver(newDesk(), [new Trainer(0, 1, 1000).train(0, 5, () => ({ loss: 1, acc: 1 }))])
    deliver(desk, [new Trainer(0, 1, 2000).resume(2, { metrics: ['a*'] })])
    expect(finalRows(desk)).toEqual([...span(0, 2, 1, 1, 'acc'), ...span(0, 5, 1, 1)])
  })

  test('discards the histograms that the caller logged beyond its metrics, at each call', () => {
    const one = new Trainer(0, 1, 1000).train(0, 1, loss(1))
    const show = (step: number): Trainer =>
      one.say(Kind.counts, { name: 'w', step, histogram: histogramOf([step]) })
    show(1)
    show(5).resume(2)
    show(4).resume(2)
    const desk = deliver(newDesk(), [show(3)])
    expect([...histogramsOf(desk.ledger)].map(({ step }) => step)).toEqual([1, 3])
  })

  test('applies to histograms and images', () => {
    const show = (one: Trainer, steps: readonly number[]): Trainer =>
      steps.reduce(
        (_, step) =>
          one
            .say(Kind.counts, { name: 'w', step, histogram: histogramOf([step]) })
            .say(Kind.asset, { name: 'x', type: 'image', step, uri: `s3://${one.origin.startedAt}` }),
        one,
      )
    const desk = deliver(
      newDesk(),
      launchOf(2, 1000).map((one) => show(one, [1, 2, 3])),
    )
    deliver(desk, [show(new Trainer(0, 1, 2000).resume(2), [2])])
    expect([...histogramsOf(desk.ledger)].map(({ step, ranks }) => [step, ranks])).toEqual([
      [1, [0, 1]],
      [2, [0]],
    ])
    expect(
      desk.state.runMetadata.view(desk.state.timeline).assets.newest.map(({ step, uri }) => [step, uri]),
    ).toEqual([
      [1, 's3://1000'],
      [1, 's3://1001'],
      [2, 's3://2000'],
    ])
  })
})

describe('a job with restarts and rollbacks', () => {
  const stint = fc.record({
    back: fc.nat(6),
    steps: fc.integer({ min: 1, max: 7 }),
    callers: fc.constantFrom('all', 'one'),
    value: fc.integer({ min: -20, max: 20 }),
  })
  const job = fc.array(
    fc.record({
      size: fc.integer({ min: 1, max: 3 }),
      calls: fc.boolean(),
      stints: fc.array(stint, { minLength: 1, maxLength: 3 }),
    }),
    { minLength: 1, maxLength: 4 },
  )
  type Job = typeof job extends fc.Arbitrary<infer One> ? One : never

  /** The oracle is a table that the job writes to as a single process would. */
  function play(launches: Job): { trainers: Trainer[]; table: Brief[] } {
    const table = new Map<number, Brief>()
    const trainers: Trainer[] = []
    let last = 0
    launches.forEach(({ size, calls, stints }, nth) => {
      const ranks = launchOf(size, 100_000 * (nth + 1))
      for (const one of ranks) one.say(Kind.define, { metric: 'loss', best: 'min' })
      stints.forEach(({ back, steps, callers, value }, i) => {
        const from = Math.max(0, last - back)
        // Within a launch, a rollback is to a step below the last one that it logged.
        if (i > 0 && from === last) return
        if (i > 0 || calls) {
          for (const one of callers === 'all' ? ranks : ranks.slice(-1)) one.resume(from)
          for (const step of table.keys()) if (step > from) table.delete(step)
        }
        last = from + steps - 1
        // Two old steps in a row show that a launch trains again.
        if (i === 0 && steps > 1 && table.has(from) && table.has(from + 1))
          for (const step of table.keys()) if (step > from) table.delete(step)
        for (const one of ranks)
          one.train(from, last, (step) => ({ loss: value + step + 2 * one.origin.rank }))
        for (let step = from; step <= last; step++)
          table.set(step, ['loss', step, value + step + size - 1, size, size])
        for (const one of ranks) one.time = one.origin.startedAt + 100 * (i + 1)
      })
      trainers.push(...ranks)
    })
    return { trainers, table: [...table.values()].sort((a, b) => a[1] - b[1]) }
  }

  test('is retrained although a rank made one rollback itself, and only followed another', () => {
    const of = (back: number, steps: number, callers: 'all' | 'one') => ({ back, steps, callers, value: 0 })
    const { trainers, table } = play([
      { size: 2, calls: false, stints: [of(0, 2, 'all'), of(1, 2, 'one'), of(1, 3, 'all')] },
      { size: 1, calls: false, stints: [of(2, 2, 'all')] },
    ])
    expect(finalRows(deliver(newDesk(), trainers))).toEqual(table)
  })

  test('has the rows, last and best value of a single process, in any order of arrival', async () => {
    await fc.assert(
      fc.property(job, fc.iterator(fc.nat(255), { minLength: Infinity }), (launches, random) => {
        const choose = (n: number): number => (random.next().value as number) % n
        const { trainers, table } = play(launches)
        const desk = newDesk()
        for (const open = [...trainers]; open.length > 0;) {
          const at = choose(open.length)
          const one = open[at]!
          const acked = desk.join(one).state.acked(one.instance)
          if (acked < one.seq) desk.take(one, Math.min(one.seq, acked + 1 + choose(9)))
          else desk.end(open.splice(at, 1)[0]!)
          if (choose(4) === 0) desk.decide()
          if (choose(12) === 0) recompute(desk)
        }
        expect(finalRows(desk)).toEqual(table)
        const [, step, value] = table.toSorted((a, b) => Number(a[2]) - Number(b[2]))[0]!
        expect(bestOf(desk)).toEqual({ step, value })
      }),
      { numRuns: rounds(300) },
    )
  })
})
