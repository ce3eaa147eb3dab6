/** Growth with the number of metric names: runs with equal points under few and under many names. */
import { readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { benchPath, RANKZERO, readStatus } from '../kit.js'
import { lower } from '../long/definitions.js'
import { firstChart, pointsOf, readRows } from '../long/operations.js'
import { checkClose, checkRows, lossAt, METRIC } from '../long/values.js'
import { PYTHON, Workspace } from '../long/workspace.js'

const TRAINER = benchPath('growth/names.py')
const FULL = { ranks: 8, names: [1000, 50_000], points: 20_000_000 }
const REDUCED = { ranks: 2, names: [1000, 20_000], points: 5_000_000 }
const GROWTH_LIMIT = 2
/** log() is timed in a single process that pauses between calls, as training does. */
const TIMED = { ranks: 1, metrics: FULL.names[1], steps: 21, pauseS: 0.2 }
const WANDB_STEPS = 5
/** Other load only adds CPU time, so the least of the rounds counts. Only a failure takes them all. */
const [ROUNDS_MIN, ROUNDS_MAX] = [2, 6]

const WRITING = 'logging and sync'
const READINGS = { filter, 'one metric': readRows, 'first chart': firstChart }

const cpuName = (name, names) => `${name}, CPU with ${names.toLocaleString('en')} names`

export const TRIAL = {
  name: 'growth-names',
  title: '20 million points of 8 ranks under 1,000 and 50,000 metric names, and log() beside wandb offline',
  needs: 'venv',
  measures: {
    'log()': lower('ms'),
    'log(), relative': lower('× wandb', 0.01),
    'log() of wandb offline': lower('ms'),
    ...Object.fromEntries(
      [WRITING, ...Object.keys(READINGS)].flatMap((name) => [
        ...FULL.names.map((names) => [cpuName(name, names), lower('CPU-s')]),
        [`${name}, growth`, lower('×', name !== 'first chart' && GROWTH_LIMIT)],
      ]),
    ),
    [`${WRITING}, memory`]: lower('MB'),
  },
}

function trainerArguments(space, tracker, { ranks, metrics, steps, pauseS = 0 }) {
  const path = join(space.newDirectory(), 'losses.json')
  const lossesOf = (rank) => Array.from({ length: steps }, (_, step) => lossAt(ranks, rank, step))
  writeFileSync(path, JSON.stringify(Array.from({ length: ranks }, (_, rank) => lossesOf(rank))))
  return [TRAINER, tracker, String(metrics), path, String(pauseS)]
}

const logMsIn = ({ output }) => Number(/log_ms (\S+)/.exec(output)[1])

async function loggedRun(space, shape) {
  const parent = space.newDirectory()
  const trainer = [PYTHON, ...trainerArguments(space, 'rankzero', shape)]
  const options = ['--nproc', String(shape.ranks), '--dir', parent]
  const logging = await space.measure([...RANKZERO, 'run', ...options, '--', ...trainer])
  const id = readdirSync(parent).find((name) => readStatus(join(parent, name)) !== null)
  return { run: { ...shape, id, dir: join(parent, id) }, logging }
}

/** Logs and syncs a run, and checks what it has stored. */
async function writtenRun(space, shape) {
  const { run, logging } = await loggedRun(space, shape)
  const sync = await space.measure([...RANKZERO, 'sync', '--dir', dirname(run.dir), run.id])
  checkClose('the number of points', readStatus(run.dir).books.admitted, pointsOf(run))
  const { output } = await space.measure([PYTHON, benchPath('long/read.py'), 'rankzero', run.dir, 'probe'])
  checkRows(run, JSON.parse(output.trim().split('\n').at(-1)))
  return { run, cpu: logging.cpu + sync.cpu, memory: Math.max(logging.memory, sync.memory) }
}

/** Filters by the metric that was logged last, for which a wide run's status.json has no room. */
async function filter(space, run) {
  const last = Array.from({ length: run.ranks }, (_, rank) => lossAt(run.ranks, rank, run.steps - 1))
  const mean = last.reduce((sum, loss) => sum + loss) / run.ranks
  const condition = `${METRIC}>${mean - 1e-6} ${METRIC}<${mean + 1e-6}`
  const command = [...RANKZERO, 'runs', '--dir', dirname(run.dir), '--filter', condition]
  const cost = await space.measure(command)
  if (!cost.output.includes(run.id)) throw new Error(`"${condition}" does not match the run: ${cost.output}`)
  return cost
}

/** The least CPU of each of two measurements, which are repeated while their ratio is over the limit. */
async function leastOf(measurePair, roundsMin, roundsMax) {
  let least = [Infinity, Infinity]
  for (let round = 1; round <= roundsMax; round++) {
    least = (await measurePair()).map(({ cpu }, i) => Math.min(least[i], cpu))
    if (round >= roundsMin && least[1] <= GROWTH_LIMIT * least[0]) break
  }
  return least
}

/** Returns the CPU seconds of each operation for both numbers of names, and the memory of the wide run. */
async function costsOf(space, { ranks, names, points }, writingRoundsMax) {
  const [few, many] = names.map((metrics) => ({ ranks, metrics, steps: points / ranks / metrics }))
  let written
  const write = async () => (written = [await writtenRun(space, few), await writtenRun(space, many)])
  const cpu = { [WRITING]: await leastOf(write, 1, writingRoundsMax) }
  for (const [name, read] of Object.entries(READINGS)) {
    const pair = async () => [await read(space, written[0].run), await read(space, written[1].run)]
    cpu[name] = await leastOf(pair, ROUNDS_MIN, ROUNDS_MAX)
  }
  return { cpu, memory: written[1].memory }
}

async function wandbLogMs(space) {
  const trainer = trainerArguments(space, 'wandb', { ...TIMED, steps: WANDB_STEPS })
  return logMsIn(await space.measureWandb(trainer))
}

export const measure = () =>
  Workspace.use(async (space) => {
    const measures = {
      'log()': logMsIn((await loggedRun(space, TIMED)).logging),
      'log() of wandb offline': await wandbLogMs(space),
    }
    measures['log(), relative'] = measures['log()'] / measures['log() of wandb offline']
    const { cpu, memory } = await costsOf(space, FULL, 1)
    for (const [name, pair] of Object.entries(cpu)) {
      for (const [i, names] of FULL.names.entries()) measures[cpuName(name, names)] = pair[i]
      measures[`${name}, growth`] = pair[1] / pair[0]
    }
    return { ...measures, [`${WRITING}, memory`]: memory }
  })

export const guard = () =>
  Workspace.use(async (space) => {
    const { cpu } = await costsOf(space, REDUCED, 3)
    return Object.entries(cpu).map(([name, [few, many]]) => ({
      name: `${cpuName(name, REDUCED.names[1])} / CPU with 1,000`,
      bound: GROWTH_LIMIT,
      now: many / few,
    }))
  })
