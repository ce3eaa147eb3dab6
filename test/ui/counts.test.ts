/** Histograms and confusion matrices of a run as the page gets them: few, small, and only what is new. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { BINS_SHOWN_MAX, CLASSES_SHOWN_MAX, COUNTS_STEPS_MAX } from '../../lib/ui/limits.ts'
import type { Confusion } from '../../lib/record/confusion.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import {
  KeptSteps,
  shownConfusion,
  shownHistogram,
  thinned,
  type ShownHistogram,
} from '../../lib/ui/model/core-counts.ts'
import { RunCounts } from '../../lib/ui/server/counts.ts'
import { RunFollower } from '../../lib/ui/server/run-follower.ts'
import type { CountsAnswer } from '../../lib/ui/types.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

const root = mkdtempSync(join(tmpdir(), 'rz-counts-'))
afterAll(() => {
  rmSync(root, { recursive: true })
})

describe('what is shown', () => {
  it('is the same steps whenever somebody looked, the newest of them', async () => {
    const steps = fc.uniqueArray(fc.nat(5000), { minLength: 1, maxLength: 300 })
    await fc.assert(
      fc.property(steps, fc.integer({ min: 2, max: 40 }), fc.nat(20), (all, most, often) => {
        const ascending = all.sort((a, b) => a - b)
        const kept = new KeptSteps(most)
        for (const [at, step] of ascending.entries()) {
          kept.touch(step, at + 1)
          if (at % (often + 1) === 0) kept.thin()
        }
        kept.thin()
        const once = thinned(ascending, most)
        expect([kept.steps(), kept.width]).toEqual([once.steps, once.width])
        expect([once.steps[0], once.steps.at(-1)]).toEqual([ascending[0], ascending.at(-1)])
        expect(once.steps.length).toBeLessThanOrEqual(most)
      }),
    )
  })

  it('of a histogram has all its values, in bins that fit', async () => {
    const values = fc.array(fc.double({ noNaN: true, noDefaultInfinity: true, min: -1e9, max: 1e9 }))
    await fc.assert(
      fc.property(values, (all) => {
        const shown = shownHistogram({ step: 0, ranks: 1, ...histogramOf(all) })
        expect(shown.counts.length).toBeLessThanOrEqual(BINS_SHOWN_MAX)
        for (const [at, count] of shown.counts.entries()) {
          const [from, to] = [(shown.first + at) * 2 ** shown.e, (shown.first + at + 1) * 2 ** shown.e]
          expect(all.filter((one) => one >= from && one < to)).toHaveLength(count)
        }
      }),
    )
  })

  it('of a matrix of many classes has those that are confused most, and rows that are whole', () => {
    const size = 3 * CLASSES_SHOWN_MAX
    const cells = Array.from({ length: size }, (_, at) => [at, at, 5]).flat()
    const odd: Confusion = { labels: cells.slice(0, size).map((_, at) => `c${at}`), cells }
    odd.cells.push(60, 2, 30, 60, 1, 4)
    const { labels, matrix, others, right } = shownConfusion(7, 2, odd)
    expect([labels.length, matrix.length, others, right]).toEqual(
      [CLASSES_SHOWN_MAX, CLASSES_SHOWN_MAX + 1, size - CLASSES_SHOWN_MAX, 5 * size])
    expect(labels).toEqual(expect.arrayContaining(['c1', 'c2', 'c60']))
    const row = matrix[labels.indexOf('c60')]!
    const total = row.reduce((sum, each) => sum + each)
    expect([row[labels.indexOf('c2')], row[labels.indexOf('c1')], total]).toEqual([30, 4, 39])
    expect(matrix.at(-1)!.at(-1)).toBe(5 * others)
  })
})

describe('the counts of a run that goes on', () => {
  const dir = join(root, 'run')
  mkdirSync(dir)
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  const desk = new Desk()
  const ranks = [0, 1].map((rank) => new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 2 })))
  for (const rank of ranks) desk.join(rank)
  let written = 0
  /** What the ranks have logged since. */
  const commit = (): void => {
    for (const rank of ranks) desk.take(rank)
    ledger.append(desk.ledger.list.slice(written))
    written = desk.ledger.list.length
  }
  const say = (rank: number, step: number, ...values: number[]): void => {
    ranks[rank]!.say(Kind.counts, { name: 'w', step, histogram: histogramOf(values) })
  }
  const counts = new RunCounts()
  let follower: RunFollower
  const ask = async (since: number, type: 'histogram' | 'confusion' = 'histogram'): Promise<CountsAnswer> => {
    await follower.catchUp(counts)
    return counts.answer({ type, name: 'w', since }, false)
  }
  afterAll(() => {
    follower.close()
    ledger.close()
  })

  it('are merged over ranks, and only what has changed is sent again', async () => {
    say(0, 10, 1, 2)
    say(0, 20, 3)
    commit()
    follower = new RunFollower(dir)
    const first = await ask(0)
    const told = ({ changed }: CountsAnswer): unknown[] =>
      (changed as ShownHistogram[]).map((one) => [one.step, one.ranks, one.min, one.max])
    expect([first.steps, told(first)]).toEqual([[10, 20], [[10, 1, 1, 2], [20, 1, 3, 3]]])
    expect(told(await ask(first.now))).toEqual([])
    say(1, 20, 9)
    commit()
    const second = await ask(first.now)
    expect([second.steps, told(second)]).toEqual([[10, 20], [[20, 2, 3, 9]]])
    expect((await ask(0, 'confusion')).steps).toEqual([])
  })

  it('stay few, however long it goes on', async () => {
    const { now } = await ask(0)
    for (let step = 30; step <= 30_000; step += 10) say(step % 20 === 0 ? 0 : 1, step, step)
    commit()
    const { steps, width, changed } = await ask(now)
    expect(steps.length).toBeLessThanOrEqual(COUNTS_STEPS_MAX.histogram)
    expect(steps.length).toBeGreaterThan(COUNTS_STEPS_MAX.histogram / 3)
    expect([steps[0], steps.at(-1), width]).toEqual([10, 30_000, 256])
    expect(changed.map(({ step }) => step)).toEqual(steps.slice(1))
  })
})
