/** Calls that the aggregator found no row for: counted and listed, and without any effect on rows. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { histogramsOf } from '../../lib/query/counts.ts'
import { audit, points, rows } from '../../lib/query/tables/export-rows.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { unmatchedText } from '../../lib/record/row-warnings.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { EAGER, replayed, shown } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, finalRows, launchOf, newDesk, type Trainer } from '../state/resume-desk.ts'

const mark = markOf(Placement.unmatched, 3)

/** Rank 1's unmatched calls are at a step that it has, at one that it has passed, and at one far ahead. */
function job(hasUnmatched: boolean, startedAt = 1000): Trainer[] {
  const ranks = launchOf(2, startedAt)
  for (const one of ranks) {
    one.say(Kind.define, { metric: 'tokens', merge: 'sum' })
    one.train(0, 39, (step) => ({ loss: step, tokens: 1 }))
  }
  if (hasUnmatched) {
    for (const step of [39, 2, 900]) ranks[1]!.log({ loss: -step, tokens: 50 }, step, { mark })
    ranks[1]!.log({ reward: NaN }, 7, { mark, weight: 2 })
  }
  return ranks.map((one) => one.train(40, 79, (step) => ({ loss: step, tokens: 1 })))
}

const LISTED = [
  ['loss', 2, -2],
  ['loss', 39, -39],
  ['loss', 900, -900],
  ['reward', 7, 'NaN'],
  ['tokens', 2, 50],
  ['tokens', 39, 50],
  ['tokens', 900, 50],
]

const unmatchedIn = (...args: Parameters<typeof points>): unknown[] =>
  [...points(...args)].flatMap(({ rejected, metric, step, value }) =>
    rejected === 'unmatched' ? [[metric, step, value]] : [],
  )

it('change no row and no other point, and are counted once', () => {
  const [desk, plain] = [deliver(newDesk(), job(true)), deliver(newDesk(), job(false))]
  expect(finalRows(desk)).toEqual(finalRows(plain))
  const others = ({ ledger }: Desk, merged: boolean): unknown[] =>
    [...points(ledger, { merged })].flatMap((one) => (one.rejected ? [] : { ...one, instance: '' }))
  for (const merged of [false, true]) {
    expect(others(desk, merged)).toEqual(others(plain, merged))
    expect(unmatchedIn(desk.ledger, { merged })).toEqual(LISTED)
  }
  expect([...points(desk.ledger)].filter(({ superseded }) => superseded)).toEqual([])
  expect(desk.state.roster.list.flatMap(({ turns }) => turns)).toEqual([])
  expect(desk.state.loggedNonfinite()).toMatchObject([{ metric: 'reward', step: 7, ranks: [1] }])
  expect(shown(plain.state).books).not.toHaveProperty('unmatched')

  const repeated = desk.ledger.list.findLast(({ type }) => type === 'batch')!
  desk.commit([repeated])
  expect(unmatchedIn(desk.ledger)).toEqual(LISTED)
  expect(shown(desk.state).books).toMatchObject({ admitted: 327, merged: 320, rejected: 7, unmatched: 7 })
  expect(audit(desk.ledger)).toMatchObject({
    problems: [],
    ranks: [{ admitted: 160 }, { admitted: 167, unmatched: 7 }],
    backends: [{ rejected: 7 }, { name: 'mlflow', rejected: 7 }],
  })
})

it('stay counted and listed when their launch is rewound and archived', () => {
  const desk = deliver(newDesk(), job(true))
  for (let launch = 0; launch < 3; launch++) {
    desk.now += 60_000
    const ranks = launchOf(2, desk.now).map((one) => one.resume(20).train(20, 22, () => ({ loss: 1 })))
    deliver(desk, ranks).drain()
  }
  const state = replayed(desk.ledger.list, EAGER, [desk.ledger.list.length - 1])
  expect(shown(state)).toMatchObject({ omitted: {}, books: { rejected: 7, unmatched: 7 } })
  expect(unmatchedIn(desk.ledger)).toEqual(LISTED)
})

it('are read from an indexed run in any portions, and only from the entries that have some', async () => {
  const [desk, ranks] = [newDesk(), job(true)]
  for (const one of ranks) desk.join(one)
  for (let last = 1; last <= ranks[1]!.seq; last++)
    for (const one of ranks) desk.take(one, Math.min(last, one.seq))
  for (const one of ranks) desk.end(one)
  const dir = mkdtempSync(join(tmpdir(), 'rz-unmatched-'))
  const ledger = ledgerWith(dir, desk.drain().ledger.list)
  onTestFinished(() => {
    ledger.close()
    rmSync(dir, { recursive: true })
  })
  await indexInPasses(ledger, 100)
  const all = [...points(withoutDerived(ledger))]
  expect([...points(ledger, { bytesMax: 3000, tableRows: 7 })]).toEqual(all)
  expect([...rows(ledger)]).toEqual([...rows(desk.ledger)])
  expect(unmatchedIn(ledger, { steps: [3, 39], metric: 'loss' })).toEqual([['loss', 39, -39]])
  expect(unmatchedIn(ledger, { samples: 81, bytesMax: 3000 })).toEqual(LISTED)

  const entries = ledger.entries.bind(ledger)
  let read = 0
  vi.spyOn(ledger, 'entries').mockImplementation(function* (...args) {
    for (const entry of entries(...args)) {
      read++
      yield entry
    }
  })
  expect(unmatchedIn(ledger)).toEqual(LISTED)
  expect(read).toBeLessThan(desk.ledger.list.length / 10)
})

it('keep their histograms and confusion matrices out of the merged ones', () => {
  const ranks = launchOf(2, 1000)
  const histogram = histogramOf([1, 2, 3])
  ranks[0]!.say(Kind.counts, { name: 'weights', step: 0, histogram })
  for (const step of [0, 5]) ranks[1]!.say(Kind.counts, { name: 'weights', step, histogram, call: mark })
  for (const part of [0, 1]) {
    const confusion = { labels: ['a'], cells: [], part: [part, 2] }
    ranks[1]!.say(Kind.counts, { name: 'classes', step: 0, confusion, call: mark })
  }
  const desk = deliver(newDesk(), ranks)
  expect([...histogramsOf(desk.ledger)]).toMatchObject([{ step: 0, ranks: [0] }])
  expect(shown(desk.state)).toMatchObject({ counts: [{ name: 'weights', step: 0 }], unmatchedCounts: 3 })
})

it('have a line in the status, which says where the points are', () => {
  expect(unmatchedText(0, 0, 'R')).toBeNull()
  expect(unmatchedText(7, 0, 'R')).toMatch(/^7 points in no row, .* rankzero export --points R$/)
  expect(unmatchedText(0, 1, 'R')).toMatch(
    /^1 histogram or confusion matrix in no row, .* a step= that all ranks share$/,
  )
})
