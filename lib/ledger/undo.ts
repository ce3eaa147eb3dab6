/**
 * Ledger, SQLite's rollback journal: the pages of a database as they were before a transaction that has begun
 * to write and has not ended, be it at work or cut off by a crash.
 *
 * In: the path of a database. Out: those pages, and an id of that transaction.
 * Invariant: nothing is locked or changed. While the journal says nothing, all that the database holds is
 * committed; while its id stays the same, its pages and those it does not have are the last commit.
 */
import { readFileSync } from 'node:fs'
import { errnoOf } from '../base/errors.ts'

export interface Undo {
  /** '': no transaction is writing. */
  id: string
  pages: ReadonlyMap<number, Buffer>
}

const MAGIC = 'd9d505f920a163d7'
/** Each page is summed up in steps of so many bytes, from its end. */
const SUM_STEP = 200
export const NO_UNDO: Undo = { id: '', pages: new Map() }

export function readUndo(database: string): Undo {
  let bytes: Buffer
  try {
    bytes = readFileSync(`${database}-journal`)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return NO_UNDO
    throw error
  }
  const pages = new Map<number, Buffer>()
  let id = ''
  for (let at = 0; at + 28 <= bytes.length && bytes.toString('hex', at, at + 8) === MAGIC;) {
    // A part is valid from the moment on that its header says so: before the database is written to.
    const [records, seed, sector, size] = [8, 12, 20, 24].map((by) => bytes.readUInt32BE(at + by)) as
      [number, number, number, number]
    if (sector < 32 || size < 512) break
    id += `${seed}-${records} `
    const begin = at + sector
    const count = Math.min(records, Math.floor((bytes.length - begin) / (size + 8)))
    for (let i = 0, from = begin; i < count; i++, from += size + 8) {
      const page = bytes.subarray(from + 4, from + 4 + size)
      if (bytes.readUInt32BE(from + 4 + size) !== sumOf(page, seed)) return { id, pages }
      const number = bytes.readUInt32BE(from)
      if (!pages.has(number)) pages.set(number, page)
    }
    at = Math.ceil((begin + count * (size + 8)) / sector) * sector
  }
  return id === '' ? NO_UNDO : { id, pages }
}

function sumOf(page: Buffer, seed: number): number {
  let sum = seed
  for (let at = page.length - SUM_STEP; at > 0; at -= SUM_STEP) sum += page[at]!
  return sum >>> 0
}
