/** Rollbacks within one launch. Expected rows follow "Rewinds" in docs/contributing/merging.md. */
import { describe, expect, test } from 'vitest'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { rewindViews } from '../../lib/state/membership/launch-views.ts'
import type { Desk } from './desk.ts'
import { deliver, finalRows, launchOf, newDesk, recompute, Trainer } from './resume-desk.ts'

const loss = (value: number) => (): Record<string, number> => ({ loss: value })

/** Sets the clock of a process. */
const at = (time: number, one: Trainer): Trainer => Object.assign(one, { time })

/** Rows are sums, and each pass of each rank logs its own digit, so a row shows which points it has. */
const start = (one: Trainer, value: number): Trainer =>
  one.say(Kind.define, { metric: 'loss', reduce: 'sum' }).train(0, 5, loss(value))

/** Both have logged steps 0 to 5: the first 1, the second 10. */
function pair([a, b] = launchOf(2, 1000)): [Trainer, Trainer] {
  return [at(2000, start(a!, 1)), at(2000, start(b!, 10))]
}

const pool = (): [Trainer, Trainer] => pair([0, 1].map((i) => new Trainer(0, 1, 1000 + i, { pool: true })))

function joined(ranks: readonly Trainer[]): Desk {
  const desk = newDesk()
  for (const one of ranks) desk.join(one)
  return desk
}

/** Rows close between records, so a rollback has to amend or remove rows that trackers already have. */
function inTurns(ranks: readonly Trainer[]): Desk {
  const desk = joined(ranks)
  for (let seq = 1; ranks.some((one) => one.seq >= seq); seq++, desk.now += 11_000) {
    for (const one of ranks) desk.take(one, Math.min(seq, one.seq)).decide()
  }
  for (const one of ranks) desk.end(one).decide()
  return desk
}

const valuesOf = (desk: Desk): unknown[] => [...rows(desk.resolve().ledger)].map(({ value }) => value)

describe.each<[string, (ranks: Trainer[]) => Desk]>([
  ['in one batch per rank', (ranks) => deliver(newDesk(), ranks)],
  ['in one batch per rank, last rank first', (ranks) => deliver(newDesk(), ranks.toReversed())],
  ['one at a time', inTurns],
  ['one at a time, last rank first', (ranks) => inTurns(ranks.toReversed())],
])('records arrive %s', (_, arrive) => {
  /** Values by step, once status, export, trackers and audit agree. */
  function final(...ranks: Trainer[]): unknown[] {
    const all = finalRows(arrive(ranks))
    expect(all.map(([, step]) => step)).toEqual([...all.keys()])
    return all.map(([, , value]) => value)
  }

  test.each(['calling resume()', 'logging a lower step'])('the other rank goes back by %s', (how) => {
    const [a, b] = pair()
    a.resume(2).train(2, 3, loss(2))
    if (how === 'calling resume()') b.resume(2)
    expect(final(a, b.train(2, 3, loss(20)))).toEqual([11, 11, 22, 22])
  })

  test('what a rank logs after going back is kept, also if it is ahead of the call', () => {
    const [a, b] = pair()
    b.train(2, 4, loss(20))
    expect(final(at(3000, a).resume(2).train(2, 3, loss(2)), b)).toEqual([11, 11, 22, 22, 20])
  })

  test('a rank that logs on without going back keeps all its points', () => {
    const [a, b] = pair()
    a.resume(2).train(2, 3, loss(2))
    expect(final(a, at(3000, b).train(6, 6, loss(10)))).toEqual([11, 11, 12, 12, 10, 10, 10])
  })

  test('a rank that ends without logging again loses its points from the repeated step on', () => {
    const [a, b] = pair()
    expect(final(a.resume(2).train(2, 3, loss(2)), b)).toEqual([11, 11, 2, 2])
  })

  test('the step of the rollback keeps its points if it is not logged again', () => {
    const ranks = pair().map((one, rank) => one.resume(2).train(3, 3, loss(rank === 0 ? 2 : 20)))
    expect(final(...ranks)).toEqual([11, 11, 11, 22])
  })

  test('a rollback that nothing follows removes the later rows', () => {
    const [a, b] = pair()
    expect(final(a.resume(4), b)).toEqual([11, 11, 11, 11, 11])
  })

  test('resume() at the current step does not hide the next rollback', () => {
    const [a, b] = pair()
    at(3000, a.resume(5).train(6, 6, loss(1)))
      .resume(2)
      .train(2, 3, loss(2))
    expect(final(a, b.train(2, 3, loss(20)))).toEqual([11, 11, 22, 22])
  })

  test('a lower step without resume() replaces only the steps that are logged again', () => {
    const [a, b] = pair()
    expect(final(a.train(2, 3, loss(2)), b.train(2, 3, loss(20)))).toEqual([11, 11, 22, 22, 11, 11])
  })

  test.each([
    ['both ranks', [0, 1], [0, 1]],
    ['one rank', [0], [0]],
    ['each rank once', [0], [1]],
  ])('the second of two rollbacks to one step supersedes the first, called by %s', (_who, first, second) => {
    const ranks = pair()
    for (const rank of first) ranks[rank]!.resume(2)
    ranks.forEach((one, rank) => at(3000, one.train(2, 4, loss(rank === 0 ? 2 : 20))))
    for (const rank of second) ranks[rank]!.resume(2)
    expect(final(ranks[0].train(2, 3, loss(3)), ranks[1].train(2, 3, loss(30)))).toEqual([11, 11, 33, 33])
  })

  test('a later rollback to a higher step keeps what the first one led to', () => {
    const [a, b] = pair()
    at(3000, a.resume(1).train(1, 5, loss(2)))
      .resume(3)
      .train(4, 4, loss(3))
    at(3000, b.train(1, 5, loss(20))).train(4, 4, loss(30))
    expect(final(a, b)).toEqual([11, 22, 22, 22, 33])
  })

  test.each([
    ['calls resume() first', (b: Trainer) => b.resume(2)],
    ['goes back later', (b: Trainer) => at(4000, b)],
  ])('the caller has repeated a step before, and the other rank %s', (_how, goBack) => {
    const [a, b] = pair()
    at(3000, a.train(4, 5, loss(1)))
      .resume(2)
      .train(2, 3, loss(2))
    expect(final(a, goBack(b).train(2, 3, loss(20)))).toEqual([11, 11, 22, 22])
  })

  test('a rank that has gone back keeps its new points when it later repeats a step', () => {
    const [a, b] = pair()
    a.train(4, 5, loss(1)).resume(2).train(2, 3, loss(2))
    at(4000, b).train(2, 4, loss(20)).train(3, 3, loss(30))
    expect(final(a, b)).toEqual([11, 11, 22, 32, 20])
  })

  test('a pool process supersedes its own points only', () => {
    const [a, b] = pool()
    expect(final(a.resume(2).train(2, 3, loss(2)), b)).toEqual([11, 11, 12, 12, 10, 10])
  })

  test('a pool process that logs a lower step is not rolled back by the call of another', () => {
    const [a, b] = pool()
    a.resume(2).train(2, 3, loss(2))
    expect(final(a, b.train(2, 3, loss(20)))).toEqual([11, 11, 22, 22, 10, 10])
  })

  test('pool processes that roll back to one step each keep that step until they log it again', () => {
    const [a, b] = pool()
    expect(final(a.resume(2).train(2, 3, loss(2)), b.resume(2))).toEqual([11, 11, 12, 2])
  })
})

describe('while the job runs', () => {
  /** The rows of steps 0 to 5 are closed. */
  function running(): [Desk, Trainer, Trainer] {
    const [a, b] = pair()
    const desk = joined([a, b]).take(a).take(b)
    desk.now += 60_000
    desk.decide()
    return [desk, a, b]
  }

  const lastOf = (desk: Desk): unknown => {
    const { step, value } = recompute(desk).state.metrics(1)[0]!
    return [step, value]
  }

  test.each<[string, (desk: Desk, other: Trainer) => Desk]>([
    ['calls resume()', (desk, other) => desk.take(other.resume(2))],
    ['ends', (desk, other) => desk.end(other)],
  ])('the points of the other rank count until it %s', (_, follow) => {
    const [desk, a, b] = running()
    desk.take(a.resume(2))
    expect([valuesOf(desk), lastOf(desk)]).toEqual([
      [11, 11, 11, 10, 10, 10],
      [5, 10],
    ])
    follow(desk, b)
    expect([valuesOf(desk), lastOf(desk)]).toEqual([
      [11, 11, 11],
      [2, 11],
    ])
  })

  test('a rank that has ended before the call is rolled back at once', () => {
    const [desk, a, b] = running()
    desk.end(b).take(a.resume(2))
    expect([valuesOf(desk), lastOf(desk)]).toEqual([
      [11, 11, 11],
      [2, 11],
    ])
  })

  test('a rank that has ended further ahead than the caller is rolled back', () => {
    const [desk, a, b] = running()
    desk
      .take(b.train(6, 8, loss(10)))
      .end(b)
      .take(at(3000, a).train(4, 4, loss(1)))
      .decide()
    desk.take(a.resume(6)).end(a)
    expect(finalRows(desk).map(([, , value]) => value)).toEqual([11, 11, 11, 11, 11, 11, 10])
  })

  test('the call also removes rows of a metric that only the other rank logs', () => {
    const [a, b] = launchOf(2, 1000)
    a!.train(0, 5, () => ({ lr: 1 }))
    b!.train(0, 5, loss(10)).train(2, 3, loss(20))
    const desk = joined([a!, b!]).take(a!).take(b!)
    desk.now += 60_000
    desk.decide()
    recompute(desk.take(at(3000, a!).resume(2)))
    expect(desk.state.metrics(2).find(({ metric }) => metric === 'loss')).toMatchObject({
      step: 3,
      value: 20,
    })
    desk.end(a!).end(b!)
    const losses = finalRows(desk).filter(([metric]) => metric === 'loss')
    expect(losses.map(([, , value]) => value)).toEqual([10, 10, 20, 20])
  })

  test('a restarted rank supersedes its earlier attempt, and not the rank that trains on', () => {
    const [desk, a, b] = running()
    const restarted = new Trainer(0, 2, 3000).resume(2).train(2, 3, loss(2))
    desk
      .end(a)
      .join(restarted)
      .take(at(4000, b).train(6, 6, loss(10)))
      .take(restarted)
      .decide()
    desk.end(restarted).end(b)
    expect(finalRows(desk).map(([, , value]) => value)).toEqual([11, 11, 12, 12, 10, 10, 10])
  })
})

test('status lists a rollback once for all callers, and export keeps the superseded points', () => {
  const ranks = pair().map((one) => one.resume(2).train(2, 4, loss(2)).resume(2).train(2, 2, loss(3)))
  const desk = deliver(newDesk(), ranks)
  expect(rewindViews(desk.state.timeline).rewinds).toMatchObject([{ step: 2 }, { step: 2 }])
  const ofRank0 = [...points(desk.ledger)].filter(({ rank }) => rank === 0)
  expect(ofRank0).toHaveLength(10)
  expect(ofRank0.filter(({ superseded }) => !superseded).map(({ value }) => value)).toEqual([1, 1, 3])
})
