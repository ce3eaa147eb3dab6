/** Copies of a ledger that is being written: its files, and the pages of each, are of different moments. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { UnlockedLedger } from '../../lib/ledger/unlocked.ts'
import { scratch } from '../journal/helpers.ts'
import { rounds } from '../setup/tier.ts'

const [PAGE, GROUP, MOMENTS] = [4096, 25, 40]
const SUFFIXES = ['', '-wal', '-journal'] as const

interface Moment {
  files: Partial<Record<(typeof SUFFIXES)[number], Buffer>>
  last: number
}

const draft = (pos: number): EntryDraft =>
  pos % 3 === 0
    ? { type: 'note', at: pos, kind: 'n', body: 'x'.repeat((pos * 37) % 900) }
    : {
        type: 'batch',
        at: pos,
        instance: 'a',
        firstSeq: pos,
        lastSeq: pos,
        data: Buffer.alloc(pos % 50 === 1 ? 9000 : (pos * 53) % 1500, pos),
      }

function momentOf(path: string, last: number): Moment {
  const present = SUFFIXES.filter((suffix) => existsSync(path + suffix))
  return { last, files: Object.fromEntries(present.map((one) => [one, readFileSync(path + one)])) }
}

/** The files after each commit, with a checkpoint now and then, and at last those of the closed ledger. */
function history(path: string, network: boolean): Moment[] {
  const moments: Moment[] = []
  let ledger = openLedger(path, { network })
  for (let [round, last] = [1, 0]; round < MOMENTS; round++) {
    // Some commits fit into the pages that exist.
    const length = round % 4 === 0 ? 1 : GROUP
    last = ledger.append(Array.from({ length }, (_, i) => draft(last + 1 + i)))
    moments.push(momentOf(path, last))
    if (round % 7 !== 0) continue
    if (network) {
      ledger.close()
      moments.push(inTransaction(path, last))
      ledger = openLedger(path, { network })
    } else {
      const db = openSqlite(path, { readonly: false, busyMs: 0 })
      db.exec('PRAGMA wal_checkpoint(RESTART)')
      db.close()
    }
  }
  ledger.close()
  return [...moments, momentOf(path, moments.at(-1)!.last)]
}

/** A transaction has written its journal and some pages. Its rows have no valid checksum. */
function inTransaction(path: string, last: number): Moment {
  const db = openSqlite(path, { readonly: false, busyMs: 0 })
  db.exec('PRAGMA journal_mode = TRUNCATE; PRAGMA cache_size = 5; BEGIN')
  const insert = db.prepare('INSERT INTO meta VALUES (?, ?)')
  for (let i = 0; i < 40; i++) insert.run(`never ${i}`, 'y'.repeat(900))
  const journal = readFileSync(`${path}-journal`)
  db.exec('ROLLBACK')
  db.close()
  return { last, files: { ...momentOf(path, last).files, '-journal': journal } }
}

/** The number of entries; they must be the first ones of the original. */
function prefixOf(ledger: Ledger): number {
  const entries = [...ledger.entries()]
  const wrong = entries.find((one, i) => one.pos !== i + 1 || one.at !== i + 1)
  expect(wrong).toBeUndefined()
  return entries.length
}

function withCopy<T>(path: string, use: (ledger: UnlockedLedger) => T): T {
  const ledger = new UnlockedLedger(path, true)
  try {
    return use(ledger)
  } finally {
    ledger.close()
  }
}

describe.each([
  ['a write-ahead log', false],
  ['a rollback journal', true],
])('a copy of a ledger with %s', (_, network) => {
  let moments: Moment[]
  let path: string
  beforeAll(() => {
    const dir = join('/dev/shm', `rz-copied-${process.pid}-${network}`)
    mkdirSync(dir)
    moments = history(join(dir, 'ledger.sqlite'), network)
    rmSync(dir, { recursive: true })
  })
  beforeEach(() => {
    path = join(scratch('shm'), 'ledger.sqlite')
  })

  function place(database: Buffer, logs: Moment): void {
    for (const suffix of ['', '-wal', '-shm', '-journal']) rmSync(path + suffix, { force: true })
    for (const [suffix, bytes] of Object.entries(logs.files)) writeFileSync(path + suffix, bytes)
    writeFileSync(path, database)
  }

  /** Either SQLite appends to exactly what readers saw, or nothing is changed. */
  function continues(last: number): boolean {
    const before = momentOf(path, 0)
    if (!withCopy(path, (ledger) => ledger.makeWritable())) {
      expect(momentOf(path, 0).files['']!.equals(before.files['']!)).toBe(true)
      return false
    }
    const writer = openLedger(path, { network })
    expect(writer.append(Array.from({ length: GROUP }, (_, i) => draft(last + 1 + i)))).toBe(last + GROUP)
    writer.close()
    expect(withCopy(path, prefixOf)).toBe(last + GROUP)
    return true
  }

  it('has the entries of its database and log, or of a database that is newer than its log', () => {
    const [early, middle, closed] = [moments[2]!, moments[11]!, moments.at(-1)!]
    for (const [database, logs] of [
      [early, early],
      [middle, middle],
      [closed, early],
    ] as const) {
      place(database.files['']!, logs)
      expect(withCopy(path, prefixOf)).toBe(database.last)
      expect(continues(database.last)).toBe(true)
    }
  })

  it('is a shorter prefix that cannot be continued if its last pages are missing', () => {
    const { files, last } = moments.at(-1)!
    place(files['']!.subarray(0, -3 * PAGE), { last: 0, files: {} })
    const found = withCopy(path, prefixOf)
    expect([found > last - 2 * GROUP, found < last]).toEqual([true, true])
    expect(continues(found)).toBe(false)
  })

  const index = fc.nat({ max: 2 * MOMENTS })
  const at = (i: number): Moment => moments[i % moments.length]!

  it('has the newest entries of its files, whichever moments they are of, and can be continued', async () => {
    await fc.assert(
      fc.property(index, index, (one, other) => {
        const [database, logs] = [at(one), at(other)]
        const alone = (): number => {
          place(database.files['']!, { last: 0, files: {} })
          return database.files['']!.length > PAGE ? withCopy(path, prefixOf) : 0
        }
        const fits = database.files['']!.equals(logs.files['']!)
        const least = fits ? logs.last : alone()
        fc.pre(least > 0)
        place(database.files['']!, logs)
        const last = withCopy(path, prefixOf)
        expect(last).toBeGreaterThanOrEqual(least)
        expect(continues(last)).toBe(true)
      }),
      { numRuns: rounds(150) },
    )
  })

  it('is a prefix or an error if its pages are of different moments, or if it is cut short', async () => {
    const share = fc.nat({ max: 100 }).map((percent) => percent / 100)
    await fc.assert(
      fc.property(index, index, index, share, fc.boolean(), (one, other, third, cut, grows) => {
        const [early, late] = [at(one), at(other)].sort((a, b) => a.last - b.last).map((m) => m.files['']!)
        const split = Math.floor((cut * early!.length) / PAGE) * PAGE
        // rsync reads as much as the file had at its start, and cp reads to the end.
        const rest = late!.subarray(split, grows ? late!.length : early!.length)
        const isCutShort = one === other
        place(Buffer.concat([early!.subarray(0, split), ...(isCutShort ? [] : [rest])]), at(third))
        let last: number
        try {
          last = withCopy(path, prefixOf)
        } catch (error) {
          expect(error).toMatchObject({ name: 'RankzeroError' })
          return
        }
        continues(last)
      }),
      { numRuns: rounds(200) },
    )
  })

  it('is followed by an open reader when newer files are renamed over it, but not by another ledger', () => {
    const replace = ({ files }: Moment): void => {
      for (const [suffix, bytes] of Object.entries(files)) {
        writeFileSync(`${path}.part`, bytes)
        renameSync(`${path}.part`, path + suffix)
      }
    }
    replace(moments[0]!)
    const reader = openLedger(path, { readonly: true })
    for (const moment of moments) {
      replace(moment)
      expect(prefixOf(reader)).toBe(moment.last)
    }
    const { last } = moments.at(-1)!
    const other = openLedger(`${path}.other`)
    other.append(Array.from({ length: last + 1 }, (_, i) => draft(i + 1)))
    other.close()
    renameSync(`${path}.other`, path)
    expect(prefixOf(reader)).toBe(last)
    reader.close()
  })
})
