/** The time of reading through `wandb.Api()`, compared with rankzero's own reader. */
import { benchPath, RANKZERO } from '../kit.js'
import { PYTHON, Workspace } from '../long/workspace.js'
import { directoryOf } from './runs.js'

const RUNS = { runs: 200, names: 50 }
const STEPS = [10_000, 100_000]
const [LIST_LIMIT, HISTORY_LIMIT] = [1.5, 2]

const trainer = (steps) => `
import rankzero
run = rankzero.init(project="bench")
for step in range(${steps}):
    run.log({"metric-%d" % i: i / (step + 3) for i in range(10)}, step=step)`

async function ratio(space, dir, what, count) {
  const command = ['env', `RANKZERO_DIR=${dir}`, PYTHON, benchPath('growth/reading.py'), what, String(count)]
  return Number((await space.measure(command)).output.trim().split('\n').at(-1))
}

export const guard = () =>
  Workspace.use(async (space) => {
    const now = await ratio(space, (await directoryOf(space, RUNS)).dir, 'runs', RUNS.runs)
    const rows = [
      { name: `configs and summaries of ${RUNS.runs} runs: Api / runs()`, bound: LIST_LIMIT, now },
    ]
    for (const steps of STEPS) {
      const dir = space.newDirectory()
      await space.measure([
        ...RANKZERO,
        'run',
        '--nproc',
        '1',
        '--dir',
        dir,
        '--',
        PYTHON,
        '-c',
        trainer(steps),
      ])
      const name = `${steps.toLocaleString('en')} steps: scan_history() / rows()`
      rows.push({ name, bound: HISTORY_LIMIT, now: await ratio(space, dir, 'history', steps) })
    }
    return rows
  })
