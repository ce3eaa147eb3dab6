/** The catalog returns what was stored for a run, and only while the run's files are unchanged. */
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { ALL_METRICS, metricsNamed, unpack, type LastValue } from '../../lib/reader/catalog/core-packed.ts'
import { fingerprintOf } from '../../lib/reader/catalog/fingerprint.ts'
import { Catalog } from '../../lib/reader/catalog/index.ts'
import { CatalogStore } from '../../lib/reader/catalog/store.ts'
import { CATALOG_RUNS_MIN } from '../../lib/reader/limits.ts'
import { scratch } from '../journal/helpers.ts'

let parent: string
let folder: string

const dirOf = (n: number): string => join(parent, `run-${n}`)
const valuesOf = (n: number): LastValue[] => [
  { metric: 'acc', step: n, value: 'NaN', goal: 'max', best: { step: 3, value: n / 4 } },
  { metric: 'acc/top5', step: 7, value: n },
  { metric: 'loss', step: 0, value: 0 },
]

/** Lists `count` new runs, after their files have become old enough. */
function fill(count: number = CATALOG_RUNS_MIN): void {
  const catalog = new Catalog(parent, 'view')
  for (let n = 0; n < count; n++) {
    mkdirSync(dirOf(n))
    for (const name of ['status.json', 'ledger.sqlite']) writeFileSync(join(dirOf(n), name), 'old')
    utimesSync(join(dirOf(n), 'status.json'), 1000, 1000)
  }
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 })
  for (let n = 0; n < count; n++) catalog.add(dirOf(n), fingerprintOf(dirOf(n)), { n }, valuesOf(n))
  vi.useRealTimers()
  catalog.save()
}

const take = (n: number, view = 'view') => new Catalog<{ n: number }>(parent, view).take(dirOf(n))

beforeEach(() => {
  parent = scratch('shm')
  vi.stubEnv('HOME', parent)
  folder = join(parent, '.rankzero/catalog')
})
afterEach(() => void vi.unstubAllEnvs())

it('returns the facts and values of each run to another process, but not to another view', () => {
  fill()
  for (const n of [0, 5]) {
    const { facts, metrics } = take(n)!
    expect([facts, unpack(metrics, ALL_METRICS)]).toEqual([{ n }, valuesOf(n)])
  }
  expect(unpack(take(5)!.metrics, metricsNamed(['loss', 'absent', 'acc']))).toEqual([
    valuesOf(5)[0],
    valuesOf(5)[2],
  ])
  expect(take(5, 'other')).toBeNull()
})

it.each<[string, (dir: string) => void]>([
  ['its ledger grows', (dir) => writeFileSync(join(dir, 'ledger.sqlite'), 'longer')],
  ['it gets edits', (dir) => writeFileSync(join(dir, 'edits.json'), '{}')],
  ['it gets a log', (dir) => writeFileSync(join(dir, 'ledger.sqlite-wal'), '')],
  ['its permissions change', (dir) => chmodSync(join(dir, 'ledger.sqlite'), 0o400)],
  [
    'its status is overwritten with the same size and time',
    (dir) => {
      writeFileSync(join(dir, 'status.json'), 'new')
      utimesSync(join(dir, 'status.json'), 1000, 1000)
    },
  ],
])('forgets a run when %s', async (_, change) => {
  fill()
  // File times advance in ticks of up to 10 ms.
  await sleep(15)
  change(dirOf(1))
  expect([take(1), take(2)?.facts]).toEqual([null, { n: 2 }])
})

it('takes no fingerprint of a file that could still change within its timestamp', () => {
  fill(1)
  const { ctimeMs } = statSync(join(dirOf(0), 'status.json'))
  vi.useFakeTimers({ toFake: ['Date'], now: Math.ceil(ctimeMs) + 10 })
  const fingerprint = fingerprintOf(dirOf(0))
  vi.useRealTimers()
  expect(fingerprint).toBeNull()
})

it('stores nothing for a few runs', () => {
  fill(CATALOG_RUNS_MIN - 1)
  expect(take(0)).toBeNull()
})

it('drops the entries of deleted runs, and no others', () => {
  fill()
  rmSync(dirOf(0), { recursive: true })
  new Catalog(parent, 'view').save()
  const names = [...new CatalogStore(`view ${parent}`).read().keys()]
  expect([names.length, names.includes('run-0')]).toEqual([CATALOG_RUNS_MIN - 1, false])
})

it('deletes a file with a damaged entry', () => {
  fill()
  const path = join(folder, readdirSync(folder)[0]!)
  writeFileSync(path, readFileSync(path, 'latin1').replaceAll('{"n":5}', '{"n":6}'), 'latin1')
  expect([take(5), readdirSync(folder)]).toEqual([null, []])
})

it('ignores a folder that other users can write to', () => {
  fill()
  chmodSync(folder, 0o777)
  expect(take(0)).toBeNull()
})
