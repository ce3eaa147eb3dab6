import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { openReadable } from '../../lib/aggregator/storage/aside.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { indexLedger, isIndexed } from '../../lib/indexer/index.ts'
import { INDEX_DISK_RESERVE_BYTES, SHORT_RUN_FINAL_BYTES } from '../../lib/indexer/limits.ts'
import { DamagedDerivedFile, type Part } from '../../lib/indexer/part.ts'
import { PARTS } from '../../lib/indexer/parts.ts'
import { IndexSchedule } from '../../lib/indexer/schedule.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { randomRun } from '../derived/random-run.ts'
import { derivedNames, expectIndexed, readsOf, stampsOf } from './checks.ts'
import { indexInPasses, ledgerWith, withoutDerived } from './indexed.ts'

// A test cannot fill a disk; everything else is the real module.
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>()
  return { ...fs, statfsSync: vi.fn<typeof fs.statfsSync>(fs.statfsSync) }
})

const ENTRIES = randomRun(7, 50)
const LAST = ENTRIES.length
const PASS = Math.ceil(LAST / 3)

let root: string
let dir: string
const opened: Ledger[] = []

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'rz-indexer-'))
  dir = join(root, 'run')
})
afterEach(() => {
  vi.mocked(statfsSync).mockReset()
  for (const ledger of opened.splice(0)) ledger.close()
  rmSync(root, { recursive: true })
})

function closedLater(ledger: Ledger): Ledger {
  opened.push(ledger)
  return ledger
}

const create = (entries: readonly Entry[] = ENTRIES, at = dir): Ledger => closedLater(ledgerWith(at, entries))
/** A new reader, which has cached nothing. */
const reopen = (): Ledger => closedLater(openLedger(join(dir, 'ledger.sqlite'), { readonly: true }))

function flipped(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  for (let at = 0; at < copy.length; at += 16) copy[at]! ^= 1
  return copy
}

/** Records where each pass began. */
function watcher(froms: number[], finish: (from: number) => void = () => {}): Part<unknown>[] {
  const begin: Part<number>['begin'] = ({ from }) => ({
    finish() {
      finish(from)
      return froms.push(from)
    },
  })
  return [...PARTS, { key: { name: 'watcher', version: 1 }, begin }]
}

describe('damaged derived files', () => {
  test.each<[string, (path: string) => void]>([
    ['missing', (path) => rmSync(path)],
    ['truncated', (path) => writeFileSync(path, readFileSync(path).subarray(0, statSync(path).size >> 1))],
    ['corrupt', (path) => writeFileSync(path, flipped(readFileSync(path)))],
  ])('with any file %s, readers get the same and write nothing, and it is repaired', async (_, damage) => {
    const ledger = create()
    const expected = readsOf(ledger)
    await indexInPasses(ledger, PASS)
    for (const name of derivedNames(dir)) {
      damage(join(dir, name))
      const before = stampsOf(dir)
      expect(readsOf(reopen()), name).toBe(expected)
      expect(isIndexed(reopen(), LAST), name).toBe(false)
      expect(stampsOf(dir)).toEqual(before)
      await indexInPasses(ledger, PASS, { checksums: true })
      expectIndexed(reopen(), LAST)
    }
    expect(readsOf(reopen())).toBe(expected)
  })

  test('those of another run are ignored and replaced', async () => {
    const other = join(root, 'other')
    await indexInPasses(create(randomRun(8, 40), other), 11)
    const expected = readsOf(create())
    cpSync(other, dir, { recursive: true, filter: (path) => !path.includes('ledger.sqlite') })
    expect(openDerived(reopen())).toBeNull()
    expect(readsOf(reopen())).toBe(expected)
    await indexInPasses(reopen(), PASS)
    expectIndexed(reopen(), LAST)
  })

  test('they are ignored if the ledger lost its end, also after it has grown again', async () => {
    create(ENTRIES.slice(0, PASS)).close()
    const [path, backup] = [join(dir, 'ledger.sqlite'), join(root, 'backup')]
    cpSync(path, backup)
    const whole = create(ENTRIES.slice(PASS))
    await indexInPasses(whole, PASS)
    whole.close()
    cpSync(backup, path)
    const restored = create([])
    expect(openDerived(restored)).toBeNull()
    restored.append(ENTRIES.slice(PASS).map((entry) => ({ ...entry, at: entry.at + 1 })))
    expect(openDerived(restored)).toBeNull()
    expect(readsOf(restored)).toBe(readsOf(withoutDerived(restored)))
  })

  test('the Parquet files of an unreadable ledger are set aside with it', async () => {
    const ledger = create()
    await indexLedger(ledger)
    ledger.close()
    const segment = readFileSync(join(dir, 'points/000000000001.parquet'))
    writeFileSync(ledger.path, 'not a database'.repeat(100))
    const kept = openReadable(dir).aside!.file.replace('ledger.sqlite', 'points')
    await indexLedger(create(ENTRIES.slice(0, PASS)))
    expect(readFileSync(join(kept, '000000000001.parquet')).equals(segment)).toBe(true)
    expectIndexed(reopen(), PASS)
  })

  test('a part that cannot read its earlier files has everything rebuilt', async () => {
    const [ledger, froms] = [create(), [] as number[]]
    await indexInPasses(ledger, PASS, { upTo: PASS, parts: watcher([]) })
    const parts = watcher(froms, (from) => {
      if (from > 1 && froms.length === 0) throw new DamagedDerivedFile('derived/any')
    })
    await indexInPasses(ledger, PASS, { parts })
    expect(froms).toEqual([1, PASS + 1, 2 * PASS + 1])
  })
})

describe('the indexer', () => {
  test('continues after its last complete pass', async () => {
    const [ledger, froms] = [create(), [] as number[]]
    const failing = watcher([], (from) => {
      if (from > PASS) throw new Error('interrupted')
    })
    await expect(indexInPasses(ledger, PASS, { parts: failing })).rejects.toThrow('interrupted')
    expectIndexed(ledger, PASS)
    await indexInPasses(ledger, PASS, { parts: watcher(froms) })
    expect(froms).toEqual([PASS + 1, 2 * PASS + 1])
  })

  test('commits nothing once another aggregator has taken the run', async () => {
    const ledger = create()
    ledger.fence(1)
    const parts = watcher([], (from) => {
      if (from > PASS) ledger.fence(2)
    })
    expect(await indexInPasses(ledger, PASS, { parts, term: 1 })).toBe(PASS)
    expect(openDerived(ledger)!.manifest.pos).toBe(PASS)
  })

  test('stops before a damaged ledger entry', async () => {
    create().close()
    const { pos } = ENTRIES.findLast(({ type }) => type === 'batch')!
    const db = openSqlite(join(dir, 'ledger.sqlite'), { readonly: false, busyMs: 0 })
    db.exec(`UPDATE batches SET at = at + 1 WHERE pos = ${pos}`)
    db.close()
    await expect(indexLedger(reopen())).rejects.toThrow(`damaged at entry ${pos}`)
    expect(openDerived(reopen())!.manifest.pos).toBe(pos - 1)
  })

  test("gives its files the ledger's permissions, and keeps a user's file", async () => {
    const ledger = create()
    chmodSync(ledger.path, 0o660)
    chmodSync(dir, 0o770)
    mkdirSync(join(dir, 'points'))
    writeFileSync(join(dir, 'points/cloud-1.parquet'), 'mine')
    await indexInPasses(ledger, PASS)
    expect(readFileSync(join(dir, 'points/cloud-1.parquet'), 'utf8')).toBe('mine')
    expect(
      ['derived', 'derived/manifest.json'].map((name) => statSync(join(dir, name)).mode & 0o777),
    ).toEqual([0o770, 0o660])
  })
})

describe("an aggregator's schedule", () => {
  let lines: string[]

  function scheduleOf(ledger: Ledger, pos: number, workerAfterMs = 0): IndexSchedule {
    lines = []
    const [size, report] = [{ entries: PASS, bytes: Infinity }, (line: string): void => void lines.push(line)]
    return new IndexSchedule({ ledger, pos, term: 1, report, size, workerAfterMs })
  }

  function append(ledger: Ledger, schedule: IndexSchedule, entries: readonly Entry[]): void {
    ledger.append(entries)
    for (const entry of entries) schedule.appended(entry)
  }

  // The worker thread runs from dist/.
  test("indexes full passes in a worker, which keeps SQLite's lock on a network disk", async () => {
    mkdirSync(dir)
    const ledger = closedLater(openLedger(join(dir, 'ledger.sqlite'), { network: true }))
    const schedule = scheduleOf(ledger, 0)
    append(ledger, schedule, ENTRIES.slice(0, PASS - 1))
    expect(schedule.tick()).toBeNull()
    append(ledger, schedule, ENTRIES.slice(PASS - 1, 2 * PASS + 1))
    await schedule.tick()
    expect(openDerived(ledger)!.manifest.pos).toBe(2 * PASS)
    expect(schedule.tick()).toBeNull()
    const script = `import { isHeld } from '${join(import.meta.dirname, '../../dist/ledger/lockdb.js')}'
      process.stdout.write(String(isHeld(process.argv[1])))`
    const isHeld = execFileSync(process.execPath, ['--input-type=module', '-e', script, ledger.path])
    expect(String(isHeld)).toBe('true')
    append(ledger, schedule, ENTRIES.slice(2 * PASS + 1))
    await schedule.finish(Infinity)
    expect(lines).toEqual([])
    expectIndexed(ledger, LAST)
    expect(readsOf(ledger)).toBe(readsOf(withoutDerived(ledger)))
  })

  test('catches up with an old run in the background', async () => {
    const ledger = create()
    expect(scheduleOf(ledger, LAST, 60_000).tick()).toBeNull()
    await scheduleOf(ledger, LAST).tick()
    expectIndexed(ledger, LAST)
    expect(scheduleOf(ledger, LAST).tick()).toBeNull()
  })

  test('leaves a large backlog to sync at the end of a run, and ends its worker', async () => {
    const schedule = scheduleOf(create(), LAST)
    const worker = schedule.tick()
    expect(worker).not.toBeNull()
    await schedule.finish(Infinity)
    expect(schedule.tick()).toBeNull()
    expect(lines).toEqual([expect.stringContaining(`run rankzero sync ${dir}`)])
    expect(derivedNames(dir)).toEqual([])
  })

  test.each([
    [0, true],
    [60_000, false],
  ])('a short run skips a large pass: %i ms', async (ms, isDone) => {
    const ledger = create([])
    const schedule = scheduleOf(ledger, 0, ms)
    const batch = ENTRIES.find((entry) => entry.type === 'batch')!
    append(ledger, schedule, [{ ...batch, pos: 1, data: new Uint8Array(SHORT_RUN_FINAL_BYTES + 1) }])
    await schedule.finish(Infinity)
    expect([isIndexed(ledger, 1), lines.length]).toEqual([isDone, isDone ? 0 : 1])
  })

  test('indexes nothing when the exit timeout is nearly over', async () => {
    await scheduleOf(create(ENTRIES.slice(0, PASS)), PASS).finish(100)
    expect(derivedNames(dir)).toEqual([])
  })

  test('warns once if indexing fails', async () => {
    const ledger = create(ENTRIES.slice(0, PASS))
    writeFileSync(join(dir, 'derived'), '')
    const schedule = scheduleOf(ledger, PASS)
    await schedule.tick()
    expect(lines).toEqual([expect.stringMatching(/^cannot index the run: .*derived.*No data is lost/)])
    await schedule.finish(Infinity)
    expect(lines).toHaveLength(1)
  })

  test('leaves the last disk space to the ledger', async () => {
    const ledger = create(ENTRIES.slice(0, PASS))
    vi.mocked(statfsSync).mockReturnValue(Object.assign(statfsSync(dir), { bsize: 4096, bavail: 1000 }))
    await scheduleOf(ledger, PASS).finish(Infinity)
    expect(lines).toEqual([expect.stringContaining('MiB would remain free')])
    expect(derivedNames(dir)).toEqual([])
  })

  test('deletes the derived files when the ledger runs out of space', async () => {
    const ledger = create(ENTRIES.slice(0, PASS))
    await indexLedger(ledger)
    const schedule = scheduleOf(ledger, PASS)
    await schedule.releaseSpace()
    await schedule.finish(Infinity)
    expect(lines).toEqual([expect.stringContaining('deleted the derived files')])
    expect(derivedNames(dir)).toEqual([])
  })
})

test('a merge waits for disk space, and the passes go on', async () => {
  const ledger = create()
  const segments = (): string[] => derivedNames(dir).filter((name) => name.startsWith('points/'))
  await indexInPasses(ledger, 2, { upTo: 50, bundleFiles: null })
  const bytes = segments().reduce((sum, name) => sum + statSync(join(dir, name)).size, 0)
  vi.mocked(statfsSync).mockReturnValue({
    blocks: 1,
    bsize: 1,
    bavail: INDEX_DISK_RESERVE_BYTES + 2 * bytes,
  } as never)
  await indexInPasses(ledger, 2, { upTo: 52, bundleFiles: 25 })
  expect(segments()).toHaveLength(26)
  vi.mocked(statfsSync).mockReset()
  await indexInPasses(ledger, 2, { upTo: 54, bundleFiles: 25 })
  expect(segments()).toHaveLength(3)
})
