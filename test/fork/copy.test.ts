/** Copying a parent's history, over ledgers as runs leave them. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { copyHistory } from '../../lib/fork/index.ts'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'
import { audit } from '../../lib/query/status/audit.ts'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { histogramsOf } from '../../lib/query/counts.ts'
import { rowTables } from '../../lib/query/tables/tables.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { rewindViews } from '../../lib/state/membership/launch-views.ts'
import type { Desk } from '../state/desk.ts'
import { Job } from '../state/history-model.ts'
import { deliver, finalRows, newDesk } from '../state/resume-desk.ts'
import { dir, fork, registerHooks, sender, writeParent } from './copy-kit.ts'

registerHooks()

const rowsOf = (ledger: Ledger, metric?: string): Record<string, unknown>[] =>
  [...rowTables(ledger, { metric })]
    .flatMap((table) => [...objectsOf(table)])
    .map(({ amended: _, ...row }) => row)
const stepsOf = (ledger: Ledger, metric: string): unknown[] => rowsOf(ledger, metric).map(({ step }) => step)

it('copies the rows as the parent shows them, with launches, rewinds, roles and definitions', async () => {
  const first = [0, 1].map((rank) => sender(rank, { worldSize: 2 }))
  first[0]!.say(Kind.define, { metric: 'loss', reduce: 'sum' })
  for (let step = 0; step < 10; step++) {
    for (const one of first) one.log({ loss: step + one.origin.rank }, step)
    first[0]!.say(Kind.counts, { name: 'w', step, histogram: histogramOf([step]) })
  }
  const second = sender(0, { startedAt: 1e6 }).say(Kind.resume, { step: 3 })
  for (const step of [4, 6, 7, 8]) second.log({ loss: -step }, step)
  const evaluation = sender(0, { jobRole: 'eval', startedAt: 2e6, meeting: 'e'.repeat(32) })
  evaluation.log({ loss: 0.5 }, 2).log({ loss: 0.25 }, 8)
  const parent = writeParent(first, [second], [evaluation])

  const { ledger, state } = await fork(7)
  expect(stepsOf(ledger, 'loss')).toEqual([0, 1, 2, 3, 4, 6, 2])
  expect(rowsOf(ledger)).toEqual(rowsOf(parent).filter(({ step }) => Number(step) < 7))
  expect([...histogramsOf(ledger)].map(({ step }) => step)).toEqual([0, 1, 2, 3])
  expect([state.members(), state.worldSize(), audit(ledger).problems]).toEqual([[], 0, []])
})

it('copies what merge= made of several values in one step', async () => {
  const ranks = [0, 1].map((rank) => sender(rank, { worldSize: 2 }))
  for (const [rank, one] of ranks.entries()) {
    one.say(Kind.define, { metric: 'loss', merge: 'mean' })
    for (let step = 0; step < 4; step++) {
      if (step === 2) one.say(Kind.define, { metric: 'tokens', merge: 'sum' })
      for (const value of [1, 2, 6 + rank]) {
        one.log({ loss: value, tokens: value, lr: value }, step, { weight: value })
      }
    }
  }
  const parent = writeParent(ranks)
  expect(rowsOf((await fork(3)).ledger)).toEqual(rowsOf(parent).filter(({ step }) => Number(step) < 3))
})

it('cuts epochs and tokens at the moment of the fork step', async () => {
  const one = sender(0)
  for (let step = 0; step < 100; step++) {
    one.log({ loss: step }, step).log({ speed: 1 }, 1000 * (step + 1))
    if (step % 10 === 9) one.log({ accuracy: step }, (step - 9) / 10)
  }
  writeParent([one])
  const { ledger } = await fork(30)
  expect(stepsOf(ledger, 'accuracy')).toEqual([0, 1, 2])
  expect([stepsOf(ledger, 'loss').at(-1), stepsOf(ledger, 'speed').at(-1)]).toEqual([29, 30_000])
})

describe('a job with several axes', () => {
  let forks = 0
  /** Forks the run of `parent` in a directory of its own. */
  async function forkOf(parent: Desk, step: number, at?: string): Promise<Desk> {
    const from = join(dir, `${++forks}`)
    mkdirSync(from)
    const ledger = openLedger(join(from, 'ledger.sqlite'))
    ledger.append(parent.drain().ledger.list)
    ledger.close()
    const desk = newDesk()
    const commit = async (drafts: readonly EntryDraft[]): Promise<void> => desk.commit(drafts)
    const target = { run: `fork-${forks}`, dir, state: desk.state, clock: () => desk.now, commit }
    await copyHistory(target, { from, step, ...(at && { at }) })
    return desk
  }

  it('does not take a state from beyond the fork for its own', async () => {
    const job = new Job(1).train(20)
    const later = job.train(9).save()
    const desk = await forkOf(deliver(newDesk(), job.ranks), 20)
    const before = finalRows(desk)
    expect(finalRows(deliver(desk, new Job(1).load(later, () => later.states[0]).ranks))).toEqual(before)
    expect(rewindViews(desk.state.timeline).rewinds).toBeUndefined()
  })

  it('warns about a step beyond the end', async () => {
    const parent = deliver(newDesk(), new Job(1).train(20).ranks)
    const warningsAt = async (step: number): Promise<string> =>
      String((await forkOf(parent, step)).state.fork?.warnings)
    expect(await warningsAt(20)).not.toContain('ends at')
    expect(await warningsAt(30)).toContain('ends at step 19, so the fork at step 30 lacks')
  })
})

it('records a parent that cannot be read', async () => {
  const { state } = await fork(1)
  expect(state.fork).toMatchObject({ state: 'failed', error: expect.stringContaining('no ledger') })
})
