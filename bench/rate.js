/** The trials of CPU at high logging rates. "High logging rates" in details.md has the method. */
import { availableParallelism } from 'node:os'
import { RANKS, ranksText } from './steady.js'

export const RATES = [1, 10, 100, 1000]
const PEERS = ['rankzero', 'wandb', 'comet', 'jsonl']
/** The default is the interval of wandb's system metrics. */
const SECONDS = Number(process.env.BENCH_RATE_SECONDS ?? 15)
const WARM_UP_S = Math.min(5, SECONDS)

const sumOf = ({ trainers }, key) => trainers.reduce((sum, trainer) => sum + trainer[key], 0)
const stepsOf = (job) => sumOf(job, 'steps')
const exitCpuOf = ({ tree, index }) => tree.cpuS - tree.barrierCpuS[2] + (index?.cpuS ?? 0)

/**
 * What a long job takes at `rate`, in % of a core, and the steps per second that it achieves. CPU is counted
 * per step and multiplied by the requested rate, so a peer gains nothing by falling behind.
 * @param {Record<number, object>} jobs results of runJob for each of RATES
 * @param {number} rate
 * @param {number} cores
 */
export function costAt(jobs, rate, cores = availableParallelism()) {
  const [job, slowest, faster] = [rate, RATES[0], Math.max(rate, RATES[1])].map((each) => jobs[each])
  const [, before, after] = job.tree.barrierCpuS
  const percentOf = (cpu, steps) => (100 * cpu * rate * job.trainers.length) / steps
  const logging = percentOf(after - before, sumOf(job, 'windowSteps'))
  // The fixed cost of an exit cancels out. What grows with the steps was deferred.
  const growth = Math.max(0, exitCpuOf(faster) - exitCpuOf(slowest))
  const deferred = percentOf(growth, stepsOf(faster) - stepsOf(slowest))
  // Each pass starts a new indexer. The slowest job's exit includes one such start.
  const passes = percentOf((job.index?.passes ?? 0) * exitCpuOf(slowest), stepsOf(job))
  const total = logging + deferred + passes
  const called = sumOf(job, 'windowSteps') / sumOf(job, 'windowS')
  // A queue can accept steps faster than the cores can process them.
  return { total, logging, achieved: Math.min(called, (rate * 100 * cores) / total) }
}

const measuresAt = (rate) =>
  [
    ['CPU', 'total', '% of a core', 'lower'],
    ['CPU while logging', 'logging', '% of a core', 'lower'],
    ['achieved', 'achieved', 'steps/s', 'higher'],
  ].map(([name, key, unit, better]) => [
    `${name} at ${rate}`,
    { unit, better, of: (jobs) => costAt(jobs, rate)[key] },
  ])

const JOB = { steps: 0, seconds: SECONDS, warmupS: WARM_UP_S, settleMs: 0, limitS: 300 + 4 * SECONDS }

export const RATE_TRIALS = RANKS.map((world) => ({
  name: `rate-${world}`,
  title: `CPU of all processes by steps per second, with indexing, ${ranksText(world)} × 10 metrics`,
  peers: PEERS,
  jobs: Object.fromEntries(RATES.map((rate) => [rate, { ...JOB, world, rate }])),
  fixed: ['ranks', 'rate'],
  // The slower jobs are the baseline. Their own CPU is mostly warm-up, so `steady` measures those rates.
  measures: Object.fromEntries(RATES.slice(2).flatMap(measuresAt)),
}))
