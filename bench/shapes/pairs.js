/**
 * node bench/shapes/pairs.js [--rounds N] [NAME...]: what a way of logging costs beside the plain way.
 *
 * The ratio is of the least costs of the rounds, in which both take turns. Other load only adds CPU time.
 */
import { parseArgs } from 'node:util'
import { format } from '../figures.js'
import { Workspace } from '../long/workspace.js'
import { tableOf } from '../report.js'
import { PLAIN } from './draw.js'
import { Run, trainerOf } from './operations.js'

const PAIRS = {
  classes: { steps: 3000, both: { ranks: 2 }, odd: { variety: 'classes' }, target: 1.5 },
  memory: { steps: 3000, both: { ranks: 2 }, odd: { variety: 'classes' }, measure: 'memory' },
  stepless: { steps: 3000, both: { ranks: 2, stride: 0 }, odd: { variety: 'classes' }, target: 1.5 },
  'new-name': {
    steps: 3000,
    both: { width: 1, variety: 'new name' },
    plain: { tracker: 'wandb' },
    target: 1,
  },
  calls: { steps: 1000, both: { width: 199 }, odd: { calls: 200 }, target: 1.5 },
  rate: { steps: 50_000, both: { ranks: 2 }, odd: { define: { rate: true } }, target: 1.2 },
  // Few enough for the ring. Once that is full, calls write to files, whatever their form.
  nested: { steps: 5000, both: {}, odd: { isNested: true }, measure: 'caller', target: 5 },
}
const UNITS = { cpu: 'CPU s', memory: 'MB', caller: 's in log()' }

async function costOf(space, job, steps) {
  if (job.tracker === 'wandb') return space.measureWandb(trainerOf(job, 0, steps))
  const run = new Run(space, job, steps)
  return { ...(await run.log()), caller: run.callerSeconds }
}

const options = { rounds: { type: 'string', default: '3' } }
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const rows = []
for (const name of positionals.length > 0 ? positionals : Object.keys(PAIRS)) {
  const { steps, both, odd, plain, measure = 'cpu', target = null } = PAIRS[name]
  const least = [Infinity, Infinity]
  await Workspace.use(async (space) => {
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const [at, own] of [odd, plain].entries()) {
        const cost = await costOf(space, { ...PLAIN, ...both, ...own }, steps)
        least[at] = Math.min(least[at], cost[measure])
      }
    }
  })
  rows.push([name, UNITS[measure], ...[...least, least[0] / least[1], target].map(format)])
}
console.log(tableOf(['pair', 'unit', 'cost', 'beside', 'ratio', 'target'], rows))
