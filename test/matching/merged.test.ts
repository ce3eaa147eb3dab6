/** Calls without a step whose metrics have `merge`, and an epoch's call that repeats the batch's names. */
import { describe, expect, test } from 'vitest'
import { MATCH_START_MS } from '../../lib/aggregator/limits.ts'
import { unmatchedNotice } from '../../lib/aggregator/status/row-checks.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { Random } from '../sim/random.ts'
import { Cluster, type Worker } from './cluster.ts'
import { callsOf, FURTHER_JOBS, KNOWN_JOBS, type Call } from './jobs.ts'

const JOBS = { ...KNOWN_JOBS, ...FURTHER_JOBS }
const SUM = { metric: 'reward', reduce: 'sum', merge: 'sum' }

/** The rank that defines the sum starts last. */
function played(ranks: Call[][], hasClock: boolean, definer: number | null): Cluster {
  const [cluster, random] = [new Cluster(0), new Random(1, 0)]
  for (const [rank, calls] of ranks.entries()) {
    const worker = cluster.add(rank, { worldSize: ranks.length, mergeRules: 2 })
    if (rank === definer) worker.say(Kind.define, SUM)
    for (const call of calls) worker.call(hasClock ? call : { ...call, tick: 0 })
  }
  for (const [rank, worker] of cluster.workers.entries()) if (rank !== definer) cluster.send(worker, 40)
  cluster.wait(3000)
  while (cluster.workers.some(({ sent, seq }) => sent < seq))
    cluster.send(random.pick(cluster.workers), random.between(1, 12)).wait(20)
  return cluster.finish().decide(true)
}

const sumOf = (values: readonly unknown[]): number =>
  values.reduce<number>((sum, one) => sum + Number(one), 0)

describe.for([true, false])('with a clock: %s', (hasClock) => {
  const names = [
    'RL, many episodes per update',
    'RL, up to three episodes per update',
    'RL, rewards with the epoch',
  ]

  test.for(names.flatMap((name) => [0, 2].map((definer) => ({ name, definer }))))(
    'the rows of $name have every reward if rank $definer defines their sum',
    ({ name, definer }) => {
      for (const numbering of ['rankzero', 'wandb'] as const) {
        const ranks = callsOf(JOBS[name]!, numbering)
        const stored = [...rows(played(ranks, hasClock, definer).ledger)]
        expect(sumOf(stored.filter(({ metric }) => metric === 'reward').map(({ value }) => value))).toBe(
          sumOf(ranks.flat().map(({ values }) => values['reward'] ?? 0)),
        )
      }
    },
  )
})

test('with a clock, each reward is in a row of its own update', () => {
  const ranks = callsOf(JOBS['RL, many episodes per update']!, 'wandb')
  const cluster = played(ranks, true, 0)
  const batchAt = new Map(ranks[0]!.map(({ step, batch }) => [step, batch]))
  for (const [rank, worker] of cluster.workers.entries())
    expect(cluster.stepsOf(worker).map((step) => batchAt.get(step!))).toEqual(
      ranks[rank]!.map((one) => one.batch),
    )
})

test('the end of a job names the points that remain unmatched', () => {
  const cluster = played(callsOf(JOBS['RL, many episodes per update']!, 'wandb'), true, null)
  const unmatched = cluster.workers.flatMap((one) => cluster.stepsOf(one)).filter((step) => step === null)
  const part = unmatchedNotice(cluster.state, 'R')
  part.statusWritten?.({ endedAt: null } as RunStatus)
  expect(part.notices).toEqual([])
  part.statusWritten?.({ endedAt: 1 } as RunStatus)
  expect(part.notices?.[0]?.line).toMatch(new RegExp(`^${unmatched.length} points in no row.* step= `))
})

describe.for([true, false])('a longer call of rank 0 is a call of its own: %s', (isExtra) => {
  /** Ranks that keep pace for minutes, without a clock. Returns the steps of their batches. */
  function batchSteps(validationMs: number, restartsAt: number) {
    const cluster = new Cluster(2)
    const batches: number[][] = [[], []]
    const log = (worker: Worker, names: string[]) => {
      const step = worker.records.filter(({ kind }) => kind === Kind.values).length
      const values = Object.fromEntries(names.map((name) => [name, step]))
      cluster.send(worker.log(values, step, { time: Date.now(), mark: markOf(Placement.counted) }))
      return step
    }
    const [first, second] = cluster.workers as [Worker, Worker]
    for (let batch = 1; batch <= 60; batch++) {
      const isLast = batch % 10 === 0
      cluster.wait(MATCH_START_MS / 12)
      batches[1]!.push(log(second, ['loss']))
      if (isExtra || !isLast) batches[0]!.push(log(first, ['loss']))
      if (isLast) cluster.wait(validationMs)
      const longer = isLast ? log(first, ['loss', 'val_loss']) : null
      if (longer !== null && !isExtra) batches[0]!.push(longer)
      if (batch === restartsAt) cluster.wait(1000).restart()
    }
    cluster.finish()
    return cluster.workers.map((one, rank) => batches[rank]!.map((call) => cluster.stepsOf(one)[call]))
  }

  test.for([
    [0, 0],
    [MATCH_START_MS / 12, 0],
    [20_000, 0],
    [20_000, 35],
  ] as const)('after a validation of %i ms, with a restart at batch %i', ([ms, restartsAt]) => {
    const [first, second] = batchSteps(ms, restartsAt)
    expect(second).toEqual(first)
  })
})
