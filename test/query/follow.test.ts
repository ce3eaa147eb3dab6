/** The events of `follow()`, applied in order, equal `export`. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { Ledger } from '../../lib/ledger/index.ts'
import type { RunEvent } from '../../lib/query/follow/events.ts'
import { Follower } from '../../lib/query/follow/follower.ts'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { randomRun, runsWithCuts } from '../derived/random-run.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'
import { scratch } from '../journal/helpers.ts'
import { rounds } from '../setup/tier.ts'
import { MemoryLedger } from '../state/desk.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'
import { applied, byKey } from './followed.ts'

const exported = (ledger: Ledger, metric?: string) =>
  byKey([...rowTables(ledger, { metric })].flatMap((table) => [...objectsOf(table, (value) => value)]))

/** What happens at each cut of the ledger. `kept`: the share of its events that a restarted consumer has. */
const incidents = fc.iterator(
  fc.record({ isKilled: fc.boolean(), isIndexed: fc.boolean(), kept: fc.option(fc.nat(100), { freq: 2 }) }),
  { minLength: Infinity },
)

it('under rewinds, late values, a killed aggregator and restarts from any cursor', async () => {
  const options = fc.record({ metric: fc.constantFrom(undefined, '*'), tableRows: fc.constantFrom(40, 1e4) })
  const property = fc.property(runsWithCuts, options, incidents, async ({ entries, cuts }, wanted, next) => {
    const ledger = ledgerWith(scratch('shm'), [])
    const events: RunEvent[] = []
    let follower = new Follower(ledger, wanted)
    for (const [at, cut] of [...cuts, entries.length].entries()) {
      const { isKilled, isIndexed, kept } = next.next().value!
      ledger.append(entries.slice(cuts[at - 1] ?? 0, cut))
      if (isIndexed) await indexInPasses(ledger, 40)
      if (kept !== null) {
        events.length = Math.round((events.length * kept) / 100)
        follower = new Follower(ledger, wanted, events.at(-1)?.cursor)
      }
      const isOver = isKilled || at === cuts.length
      events.push(...follower.read(isOver ? 'interrupted' : 'live'))
      if (isOver)
        expect([events.at(-1)?.type, applied(events)]).toEqual(['end', exported(ledger, wanted.metric)])
    }
    ledger.close()
  })
  await fc.assert(property, { numRuns: rounds(8), endOnFailure: true })
})

it('yields the config, files and summary when they change, from any cursor', () => {
  const [rank] = launchOf(1, 1000)
  const file = (name: string) => ({ name, type: 'file', step: null, size: 1, sha256: 'a'.repeat(64) })
  const desk = deliver(newDesk(), [
    rank!
      .say(Kind.params, { params: { lr: 1 } })
      .say(Kind.asset, file('a'))
      .train(0, 1, () => ({ loss: 1 })),
  ]).drain()
  const follower = new Follower(desk.ledger, {})
  const events = [...follower.read('live')]
  desk.take(rank!.say(Kind.params, { params: { lr: 1 } }).say(Kind.asset, file('a')))
  expect([...follower.read('live')]).toEqual([])
  rank!.say(Kind.params, { params: { seed: 2 } }).say(Kind.facts, { summary: { score: 7 } })
  desk.take(rank!.say(Kind.asset, file('b')).say(Kind.asset, file('c')))
  events.push(...follower.read('interrupted'))
  expect(events.filter(({ type }) => type !== 'row')).toMatchObject([
    { config: { lr: 1 } },
    { file: { name: 'a' } },
    { config: { lr: 1, seed: 2 } },
    { file: { name: 'b' } },
    { file: { name: 'c' } },
    { summary: { score: 7 } },
    { type: 'end' },
  ])
  const withoutCursors = (all: RunEvent[]) => all.map(({ cursor: _, ...event }) => event)
  for (const [at, { cursor }] of events.entries()) {
    const rest = [...new Follower(desk.ledger, {}, cursor).read('interrupted')]
    expect(withoutCursors(rest)).toEqual(withoutCursors(events.slice(at + 1)))
  }
})

it('a resume removes the later steps, each row comes once, and every cursor continues the sequence', () => {
  const [first, second] = [launchOf(2, 1000), launchOf(2, 9e6)]
  const desk = deliver(
    newDesk(),
    first.map((one) => one.train(0, 9, () => ({ a: 1, b: 1 }))),
  ).drain()
  const follower = new Follower(desk.ledger, {})
  const events = [...follower.read('live')]
  expect(events).toHaveLength(exported(desk.ledger).size)
  const last = events.length / 2 - 1
  deliver(
    desk,
    second.map((one) => one.resume(4).train(5, 7, () => ({ a: 2, b: 2 }))),
  ).drain()
  const later = [...follower.read('interrupted')]
  const removed = ['a', 'b'].map((metric) => ({ metric, role: 'default', ranges: [[5, last]] }))
  expect(later.slice(0, 3)).toMatchObject([{ removed }, { row: { step: 5, value: 2 } }, { row: { step: 5 } }])
  events.push(...later)
  for (const [at, { cursor }] of events.entries()) {
    expect([...new Follower(desk.ledger, {}, cursor).read('interrupted')]).toEqual(events.slice(at + 1))
  }
})

it('refuses a cursor whose history was lost, also after the ledger has grown again', () => {
  const [whole, shorter, entries] = [new MemoryLedger(), new MemoryLedger(), randomRun(1)]
  whole.append(entries)
  const { cursor } = [...new Follower(whole, {}).read('interrupted')].at(-1)!
  for (const more of [entries.slice(0, -1), [{ ...entries.at(-1)!, at: 1 }]]) {
    shorter.append(more)
    expect(() => new Follower(shorter, {}, cursor)).toThrow(expect.objectContaining({ code: 'DAMAGED' }))
  }
  expect(() => new Follower(whole, {}, '7')).toThrow(expect.objectContaining({ code: 'USAGE' }))
})
