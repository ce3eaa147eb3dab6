/** A run that is divided by metric, as backend kafka does it, comes to the same rows, points and books. */
import { describe, expect, test } from 'vitest'
import type { StreamEntry } from '../../lib/backend/index.ts'
import type { EntryDraft } from '../../lib/ledger/index.ts'
import { readEntries } from '../../lib/query/streams/entry-reader.ts'
import { audit, points, rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import type { Notes } from '../../lib/state/types.ts'
import { Desk } from '../state/desk.ts'
import { Driver, everySeed } from '../state/driver.ts'

const SEED = 23_000

function entriesOf(desk: Desk, parts: number, from = 1): StreamEntry[] {
  const entries: StreamEntry[] = []
  for (const entry of readEntries(desk.ledger, from, parts)) {
    if (entry === 'idle') return entries
    if (entry !== 'busy') entries.push(entry)
  }
  return entries
}

/** As the head of a relay has it. */
function draftOf(entry: StreamEntry): EntryDraft {
  const { time: at, origin } = entry
  if (entry.is === 'batch') {
    const { first: firstSeq, last: lastSeq, data } = entry
    return { type: 'batch', at, instance: origin.instance, firstSeq, lastSeq, data }
  }
  if (entry.is !== 'joined') return { type: 'note', at, kind: entry.is, body: entry.body }
  const { ledger: ledgerBefore, ...rest } = entry.body
  const body: Notes['joined'] = { origin, ledgerBefore, ...rest }
  return { type: 'note', at, kind: 'joined', body }
}

/** One desk for each part. */
function relayed(desk: Desk, parts: number): Desk[] {
  const entries = entriesOf(desk, parts)
  return Array.from({ length: parts }, (_, part) => {
    const own = new Desk()
    own.commit(entries.filter((entry) => entry.part === part).map(draftOf))
    own.now = desk.now
    return own.drain()
  })
}

const inOrder = (all: readonly object[]): string[] => all.map((one) => JSON.stringify(one)).sort()

describe('a run in parts', () => {
  for (const parts of [1, 3]) {
    test(`has the rows and points of the whole: ${parts}`, () => {
      everySeed(SEED, (seed) => {
        const driver = new Driver({ seed, ticks: 30, crash: 0.03, drop: 0.1, repeat: 0.1 })
        const [first] = driver.senders
        first!.say(Kind.define, { metric: 'loss', reduce: 'max' }).say(Kind.text, { line: 'one' })
          .say(Kind.lost, { points: { loss: 3, acc: 2 }, cause: 'full' }).logged += 5
        const { desk } = driver.run()
        desk.drain()
        const found = relayed(desk, parts)
        const plain = (each: Desk): object[] =>
          [...rows(each.ledger)].map(({ amended: _, ...row }) => row)
        expect(plain(desk).length).toBeGreaterThan(30)
        expect(inOrder(found.flatMap(plain))).toEqual(inOrder(plain(desk)))
        const pointsOf = (each: Desk): object[] => [...points(each.ledger)]
        expect(inOrder(found.flatMap(pointsOf))).toEqual(inOrder(pointsOf(desk)))
        const books = found.map((each) => audit(each.ledger))
        for (const { problems } of books) expect(problems).toEqual([])
        const sum = (of: ReturnType<typeof audit>[], what: 'logged' | 'admitted' | 'lost'): number =>
          of.flatMap(({ ranks }) => ranks).reduce((total, rank) => total + rank[what], 0)
        for (const what of ['logged', 'admitted', 'lost'] as const) {
          expect(sum(books, what), what).toBe(sum([audit(desk.ledger)], what))
        }
      })
    })
  }

  test('is the same when it is read again from any place', () => {
    const { desk } = new Driver({ seed: SEED, ticks: 40 }).run()
    const all = entriesOf(desk, 3)
    expect(all.map(({ n }) => n)).toEqual(all.map((_, i) => i + 1))
    expect(entriesOf(desk, 3, 50)).toEqual(all.slice(49))
  })
})
