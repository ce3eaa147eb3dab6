/** Derived files as real processes write them: at the end of `rankzero run`, and in `rankzero sync`. */
import { spawn, spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ProgressBar } from '../../lib/cli/sync/reindex.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { indexLedger, isIndexed } from '../../lib/indexer/index.ts'
import { recoverStaged, removeDerived } from '../../lib/indexer/staging.ts'
import { procStart } from '../../lib/journal/index.ts'
import { openLedger, type Ledger } from '../../lib/ledger/index.ts'
import { readEndpoint } from '../../lib/ledger/run-directory.ts'
import { elect, headLockName, removeMeeting, writeMeeting } from '../../lib/lock/index.ts'
import { isUnindexed } from '../../lib/query/status/unindexed.ts'
import { meetingOfRun } from '../../lib/rank/index.ts'
import { CLI, Place, TRAINER, until } from '../scenario/harness.ts'
import { expectIndexed, readsOf, stampsOf } from './checks.ts'
import { indexInPasses, withoutDerived } from './indexed.ts'

let place: Place
let dir: string
let last: number
let expected: string

async function withLedger<T>(use: (ledger: Ledger) => T | Promise<T>): Promise<T> {
  const ledger = openLedger(join(dir, 'ledger.sqlite'), { readonly: true })
  try {
    return await use(ledger)
  } finally {
    ledger.close()
  }
}

const sync = (killAt = 0): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, ['-r', join(import.meta.dirname, 'kill-at.cjs'), CLI, 'sync', dir], {
    encoding: 'utf8',
    env: { ...place.env, KILL_AT: String(killAt) },
  })

beforeAll(async () => {
  place = new Place()
  const options = ['--nproc', '2', '--exit-timeout', '60']
  await place.run(['run', ...options, '--', process.execPath, TRAINER], { T_STEPS: '40', T_METRICS: '2' })
  dir = join(place.dir, place.runs()[0]!)
  await until('the end of its processes', 60_000, () => place.processes().length === 0)
  last = await withLedger((ledger) => [...ledger.entries()].length)
  expected = await withLedger((ledger) => readsOf(withoutDerived(ledger)))
})
afterAll(() => place?.dispose())

test('a run ends fully indexed, and sync then writes nothing', async () => {
  await withLedger((ledger) => expectIndexed(ledger, last))
  expect(await withLedger(readsOf)).toBe(expected)
  const before = stampsOf(dir)
  expect(sync()).toMatchObject({ status: 0, stderr: '' })
  expect(stampsOf(dir)).toEqual(before)
})

test('sync only warns if it cannot index, and indexes a run that has no derived files', async () => {
  removeDerived(dir)
  writeFileSync(join(dir, 'derived'), '')
  expect(sync()).toMatchObject({ status: 0, stderr: expect.stringContaining('cannot index run') })
  rmSync(join(dir, 'derived'))
  expect(sync().status).toBe(0)
  await withLedger((ledger) => expectIndexed(ledger, last))
})

test('sync indexes a run whose run.parquet cannot be written', async () => {
  const table = join(dir, 'run.parquet')
  removeDerived(dir)
  rmSync(table, { force: true })
  mkdirSync(table)
  expect(sync()).toMatchObject({ status: 0, stderr: expect.stringContaining('cannot index run') })
  expect(await withLedger((ledger) => isIndexed(ledger, last))).toBe(true)
  rmSync(table, { recursive: true })
  expect(sync()).toMatchObject({ status: 0, stderr: '' })
})

test('status names sync while the Parquet files of an ended run are incomplete', async () => {
  const status = async (): Promise<string> => (await place.run(['status', dir])).stdout
  expect(await status()).not.toContain('rankzero sync')
  rmSync(join(dir, 'points'), { recursive: true })
  expect(await status()).toContain(`incomplete; to build the files, run: rankzero sync ${dir}`)
  removeDerived(dir)
  expect(isUnindexed(dir)).toBe(true)
  const batch = await withLedger((ledger) => [...ledger.entries()].findLast(({ type }) => type === 'batch')!)
  await withLedger((ledger) => indexLedger(ledger, { upTo: batch.pos - 1 }))
  expect(place.json(['status', dir, '--json'])).toMatchObject({ unindexed: true })
  await withLedger((ledger) => indexLedger(ledger))
  expect(isUnindexed(dir)).toBe(false)
})

test('sync does not report the result of another copy whose aggregator holds the rendezvous ID', async () => {
  const copy = join(place.root, 'copy', basename(dir))
  cpSync(join(dir, 'ledger.sqlite'), join(copy, 'ledger.sqlite'))
  const meeting = meetingOfRun(basename(dir), process.getuid!())
  const lock = elect(place.locks, headLockName(meeting))!
  const { pid } = process
  writeMeeting(place.locks, { ...readEndpoint(dir)!, meeting, pid, procStart: procStart(pid) })
  try {
    const { code, stdout } = await place.run(['sync', copy, '--json'])
    expect(JSON.parse(stdout)).toMatchObject({ dir: copy, delivered: 0, error: expect.stringContaining(dir) })
    expect(code).toBe(4)
  } finally {
    removeMeeting(place.locks, meeting)
    lock.release()
  }
})

test('sync waits for another one that is indexing the directory, and finishes its work', async () => {
  removeDerived(dir)
  const { dev, ino } = statSync(dir, { bigint: true })
  const lock = elect(place.locks, `index-${dev}-${ino}`)!
  const child = spawn(process.execPath, [CLI, 'sync', dir], { env: place.env })
  const exited = once(child, 'exit')
  const [said] = await once(child.stderr, 'data')
  lock.release()
  expect(await exited).toEqual([0, null])
  expect(String(said)).toContain('waiting for another rankzero sync')
  await withLedger((ledger) => expectIndexed(ledger, last))
})

test('kill -9 at any point of a pass changes no read, and keeps the work of earlier passes', async () => {
  const [half, saved] = [last >> 1, `${dir}.saved`]
  removeDerived(dir)
  await withLedger((ledger) => indexInPasses(ledger, half - 1, { upTo: half }))
  cpSync(dir, saved, { recursive: true })
  const recovered = new Set<number>()
  for (let killAt = 1; sync(killAt).signal === 'SIGKILL'; killAt++) {
    expect(await withLedger(readsOf), `kill ${killAt}`).toBe(expected)
    await withLedger(async (ledger) => {
      recoverStaged(ledger)
      expect(isIndexed(ledger, half), `kill ${killAt}`).toBe(true)
      recovered.add(openDerived(ledger)!.manifest.pos)
      await indexLedger(ledger)
      expectIndexed(ledger, last)
      expect(readsOf(ledger)).toBe(expected)
    })
    removeDerived(dir)
    cpSync(saved, dir, { recursive: true })
  }
  expect([...recovered]).toEqual([half, last])
})

test.each([
  [true, ['\r\u001b[2Krankzero: indexing [#####---------------] 25% of 4,000 entries: r', '\r\u001b[2K']],
  [false, ['25%', '100%'].map((part) => `rankzero: indexing run r: ${part} of 4,000 entries\n`)],
])('progress, with a terminal: %s', (isTTY, output) => {
  const written: string[] = []
  const stream = { isTTY, write: (text: string) => written.push(text) } as unknown as NodeJS.WriteStream
  const bar = new ProgressBar('r', stream, 0)
  bar.show(1000, 4000)
  bar.finish(4000)
  expect(written).toEqual(output)
})
