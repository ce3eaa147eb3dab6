import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { isDamaged, openLedger, type Entry, type EntryDraft } from '../../lib/ledger/index.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { LEDGER_READ_ENTRIES } from '../../lib/ledger/limits.ts'
import { rounds } from '../setup/tier.ts'

const INSTANCE = 'ab'.repeat(16)
const DRAFTS: EntryDraft[] = [
  { type: 'note', at: 1.5, kind: 'joined', body: { rank: 0 } },
  { type: 'batch', at: 2, instance: INSTANCE, firstSeq: 1, lastSeq: 9, data: Buffer.from('a blob, its crc') },
  { type: 'note', at: 3, kind: 'seal', body: [1, 2] },
]
let dir: string
let path: string

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-checks-'))
  path = join(dir, 'ledger.sqlite')
})
afterEach(() => rmSync(dir, { recursive: true }))

function sql(text: string): void {
  const db = openSqlite(path, { readonly: false, busyMs: 0 })
  db.exec(text)
  db.close()
}

function sqlValue(text: string): unknown {
  const db = openSqlite(path, { readonly: true, busyMs: 0 })
  const row = db.prepare(text).get()
  db.close()
  return Object.values(row ?? {})[0]
}

function read(): Entry[] {
  const ledger = openLedger(path, { readonly: true })
  const entries = [...ledger.entries()]
  ledger.close()
  return entries
}

const whole = (): Entry[] => DRAFTS.map((draft, i) => ({ ...draft, pos: i + 1 }))
const damaged = (pos: number, what: string): Entry =>
  ({ pos, at: 0, type: 'note', kind: 'damaged', body: { what } })

describe('what SQLite does not check', () => {
  beforeEach(() => {
    const ledger = openLedger(path)
    ledger.append(DRAFTS)
    ledger.close()
    expect(read()).toEqual(whole())
  })

  it.each([
    ['notes SET at = 2', 1], [`notes SET kind = 'joinee'`, 1], [`notes SET body = '{"rank":1}'`, 1],
    ['notes SET crc = crc + 1', 1], ['batches SET at = 3', 2], ['batches SET crc = 0', 2],
    ['batches SET at = 9007199254740993', 2],
    [`batches SET instance = '${'ac'.repeat(16)}'`, 2], ['batches SET first_seq = 2', 2],
    ['batches SET last_seq = 8', 2], ['batches SET data = 7', 2],
    [`batches SET data = CAST('a blob, its crd' AS BLOB)`, 2],
  ])('is found: UPDATE %s', (change, pos) => {
    sql(`UPDATE ${change} WHERE pos = ${pos}`)
    const right = whole()
    right[pos - 1] = damaged(pos, `entry ${pos} failed its checksum`)
    expect(read()).toEqual(right)
  })

  it('is found when entries are gone, or come to another place', () => {
    sql('UPDATE notes SET pos = 1000 WHERE pos = 3; DELETE FROM batches')
    expect(read()).toEqual([whole()[0], damaged(2, 'entry 1000 failed its checksum')])
    sql('DELETE FROM notes WHERE pos = 1')
    expect(read()).toEqual([damaged(1, 'entry 1000 failed its checksum')])
  })

  it('is told as missing where it was, and the rest is read', () => {
    sql('DELETE FROM batches')
    expect(read()).toEqual([whole()[0], damaged(2, 'entries 2 to 2 are missing'), whole()[2]])
  })

  it('the last entry is missed when its cell was zeroed, which leaves a row without a place', () => {
    const bytes = readFileSync(path)
    const page = Number(sqlValue(`SELECT rootpage FROM sqlite_master WHERE name = 'notes'`)) - 1
    // A leaf of a table: 8 bytes of header, of which 3-4 count the cells, then where each begins.
    const at = page * 4096
    const last = bytes.readUInt16BE(at + 8 + 2 * (bytes.readUInt16BE(at + 3) - 1))
    writeFileSync(path, bytes.fill(0, at + last, at + last + 12))
    const lost = '1 more entries exist but are out of sequence'
    expect(read()).toEqual([...whole().slice(0, 2), damaged(3, lost)])
  })

  it('and an entry of another ledger does not pass', () => {
    sql(`UPDATE meta SET value = '${randomBytes(16).toString('hex')}' WHERE key = 'ledger'`)
    expect(read().map((entry) => entry.type === 'note' && entry.kind)).toEqual(Array(3).fill('damaged'))
  })

  it('one byte of the header is no newer version, and none of its tables is no ledger', () => {
    sql('PRAGMA user_version = 66')
    expect(read()).toEqual(whole())
    sql('DROP TABLE batches')
    let error: unknown
    try {
      read()
    } catch (thrown) {
      error = thrown
    }
    expect(error).toMatchObject({ code: 'DAMAGED', message: expect.stringContaining(path) })
    expect(isDamaged(error)).toBe(true)
  })
})

describe('damage in a ledger that is read in many steps', () => {
  /** What the reader has to say of `count` notes of which some are gone and some changed. */
  function expected(count: number, gone: ReadonlySet<number>, changed: ReadonlySet<number>): Entry[] {
    const all: Entry[] = []
    for (let pos = 1, next = 1; pos <= count; pos++) {
      if (gone.has(pos)) continue
      if (pos > next && changed.has(pos)) {
        // Its place may be what is wrong with it, so the gap is not closed by it.
        all.push(damaged(next, `entry ${pos} failed its checksum`))
        continue
      }
      if (pos > next) all.push(damaged(next, `entries ${next} to ${pos - 1} are missing`))
      all.push(changed.has(pos) ? damaged(pos, `entry ${pos} failed its checksum`)
        : { pos, at: 3, type: 'note', kind: 'n', body: pos })
      next = pos + 1
    }
    return all
  }

  /** A few, alone or in a row that is longer than a step. */
  const positions = (max: number) => fc.uniqueArray(fc.integer({ min: 1, max }), { maxLength: 4 })
    .chain((some) => fc.boolean().map((long) => !long ? some : [...new Set(some.flatMap((one) =>
      Array.from({ length: LEDGER_READ_ENTRIES + 2 }, (_, i) => Math.min(max, one + i))))]))

  it('is told where it is, and all else is read, wherever the steps end', async () => {
    // Around the ends of steps, and at most three of them.
    const counts = [1, 2, 3].flatMap((n) => [-1, 0, 1].map((by) => n * LEDGER_READ_ENTRIES + by))
    const cases = fc.constantFrom(...counts).chain((count) =>
      fc.tuple(fc.constant(count), positions(count - 1), positions(count - 1)))
    await fc.assert(fc.property(cases, ([count, goneList, changedList]) => {
      rmSync(path, { force: true })
      const ledger = openLedger(path)
      const note = (pos: number): EntryDraft => ({ type: 'note', at: 3, kind: 'n', body: pos })
      ledger.append(Array.from({ length: count }, (_, i) => note(i + 1)))
      ledger.close()
      const [gone, changed] = [new Set(goneList), new Set(changedList)]
      sql(`UPDATE notes SET at = 4 WHERE pos IN (${changedList.join()});
        DELETE FROM notes WHERE pos IN (${goneList.join()})`)
      expect(read()).toEqual(expected(count, gone, changed))
    }), { numRuns: rounds(60) })
  })
})

it('a ledger of version 1, which had no checks, is read and written on', () => {
  sql(`
    CREATE TABLE batches(pos INTEGER PRIMARY KEY, at INTEGER NOT NULL, instance TEXT NOT NULL,
      first_seq INTEGER NOT NULL, last_seq INTEGER NOT NULL, data BLOB NOT NULL);
    CREATE TABLE notes(pos INTEGER PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, body TEXT NOT NULL);
    CREATE TABLE meta(key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
    PRAGMA user_version = 1;
    INSERT INTO meta VALUES ('ledger', '${'cd'.repeat(16)}');
    INSERT INTO notes VALUES (1, 1.5, 'joined', '{"rank":0}')`)
  const ledger = openLedger(path)
  expect(ledger.id).toBe('cd'.repeat(16))
  ledger.append(DRAFTS.slice(1))
  ledger.close()
  expect(read()).toEqual(whole())
  sql(`UPDATE notes SET body = '[1,' WHERE pos = 3`)
  expect(read()[2]).toEqual(damaged(3, 'entry 3 is not JSON'))
})
