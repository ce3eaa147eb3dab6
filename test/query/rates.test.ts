/** Totals and rates, against a computation by hand. Every time comes from a test's own clock. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { rateNotices } from '../../lib/aggregator/storage/rates.ts'
import { Holds } from '../../lib/delivery/core-holds.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { RateReader } from '../../lib/query/rates.ts'
import { readEntries } from '../../lib/query/streams/entry-reader.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Rate } from '../../lib/state/rows/rates.ts'
import { dir, fork, registerHooks } from '../fork/copy-kit.ts'
import { Random } from '../sim/random.ts'
import { finish, type Desk } from '../state/desk.ts'
import { finalRows, newDesk, Trainer } from '../state/resume-desk.ts'

registerHooks()

const RATE = { metric: 'tokens', reduce: 'sum', merge: 'sum', rate: true }
const readers = new WeakMap<Rate, RateReader>()

/** One reading of the aggregator. `meanwhile` happens before its entries are stored. */
function derive(desk: Desk, meanwhile = () => {}) {
  for (const rate of desk.resolve().state.rates.all.values()) {
    const reader = readers.get(rate) ?? new RateReader(desk.ledger, desk.state, rate)
    readers.set(rate, reader)
    const drafts = finish(reader.read(() => desk.now))
    meanwhile()
    desk.commit(drafts)
  }
}

function endRun(desk: Desk) {
  derive(desk.note('session', { state: 'draining' }))
  const all = finalRows(desk)
  const series = (name: string) =>
    all.flatMap(([metric, step, value]) => (metric === name ? [[step, value]] : []))
  const { overall } = desk.state.metrics(100).find(({ metric }) => metric === 'tokens/per_s') ?? {}
  return { counts: series('tokens'), totals: series('tokens/total'), rates: series('tokens/per_s'), overall }
}

function launch(desk: Desk, size: number, definition: object = RATE, more = {}) {
  desk.now += 600_000
  const trainers = Array.from({ length: size }, (_, rank) => new Trainer(rank, size, desk.now, more))
  for (const one of trainers) desk.join(one.say(Kind.define, definition))
  return trainers
}

/** One step of all ranks that takes `ms`. */
function train(desk: Desk, trainers: Trainer[], step: number, ms: number, values: (rank: number) => object) {
  desk.now += ms
  for (const [rank, one] of trainers.entries()) {
    desk.take(one.log({ ...values(rank) }, step, { time: (one.time = desk.now) }))
  }
}

/** What a step has cost. `pass` changes with each launch and each rollback. */
interface Step {
  count: number
  at: number
  pass: number
  isInherited?: boolean
}

function byHand(steps: Step[]) {
  const [totals, rates, own] = [[] as unknown[], [] as unknown[], { count: 0, ms: 0 }]
  let total = 0
  for (const [step, { count, at, pass, isInherited }] of steps.entries()) {
    totals.push([step, (total += count)])
    const before = steps[step - 1]
    if (before?.pass !== pass) continue
    rates.push([step, expect.closeTo((1000 * count) / (at - before.at), 6)])
    if (!isInherited) Object.assign(own, { count: own.count + count, ms: own.ms + at - before.at })
  }
  const counts = steps.map(({ count }, step) => [step, count])
  return {
    counts,
    totals,
    rates,
    overall: own.ms === 0 ? undefined : expect.closeTo((1000 * own.count) / own.ms, 6),
  }
}

async function forkAt(desk: Desk, step: number) {
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  ledger.append(desk.drain().ledger.list)
  ledger.close()
  const forked = newDesk()
  forked.now = desk.now
  return fork(step, forked)
}

it.each(Array.from({ length: 40 }, (_, seed) => seed))(
  'follows the surviving training of seed %i',
  async (seed) => {
    const random = new Random(seed, 0)
    const below = (bound: number) => random.below(bound)
    let [desk, steps, pass, hasForked] = [newDesk(), [] as Step[], 0, false]
    for (let launches = 1 + below(4); launches > 0; launches--) {
      const how = steps.length < 3 ? 'on' : ['on', 'rewind', 'repeat', 'fork'][below(4)]
      let step = how === 'on' ? steps.length : 1 + below(steps.length - 1)
      if (how === 'fork' && !hasForked) {
        desk = await forkAt(desk, step)
        steps = steps.slice(0, step).map((one) => ({ ...one, isInherited: true }))
        hasForked = true
      }
      const trainers = launch(desk, 1 + below(3))
      // The clocks of the nodes are up to 4 s apart.
      const skews = trainers.map((_, rank) => rank * below(2000))
      const rewind = () => {
        for (const one of trainers) desk.take(one.resume(step))
        steps.length = step
      }
      if (how === 'rewind') rewind()
      // A launch that logs two old steps again abandons the rest.
      if (step + 1 < steps.length) steps.length = step
      pass++
      for (let left = 2 + below(12); left > 0; left--, step++) {
        if (step > 3 && below(15) === 0 && steps.length === step) {
          step -= 2
          pass++
          rewind()
        }
        desk.now += 50 + below(400)
        let count = 0
        for (const [rank, one] of trainers.entries()) {
          const batches = rank > 0 && left > 1 && below(5) === 0 ? 0 : 1 + below(3)
          for (let batch = batches; batch > 0; batch--) {
            const tokens = below(500)
            count += tokens
            one.log({ tokens }, step, { time: (one.time = desk.now + skews[rank]! - batch + 1) })
          }
          one.log({ loss: 1 }, step, { time: (one.time = desk.now + skews[rank]!) })
          if (below(3) > 0) desk.take(one)
        }
        steps[step] = { count, at: desk.now, pass }
        if (below(2) === 0) desk.decide()
        if (below(3) === 0) derive(desk, () => void desk.take(trainers[0]!))
        if (below(20) === 0) desk.restart()
      }
      const killed = { departure: { exit: null, signal: 'SIGKILL', cause: 'pidfd' } } as const
      for (const one of trainers) desk.take(one).end(one, below(2) === 0 ? killed : {})
    }
    expect(endRun(desk)).toEqual(byHand(steps))
  },
)

it('counts each data-parallel replica once on a mesh', () => {
  const desk = newDesk()
  const mesh = [
    ['dp', 2],
    ['tp', 2],
  ]
  const trainers = launch(desk, 4, { ...RATE, over: ['dp'] }, { mesh })
  for (const step of [0, 1]) train(desk, trainers, step, 500, (rank) => ({ tokens: rank < 2 ? 10 : 30 }))
  for (const one of trainers) desk.end(one)
  expect(endRun(desk)).toMatchObject({
    totals: [
      [0, 40],
      [1, 80],
    ],
    rates: [[1, 80]],
    overall: 80,
  })
})

it('loses no count within a tick of the clock, and skips a step in which it is set back', () => {
  const desk = newDesk()
  const trainers = launch(desk, 1)
  for (const [step, ms] of [100, 0, 100, -50, 100].entries())
    train(desk, trainers, step, ms, () => ({ tokens: 1 }))
  expect(endRun(desk.end(trainers[0]!))).toMatchObject({
    rates: [
      [2, 20],
      [4, 10],
    ],
    overall: 15,
  })
})

it('derives only complete steps while the job runs, and is no rank of it', () => {
  const desk = newDesk()
  const trainers = launch(desk, 2, { ...RATE, metric: 'tok*' })
  for (let step = 0; step < 5; step++)
    train(desk, trainers.slice(0, step < 3 ? 2 : 1), step, 100, () => ({ tokens: 1 }))
  desk.now += 60_000
  desk.decide()
  derive(desk)
  expect([...rows(desk.ledger, { metric: '*total*' })].map(({ value }) => value)).toEqual([2, 4])
  expect(desk.state.members().map(({ instance }) => instance)).toEqual(
    trainers.map(({ instance }) => instance),
  )
  const sent = readEntries(desk.ledger, 1).filter((one) => one !== 'busy')
  for (let { value } = sent.next(); value !== 'idle'; { value } = sent.next()) {
    expect(value!.origin.derivedFrom).toBeUndefined()
  }
})

it('keeps the values of a script that logs one of the series itself', () => {
  const desk = newDesk()
  const trainers = launch(desk, 1)
  for (let step = 0; step < 5; step++) {
    train(desk, trainers, step, 20_000, () => (step < 4 ? { tokens: 1 } : { tokens: 1, 'tokens/per_s': 7 }))
    desk.decide()
    derive(desk)
  }
  expect(endRun(desk.end(trainers[0]!))).toMatchObject({ totals: [], rates: [[4, 7]], overall: undefined })
  expect(rateNotices(desk.state).notices).toEqual([
    expect.objectContaining({ line: expect.stringContaining("logs 'tokens/per_s'") }),
  ])
})

it('gives a tracker each row with its own total as x, also after a rollback', () => {
  const desk = newDesk()
  const holds = new Holds(desk.state)
  const [trainer] = launch(desk, 1) as [Trainer]
  trainer.say(Kind.define, { metric: 'loss', stepMetric: 'tokens/total' })
  for (const [i, step] of [0, 1, 2, 3, 4, 2, 3, 4, 5, 6, 7].entries()) {
    if (i === 5) trainer.resume(2)
    train(desk, [trainer], step, 10_000, () => ({ tokens: i < 5 ? 10 : 100 }))
    train(desk, [trainer], step, 10_000, () => ({ loss: i }))
    desk.resolve().commit(holds.decide(desk.now))
    derive(desk)
  }
  endRun(desk.end(trainer))
  const [stream, sent] = [readRows(desk.ledger, 1), new Map<unknown, unknown>()]
  for (let { value } = stream.next(); value !== 'idle'; { value } = stream.next()) {
    if (value !== 'busy' && value.row.metric === 'loss') sent.set(value.row.value, value.x)
  }
  const retrained = [5, 6, 7, 8, 9, 10].map((i) => [i, 20 + 100 * (i - 4)])
  expect([...sent].filter(([i]) => Number(i) >= 5 || Number(i) < 2)).toEqual([[0, 10], [1, 20], ...retrained])
})

it('adds up the rates of ranks of unequal speed, and divides the total by the time of the job', () => {
  const desk = newDesk()
  const trainers = launch(desk, 2)
  for (const [rank, one] of trainers.entries()) {
    const ms = rank === 0 ? 100 : 400
    for (let step = 0; step <= 6000 / ms; step++)
      one.log({ tokens: 100 }, step, { time: desk.now + step * ms })
    desk.take(one).end(one)
  }
  const { rates, overall } = endRun(desk)
  expect(rates.slice(0, 15).map(([, rate]) => rate)).toEqual(Array(15).fill(expect.closeTo(1250, 6)))
  expect(overall).toBeCloseTo(1250, 6)
})

it.each([
  ['before the first row closes', 0],
  ['after rows have closed', 60_000],
])('counts the values that precede the definition of another rank, which comes %s', (_, delayMs) => {
  const desk = newDesk()
  const trainers = [0, 1].map((rank) => new Trainer(rank, 2, desk.now, { mergeRules: 2 }))
  for (const [rank, one] of trainers.entries()) {
    if (rank === 0) one.say(Kind.define, RATE)
    for (const step of [0, 0, 0, 1, 1, 2]) one.log({ tokens: 10 ** rank }, step)
    desk.join(one)
  }
  desk.take(trainers[1]!, 6).now += delayMs
  desk.decide()
  for (const one of trainers) desk.take(one).end(one)
  const { counts, totals } = endRun(desk)
  expect([counts.map(([, count]) => count), totals.at(-1)]).toEqual([
    [33, 22, 11],
    [2, 66],
  ])
  if (delayMs > 0) return
  const sent = []
  for (const row of readRows(desk.ledger, 1)) {
    if (row === 'idle') break
    if (row !== 'busy' && row.row.metric === 'tokens') sent.push(row.row.value)
  }
  expect(sent).toEqual([33, 22, 11])
})
