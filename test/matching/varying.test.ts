/** Calls without a step that have other names each time, and on each rank. */
import { describe, expect, test } from 'vitest'
import { CALL_KINDS_MAX, VARYING_SETS } from '../../lib/state/limits.ts'
import { Random } from '../sim/random.ts'
import { VARIETIES } from '../state/varying-names.ts'
import { Cluster } from './cluster.ts'

/** Rank 0 alone logs an evaluation now and then, which takes a step of its own. */
function played(variety: string, batches: number, hasClock: boolean): { cluster: Cluster; steps: number[] } {
  const [cluster, random, steps] = [new Cluster(2), new Random(3, 0), [] as number[]]
  for (const [rank, worker] of cluster.workers.entries()) {
    for (let batch = 0, step = 0; batch < batches; batch++) {
      const tick = hasClock ? batch + 1 : 0
      const values = Object.fromEntries(
        VARIETIES[variety]!(random, batch).map((name) => [name, random.next()]),
      )
      if (rank === 0) steps.push(step)
      worker.call({ values, step: step++, tick })
      if (rank === 0 && batch % 100 === 99) worker.call({ values: { val: batch }, step: step++, tick })
    }
  }
  while (cluster.workers.some(({ sent, seq }) => sent < seq))
    for (const worker of cluster.workers) cluster.send(worker, 200).wait(10)
  return { cluster, steps }
}

describe.for([true, false])('with a clock: %s', (hasClock) => {
  test.for(Object.keys(VARIETIES))('%s: every batch has one row, and few kinds are kept', (variety) => {
    const { cluster, steps } = played(variety, variety === 'classes' ? 2 * CALL_KINDS_MAX : 300, hasClock)
    for (const { kinds } of cluster.state.calls.logs.values())
      expect(kinds.length).toBeLessThanOrEqual(3 * VARYING_SETS)
    expect(cluster.finish().stepsOf(cluster.workers[1]!)).toEqual(steps)
  })
})

test('calls that share only a label stay apart, however many they are', () => {
  const cluster = new Cluster(2)
  for (let task = 0; task < 100; task++)
    cluster.workers[0]!.call({ values: { epoch: 0, [`task/${task}`]: task }, step: task })
  for (const [rank, worker] of cluster.workers.entries()) {
    for (let batch = 0; batch < 5; batch++)
      worker.call({ values: { epoch: 0, loss: batch }, step: batch + (rank === 0 ? 100 : 0) })
    cluster.send(worker, worker.seq)
  }
  expect(cluster.finish().stepsOf(cluster.workers[1]!)).toEqual([100, 101, 102, 103, 104])
})
