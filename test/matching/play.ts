import { Random } from '../sim/random.ts'
import { Cluster } from './cluster.ts'
import type { Call } from './jobs.ts'

export interface Play {
  seed: number
  hasClock: boolean
  /** The share of frames after which the aggregator is killed. */
  kills?: number
}

/** Sends the calls in batches of random sizes, with the ranks in a random order. */
export function play(ranks: Call[][], { seed, hasClock, kills = 0 }: Play): Cluster {
  const random = new Random(seed, 2)
  const cluster = new Cluster(ranks.length)
  for (const [rank, calls] of ranks.entries())
    for (const call of calls) cluster.workers[rank]!.call(hasClock ? call : { ...call, tick: 0 })
  for (let live = cluster.workers; live.length > 0; live = live.filter((one) => one.departure === null)) {
    const worker = random.pick(live)
    if (worker.sent === worker.seq) cluster.end(worker)
    else cluster.send(worker, random.between(1, 12))
    if (random.chance(0.3)) cluster.wait(100)
    if (random.chance(kills)) cluster.restart()
  }
  return cluster.finish()
}
