/** The reader of write-ahead logs, on logs that SQLite wrote. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openSqlite, type Sqlite } from '../../lib/ledger/sqlite.ts'
import { Wal } from '../../lib/ledger/wal.ts'
import { scratch } from '../journal/helpers.ts'

const PAGE = 512
const FRAME = 24 + PAGE

let db: Sqlite
let original: string
let copy: string
let wal: Wal

/** Each value changes the pages 2 and 3 in one transaction. Returns the log. */
function commit(value: string): Buffer {
  db.exec(`BEGIN; UPDATE a SET v = '${value}'; UPDATE b SET v = '${value}'; COMMIT`)
  return readFileSync(`${original}-wal`)
}

function read(log: Buffer): (string | undefined)[] {
  writeFileSync(`${copy}-wal`, log)
  wal.refresh()
  return [2, 3].map((number) => wal.page(number)?.toString('latin1', PAGE - 3))
}

const flipped = (log: Buffer, at: number): Buffer =>
  Buffer.from(log.map((byte, i) => (i === at ? byte ^ 1 : byte)))

beforeEach(() => {
  const dir = scratch('shm')
  ;[original, copy] = [join(dir, 'original'), join(dir, 'copy')]
  db = openSqlite(original, { readonly: false, busyMs: 0 })
  db.exec(`PRAGMA page_size = ${PAGE}; CREATE TABLE a(v); CREATE TABLE b(v);
    INSERT INTO a VALUES ('---'); INSERT INTO b VALUES ('---'); PRAGMA journal_mode = WAL`)
  wal = new Wal(copy)
})
afterEach(() => {
  wal.close()
  db.close()
})

it('follows commits, and has the newest version of each page', () => {
  expect(read(commit('one'))).toEqual(['one', 'one'])
  const { generation } = wal
  const log = commit('two')
  expect(read(log)).toEqual(['two', 'two'])
  expect(wal).toMatchObject({ count: 3, end: log.length, generation })
  expect(wal.page(1)).toBeUndefined()
})

it.each<[string, (log: Buffer) => Buffer]>([
  ['has no commit frame', (log) => log.subarray(0, -FRAME)],
  ['is cut within a frame', (log) => log.subarray(0, -1)],
  ['has a damaged page', (log) => flipped(log, log.length - FRAME - 100)],
  ['has a damaged page number', (log) => flipped(log, log.length - FRAME + 3)],
  ['has a frame of another generation', (log) => flipped(log, log.length - FRAME + 8)],
])('ignores a transaction that %s, until it is whole', (_, damage) => {
  const { length } = commit('one')
  const log = commit('two')
  expect(read(damage(log))).toEqual(['one', 'one'])
  expect(wal.end).toBe(length)
  expect(read(log)).toEqual(['two', 'two'])
})

it('goes back to an older copy of the log', () => {
  const older = commit('one')
  read(commit('two'))
  expect(read(older)).toEqual(['one', 'one'])
})

it('starts again when SQLite has restarted the log, and refuses a page whose place was reused', () => {
  commit('one')
  read(commit('two'))
  const { generation } = wal
  db.exec('PRAGMA wal_checkpoint(RESTART)')
  const restarted = commit('new')
  expect(read(restarted)).toEqual(['new', 'new'])
  expect(wal.generation).not.toBe(generation)
  db.exec('PRAGMA wal_checkpoint(RESTART)')
  writeFileSync(`${copy}-wal`, commit('end'))
  expect(() => wal.page(2)).toThrow('no longer in the write-ahead log')
})

it('is empty if its header is damaged or its file is gone', () => {
  const log = commit('one')
  read(log)
  expect(read(flipped(log, 12))).toEqual([undefined, undefined])
  read(log)
  rmSync(`${copy}-wal`)
  wal.refresh()
  expect([wal.page(2), wal.count, wal.generation]).toEqual([undefined, 0, ''])
})
