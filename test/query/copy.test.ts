/** How a run directory is recognized as a copy, and as an incomplete one. */
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { inodeOf } from '../../lib/ledger/run-directory.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { isCopy, mayBeTorn, mustBeComplete, whyIncomplete } from '../../lib/query/copy.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'

const ENTRIES = 3

let original: string
let copy: string

const statusOf = (entries: number, state = 'live'): RunStatus =>
  ({ dir: original, state, ledger: { entries, inode: inodeOf(ledgerPath(original)) } }) as RunStatus

beforeEach(() => {
  const parent = scratch('shm')
  ;[original, copy] = [join(parent, 'original'), join(parent, 'copy')]
  mkdirSync(original)
  const ledger = openLedger(ledgerPath(original))
  ledger.append(Array.from({ length: ENTRIES }, (_, at) => ({ type: 'note', at, kind: 'n', body: at })))
  ledger.close()
  cpSync(original, copy, { recursive: true })
})

it('tells a copy by the inode of its ledger', () => {
  expect([original, copy].map((dir) => isCopy(dir, statusOf(ENTRIES)))).toEqual([false, true])
})

it('tells it by its path if an earlier release wrote the status, and follows links', () => {
  symlinkSync(original, `${original}-link`)
  const status = { dir: original } as RunStatus
  expect([original, `${original}-link`, copy].map((dir) => isCopy(dir, status))).toEqual([false, false, true])
  expect(isCopy(copy, { dir: `${original}-gone` } as RunStatus)).toBe(true)
})

it('distrusts the log of a copy, and that of an ended run', () => {
  expect(mayBeTorn(copy, statusOf(ENTRIES))).toBe(true)
  expect(mayBeTorn(original, statusOf(ENTRIES, 'ended'))).toBe(false)
  writeFileSync(`${ledgerPath(original)}-wal`, '')
  expect(['live', 'ended'].map((state) => mayBeTorn(original, statusOf(ENTRIES, state)))).toEqual([
    false,
    true,
  ])
})

it('is incomplete only if its status counts more entries than its ledger has', () => {
  expect(
    [ENTRIES - 1, ENTRIES, ENTRIES + 1].map((entries) => whyIncomplete(copy, statusOf(entries))),
  ).toEqual([null, null, `${copy} is an incomplete copy: its ledger has 3 of 4 entries`])
  writeFileSync(ledgerPath(copy), 'not a database')
  expect(whyIncomplete(copy, statusOf(ENTRIES))).toContain('0 of 3 entries')
})

it('refuses to write to an incomplete copy', () => {
  const store = (entries: number): void =>
    writeFileSync(join(copy, 'status.json'), JSON.stringify({ format: 1, ...statusOf(entries) }))
  store(ENTRIES)
  mustBeComplete(copy)
  store(ENTRIES + 1)
  expect(() => mustBeComplete(copy)).toThrow(expect.objectContaining({ code: 'NOT_WRITABLE' }))
})
