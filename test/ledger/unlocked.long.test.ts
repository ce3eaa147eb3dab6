/**
 * Readers of a ledger in another process, which take no lock: real processes, stopped and killed.
 */
import { copyFileSync, existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { nodeChild, type Child } from './processes.ts'

const INSTANCE = 'ab'.repeat(16)
/** Eight batches and a note are one append of the child. */
const GROUP = 9
let dir: string
let path: string
let children: Child[]

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-unlocked-'))
  path = join(dir, 'ledger.sqlite')
  children = []
})
afterEach(async () => {
  for (const child of children) await child.kill()
  rmSync(dir, { recursive: true })
})

const start = (...args: string[]): Child => {
  const child = nodeChild('ledger.mjs', ...args)
  children.push(child)
  return child
}
interface Seen { last: number; wrong: number }

/** What SQLite has after it has rolled back what was not committed. */
function recovered(): number {
  const ledger = openLedger(path, { network: true })
  const last = ledger.append([])
  ledger.close()
  return last
}

function read<T>(look: (ledger: Ledger) => T): T {
  const ledger = openLedger(path, { readonly: true })
  try {
    return look(ledger)
  } finally {
    ledger.close()
  }
}
const lastOf = (ledger: Ledger): number => [...ledger.entries()].at(-1)?.pos ?? 0

describe.each(['network', 'local'])('while another process writes on a %s disk', (disk) => {
  const writer = (): Child => start('append', path, disk, 'paced')

  it('sees whole appends only, and all that were acknowledged before', async () => {
    const appending = writer()
    const acked = (await appending.next<{ pos: number }>())!.pos
    const watching = start('watch', path)
    for (let round = 0, before = acked; round < 5; round++) {
      const { last, wrong } = (await watching.next<Seen>())!
      expect([wrong, last % GROUP]).toEqual([0, 0])
      expect(last).toBeGreaterThanOrEqual(before)
      before = last
    }
  })

  it('keeps nobody from writing when it is stopped or killed', async () => {
    const appending = writer()
    await appending.next()
    for (let round = 0; round < 6; round++) {
      const watching = start('watch', path)
      expect(await watching.next()).toMatchObject({ wrong: 0 })
      // At another instant of its reading each time.
      await new Promise((done) => setTimeout(done, Math.random() * 40))
      if (round % 2 === 0) watching.process.kill('SIGSTOP')
      else await watching.kill()
      for (let more = 0; more < 10; more++) expect(await appending.next()).not.toBeNull()
    }
  })

  it('finds after SIGKILL of the writer what SQLite then finds', async () => {
    for (let round = 0; round < 6; round++) {
      const appending = writer()
      await appending.next()
      await new Promise((done) => setTimeout(done, Math.random() * 60))
      await appending.kill()
      const acked = (await appending.rest<{ pos: number }>()).at(-1)?.pos ?? 0
      const last = read(lastOf)
      expect(last).toBeGreaterThanOrEqual(acked)
      expect(last).toBe(recovered())
    }
  })
})

describe('a transaction that has written to the file', () => {
  it('is not seen, neither while it lasts nor after a crash', () => {
    const ledger = openLedger(path, { network: true })
    ledger.append(Array.from({ length: 100 }, (_, i): EntryDraft =>
      ({ type: 'note', at: 1, kind: 'n', body: 'y'.repeat(i * 10) })))
    ledger.setMeta('run', 'r')
    ledger.close()
    const look = (): unknown => read((one) => [one.meta(), [...one.entries()]])
    const [before, size] = [look(), statSync(path).size]
    const db = openSqlite(path, { readonly: false, busyMs: 0 })
    // With room for a few pages only, it writes long before its end, in several parts.
    db.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = TRUNCATE; PRAGMA cache_size = 10; BEGIN')
    const insert = db.prepare('INSERT INTO notes VALUES (?, 1, ?, 0, ?)')
    for (let pos = 101; pos < 500; pos++) insert.run(pos, 'never', '"'.padEnd(2000, 'x'))
    db.exec(`UPDATE meta SET value = 'never'; UPDATE notes SET at = 7`)
    expect(statSync(path).size).toBeGreaterThan(size)
    expect(look()).toEqual(before)
    const crashed = join(dir, 'crashed.sqlite')
    for (const end of ['', '-journal']) copyFileSync(path + end, crashed + end)
    db.exec('ROLLBACK')
    db.close()
    path = crashed
    expect(statSync(`${path}-journal`).size).toBeGreaterThan(0)
    expect(look()).toEqual(before)
    expect(recovered()).toBe(100)
    expect(look()).toEqual(before)
  })
})

/** node:sqlite gives an array of bytes. */
const entriesOf = (ledger: Ledger): object[] => [...ledger.entries()]
  .map((one) => one.type === 'batch' ? { ...one, data: Buffer.from(one.data) } : one)

describe('rows', () => {
  it('are as SQLite has them, whatever their size', async () => {
    // Around the sizes at which a row begins to need one more page.
    const sizes = fc.oneof(fc.integer({ min: 0, max: 20_000 }), fc.tuple(fc.integer({ min: 0, max: 5 }),
      fc.integer({ min: -90, max: 90 })).map(([pages, by]) => Math.max(0, pages * 4092 + 4061 + by)))
    const draft = fc.tuple(sizes, fc.boolean(), fc.maxSafeNat()).map(([size, isNote, n]): EntryDraft => isNote
      ? { type: 'note', at: n / 8, kind: 'ü', body: 'z'.repeat(size) }
      : { type: 'batch', at: n, instance: INSTANCE, firstSeq: n, lastSeq: n, data: Buffer.alloc(size, n) })
    await fc.assert(fc.property(fc.array(draft, { minLength: 1, maxLength: 200 }), (drafts) => {
      rmSync(path, { force: true })
      const ledger = openLedger(path)
      ledger.append(drafts)
      // In the writer's process it is SQLite that reads.
      const [entries, meta] = [read(entriesOf), ledger.meta()]
      expect(existsSync(`${path}-wal`)).toBe(true)
      ledger.close()
      expect(existsSync(`${path}-wal`)).toBe(false)
      expect(read(entriesOf)).toEqual(entries)
      expect(read((one) => one.meta())).toEqual(meta)
    }), { numRuns: 12 })
  })

  it('are found in a table of many levels, also from the middle on', () => {
    const ledger = openLedger(path)
    for (let from = 0; from < 60_000; from += 10_000) {
      ledger.append(Array.from({ length: 10_000 }, (_, i): EntryDraft =>
        ({ type: 'note', at: 1, kind: 'n', body: 'x'.repeat(200) + (from + i + 1) })))
    }
    for (let i = 0; i < 300; i++) ledger.setMeta(`key ${i}`, 'v'.repeat(i * 20))
    const meta = ledger.meta()
    ledger.close()
    read((one) => {
      expect([...one.entries()].every(({ pos }, i) => pos === i + 1)).toBe(true)
      expect([...one.entries(59_998)].map(({ pos }) => pos)).toEqual([59_998, 59_999, 60_000])
      expect(one.meta()).toEqual(meta)
    })
  })

  it('are not to be written', () => {
    openLedger(path).close()
    read((one) => {
      for (const write of [() => one.append([]), () => one.setMeta('a', 'b'), () => one.fence(1)]) {
        expect(write).toThrow(expect.objectContaining({ code: 'LEDGER' }))
      }
    })
  })
})

it('a run on a local disk is taken up again while a reader is stopped', async () => {
  for (let round = 0; round < 4; round++) {
    const ledger = openLedger(path)
    const first = 500 * round + 1
    ledger.append(Array.from({ length: 500 }, (_, i): EntryDraft => ({
      type: 'batch', at: 1, instance: INSTANCE, firstSeq: i, lastSeq: i,
      data: new Uint8Array(20_000).fill((first + i) % 251),
    })))
    ledger.close()
    const watching = start('watch', path)
    expect(await watching.next()).toEqual({ last: first + 499, wrong: 0 })
    await new Promise((done) => setTimeout(done, Math.random() * 40))
    watching.process.kill('SIGSTOP')
  }
})
