import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { crc32 } from '../../lib/base/crc32.ts'
import * as terminal from '../../lib/base/terminal.ts'
import { snapshotPath, snapshotPositions } from '../../lib/derived/snapshots.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { openSqlite } from '../../lib/ledger/sqlite.ts'
import { audit } from '../../lib/query/status/audit.ts'
import { REPLAY_TOLD_ENTRIES } from '../../lib/query/limits.ts'
import { restoreReadState } from '../../lib/query/restore.ts'
import { LedgerStatus } from '../../lib/query/status/status-of-ledger.ts'
import { STATE_FORMAT } from '../../lib/state/snapshot/format.ts'
import type { State } from '../../lib/state/index.ts'
import { SNAPSHOT_METRICS_MIN } from '../../lib/state/limits.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'
import { viewsOf } from '../state/snapshot-law.ts'

const METRICS = SNAPSHOT_METRICS_MIN + 5
const [OLDER, NEWER] = [20, 30]

function entriesOfRun(): Entry[] {
  const desk = newDesk()
  // Two ranks of a job so large that status.json has room for the fewest metrics.
  const launch = [0, 1].map((rank) => new Trainer(rank, 2500, 1000))
  for (const one of launch) desk.join(one)
  for (let step = 0; step < 12; step++) {
    const length = step === 0 ? METRICS : 2
    const values = Object.fromEntries(Array.from({ length }, (_, i) => [`m${i}`, step + i]))
    for (const one of launch) desk.take(one.train(step, step, () => values))
    desk.now += 100
    desk.drain()
  }
  return desk.ledger.list
}

const ENTRIES = entriesOfRun()
const dir = mkdtempSync(join(tmpdir(), 'snapshots-'))
let ledger: Ledger

beforeAll(async () => {
  const original = ledgerWith(join(dir, 'original'), ENTRIES)
  await indexInPasses(original, 10, { upTo: NEWER, parts: [snapshotsPart] })
  original.close()
})

beforeEach(() => {
  cpSync(join(dir, 'original'), join(dir, 'run'), { recursive: true })
  ledger = openLedger(join(dir, 'run/ledger.sqlite'))
})

afterAll(() => rmSync(dir, { recursive: true }))

afterEach(() => {
  ledger.close()
  rmSync(join(dir, 'run'), { recursive: true })
})

function withTail(state: State): unknown {
  for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
  return viewsOf(state, 20_000)
}

const fullReplay = (): unknown => withTail(restoreReadState(ledger, { accept: () => false }))

function change(edit: (bytes: Buffer) => Uint8Array): void {
  const path = snapshotPath(ledger, NEWER)
  writeFileSync(path, edit(readFileSync(path)))
}

/** The checksum stays right, so that only the check of the contents can reject the file. */
const rewrite = (edit: (text: string) => string): void =>
  change((bytes) => {
    const edited = Buffer.from(edit(bytes.toString('latin1')), 'latin1')
    edited.writeUInt32LE(crc32(edited, 0, 4))
    return edited
  })

function inLedger(sql: string): void {
  const db = openSqlite(ledger.path, { readonly: false, busyMs: 1000 })
  db.exec(sql)
  db.close()
}

test('the newest two snapshots stay, and the newest that is accepted is used', () => {
  expect(snapshotPositions(ledger)).toEqual([NEWER, OLDER])
  const states = [restoreReadState(ledger), restoreReadState(ledger, { accept: ({ pos }) => pos < NEWER })]
  expect(states.map(({ pos }) => pos)).toEqual([NEWER, OLDER])
  for (const state of states) expect(withTail(state)).toEqual(fullReplay())
})

test.each<[string, () => void]>([
  ['is missing', () => rmSync(snapshotPath(ledger, NEWER))],
  ['is empty', () => change(() => Buffer.alloc(0))],
  ['is truncated', () => change((bytes) => bytes.subarray(0, -1))],
  ['has a changed bit', () => change((bytes) => bytes.map((byte, at) => (at === 900 ? byte ^ 1 : byte)))],
  ['has a malformed body', () => rewrite((text) => text.slice(0, -100))],
  ['has another format', () => rewrite((text) => text.replace(`"format":${STATE_FORMAT}`, '"format":0'))],
  ['is from another ledger', () => rewrite((text) => text.replace(ledger.id, '0'.repeat(32)))],
  ['is from another position', () => change(() => readFileSync(snapshotPath(ledger, OLDER)))],
  [
    'is past the end of the ledger',
    () => inLedger(`DELETE FROM batches WHERE pos >= ${NEWER}; DELETE FROM notes WHERE pos >= ${NEWER}`),
  ],
])('the older snapshot is used if the newer %s', (_, spoil) => {
  spoil()
  const state = restoreReadState(ledger)
  expect(state.pos).toBe(OLDER)
  expect(withTail(state)).toEqual(fullReplay())
})

test('a snapshot is not used after the ledger lost its end and continued differently', () => {
  inLedger('DELETE FROM batches WHERE pos > 15; DELETE FROM notes WHERE pos > 15')
  ledger.fence(1)
  ledger.append(ENTRIES.slice(15).map((entry) => ({ ...entry, at: entry.at + 1 })))
  expect(restoreReadState(ledger).pos).toBe(0)
})

test('damage before a snapshot changes no restored value, and the audit reports it', () => {
  const intact = fullReplay()
  inLedger('UPDATE batches SET crc = crc + 1 WHERE pos BETWEEN 6 AND 8')
  expect(withTail(restoreReadState(ledger))).toEqual(intact)
  expect(JSON.stringify(audit(ledger))).toContain('failed its checksum')
})

test('the status from the ledger starts from a snapshot and has every metric', () => {
  expect(restoreReadState(ledger, { shownMax: Infinity }).pos).toBe(NEWER)
  const status = new LedgerStatus(join(dir, 'run')).read()
  expect(status.metrics).toHaveLength(METRICS)
  expect(restoreReadState(ledger).metrics(Infinity)).toHaveLength(SNAPSHOT_METRICS_MIN)
  rmSync(join(dir, 'run/derived'), { recursive: true })
  expect(status).toEqual(new LedgerStatus(join(dir, 'run')).read())
})

test('a reader says once that it has to replay a long run, and how to stop that', () => {
  const lines = vi.spyOn(terminal, 'say').mockImplementation(() => {})
  restoreReadState(ledger)
  expect(lines).not.toHaveBeenCalled()
  renameSync(snapshotPath(ledger, OLDER), snapshotPath(ledger, REPLAY_TOLD_ENTRIES))
  rewrite((text) => text.replace('"format":', '"build":'))
  for (let i = 0; i < 2; i++) expect(restoreReadState(ledger).pos).toBe(0)
  expect(lines.mock.calls).toEqual([[expect.stringContaining(`rankzero sync ${join(dir, 'run')}`)]])
  lines.mockRestore()
})
