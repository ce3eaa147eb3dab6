/** Runs whose calls have ever new sets of names. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { PARTS } from '../../lib/indexer/parts.ts'
import { pyramidPart } from '../../lib/indexer/pyramid.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { FAMILY_SHAPES_MAX } from '../../lib/state/limits.ts'
import { Presence } from '../../lib/state/model.ts'
import { BlockTable } from '../../lib/state/rows/block-table.ts'
import { readsOf } from '../indexer/checks.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { scratch } from '../journal/helpers.ts'
import { Random } from '../sim/random.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'
import { checkSnapshots } from './snapshot-law.ts'
import { VARIETIES } from './varying-names.ts'

const small = pyramidPart({ recordsMin: 1, bucketPoints: 4, blockBuckets: 4 })
const parts = PARTS.map((part) => (part.key === small.key ? small : part))

interface Job {
  namesAt: (typeof VARIETIES)[string]
  steps: number
  batchSteps: number
  /** Each metric gets a call of its own. */
  isOneByOne?: boolean
}

/** Two ranks train, and a second launch resumes them after two thirds of their steps. */
function played({ namesAt, steps, batchSteps, isOneByOne = false }: Job): Desk {
  const [desk, random] = [new Desk(), new Random(1, 0)]
  for (const launch of [0, 1]) {
    const more = { worldSize: 2, startedAt: desk.now, rewindRules: 3 } as const
    const senders = [0, 1].map((rank) => new Sender(originOf(`${launch}${rank}`.repeat(16), rank, more)))
    const first = launch * Math.floor((2 * steps) / 3)
    for (const sender of senders) desk.join(sender)
    if (launch > 0) senders[0]!.say(Kind.resume, { step: first, metrics: ['*'], rule: 2 })
    for (let step = first; step < first + steps; step++) {
      for (const sender of senders) {
        const values = namesAt(random, step).map((name): [string, number] => [name, random.below(1000)])
        const options = { time: (desk.now += 10), ...(random.chance(0.2) && { weight: 3 }) }
        for (const call of isOneByOne ? values.map((one) => [one]) : [values])
          sender.log(Object.fromEntries(call), step, options)
        if (step % batchSteps === 0) desk.take(sender).decide()
      }
    }
    for (const sender of senders) desk.take(sender).end(sender)
    desk.drain().now += 100_000
  }
  return desk
}

/** Lookups of open rows, and visits of what a launch has logged in a shape. */
async function operationsOf(job: Job): Promise<number> {
  let count = 0
  const get = Reflect.get(BlockTable.prototype, 'get')
  const unpack = Reflect.get(Presence.prototype, 'unpack')
  // A spy would keep every call.
  BlockTable.prototype.get = function (step) {
    count++
    return get.call(this, step)
  }
  Presence.prototype.unpack = function () {
    count++
    return unpack.call(this)
  }
  try {
    const ledger = ledgerWith(join(scratch(), 'run'), played(job).ledger.list)
    await indexInPasses(ledger, 1e6, { parts })
    expect([...rows(ledger, { metric: 'loss' })].length).toBeGreaterThan(job.steps)
    ledger.close()
  } finally {
    Object.assign(BlockTable.prototype, { get })
    Object.assign(Presence.prototype, { unpack })
  }
  return count
}

describe.for(Object.entries(VARIETIES))('%s', ([, namesAt]) => {
  const job = { namesAt, steps: 30, batchSteps: 8 }

  test('gives the rows and points of one call per metric', () => {
    const [whole, single] = [played(job), played({ ...job, isOneByOne: true })]
    const { shapes, families } = whole.state.inside().metrics
    expect(shapes.some(({ isPart }) => isPart)).toBe(true)
    for (const family of families) expect(family.shapes.length).toBeLessThanOrEqual(2 * FAMILY_SHAPES_MAX + 2)
    expect([...rows(whole.ledger)]).toEqual([...rows(single.ledger)])
    const pointsOf = ({ ledger }: Desk): object[] => [...points(ledger)].map((one) => ({ ...one, seq: 0 }))
    expect(pointsOf(whole)).toEqual(pointsOf(single))
    const booksOf = ({ state }: Desk): number[][] =>
      state.roster.list.map((member) => [member.unpack().delivered, member.unpack().superseded])
    expect(booksOf(whole)).toEqual(booksOf(single))
  })

  test('reads the same from derived files and snapshots', async () => {
    const { list } = played(job).ledger
    const ledger = ledgerWith(join(scratch(), 'run'), list)
    await indexInPasses(ledger, 30, { parts })
    expect(readsOf(ledger)).toEqual(readsOf(withoutDerived(ledger)))
    ledger.close()
    checkSnapshots(list, [Math.floor(list.length / 3)])
  })

  test('takes operations in proportion to its steps', async () => {
    const few = await operationsOf({ namesAt, steps: 40, batchSteps: 20 })
    expect(await operationsOf({ namesAt, steps: 160, batchSteps: 20 })).toBeLessThan(6 * few)
  })
})

test('names that only change their order stay one family', () => {
  const { state } = played({ namesAt: VARIETIES['shuffled']!, steps: 30, batchSteps: 8 })
  expect(state.inside().metrics.families.size).toBe(1)
})

test('a new name after a rewind gets its cut without a visit of the other metrics', () => {
  const cuts = (steps: number): number => {
    const [desk, seen] = [new Desk(), new Set<unknown>()]
    for (const entry of played({ namesAt: VARIETIES['new name']!, steps, batchSteps: 1 }).ledger.list) {
      desk.state.apply(entry)
      for (const family of desk.state.inside().metrics.families) seen.add(family.cuts)
    }
    return seen.size
  }
  expect(cuts(160)).toBeLessThan(6 * cuts(40))
})

test('a split call begins a pass where its own set of names goes back, as stored cuts expect', () => {
  const [desk, sender] = [new Desk(), new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 }))]
  for (let step = 0; step < 40; step++) sender.log({ loss: 1, [`task/${step}`]: 1 }, step)
  sender.log({ loss: 2, other: 2 }, 5).log({ loss: 2, 'task/30': 2 }, 6)
  desk.join(sender).take(sender)
  expect(desk.state.roster.get(sender.instance)?.turns.map(({ seq }) => seq)).toEqual([sender.seq])
})
