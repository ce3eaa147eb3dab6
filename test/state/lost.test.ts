import { beforeEach, describe, expect, test } from 'vitest'
import { NODE_LOST_MS } from '../../lib/session/limits.ts'
import { finalStatus } from '../../lib/session/core-status.ts'
import { lostMembers, silentMembers } from '../../lib/state/membership/lost.ts'
import { endFacts } from '../../lib/state/session-facts.ts'
import type { NoteDraft } from '../../lib/state/types.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

let desk: Desk
let gone: Sender
let here: Sender
/** The aggregator on `h0` is followed by one on `h1` at `desk.now`. */
beforeEach(() => {
  desk = new Desk()
  const on = (node: string, rank: number): Sender =>
    new Sender(originOf(String(rank + 1).repeat(32), rank, { worldSize: 2, node, bootId: node }))
  gone = on('h0', 0)
  here = on('h1', 1)
  desk.note('term', { term: 1, host: 'h0' }).join(gone).join(here)
  desk.take(gone.log({ loss: 1 }, 1)).take(here.log({ loss: 1 }, 1))
  desk.now += 1000
  desk.restart().note('term', { term: 2, host: 'h1' })
})

const lost = (after: number, closing = false): NoteDraft[] =>
  lostMembers(desk.state, { now: desk.now + after, since: desk.now, host: 'h1', closing })
const ofWhom = (notes: NoteDraft[]): unknown[] =>
  notes.map(({ body }) => (body as { instance: string }).instance)

test('ranks of the lost head\'s node end as estimated, after a time', () => {
  expect(lost(NODE_LOST_MS - 1)).toEqual([])
  const notes = lost(NODE_LOST_MS)
  expect(notes).toMatchObject([{ kind: 'ended', body: {
    instance: gone.instance, seq: gone.seq, logged: 1, estimated: true, departure: { cause: 'node-lost' },
  } }])
  desk.commit(notes)
  expect(lost(NODE_LOST_MS)).toEqual([])
  expect(desk.state.books()[0]).toMatchObject({ logged: 1, admitted: 1, pending: 0, estimated: true })
  desk.end(here)
  expect(finalStatus(endFacts(desk.state))).toMatchObject({
    status: 'partial', failed: [{ rank: 0, cause: 'node-lost', exit: null, signal: null, lastStep: 1 }],
  })
})

test('a node that speaks after all is not lost, nor is one that never had the head', () => {
  desk.beat(gone)
  expect(lost(100 * NODE_LOST_MS)).toEqual([])
})

test('sync closes whom no agent speaks for, wherever it was', () => {
  expect(lost(NODE_LOST_MS - 1, true)).toEqual([])
  desk.beat(here)
  desk.now += NODE_LOST_MS
  desk.beat(here)
  const closed = lostMembers(desk.state, {
    now: desk.now, since: desk.now - NODE_LOST_MS, host: 'h1', closing: true,
  })
  expect(ofWhom(closed)).toEqual([gone.instance])
  expect(ofWhom(lost(NODE_LOST_MS, true)).sort()).toEqual([gone.instance, here.instance])
})

test('whom the session ends without is in the ledger as last heard of: a replay says the same', () => {
  const { instance } = here
  desk.state.heard([{ instance, alive: true, logged: 5, lost: 0, backlog: 4 }], desk.now)
  expect(desk.state.books()[1]).toMatchObject({ logged: 5, admitted: 1, pending: 4 })
  desk.commit(silentMembers(desk.state, desk.now))
  const told = desk.state.books()
  expect(told[1]).toMatchObject({ logged: 5, admitted: 1, lost: 4, pending: 0, estimated: true })
  expect(silentMembers(desk.state, desk.now)).toEqual([])
  expect(desk.restart().state.books()).toEqual(told)
})

test('what its agent says later replaces the estimate', () => {
  desk.commit(lost(NODE_LOST_MS))
  gone.log({ loss: 2 }, 2)
  desk.take(gone)
  expect(desk.state.members()[0]).toMatchObject({ state: 'live', ended: null })
  desk.end(gone)
  expect(desk.state.books()[0]).toMatchObject({ logged: 2, admitted: 2, pending: 0, lost: 0 })
  desk.end(here)
  expect(finalStatus(endFacts(desk.state))).toMatchObject({ status: 'finished', failed: [] })
})

describe('a later attempt', () => {
  let count = 0
  const worker = (node: string, rank: number, worldSize: number): Sender => new Sender(originOf(
    `${++count}`.padStart(32, 'a'), rank, { worldSize, node, bootId: 'boot', startedAt: desk.now }))

  /** Starts one worker on each of `before`, restarts the aggregator, and starts one on each of `after`. */
  function relaunch(before: string[], after: (string | null)[]) {
    desk = new Desk()
    desk.note('term', { term: 1, host: before[0]! })
    const old = before.map((node, rank) => worker(node, rank, before.length))
    for (const one of old) desk.join(one)
    desk.now += 1000
    const since = desk.now
    const host = after[0]!
    desk.restart().note('term', { term: 2, host })
    const fresh = after.flatMap((node, rank) => node === null ? [] : worker(node, rank, after.length))
    for (const one of fresh) desk.join(one)
    const lostAfter = (ms: number) =>
      ofWhom(lostMembers(desk.state, { now: since + ms, since, host, closing: false }))
    return { old: old.map(({ instance }) => instance), first: old[0]!, fresh, lostAfter }
  }

  test.each([
    ['a container that restarts under its host name', ['pod'], ['pod']],
    ['new pods', ['a', 'b', 'c'], ['d', 'e', 'f']],
    ['fewer pods', ['a', 'b', 'c'], ['d']],
  ])('in %s replaces the earlier one, at the latest when it ends', (_, before, after) => {
    const { old, fresh, lostAfter } = relaunch(before, after)
    expect(lostAfter(NODE_LOST_MS - 1)).toEqual([])
    expect(lostAfter(NODE_LOST_MS)).toEqual(old)
    for (const one of fresh) desk.end(one)
    expect(lostAfter(0)).toEqual(old)
  })

  test('does not replace a rank that it has not started again, or one that is still alive', () => {
    const { old, first, lostAfter } = relaunch(['a', 'b'], ['a', null])
    expect(lostAfter(NODE_LOST_MS)).toEqual([old[0]])
    desk.beat(first)
    expect(lostAfter(NODE_LOST_MS)).toEqual([])
  })
})

describe('a node that dies while the aggregator lives', () => {
  let count = 0
  function joined(node: string, rank: number, worldSize: number, more = {}): Sender {
    const origin = { worldSize, node, bootId: node, startedAt: desk.now, ...more }
    const one = new Sender(originOf(`${++count}`.padStart(32, 'b'), rank, origin))
    desk.join(one)
    return one
  }

  /** Node `b` has a supervisor and falls silent. `after` has the node of each rank of the next attempt. */
  function resume(after: (string | null)[], hasLogger = true) {
    desk = new Desk()
    const since = desk.now
    desk.note('term', { term: 1, host: 'a' })
    const first = joined('a', 0, 2)
    const dead = [joined('b', 0, 1, { role: 'supervisor' }), ...hasLogger ? [joined('b', 1, 2)] : []]
    for (const one of dead) desk.beat(one)
    const diedAt = desk.now
    desk.now += 1000
    desk.end(first)
    desk.now += 1000
    for (const [rank, node] of after.entries()) if (node !== null) desk.end(joined(node, rank, after.length))
    const lostAfter = (ms: number) =>
      lostMembers(desk.state, { now: diedAt + ms, since, host: 'a', closing: false })
    return { dead, lostAfter }
  }

  test.each([
    ['another node', ['a', 'c'], true],
    ['the same host name', ['a', 'b'], true],
    ['fewer nodes', ['a'], true],
    ['only rank 0 logging', ['a', null], false],
  ])('does not keep the run open after a resume with %s', (_, after, hasLogger) => {
    const { dead, lostAfter } = resume(after, hasLogger)
    expect(lostAfter(NODE_LOST_MS / 2)).toEqual([])
    expect(desk.state.roster.someoneLives()).toBe(true)
    const notes = lostAfter(NODE_LOST_MS)
    expect(ofWhom(notes)).toEqual(dead.map(({ instance }) => instance))
    desk.now += NODE_LOST_MS
    desk.commit(notes)
    desk.commit(desk.state.drain(desk.now))
    expect(desk.state.roster.someoneLives()).toBe(false)
    expect(desk.state.members().filter(({ state }) => state === 'rank-conflict')).toEqual([])
  })

  test('is waited for without a resume, if its rank is not taken over, or if it was heard since', () => {
    expect(resume([], false).lostAfter(10 * NODE_LOST_MS)).toEqual([])
    expect(resume(['a', null]).lostAfter(10 * NODE_LOST_MS)).toEqual([])
    const { dead, lostAfter } = resume(['a', 'c'])
    for (const one of dead) desk.beat(one)
    expect(lostAfter(10 * NODE_LOST_MS)).toEqual([])
  })
})
