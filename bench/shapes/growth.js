/**
 * node bench/shapes/growth.js FIRST_SEED COUNT [--least RATIO]: finds jobs that cost more than their points.
 *
 * Each seed gives a job, which runs at two sizes through logging, a resume, an export and a chart. The costs
 * of an empty job with its ranks and restarts are subtracted. It exits with 1 if a job grows too fast.
 */
import { parseArgs } from 'node:util'
import { Workspace } from '../long/workspace.js'
import { describeJob, drawJob, PLAIN } from './draw.js'
import { Run, totalOf } from './operations.js'

const OPERATIONS = ['log', 'resume', 'export', 'chart']
const [FACTOR, GROWTH_MAX] = [10, 12]
/** Points of the first try at the smaller size. */
const FIRST_POINTS = 20_000
/** Memory that a heap may gain by chance (MB), and that counts as the least of the smaller job. */
const MEMORY_NOISE = 20

const costsOf = (job, steps) =>
  Workspace.use(async (space) => {
    const [run, parts] = [new Run(space, job, steps), []]
    for (const operation of OPERATIONS) parts.push(await run[operation]())
    return { ...totalOf(parts), parts, steps, points: run.points }
  })

/** The job at a size at which it takes `least` times the CPU of the empty one, or more. */
async function smallerOf(job, empty, least) {
  for (let steps = Math.ceil(FIRST_POINTS / job.ranks / (job.width + 1)); ;) {
    const costs = await costsOf(job, steps)
    if (costs.cpu >= least * empty.cpu) return costs
    const missing = ((least - 1) * empty.cpu) / Math.max(costs.cpu - empty.cpu, empty.cpu / 20)
    steps = Math.ceil(1.25 * steps * missing)
  }
}

const empties = new Map()

function emptyOf({ ranks, restarts }) {
  const measure = () => costsOf({ ...PLAIN, ranks, restarts }, restarts + 1)
  return empties.getOrInsertComputed(`${ranks} ${restarts}`, measure)
}

async function judge(job, least) {
  const empty = await emptyOf(job)
  const small = await smallerOf(job, empty, least)
  const large = await costsOf(job, FACTOR * small.steps)
  const cpu = (large.cpu - empty.cpu) / (small.cpu - empty.cpu)
  const memory = (large.memory - empty.memory) / Math.max(MEMORY_NOISE, small.memory - empty.memory)
  const each = (read) => [empty, small, large].map(read).join('/')
  const seconds = OPERATIONS.map((name, at) => `${name} ${each(({ parts }) => parts[at].cpu.toFixed(1))}`)
  const growth = `CPU × ${cpu.toFixed(1)}, memory × ${memory.toFixed(1)}`
  const sizes = `${large.steps} steps, ${large.points} points, ${each((one) => one.memory.toFixed(0))} MB`
  return { isGood: Math.max(cpu, memory) <= GROWTH_MAX, text: `${growth}; ${sizes}; ${seconds.join(', ')} s` }
}

const options = { least: { type: 'string', default: '2' } }
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const [first = 0, count = 20] = positionals.map(Number)
let bad = 0
for (let seed = first; seed < first + count; seed++) {
  const job = drawJob(seed)
  const failed = (error) => ({ isGood: false, text: error.message })
  const { isGood, text } = await judge(job, Number(values.least)).catch(failed)
  console.log(`${isGood ? 'ok ' : 'BAD'} ${seed}: ${describeJob(job)}\n    ${text}`)
  bad += Number(!isGood)
}
console.log(
  `${bad} of ${count} jobs failed, or took over ${GROWTH_MAX} times as much for ${FACTOR} times the points`,
)
process.exitCode = Number(bad > 0)
