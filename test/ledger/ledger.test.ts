import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { openLedger, type EntryDraft } from '../../lib/ledger/ledger.ts'
import { openSqlite, type Statement } from '../../lib/ledger/sqlite.ts'
import { LEDGER_READ_ENTRIES } from '../../lib/ledger/limits.ts'
import { Child, DIST } from './processes.ts'
import { child, dir, path, registerHooks } from './ledger-kit.ts'

registerHooks()

const INSTANCE = 'ab'.repeat(16)

const batch = (seq: number, data: Uint8Array): EntryDraft =>
  ({ type: 'batch', at: 179e10 + seq % 1000, instance: INSTANCE, firstSeq: seq, lastSeq: seq, data })
const note = (kind: string, body: unknown): EntryDraft =>
  ({ type: 'note', at: 1_790_000_000_000.25, kind, body })

describe('one process', () => {
  it('gives batches and notes back in the order of their appends', () => {
    const ledger = openLedger(path)
    const data = new Uint8Array([0, 255, 7])
    expect(ledger.append([note('joined', { rank: 0, 'ü': [null, 1.5] }), batch(1, data)])).toBe(2)
    expect(ledger.append([batch(2 ** 53 - 1, data), note('seal', 'x')])).toBe(4)
    expect(ledger.append([])).toBe(4)
    const plain = [...ledger.entries()]
      .map((e) => e.type === 'batch' ? { ...e, data: new Uint8Array(e.data) } : e)
    expect(plain).toEqual([
      { ...note('joined', { rank: 0, 'ü': [null, 1.5] }), pos: 1 }, { ...batch(1, data), pos: 2 },
      { ...batch(2 ** 53 - 1, data), pos: 3 }, { ...note('seal', 'x'), pos: 4 },
    ])
    expect([...ledger.entries(3)].map((e) => e.pos)).toEqual([3, 4])
    expect([...ledger.entries(5)]).toEqual([])
    ledger.close()
  })

  it('keeps its id, its meta and its positions when it is opened again', () => {
    const first = openLedger(path)
    first.append([note('a', 1)])
    first.setMeta('run', 'r1')
    first.setMeta('run', 'r2')
    first.close()
    first.close()
    const second = openLedger(path)
    expect(second.id).toMatch(/^[0-9a-f]{32}$/)
    expect([second.id, second.meta()]).toEqual([first.id, { ledger: first.id, version: '2', run: 'r2' }])
    expect(second.append([note('b', 2)])).toBe(2)
    second.close()
  })

  it('reads on, over many steps, while entries are appended', () => {
    const ledger = openLedger(path)
    ledger.append(Array.from({ length: 2 * LEDGER_READ_ENTRIES }, (_, i) => note('n', i)))
    const seen: number[] = []
    for (const entry of ledger.entries()) {
      seen.push(entry.pos)
      if (entry.pos === 10) ledger.append([note('late', 0)])
    }
    expect(seen).toEqual(Array.from({ length: 2 * LEDGER_READ_ENTRIES + 1 }, (_, i) => i + 1))
    ledger.close()
  })

  it('takes all entries of an append or none', () => {
    const ledger = openLedger(path)
    const cycle: Record<string, unknown> = {}
    cycle['self'] = cycle
    expect(() => ledger.append([note('good', 1), note('bad', cycle)])).toThrow()
    expect([...ledger.entries()]).toEqual([])
    expect(ledger.append([note('good', 2)])).toBe(1)
    ledger.close()
  })

  it('is one file without WAL after close, and its WAL is empty when a reader is still there', () => {
    const ledger = openLedger(path)
    ledger.append([batch(1, new Uint8Array(100_000))])
    const reader = openLedger(path, { readonly: true })
    expect(statSync(`${path}-wal`).size).toBeGreaterThan(100_000)
    ledger.close()
    expect(statSync(`${path}-wal`).size).toBe(0)
    expect([...reader.entries()]).toHaveLength(1)
    reader.close()
    openLedger(path).close()
    expect(readdirSync(dir)).toEqual(['ledger.sqlite'])
  })

  it('costs less than half a byte per point beyond the blobs', () => {
    const ledger = openLedger(path)
    const pointsPerBlob = 64 * 1024 / 4
    for (let i = 0; i < 8; i++) {
      const data = new Uint8Array(64 * 1024).fill(i)
      ledger.append(Array.from({ length: 16 }, (_, k) => batch(16 * i + k + 1, data)))
    }
    ledger.close()
    const overhead = statSync(path).size - 128 * 64 * 1024
    expect(overhead / (128 * pointsPerBlob)).toBeLessThan(0.5)
  })

  it('says which file is no ledger, and that a missing one is missing', () => {
    writeFileSync(path, 'a text of somebody else, long enough to be a database'.repeat(9))
    expect(() => openLedger(path)).toThrow(expect.objectContaining({
      code: 'LEDGER', message: expect.stringContaining(path),
      remedy: expect.stringMatching(/move it elsewhere/),
    }))
    const missing = join(dir, 'missing.sqlite')
    expect(() => openLedger(missing, { readonly: true })).toThrow(expect.objectContaining({
      code: 'LEDGER', message: `no ledger at ${missing}`,
    }))
    expect(existsSync(missing)).toBe(false)
    const nowhere = join(dir, 'no', 'ledger.sqlite')
    expect(() => openLedger(nowhere)).toThrow(expect.objectContaining({ code: 'LEDGER' }))
  })

  it('tells a second writer that it is one', () => {
    const one = openLedger(path)
    const two = openLedger(path)
    one.append([note('a', 1)])
    expect(() => two.append([note('b', 1)])).toThrow(expect.objectContaining({
      code: 'LEDGER', message: expect.stringContaining('another process is writing'),
    }))
    expect([...one.entries()]).toHaveLength(1)
    two.close()
    one.close()
  })

  it('takes nothing from a writer whose term falls behind while it waits to write', () => {
    const zombie = openLedger(path)
    zombie.fence(1)
    const heir = openLedger(path)
    const other = openSqlite(path, { readonly: true, busyMs: 0 })
    const statement = Object.getPrototypeOf(other.prepare('SELECT 1')) as Statement
    const { run } = statement
    // The first statement that runs is the one that waits for the ledger to be free.
    const first = vi.spyOn(statement, 'run').mockImplementationOnce(function wait(this: Statement, ...args) {
      first.mockRestore()
      heir.fence(2)
      return run.apply(this, args)
    })
    expect(() => zombie.append([note('late', 1)])).toThrow(expect.objectContaining({ code: 'FENCED' }))
    expect(heir.term()).toBe(2)
    expect([...heir.entries()]).toEqual([])
    for (const one of [zombie, heir, other]) one.close()
  })

  it('takes nothing more from a writer of a lower term', () => {
    const zombie = openLedger(path)
    zombie.fence(1)
    zombie.append([note('a', 1)])
    const heir = openLedger(path)
    expect(heir.term()).toBe(1)
    // It does not know yet that it is no longer alone.
    zombie.append([note('late', 1)])
    heir.fence(2)
    const fenced = expect.objectContaining({ code: 'FENCED' })
    expect(() => zombie.append([note('b', 1)])).toThrow(fenced)
    expect(() => zombie.setMeta('run', 'x')).toThrow(fenced)
    expect(() => zombie.fence(1)).toThrow(fenced)
    heir.append([note('c', 1)])
    expect([...heir.entries()]).toMatchObject(
      [{ pos: 1, kind: 'a' }, { pos: 2, kind: 'late' }, { pos: 3, kind: 'c' }])
    expect(heir.meta()).not.toHaveProperty('run')
    zombie.close()
    heir.close()
  })

  it('refuses to write when it was opened to be read', () => {
    openLedger(path).close()
    const reader = openLedger(path, { readonly: true })
    expect(() => reader.append([note('a', 1)])).toThrow(expect.objectContaining({ code: 'LEDGER' }))
    reader.close()
  })
})

describe('real processes', () => {
  it('has no WAL on a network file system, and readers all the same', async () => {
    const ledger = openLedger(path, { network: true })
    ledger.append([batch(1, new Uint8Array(10))])
    expect(existsSync(`${path}-wal`)).toBe(false)
    const reader = new Child(process.execPath, [child, DIST, 'read', path])
    expect(await reader.next()).toEqual({ last: 1 })
    ledger.close()
    const after = new Child(process.execPath, [child, DIST, 'read', path])
    expect(await after.next()).toEqual({ last: 1 })
  }, 30_000)
})
