/** What an agent that goes leaves behind, where the header of a journal is older than its records. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { runAgent } from '../../lib/agent/index.ts'
import { listJournals, openReader } from '../../lib/journal/index.ts'
import { BATCH_BYTES } from '../../lib/agent/limits.ts'
import type { Origin } from '../../lib/record/index.ts'
import { Collector, readAll } from '../journal/helpers.ts'
import { MiniHead, pointsOf } from './mini-head.ts'
import { expected, makePlace, originOf, type Place } from './place.ts'

const BUILT = join(import.meta.dirname, '../../dist/')
/** Logs in file mode and is killed before its first second is over, so that its header says 0 records. */
const OWNER = `
import { createJournal, procStart } from ${JSON.stringify(`${BUILT}journal/index.js`)}
const { origin, env, count } = JSON.parse(process.argv[1])
const journal = createJournal({
  origin: { ...origin, pid: process.pid, procStart: procStart(process.pid) },
  env: { ...process.env, ...env }, overflowCap: 1 << 28, localWorldSize: 1,
})
journal.define(0, ['loss'], 1)
for (let step = 0; step < count; step++) {
  const at = journal.begin(1, false)
  journal.f64[at] = Math.fround(Math.sin(step))
  journal.commit(0, 1, step, NaN, Date.now())
}
process.kill(process.pid, 'SIGKILL')
`
const places: Place[] = []
const heads: MiniHead[] = []
afterEach(() => {
  for (const head of heads.splice(0)) head.close()
  for (const place of places.splice(0)) place.remove()
})

function killedOwner(place: Place, count: number): Origin {
  const origin = originOf(place)
  const argument = JSON.stringify({ origin, env: place.options.env, count })
  const { signal, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', OWNER, argument],
    { env: { ...process.env, RANKZERO_NATIVE: '0' }, encoding: 'utf8' })
  expect([signal, stderr]).toEqual(['SIGKILL', ''])
  return origin
}

const spoolsOf = ({ options: { dir, meeting } }: Place): string[] => {
  const directory = join(dir, '.pending', meeting)
  return existsSync(directory) ? readdirSync(directory) : []
}

describe.each([
  { room: 'no room', spoolCap: 50_000, parts: [false, true] },
  { room: 'room for a part', spoolCap: 3 * BATCH_BYTES, parts: [true, true] },
  { room: 'room for all', spoolCap: 1 << 30, parts: [true, false] },
])('an agent that leaves with $room in its spool, after an owner was killed', ({ spoolCap, parts }) => {
  test('removes no journal that nobody else has; the next agent delivers all of it', async () => {
    const count = 100_000
    const at = makePlace({ exitTimeoutMs: 600, spoolCap })
    places.push(at)
    const { instance } = killedOwner(at, count)
    expect(await runAgent(at.options)).toBe(0)
    const [journal] = listJournals(at.shm)
    expect([spoolsOf(at).length > 0, journal !== undefined]).toEqual(parts)

    const dir = join(at.options.dir, 'run-1')
    mkdirSync(dir)
    const head = await new MiniHead(dir).listen(at.options.lockDir, at.options.meeting)
    heads.push(head)
    expect(await runAgent({ ...at.options, exitTimeoutMs: 10_000, spoolCap: 1 << 30 })).toBe(0)
    const book = head.books.get(instance)!
    expect(pointsOf(book)).toEqual(expected(count))
    expect(book.end).toMatchObject({ logged: count, lost: 0 })
    expect([readdirSync(at.shm), spoolsOf(at)]).toEqual([[], []])
  })
})

test('the last record of a journal is found whatever its header says and whatever was read', () => {
  const at = makePlace()
  places.push(at)
  killedOwner(at, 500)
  const reader = openReader(listJournals(at.shm)[0]!)
  expect(reader.counters().seq).toBe(0)
  expect(reader.last()).toBe(501)
  const sink = new Collector()
  readAll(reader, sink)
  expect(sink.points).toBe(500)
  // Going back does not make less of what was found.
  reader.seek(3)
  expect(reader.counters()).toMatchObject({ seq: 501, logged: 500 })
  reader.close()
  // Its segments were moved, with the directory that they were in.
  const segment = readdirSync(at.shm).find((name) => name.endsWith('.seg'))!
  const moved = join(at.shm, 'moved')
  mkdirSync(moved)
  renameSync(join(at.shm, segment), join(moved, segment))
  const beside = openReader(listJournals(at.shm)[0]!, [moved])
  expect(beside.last()).toBe(501)
  beside.close()
})
