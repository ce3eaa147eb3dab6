/** The steps of calls without a step, where a process and its children log for one rank. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MATCH_DOUBT_MS } from '../../lib/aggregator/limits.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import { rounds } from '../setup/tier.ts'
import { Cluster, type Worker } from './cluster.ts'

const childOf = (cluster: Cluster, { origin, instance }: Worker): Worker =>
  cluster.add(origin.rank, { worldSize: origin.worldSize, shared: true, parent: instance })

/** A parent, and two children. */
function family(): [Cluster, Worker[]] {
  const cluster = new Cluster(1)
  const parent = cluster.workers[0]!
  return [cluster, [parent, childOf(cluster, parent), childOf(cluster, parent)]]
}

/** A call is `process:names@step`. With `=` for `@`, the script has passed the step. */
function play(cluster: Cluster, workers: readonly Worker[], calls: string): void {
  for (const [, who, names, how, step] of calls.matchAll(/(\d):(\w+)([@=])(\d+)/g)) {
    const values = Object.fromEntries(Array.from(names!, (name) => [name, 1]))
    const placement = how === '=' ? 'named' : 'counted'
    cluster.send(workers[Number(who)]!.call({ values, step: Number(step), placement }))
  }
}

test.each<[string, string, number[][]]>([
  ['children in turn', '1:a@0 1:a@1 2:a@0 2:a@1', [[], [0, 1], [2, 3]]],
  ['children at once', '1:a@0 2:a@0 1:a@1 2:a@1', [[], [0, 2], [1, 3]]],
  ['a parent before and after its child', '0:a@0 1:a@0 0:a@1', [[0, 2], [1], []]],
  ['names that one process logs', '0:a@7 1:b@0 2:c@0 1:b@1 0:a@2', [[7, 2], [0, 1], [0]]],
  ['steps that the script passes', '0:a=3 1:a=3 2:a@0 0:a=4', [[3, 4], [3], [4]]],
  ['a name that has moved with a shared one', '0:a@0 1:ab@0 1:b@1', [[0], [1, 2], []]],
  ['a step that a process counts twice', '0:a@0 1:a@0 1:a@0', [[0], [1, 1], []]],
])('%s', (_, calls, steps) => {
  const [cluster, workers] = family()
  play(cluster, workers, calls)
  cluster.finish()
  expect(workers.map((worker) => cluster.stepsOf(worker))).toEqual(steps)
})

test('the k-th values of the children of each rank share a step, and ranks follow a moved call', () => {
  const cluster = new Cluster(2)
  const parents = [...cluster.workers]
  const workers = [...parents, ...[0, 0, 1, 1].map((rank) => childOf(cluster, parents[rank]!))]
  play(cluster, workers, '0:a@0 1:a@0 4:b@0 2:b@0 3:b@0 5:b@0 2:a@0 0:a@1 1:a@1')
  cluster.wait(MATCH_DOUBT_MS).finish()
  expect(workers.map((worker) => cluster.stepsOf(worker))).toEqual([[0, 2], [0, 2], [0, 1], [1], [0], [1]])
})

test('a file moves with the call that it is attached to', () => {
  const [cluster, workers] = family()
  play(cluster, workers, '1:a@0 2:a@0')
  workers[2]!.say(Kind.asset, { name: 'plot', step: 0, call: markOf(Placement.attached) })
  expect(cluster.finish().bodiesOf(workers[2]!)).toMatchObject([{ name: 'plot', step: 1 }])
})

test('no value replaces another, however they arrive and whenever the aggregator is killed', async () => {
  const event = fc.record({
    who: fc.nat(2),
    names: fc.subarray(['a', 'b', 'c'], { minLength: 1 }),
    next: fc.constantFrom('hold', 'send', 'send', 'commit', 'restart'),
  })
  const property = fc.property(fc.array(event, { maxLength: 30, size: 'max' }), (events) => {
    const [cluster, workers] = family()
    const logged = workers.map((): string[][] => [])
    for (const { who, names, next } of events) {
      const values = Object.fromEntries(names.map((name) => [name, 1]))
      const worker = workers[who]!.call({ values, step: logged[who]!.push(names) - 1 })
      if (next !== 'hold') cluster.send(worker)
      if (next === 'commit') cluster.wait(100)
      if (next === 'restart') cluster.restart()
    }
    cluster.finish()
    const cells = workers.flatMap((worker, who) =>
      cluster.stepsOf(worker).flatMap((step, i) => logged[who]![i]!.map((name) => `${name}@${step}`)),
    )
    expect(new Set(cells).size).toBe(events.flatMap(({ names }) => names).length)
  })
  await fc.assert(property, { seed: 1, numRuns: rounds(100) })
})

test.for([1, 2])('a companion joins the launch of rank 0 of %i, and moves none of its calls', (worldSize) => {
  const cluster = new Cluster(0)
  const first = cluster.add(0, { worldSize })
  const second = cluster.add(1, { worldSize: 2, shared: true, companion: true, parent: first.instance })
  for (const step of [0, 1, 2]) {
    cluster.send(second.log({ loss: 3 }, step))
    cluster.send(first.call({ values: { loss: 1 }, step })).wait(100)
  }
  const stored = [...rows(cluster.finish().decide(true).ledger)]
  expect(stored.map(({ step, value, count }) => [step, value, count])).toEqual(
    [0, 1, 2].map((step) => [step, 2, 2]),
  )
})
