/** States of a rank whose calls without a step were stored at the steps of rank 0. */
import { expect, it } from 'vitest'
import { nextStepAt } from '../../lib/query/next-step.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { formatState, parseState } from '../../lib/record/run-state.ts'
import { Desk, finish } from '../state/desk.ts'
import { deliver, finalRows, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'

interface Case {
  name: string
  /** Steps of `loss`, with `m` if moved and `u` if unmatched. `|` is the moment of rank 1's state. */
  ranks: [string, string]
  counted: number
  pending?: number[]
  isKilled?: boolean
  kept: string
  next: number
}

const CASES: Case[] = [
  { name: 'equal counts', ranks: ['0 1 | 2', '0 1 | 2'], counted: 2, kept: '0 1', next: 2 },
  { name: 'rank 0 is ahead', ranks: ['0 1 2 | 3', '0 1 | 2'], counted: 2, kept: '0 1', next: 2 },
  {
    name: 'ahead, and killed',
    ranks: ['0 1 2 |', '0 1 |'],
    counted: 2,
    isKilled: true,
    kept: '0 1 2',
    next: 2,
  },
  { name: 'a step of histograms only', ranks: ['0 1 |', '0 1 |'], counted: 3, kept: '0 1', next: 3 },
  { name: 'moved', ranks: ['0 1 2 3 | 4', '0 2m 3m | 4m'], counted: 3, kept: '0 1 2 3', next: 4 },
  { name: 'a later evaluation', ranks: ['0 1 2 3 | 4', '0 2m | 4m'], counted: 2, kept: '0 1 2 3', next: 4 },
  { name: 'the first evaluation', ranks: ['0 1 2 | 3', '0 1 | 3m'], counted: 2, kept: '0 1 2', next: 3 },
  { name: 'an evaluation at the end', ranks: ['0 1 2 |', '0 1 |'], counted: 2, kept: '0 1 2', next: 3 },
  { name: 'a longer shard', ranks: ['0 1 | 2', '0 1u 2u 1m | 2m'], counted: 4, kept: '0 1', next: 2 },
  {
    name: 'pending calls that moved up',
    ranks: ['0 1 2 3 | 4 5', '2m | 3m 4m 5m'],
    counted: 3,
    pending: [1, 2],
    kept: '0 1 2 3 4',
    next: 5,
  },
  {
    name: 'pending calls that moved down',
    ranks: ['0 | 1 2 3 4', '0 1u 2u | 3u 1m 2m 3m 4m'],
    counted: 5,
    pending: [3, 4],
    kept: '0 1',
    next: 2,
  },
  {
    name: 'a pending call that a kill has lost',
    ranks: ['0 1 2 | 3 4', '2m |'],
    counted: 2,
    pending: [1],
    isKilled: true,
    kept: '0 1 2 3',
    next: 4,
  },
]

function log(trainer: Trainer, calls: string, since: number): void {
  trainer.time = since
  for (const call of calls.split(' ').filter(Boolean)) {
    const placement = { m: Placement.moved, u: Placement.unmatched }[call.slice(-1)] ?? Placement.counted
    trainer.log({ loss: 1 }, parseInt(call), { time: ++trainer.time, mark: markOf(placement) })
  }
}

it.for(CASES)('$name', ({ ranks, counted, pending = [], isKilled = false, kept, next }) => {
  const launch = launchOf(2, 1000)
  const logPart = (part: number, since: number): void =>
    launch.forEach((one, rank) => log(one, ranks[rank]!.split('|')[part]!, since))
  logPart(0, 2000)
  launch[1]!.time = 3000
  const text = launch[1]!.save(
    counted,
    pending.map((step) => [step, ['loss']]),
    undefined,
    1,
  )
  const saved = parseState(text)!
  logPart(1, 4000)
  const desk = newDesk()
  for (const one of launch) desk.join(one)
  for (const one of launch) desk.take(one)
  for (const one of launch)
    desk.end(one, isKilled ? { departure: { exit: null, signal: 'SIGKILL', cause: 'pidfd' } } : {})
  desk.decide()

  const { ledger, state } = new Desk(desk.ledger)
  expect(finish(nextStepAt(ledger, state, saved, 0))?.step).toBe(next)
  deliver(desk, [new Trainer(0, 1, 60_000).load(formatState(saved))])
  expect(
    finalRows(desk)
      .map(([, step]) => step)
      .join(' '),
  ).toBe(kept)
})
