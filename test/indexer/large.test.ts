/** The shortcuts for large and long runs must give what a replay of the ledger gives. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import { parquetReadObjects } from 'hyparquet'
import { expect, onTestFinished, test, vi } from 'vitest'
import { isBundle } from '../../lib/derived/bundles.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { entriesWith, POSITIONS } from '../../lib/derived/positions.ts'
import { SEGMENTS } from '../../lib/derived/segment-schema.ts'
import type { Part } from '../../lib/indexer/part.ts'
import { PARTS } from '../../lib/indexer/parts.ts'
import { pyramidPart } from '../../lib/indexer/pyramid.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { widen } from '../../lib/query/charts/core-buckets.ts'
import { joined, openPyramid } from '../../lib/query/charts/pyramid.ts'
import { ALL_STEPS } from '../../lib/query/core-ranges.ts'
import { historyOf } from '../../lib/query/history.ts'
import { restoreReadState } from '../../lib/query/restore.ts'
import { StepMetrics } from '../../lib/query/step-metrics.ts'
import { ARCHIVE_SIZES, STEP_INDEX_RECORDS, STEP_INDEX_SPANS_MAX } from '../../lib/state/limits.ts'
import { SavedSteps } from '../../lib/state/metadata/saved-steps.ts'
import { randomRun, runsWithCuts } from '../derived/random-run.ts'
import { LONG, rounds, sized } from '../setup/tier.ts'
import { Desk } from '../state/desk.ts'
import { deliver, launchOf } from '../state/resume-desk.ts'
import { expectIndexed, readsOf, stampsOf } from './checks.ts'
import { indexInPasses, ledgerWith, withoutDerived } from './indexed.ts'

const small = pyramidPart({ recordsMin: 1, bucketPoints: 4, blockBuckets: 4 })
const parts = PARTS.map((part) => (part.key === small.key ? small : part))

function newDirectory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'rz-large-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  return dir
}

function open(entries: readonly Entry[]): Ledger {
  const ledger = ledgerWith(newDirectory(), entries)
  onTestFinished(() => ledger.close())
  return ledger
}

/** Every row that another Parquet reader finds in a folder. */
async function tableOf(ledger: Ledger, name: string): Promise<string[]> {
  const folder = join(dirname(ledger.path), name)
  const files = readdirSync(folder).map((file) => Uint8Array.from(readFileSync(join(folder, file))).buffer)
  const rows = (await Promise.all(files.map((file) => parquetReadObjects({ file })))).flat()
  const cellsOf = (row: object): string[] =>
    Object.entries(row).flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`))
  return rows.map((row) => cellsOf(row).sort().join()).sort()
}

/** Adds a part that collects the plain ranges of each pass. */
function watching(ranges: unknown[]): Part<unknown>[] {
  const begin: Part<number>['begin'] = ({ state, plain }) => ({
    finish: () => ranges.push(...[...state.inside().metrics.families].flatMap((one) => plain.rangesOf(one))),
  })
  return [...parts, { key: { name: 'watcher', version: 1 }, begin }]
}

function expectSameBuckets(...ledgers: [Ledger, Ledger]): void {
  const pyramids = ledgers.flatMap((ledger) => openPyramid(openDerived(ledger)) ?? [])
  for (const metric of historyOf(ledgers[0]).metrics.list) {
    const width = Math.max(...pyramids.map((one) => one.familyOf(metric)!.width))
    const [a, b] = pyramids.map((one) => widen(joined(one.stored(metric).pieces([ALL_STEPS], width)), width))
    expect(a).toEqual(b)
  }
}

function steady(ranks: number, steps: number): Entry[] {
  const [desk, launch] = [new Desk(), launchOf(ranks, 1000)]
  for (const one of launch) desk.join(one)
  for (let step = 0; step < steps; step++) {
    for (const one of launch) desk.take(one.train(step, step, () => ({ loss: step + one.origin.rank })))
    desk.decide()
    if (step === 10) desk.take(launch[1]!.train(step, step, () => ({ loss: -1 })))
  }
  return desk.drain().ledger.list
}

test('only the step that was logged twice is read back', async () => {
  const [ledger, ranges] = [open(steady(32, 20)), []]
  await indexInPasses(ledger, 10_000, { parts: watching(ranges) })
  expect(ranges).toEqual([
    [0, 9],
    [11, 19],
  ])
  expect(await tableOf(ledger, 'superseded')).toEqual([expect.stringContaining('step=10')])
  expect(readsOf(ledger)).toBe(readsOf(withoutDerived(ledger)))
})

test('plain rows and merged files change no point, row or chart', LONG, async () => {
  const ranges: unknown[] = []
  const bundles = new Set<string>()
  const joinsOf = (ledger: Ledger): Entry[] =>
    [...entriesWith(ledger, ['note:joined'])].filter((one) => one.type === 'note' && one.kind === 'joined')
  const law = fc.asyncProperty(
    runsWithCuts,
    fc.integer({ min: 15, max: 120 }),
    async ({ entries, cuts }, size) => {
      const [fast, slow] = [open([]), open([])]
      for (const [i, cut] of cuts.entries()) {
        for (const ledger of [fast, slow]) ledger.append(entries.slice(cuts[i - 1] ?? 0, cut))
        await indexInPasses(fast, size, { parts: watching(ranges), plainRanks: 1, bundleFiles: 2 })
        await indexInPasses(slow, size, { parts, plainRanks: Infinity, bundleFiles: null })
        expect(await tableOf(fast, 'superseded')).toEqual(await tableOf(slow, 'superseded'))
        expectSameBuckets(fast, slow)
      }
      expect(await tableOf(fast, 'points')).toEqual(await tableOf(slow, 'points'))
      expect(readsOf(fast)).toBe(readsOf(withoutDerived(fast)))
      expect(joinsOf(fast)).toEqual(joinsOf(withoutDerived(fast)))
      if (openDerived(fast)!.section(SEGMENTS)!.data.files.some(isBundle)) bundles.add('segments')
      if (openDerived(fast)!.section(POSITIONS)!.data.some(isBundle)) bundles.add('positions')
    },
  )
  const entries = randomRun(1)
  const examples: [[{ seed: number; entries: Entry[]; cuts: number[] }, number]] = [
    [{ seed: 1, entries, cuts: [entries.length] }, 20],
  ]
  await fc.assert(law, {
    numRuns: Number(process.env['RANKZERO_TEST_ROUNDS'] ?? rounds(24)),
    examples,
    endOnFailure: true,
  })
  expect([ranges.length > 0, bundles.size]).toEqual([true, 2])
})

test('merged segments are read without the ledger, and replayed if they are lost', async () => {
  const ledger = open(steady(2, 30))
  await indexInPasses(ledger, 10, { bundleFiles: 4 })
  const { files } = openDerived(ledger)!.section(SEGMENTS)!.data
  expect(files.map(isBundle)).toEqual([true, true, false, false])
  const expected = readsOf(withoutDerived(ledger))
  const entries = vi.spyOn(ledger, 'entries')
  expect(readsOf(ledger)).toBe(expected)
  expect(entries.mock.calls.filter(([from = 1]) => from <= 80)).toEqual([])
  rmSync(join(dirname(ledger.path), files[1]!.file))
  expect(readsOf(ledger)).toBe(expected)
})

test('a kill during a merge never shows a point twice, and the next pass repairs it', LONG, async () => {
  const before = open(randomRun(3).slice(0, 80))
  await indexInPasses(before, 20, { upTo: 60 })
  const whole = open([...before.entries()])
  await indexInPasses(whole, 80)
  const [points, reads] = [await tableOf(whole, 'points'), readsOf(withoutDerived(whole))]
  const dist = join(import.meta.dirname, '../../dist/')
  const code = `const { openLedger } = await import('${dist}ledger/index.js')
    const { indexLedger } = await import('${dist}indexer/index.js')
    await indexLedger(openLedger(process.argv[1]), { size: { entries: 20, bytes: 1e9 }, bundleFiles: 3 })`
  const preload = ['-r', join(import.meta.dirname, 'kill-at.cjs'), '--input-type=module']
  const sizes = new Set<number>()
  for (let at = 1, isKilled = true; isKilled; at += sized({ long: 3, full: 1 })) {
    const path = join(newDirectory(), 'ledger.sqlite')
    cpSync(dirname(before.path), dirname(path), { recursive: true })
    const env = { ...process.env, KILL_AT: String(at) }
    const { signal, status, stderr } = spawnSync(process.execPath, [...preload, '-e', code, path], { env })
    expect(status ?? 0, String(stderr)).toBe(0)
    isKilled = signal === 'SIGKILL'
    const ledger = openLedger(path)
    const seen = await tableOf(ledger, 'points')
    expect([new Set(seen).size, readsOf(ledger)]).toEqual([seen.length, reads])
    sizes.add(seen.length)
    await indexInPasses(ledger, 20, { bundleFiles: 3 })
    expectIndexed(ledger, 80)
    expect(await tableOf(ledger, 'points')).toEqual(points)
    expect(readdirSync(join(dirname(path), 'points'))).toHaveLength(2)
    ledger.close()
  }
  // Before, within and after the exchange of the files.
  expect(sizes.size).toBeGreaterThan(2)
})

test('an archive is written once, and a snapshot is not used without it', LONG, async () => {
  const desk = new Desk()
  for (let n = 0; n < 6; n++) {
    const launch = launchOf(ARCHIVE_SIZES.keptProcesses / 2, (desk.now += 100_000))
    deliver(
      desk,
      launch.map((one) => one.train(n, n, () => ({ n }))),
    ).drain()
  }
  const [ledger, last] = [open(desk.ledger.list), desk.state.pos]
  const dir = dirname(ledger.path)
  const archives = (): string[] => stampsOf(dir).filter((name) => name.includes('archive-'))
  await indexInPasses(ledger, last, { upTo: last - 1 })
  const written = archives()
  await indexInPasses(ledger, last)
  expect([archives(), written.length]).toEqual([written, 3])
  const restored = restoreReadState(ledger)
  expect([restored.pos, restored.books()]).toEqual([last, desk.state.books()])
  rmSync(join(dir, written[0]!.split(' ')[0]!))
  expect(restoreReadState(ledger).pos).toBe(0)
  await indexInPasses(ledger, last)
  expectIndexed(ledger, last)
})

test('the step index stays bounded, and still finds every step', () => {
  const index = new SavedSteps()
  const last = 5 * STEP_INDEX_SPANS_MAX
  for (let pos = 1; pos <= last; pos++) {
    index.logged(null!, pos, { payloads: [], groups: [{ layout: 1, count: 1, steps: [pos] }] } as never)
    index['records'] = STEP_INDEX_RECORDS
  }
  expect(index['spans'].byteLength).toBeLessThan(1_500_000)
  for (let step = 1; step <= last; step += 97) {
    const spans = index.spansOf(step)
    expect(spans.map((one) => one.first <= step && step <= one.last && one.last - one.first <= 20)).toEqual([
      true,
    ])
  }
})

test('the metrics of a version are the same from a joined span of the step index', async () => {
  const ledger = open(steady(2, 30))
  await indexInPasses(ledger, 10, { bundleFiles: 4 })
  const state = restoreReadState(ledger)
  const save = { name: 'model', version: 1, at: 2 ** 50, missing: [] }
  const read = (): unknown[] => [3, 10, 29].map((step) => new StepMetrics(ledger, state, step).of(save))
  const expected = read()
  expect(expected[0]).toEqual({ loss: 3.5 })
  state.savedSteps.spansOf = () => [{ first: -1e6, last: state.pos }]
  expect(read()).toEqual(expected)
})
