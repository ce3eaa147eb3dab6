/** Copying a parent's history, over ledgers as runs leave them. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { copyHistory } from '../../lib/fork/index.ts'
import { FORK_CHUNK_RECORDS } from '../../lib/fork/limits.ts'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'
import { audit } from '../../lib/query/audit.ts'
import { objectsOf } from '../../lib/query/core-table.ts'
import { histogramsOf } from '../../lib/query/counts.ts'
import { rowTables } from '../../lib/query/tables.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { Desk, MemoryLedger } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { LONG } from '../setup/tier.ts'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-fork-'))
})
afterEach(() => {
  rmSync(dir, { recursive: true })
})

let instances = 0
const sender = (rank: number, more: Partial<Origin> = {}): Sender =>
  new Sender(originOf(`${++instances}`.padStart(32, '0'), rank, { worldSize: 1, ...more }))

function writeParent(...launches: Sender[][]): MemoryLedger {
  const desk = new Desk()
  for (const launch of launches) {
    for (const one of launch) desk.join(one)
    for (const one of launch) desk.take(one).end(one)
    desk.drain()
  }
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  ledger.append(desk.ledger.list)
  ledger.close()
  return desk.ledger
}

async function fork(step: number, desk = new Desk()): Promise<Desk> {
  const commit = async (drafts: readonly EntryDraft[]): Promise<void> => desk.commit(drafts)
  const target = { run: 'fork', dir, state: desk.state, clock: () => desk.now, commit }
  await copyHistory(target, { from: dir, step })
  return desk
}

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

it('continues a copy that was interrupted after any entry', LONG, async () => {
  const ranks = [0, 1].map((rank) => sender(rank, { worldSize: 2 }))
  const steps = FORK_CHUNK_RECORDS / 2 + 10
  for (let step = 0; step < steps; step++) for (const one of ranks) one.log({ loss: step }, step)
  writeParent(ranks)
  const { ledger: whole } = await fork(steps)
  const shapeOf = (ledger: Ledger): unknown[] => {
    const {
      problems,
      backends: [local],
    } = audit(ledger)
    return [problems, local!.delivered, local!.superseded, local!.pending]
  }
  expect(whole.list.filter(({ type }) => type === 'batch')).toHaveLength(4)
  for (let kept = 1; kept < whole.list.length; kept++) {
    const part = new MemoryLedger()
    part.append(whole.list.slice(0, kept))
    const { state } = await fork(steps, new Desk(part))
    expect([state.fork?.state, ...shapeOf(part)], `${kept} entries`).toEqual([
      'complete',
      [],
      2 * steps,
      0,
      0,
    ])
  }
})

it('records a parent that cannot be read', async () => {
  const { state } = await fork(1)
  expect(state.fork).toMatchObject({ state: 'failed', error: expect.stringContaining('no ledger') })
})
