/** When merged histograms and matrices go to backends: whole, once, and the same after a restart. */
import { describe, expect, it } from 'vitest'
import type { StreamCounts } from '../../lib/backend/index.ts'
import { JOIN_TIMEOUT_MS } from '../../lib/base/limits.ts'
import { readCounts } from '../../lib/query/streams/counts-stream.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { rank, take } from './counts-stream-kit.ts'

function says(sender: Sender, step: number, name = 'w'): Sender {
  return sender.say(Kind.counts, { name, step, histogram: histogramOf([10 ** sender.origin.rank]) })
}

const shown = (all: readonly StreamCounts[]): unknown[] =>
  all.map((one) => [one.n, one.name, one.step, one.type === 'histogram' ? one.sum : one.cells])

describe('counts for a backend', () => {
  it('wait until all ranks can have joined, then for who has not logged two later steps or ended', () => {
    const desk = new Desk()
    const [zero, one] = [rank(0), rank(1)]
    const stream = readCounts(desk.ledger, 1)
    desk.join(zero).join(one)
    for (const step of [0, 1, 2, 3]) says(zero, step)
    desk.take(zero)
    expect(take(stream)).toEqual([])
    desk.now += JOIN_TIMEOUT_MS
    says(says(one, 0), 1)
    desk.take(one)
    expect(take(stream)).toEqual([])
    desk.take(says(one, 2))
    expect(shown(take(stream))).toEqual([[1, 'w', 0, 11]])
    desk.take(says(zero, 4)).end(one)
    expect(shown(take(stream))).toEqual([[2, 'w', 1, 11], [3, 'w', 2, 11]])
    // What a late rank says of a step that has gone stays in the ledger.
    const two = rank(2)
    desk.join(two).take(says(two, 0)).end(two).take(says(zero, 5))
    const rest = take(stream)
    expect(shown(rest)).toEqual([[4, 'w', 3, 1]])
    expect(rest[0]).toMatchObject({ ranks: [0], time: desk.now })
  })

  it.each([
    [true, [10, 20, 30, 40, 20, 30, 40, 50, 60]],
    [false, [10, 20, 30, 40, 50, 60]],
  ])('of retrained steps are sent again, whole, unless the ledger is older (%s)', (isNew, steps) => {
    const desk = new Desk()
    const ranks = [rank(0), rank(1)]
    for (const { origin } of ranks) {
      const body = { origin, first: 1, ledgerBefore: null, offset: 0, launches: true }
      desk.note('joined', { ...body, ...(isNew && { recounts: true }) })
    }
    for (const pass of [[10, 20, 30, 40, 50, 60], [20, 30, 40, 50, 60]]) {
      for (const one of ranks) {
        desk.take(pass.reduce((sender, step) => says(sender, step), one))
        desk.now += JOIN_TIMEOUT_MS
      }
    }
    for (const one of ranks) desk.end(one)
    const all = take(readCounts(desk.ledger, 1))
    expect(all.map((one) => [one.step, one.ranks])).toEqual(steps.map((step) => [step, [0, 1]]))
    expect(take(readCounts(desk.ledger, 4))).toEqual(all.slice(3))
  })

  it('of abandoned steps are not sent if the job ends before its rewind has a cut', () => {
    const desk = new Desk()
    const zero = rank(0)
    const train = (steps: number[]) => steps.map((step) => says(zero.log({ loss: 1 }, step), step))
    train([0, 1, 2, 3, 4])
    zero.say(Kind.resume, { step: 2, rule: 2 })
    train([2, 3])
    desk.join(zero).take(zero).end(zero).note('session', { state: 'draining' })
    expect(desk.state.timeline.dueCount).toBe(1)
    desk.drain()
    expect(take(readCounts(desk.ledger, 1)).map(({ step }) => step)).toEqual([0, 1, 2, 3])
  })

  it('are sent when all ranks have passed their step, unless they count something else', () => {
    const desk = new Desk()
    const [zero, one] = [rank(0), rank(1)]
    desk.join(zero).join(one).take(says(says(says(zero, 10), 20), 1, 'per epoch')).take(says(one, 10))
    desk.note('outbox', { backend: 'wandb/counts', is: 'passed', from: 5, below: 20 })
    expect(shown(take(readCounts(desk.ledger, 1)))).toEqual([[1, 'w', 10, 11]])
  })

  it('are all sent at the end, also those of a suspect that turns out to be an heir', () => {
    const desk = new Desk()
    const stream = readCounts(desk.ledger, 1)
    const [old, heir] = [rank(0), new Sender(originOf('a'.repeat(32), 0, { startedAt: 5000 }))]
    desk.join(old).take(says(old, 1)).join(heir).take(says(says(heir, 1), 2, 'v'))
    heir.say(Kind.counts, { name: 'c', step: 0, confusion: { labels: ['a'], cells: [0, 0, 7] } })
    desk.take(heir).note('session', { state: 'draining' })
    expect(desk.state.member(heir.instance)?.state).toBe('suspect')
    expect(take(stream)).toEqual([])
    desk.drain()
    const all = take(stream)
    expect(shown(all)).toEqual([[1, 'w', 1, 1], [2, 'v', 2, 1], [3, 'c', 0, [0, 0, 7]]])
    expect(take(readCounts(desk.ledger, 2))).toEqual(all.slice(1))
  })

  it('come the same whatever the order in which steps are said, and whenever it is read', () => {
    const desk = new Desk()
    const [zero, one] = [rank(0), rank(1)]
    desk.join(zero).join(one)
    const live = readCounts(desk.ledger, 1)
    const told: StreamCounts[] = []
    for (const step of [5, 3, 9, 7, 1, 20, 30, 2, 40, 50]) {
      desk.now += 10_000
      desk.take(says(zero, step)).take(says(one, step + (step % 2)))
      told.push(...take(live))
    }
    desk.end(zero).end(one).note('session', { state: 'draining' }).drain()
    told.push(...take(live))
    expect(told.map(({ n }) => n)).toEqual(told.map((_, i) => i + 1))
    // Rank 1 logs step 2 twice.
    const steps = told.map(({ step }) => step).toSorted((a, b) => a - b)
    expect(steps).toEqual([1, 2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 40, 50])
    for (const from of [1, 4, told.length]) {
      expect(take(readCounts(desk.ledger, from))).toEqual(told.slice(from - 1))
    }
  })
})
