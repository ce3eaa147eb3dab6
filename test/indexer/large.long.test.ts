/** Merged files and archives, over random runs and kills. */
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isBundle } from '../../lib/derived/bundles.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { entriesWith, POSITIONS } from '../../lib/derived/positions.ts'
import { SEGMENTS } from '../../lib/derived/segment-schema.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { widen } from '../../lib/query/charts/core-buckets.ts'
import { joined, openPyramid } from '../../lib/query/charts/pyramid.ts'
import { ALL_STEPS } from '../../lib/query/core-ranges.ts'
import { historyOf } from '../../lib/query/history.ts'
import { restoreReadState } from '../../lib/query/restore.ts'
import { ARCHIVE_SIZES } from '../../lib/state/limits.ts'
import { randomRun, runsWithCuts } from '../derived/random-run.ts'
import { rounds, sized } from '../setup/tier.ts'
import { Desk } from '../state/desk.ts'
import { deliver, launchOf } from '../state/resume-desk.ts'
import { expectIndexed, readsOf, stampsOf } from './checks.ts'
import { indexInPasses, withoutDerived } from './indexed.ts'
import { newDirectory, open, parts, tableOf, watching } from './large-kit.ts'

function expectSameBuckets(...ledgers: [Ledger, Ledger]): void {
  const pyramids = ledgers.flatMap((ledger) => openPyramid(openDerived(ledger)) ?? [])
  for (const metric of historyOf(ledgers[0]).metrics.list) {
    const width = Math.max(...pyramids.map((one) => one.familyOf(metric)!.width))
    const [a, b] = pyramids.map((one) => widen(joined(one.stored(metric).pieces([ALL_STEPS], width)), width))
    expect(a).toEqual(b)
  }
}

test('plain rows and merged files change no point, row or chart', async () => {
  const ranges: unknown[] = []
  const bundles = new Set<string>()
  const joinsOf = (ledger: Ledger): Entry[] =>
    [...entriesWith(ledger, ['note:joined'])].filter((one) => one.type === 'note' && one.kind === 'joined')
  const law = fc.property(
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

test('a kill during a merge never shows a point twice, and the next pass repairs it', async () => {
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

test('an archive is written once, and a snapshot is not used without it', async () => {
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
