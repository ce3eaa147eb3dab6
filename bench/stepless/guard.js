/**
 * The time of log() without a step in a job with two ranks, against another checkout.
 *
 * Both checkouts run the trainers of this one, so the other commit need not have this trial.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { benchPath } from '../kit.js'
import { PYTHON, Workspace } from '../long/workspace.js'

const BOUND = 1.3
const ROUNDS = 3

const python = (api, native) => (checkout) => [
  'env',
  `PYTHONPATH=${join(checkout, 'lib/python')}`,
  `RANKZERO_NATIVE=${native}`,
  PYTHON,
  benchPath('stepless/trainer.py'),
  api,
]

const TRAINERS = {
  Python: python('own', 1),
  'Python without the C writer': python('own', 0),
  'wandb drop-in': python('wandb', 1),
  Node: (checkout) => [
    process.execPath,
    benchPath('stepless/trainer.js'),
    pathToFileURL(join(checkout, 'dist/index.js')).href,
  ],
}

async function nanoseconds(space, checkout, trainer) {
  const launcher = [process.execPath, join(checkout, 'dist/cli/main.js'), 'run', '--nproc', '2']
  const command = [...launcher, '--dir', space.newDirectory(), '--', ...trainer(checkout)]
  return Number(/nanoseconds: (\S+)/.exec((await space.measure(command)).output)[1])
}

/**
 * @param {string} baseline the folder of a built checkout
 * @param {number} rounds The fastest counts, because other work on the machine only adds time.
 */
export const guard = (baseline, rounds = ROUNDS) =>
  Workspace.use(async (space) => {
    const rows = []
    for (const [client, trainer] of Object.entries(TRAINERS)) {
      let [before, after] = [Infinity, Infinity]
      for (let round = 0; round < rounds; round++) {
        before = Math.min(before, await nanoseconds(space, baseline, trainer))
        after = Math.min(after, await nanoseconds(space, benchPath('..'), trainer))
      }
      rows.push({ name: `${client}: ${after} ns / ${before} ns`, bound: BOUND, now: after / before })
    }
    return rows
  })
