/** What happens to a call without a step while the lowest rank has not made it. */
import { describe, expect, test } from 'vitest'
import * as limits from '../../lib/aggregator/limits.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import { decodeState, encodeState } from '../../lib/state/snapshot/snapshot.ts'
import { State } from '../../lib/state/index.ts'
import { BYTES_MAX, Cluster, OPTIONS, type Worker } from './cluster.ts'

const { MATCH_DOUBT_MS, MATCH_LONG_MS, MATCH_SHORT_MS, MATCH_START_MS, MATCH_UNSTORED_MS } = limits
const SOON_MS = 2 * limits.MATCH_POLL_MS

/** Logs each name at the next step, as wandb does. */
function log(worker: Worker, ...names: string[]): Worker {
  for (const name of names) worker.call({ values: { [name]: worker.logged }, step: worker.logged })
  return worker
}

/** Both ranks have logged one loss. With `hasDrifted`, rank 0 has evaluated before it. */
function started(hasDrifted: boolean): [Cluster, Worker, Worker] {
  const cluster = new Cluster(2)
  const [first, second] = cluster.workers as [Worker, Worker]
  cluster.send(log(first, ...(hasDrifted ? ['val'] : []), 'loss')).send(log(second, 'loss'))
  return [cluster.wait(MATCH_SHORT_MS + SOON_MS), first, second]
}

describe('a rank that is ahead', () => {
  test('is acknowledged, can end, and gets the steps of rank 0 minutes later', () => {
    const [cluster, first, second] = started(false)
    cluster.send(log(second, 'loss')).wait(MATCH_UNSTORED_MS + SOON_MS)
    expect(second.acked).toBe(second.seq)
    cluster.end(log(second, 'loss')).wait(SOON_MS)
    expect(second.isDone).toBe(true)
    expect(cluster.state.books()[1]).toMatchObject({ logged: 3, admitted: 1, pending: 2 })

    cluster.wait(MATCH_LONG_MS / 2).restart()
    cluster.wait(MATCH_LONG_MS / 2)
    expect(cluster.state.health(Date.now()).missing).toBe('0')
    cluster.send(log(first, 'val', 'loss', 'loss')).wait(SOON_MS)
    expect(cluster.stepsOf(second)).toEqual([0, 2, 3])
    expect(cluster.state.member(second.instance)?.ended).not.toBeNull()
  })

  test('does not hold back the calls that rank 0 has made', () => {
    const [cluster, first, second] = started(true)
    cluster.send(log(first, 'loss')).send(log(second, 'loss', 'loss'))
    expect(cluster.wait(MATCH_UNSTORED_MS + SOON_MS).stepsOf(second)).toEqual([1, 2])
    cluster.restart()
    expect(
      cluster
        .send(log(first, 'val', 'loss'))
        .finish()
        .stepsOf(second),
    ).toEqual([1, 2, 4])
  })

  test.for([
    [false, [0, 1, 2, 3]],
    [true, [1, null, null, 4]],
  ] as const)(
    'stops waiting for a silent rank 0, and merges again later (drifted: %s)',
    ([hasDrifted, steps]) => {
      const [cluster, first, second] = started(hasDrifted)
      cluster.send(log(second, 'loss')).wait(MATCH_LONG_MS - SOON_MS)
      expect(cluster.stepsOf(second)).toHaveLength(1)
      cluster.wait(2 * SOON_MS).send(log(second, 'loss'))
      expect(cluster.wait(MATCH_SHORT_MS + SOON_MS).stepsOf(second)).toHaveLength(3)
      cluster.send(log(second, 'loss')).wait(SOON_MS)
      expect(
        cluster
          .send(log(first, 'loss', 'loss', 'loss'))
          .finish()
          .stepsOf(second),
      ).toEqual(steps)
    },
  )

  test.for<[string, (cluster: Cluster, worker: Worker) => unknown]>([
    ['an artifact', (cluster, worker) => cluster.send(worker.say(Kind.artifact, { name: 'model' }))],
    ['an alert', (cluster, worker) => cluster.send(worker.say(Kind.facts, { alert: { title: 'NaN' } }))],
    ['a read', (cluster, worker) => cluster.send(worker.say(Kind.facts, { isReading: true }))],
    ['a crash', (cluster, worker) => cluster.end(worker, { exit: 1, signal: null, cause: 'end-record' })],
  ])('waits only briefly before %s', ([, act]) => {
    const [cluster, , second] = started(false)
    act(cluster.send(log(second, 'loss')), second)
    cluster.wait(MATCH_SHORT_MS + SOON_MS)
    expect(cluster.stepsOf(second)).toEqual([0, 1])
    expect(cluster.state.member(second.instance)?.acked).toBe(second.seq)
  })

  test('has ended before its successor joins', () => {
    const [cluster, , second] = started(false)
    cluster.end(log(second, 'loss')).wait(SOON_MS)
    const successor = cluster.add(1, { worldSize: 2 })
    expect(cluster.state.member(successor.instance)?.state).toBe('live')
    expect(cluster.stepsOf(second)).toEqual([0, 1])
  })

  test('is stored before the run ends without rank 0', () => {
    const [cluster, , second] = started(false)
    cluster.end(log(second, 'loss')).wait(SOON_MS)
    expect(cluster.queues.delaysEnd(Date.now())).toBe(true)
    expect(cluster.wait(SOON_MS).queues.delaysEnd(Date.now())).toBe(false)
    expect(cluster.stepsOf(second)).toEqual([0, 1])
  })

  test('stops waiting when the waiting batches reach their cap', () => {
    const [cluster, , second] = started(false)
    cluster.send(log(second, 'loss'))
    const line = 'x'.repeat(BYTES_MAX / 4)
    for (const steps of [[0], [0], [0], [0, 1]]) {
      cluster.send(second.say(Kind.text, { line })).wait(SOON_MS)
      expect(cluster.stepsOf(second)).toEqual(steps)
    }
  })
})

test.for<[string, number, (first: Worker, second: Worker) => unknown]>([
  ['nothing', MATCH_START_MS, () => {}],
  ['other names', MATCH_DOUBT_MS, (first) => log(first, 'lr')],
  [
    'nothing while the clock ticks',
    MATCH_START_MS,
    (_, second) => second.call({ values: { n: 1 }, step: 0, tick: 2 }),
  ],
  [
    'other names while the clock ticks',
    MATCH_SHORT_MS,
    (first, second) => [log(first, 'lr'), second.call({ values: { n: 1 }, step: 0, tick: 2 })],
  ],
])('if rank 0 logs %s, the first call of another rank waits %i ms, and keeps its steps', ([, ms, act]) => {
  const cluster = new Cluster(2)
  const [first, second] = cluster.workers as [Worker, Worker]
  act(first, log(second, 'loss'))
  expect(
    cluster
      .send(first)
      .send(second)
      .wait(ms - SOON_MS)
      .stepsOf(second),
  ).toEqual([])
  expect(cluster.wait(2 * SOON_MS).stepsOf(second)[0]).toBe(0)
  const own = second.logged
  expect(cluster.send(log(second, 'loss')).wait(10).stepsOf(second).at(-1)).toBe(own)
})

test('the first call of a rank is stored as soon as rank 0 makes it', () => {
  const cluster = new Cluster(2)
  const [first, second] = cluster.workers as [Worker, Worker]
  cluster.send(log(second, 'loss')).wait(1000)
  expect(cluster.send(log(first, 'loss')).wait(SOON_MS).stepsOf(second)).toEqual([0])
})

test('a rank that has finished waits for a rank 0 that starts with a long evaluation', () => {
  const cluster = new Cluster(2)
  const [first, second] = cluster.workers as [Worker, Worker]
  cluster.end(log(second, 'loss', 'loss')).wait(4 * MATCH_START_MS)
  expect(
    cluster
      .send(log(first, 'val', 'loss', 'loss'))
      .finish()
      .stepsOf(second),
  ).toEqual([1, 2])
})

test('a rank whose end waits does not keep its run open', () => {
  const cluster = new Cluster(0)
  cluster.end(log(cluster.add(1, { worldSize: 2 }), 'loss')).wait(SOON_MS)
  expect(cluster.state.roster.someoneLives()).toBe(false)
})

test('the first score of an epoch waits while rank 0 saves a checkpoint', () => {
  const [cluster, first, second] = started(true)
  cluster.send(log(second, 'acc')).wait(10 * MATCH_DOUBT_MS)
  expect(
    cluster
      .send(log(first, 'size', 'acc'))
      .finish()
      .stepsOf(second),
  ).toEqual([1, 3])
})

test('a surplus value of a metric with its own numbers takes no step of another metric', () => {
  const cluster = new Cluster(2)
  for (const [rank, worker] of cluster.workers.entries()) {
    let rewards = 0
    for (let step = 0; step < 6; step++) {
      const mark = markOf(Placement.numbered, step + 1)
      worker.log({ loss: step }, step, { mark })
      if (step === 4 || (step === 2 && rank === 1)) worker.log({ reward: step }, rewards++, { mark })
    }
  }
  expect(cluster.finish().stepsOf(cluster.workers[1]!)).toEqual([0, 1, 2, null, 3, 4, 0, 5])
})

test('a rank without a clock keeps its steps beside a rank 0 that has one', () => {
  const cluster = new Cluster(2)
  for (const [rank, worker] of cluster.workers.entries())
    for (const step of [0, 1, 2])
      worker.call({ values: { loss: step }, step, tick: rank === 0 ? step + 1 : 0 })
  expect(cluster.finish().stepsOf(cluster.workers[1]!)).toEqual([0, 1, 2])
})

test.for([
  [false, [0, 2]],
  [true, [1, null]],
] as const)('lost calls shift no row (drifted: %s)', ([hasDrifted, steps]) => {
  const [cluster, first, second] = started(hasDrifted)
  cluster.send(log(first, 'loss', 'loss'))
  second.say(Kind.lost, { points: { loss: 1 } }).call({ values: { loss: 2 }, step: 2 })
  expect(cluster.finish().stepsOf(second)).toEqual(steps)
})

test('a process that replaces another within a launch keeps its steps', () => {
  const [cluster, first, second] = started(true)
  cluster.end(second, { exit: 1, signal: null, cause: 'end-record' }).wait(SOON_MS)
  const successor = cluster.add(1, { worldSize: 2 })
  first.log({ loss: 1 }, 2, { time: Date.now() + 5000, mark: markOf(Placement.counted) })
  cluster.send(first).wait(SOON_MS)
  successor.call({ values: { loss: 1 }, step: 2 })
  expect(cluster.finish().stepsOf(successor)).toEqual([2])
})

test('histograms, files, alerts and artifacts move with their batch', () => {
  const [cluster, first, second] = started(true)
  const [counted, attached, continued] = (['counted', 'attached', 'continued'] as const).map((one) =>
    markOf(Placement[one]),
  )
  const image = { name: 'sample', type: 'image', uri: 'file:///a' }
  for (const [worker, step] of [
    [first, 2],
    [second, 1],
  ] as const) {
    worker.say(Kind.asset, {
      ...image,
      name: `of rank ${worker.origin.rank}`,
      step: step - 1,
      call: attached,
    })
    worker.say(Kind.counts, { name: 'val', step, confusion: {}, call: counted })
    worker.say(Kind.counts, { name: 'val', step, confusion: {}, call: continued })
    worker.say(Kind.asset, { ...image, step: step + 1, call: counted })
    worker.say(Kind.facts, { alert: { title: 'a', step: step + 1 }, call: attached })
    worker.say(Kind.artifact, { name: 'model', call: 0, current: step + 1, currentCall: attached })
    worker.say(Kind.asset, { ...image, step: 77 })
  }
  const stepIn = (body: Record<string, unknown>): unknown =>
    body['step'] ?? body['current'] ?? (body['alert'] as { step: number }).step
  cluster.finish()
  for (const worker of cluster.workers)
    expect(cluster.bodiesOf(worker).map(stepIn)).toEqual([1, 2, 2, 3, 3, 3, 77])
})

test('the logs of calls survive a snapshot, and are freed when the run has ended', () => {
  const cluster = new Cluster(2)
  const numbersOf = ({ calls }: State): number =>
    [...calls.logs.values()]
      .flatMap(({ kinds }) => kinds)
      .reduce((sum, { steps }) => sum + steps.runs.length, 0)
  for (const worker of cluster.workers) worker.call({ values: { loss: 0 }, step: 0 })
  for (const worker of cluster.workers) cluster.send(worker).wait(SOON_MS)
  const state = new State(OPTIONS, () => {})
  for (const entry of cluster.ledger.list) state.apply(entry)
  expect(decodeState(encodeState(state), OPTIONS).state.calls).toEqual(cluster.state.calls)
  expect(numbersOf(state)).toBeGreaterThan(0)
  cluster.finish().state.apply({ type: 'note', kind: 'session', pos: 99, at: 1, body: { state: 'ended' } })
  expect(numbersOf(cluster.state)).toBe(0)
})
