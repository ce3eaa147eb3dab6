/** Runs all jobs of a trial in the same minutes, so that they share the machine's noise. */
import { setTimeout as sleep } from 'node:timers/promises'
import { runJob } from './job.js'

/** A tracker's client takes seconds of CPU to start, and wandb gives up if dozens start at once. */
const START_S_PER_RANK = 2

/**
 * The jobs start one after another. Earlier ones warm up longer, so that the windows coincide.
 * @param {{ jobs: Record<string, object> }} trial
 * @param {object[]} peers as in peers.js
 * @returns {Map<string, Promise<Record<string, object>>>} by peer, the results of `runJob` by job
 */
export function startConcurrently(trial, peers) {
  const startS = (peer, { world }) => (['venv', 'aim'].includes(peer.needs) ? world : 1) * START_S_PER_RANK
  const plans = Object.entries(trial.jobs)
  const totalS = peers
    .flatMap((peer) => plans.map(([, plan]) => startS(peer, plan)))
    .reduce((a, b) => a + b, 0)
  let nextS = 0
  async function start(peer, plan) {
    const delayS = nextS
    nextS += startS(peer, plan)
    await sleep(1000 * delayS)
    return runJob(peer, { ...plan, warmupS: plan.warmupS + totalS - delayS })
  }
  async function startAll(peer) {
    const jobs = plans.map(async ([name, plan]) => [name, await start(peer, plan)])
    // One that fails must not leave the others running beside the next trial.
    await Promise.allSettled(jobs)
    return Object.fromEntries(await Promise.all(jobs))
  }
  return new Map(peers.map((peer) => [peer.name, startAll(peer)]))
}
