import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { Feed } from '../../lib/agent/feed.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { Spool } from '../../lib/agent/spool/spool.ts'
import { skipUnit } from '../../lib/agent/unit.ts'
import { listJournals, openReader } from '../../lib/journal/index.ts'
import { JOURNAL_CHECK_MS } from '../../lib/agent/limits.ts'
import { makePlace, originOf, Owner, valueOf, type Place } from './place.ts'

const places: Place[] = []
afterEach(() => places.splice(0).forEach((place) => place.remove()))

type Act = { do: 'log'; n: number } | { do: 'ack'; part: number } | { do: 'save' } | { do: 'send' }
const act: fc.Arbitrary<Act> = fc.oneof(
  fc.record({ do: fc.constant('log' as const), n: fc.integer({ min: 1, max: 3000 }) }),
  fc.record({ do: fc.constant('ack' as const), part: fc.double({ min: 0, max: 1, noNaN: true }) }),
  fc.record({ do: fc.constant('save' as const) }),
  fc.record({ do: fc.constant('send' as const) }),
)

/** Seq of the record of a step: who it is and its definition come first. */
const seqOf = (step: number): number => step + 3

/** Changes one bit of the value that was logged at each of these steps, wherever its record lies. */
function damage({ shm }: Place, ...steps: number[]): void {
  for (const step of steps) {
    const value = Buffer.from(Float64Array.of(valueOf(step)).buffer)
    const hit = readdirSync(shm).map((name) => join(shm, name))
      .map((path) => ({ path, bytes: readFileSync(path) })).find(({ bytes }) => bytes.includes(value))!
    hit.bytes[hit.bytes.indexOf(value)]! ^= 1
    writeFileSync(hit.path, hit.bytes)
  }
}

function feedOf(place: Place, { origin }: Owner): Feed {
  const { dir, meeting } = place.options
  const directories = [join(dir, '.pending')]
  const spool = new Spool({ directories, meeting, capBytes: 1 << 30, notes: new Notes() })
  return new Feed(origin, openReader(listJournals(place.shm)[0]!), spool.shelf(origin), 0)
}

/** As an agent does it that has found the owner gone: from then on null is the end. */
function left(feed: Feed): Feed {
  expect(feed.reader!.ownerAlive()).toBe(false)
  feed.dead = true
  return feed
}

describe('a feed', () => {
  test('goes on behind a damaged record that was the last one, though its owner has left', async () => {
    const place = makePlace()
    places.push(place)
    const owner = new Owner(place)
    owner.log(5)
    owner.journal.tick(1)
    const feed = feedOf(place, owner)
    damage(place, 4)
    let now = 1
    expect(feed.unit(1, now)).toMatchObject({ type: 'BATCH', first: 1, last: seqOf(3) })
    await vi.waitFor(() => {
      const hole = feed.unit(seqOf(4), now += JOURNAL_CHECK_MS)
      expect(hole).toMatchObject({ type: 'SKIP', first: seqOf(4), last: seqOf(4) })
    }, 10_000)
    owner.log(3)
    owner.end()
    expect(left(feed).unit(seqOf(5), now)).toMatchObject({ type: 'BATCH', first: seqOf(5), last: seqOf(8) })
    feed.reader!.close()
  })

  test('begins behind all damage that another agent has told of', () => {
    const place = makePlace()
    places.push(place)
    const owner = new Owner(place)
    owner.log(20)
    owner.end()
    damage(place, 3, 7, 8, 12)
    const feed = left(feedOf(place, owner))
    expect(feed.unit(seqOf(15), 1)).toMatchObject({ type: 'BATCH', first: seqOf(15), last: seqOf(20) })
    feed.reader!.close()
  })

  test('never lets go of a record that is neither acknowledged nor on disk', async () => {
    await fc.assert(fc.property(fc.array(act, { maxLength: 40 }), (acts) => {
      const place = makePlace()
      places.push(place)
      const { dir, meeting } = place.options
      const directories = [join(dir, '.pending')]
      const spool = new Spool({ directories, meeting, capBytes: 1 << 30, notes: new Notes() })
      const owner = new Owner(place)
      const reader = openReader(listJournals(place.shm)[0]!)
      const feed = new Feed(owner.origin, reader, spool.shelf(owner.origin), 0)
      let acked = 0
      let sent = 0
      let now = 0
      for (const one of acts) {
        now++
        if (one.do === 'log') owner.log(one.n)
        if (one.do === 'save') feed.save(1 << 20, now)
        if (one.do === 'send') sent = Math.max(sent, feed.unit(sent + 1, now)?.last ?? 0)
        if (one.do === 'ack') {
          acked = Math.max(acked, Math.floor(one.part * sent))
          feed.acked(acked, 'f'.repeat(32), now)
        }
        expect(reader.counters().trimmed).toBeLessThanOrEqual(Math.max(acked, feed.shelf.last))
        expect(feed.first).toBeLessThanOrEqual(acked + 1)
      }
      reader.close()
      owner.journal.close()
    }), { numRuns: 40 })
  })

  test("does not give up what another node's agent has on a disk of its own", () => {
    const place = makePlace()
    places.push(place)
    const { dir, meeting } = place.options
    const directories = [join(dir, '.pending')]
    const spoolOf = (): Spool => new Spool({ directories, meeting, capBytes: 1 << 30, notes: new Notes() })
    const departure = { exit: 0, signal: null, cause: 'end-record' as const }
    const facts = { seq: 6, logged: 6, lost: 0, refused: 0, departure, at: 1 }
    const origin = originOf(place, { node: 'elsewhere' })
    const own = spoolOf().shelf(origin)
    own.append([], facts)
    const seen = (): Feed => new Feed(origin, null, spoolOf().recover(null)[0]!, 0, true)
    expect(seen()).toMatchObject({ first: 1, next: 1 })
    expect(seen().unit(1, 1)).toBeNull()
    expect(seen().isPart(0)).toBe(true)

    own.append([skipUnit(4, 6, 'damaged')], facts)
    expect(seen()).toMatchObject({ first: 1, next: 7 })
    expect(seen().unit(1, 1)).toBeNull()
    expect(seen().unit(4, 1)).toMatchObject({ first: 4, last: 6 })
    expect(seen().isPart(3)).toBe(true)
    expect(seen().isPart(6)).toBe(false)
  })
})
