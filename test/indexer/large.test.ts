/** The shortcuts for large and long runs must give what a replay of the ledger gives. */
import { rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { isBundle } from '../../lib/derived/bundles.ts'
import { openDerived } from '../../lib/derived/index.ts'
import { SEGMENTS } from '../../lib/derived/segment-schema.ts'
import type { Entry } from '../../lib/ledger/index.ts'
import * as exclusions from '../../lib/query/exclusions.ts'
import { restoreReadState } from '../../lib/query/restore.ts'
import { VersionValues } from '../../lib/query/versions/version-values.ts'
import { STEP_INDEX_RECORDS, STEP_INDEX_SPANS_MAX } from '../../lib/state/limits.ts'
import { SavedSteps } from '../../lib/state/metadata/saved-steps.ts'
import { Desk } from '../state/desk.ts'
import { launchOf } from '../state/resume-desk.ts'
import { readsOf } from './checks.ts'
import { indexInPasses, withoutDerived } from './indexed.ts'
import { open, tableOf, watching } from './large-kit.ts'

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
  const reads = vi.spyOn(exclusions, 'exclusionsIn')
  await indexInPasses(ledger, 10_000, { parts: watching(ranges) })
  expect(new Set(reads.mock.calls.map(([, , , steps]) => steps.join()))).toEqual(
    new Set(['10,10', '20,Infinity']),
  )
  expect(ranges).toEqual([
    [0, 9],
    [11, 19],
  ])
  expect(await tableOf(ledger, 'superseded')).toEqual([expect.stringContaining('step=10')])
  expect(readsOf(ledger)).toBe(readsOf(withoutDerived(ledger)))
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
  const read = (): unknown[] =>
    [3, 10, 29].map((step) => new VersionValues(ledger, state).of(save, step).metrics)
  const expected = read()
  expect(expected[0]).toEqual({ loss: 3.5 })
  state.savedSteps.spansOf = () => [{ first: -1e6, last: state.pos }]
  expect(read()).toEqual(expected)
})
