/** Single features beside the tools that they replace, at two sizes. The work is in features/cases.py. */
import { BENCH_PYTHON, benchPath, ISOLATED, RANKZERO } from '../kit.js'
import { lower } from '../long/definitions.js'
import { PYTHON, Workspace } from '../long/workspace.js'
import { directoryOf } from './runs.js'

/** Ten times the input may take this many times as long. */
const GROWTH_LIMIT = 12
/** Other load only adds time, so a growth over the limit is measured again. */
const GUARD_ROUNDS_MAX = 3
const METRICS = 10

/** `target`: the most that the larger size may take, as a multiple of the peer's time. */
const CASES = {
  'MLflow runs in a row': { name: 'mlflow_runs', sizes: [3, 30], target: 1 },
  'the same under rankzero run': { name: 'mlflow_runs', sizes: [3, 30], target: 1, isWrapped: true },
  'wandb runs in a row': { name: 'wandb_runs', sizes: [1, 10], target: 1 },
  'MLflow download': { name: 'mlflow_download', sizes: [30, 300], target: 0.5 },
  audio: { name: 'audio', sizes: [3, 30], target: 3.5 },
  define_metric: { name: 'define_metric', sizes: [30, 300], target: 0.5 },
  'small files': { name: 'small_files', sizes: [100, 1000], target: 2 },
  'small images': { name: 'small_images', sizes: [50, 500], target: 2 },
  table: { name: 'table', sizes: [5000, 50_000], target: 2.5 },
  'Api().runs()': { name: 'api_runs', sizes: [20, 200], target: 5, prepare: storedRuns },
  'rows().to_pandas()': { name: 'rows', sizes: [100_000, 1_000_000], target: 2.5, prepare: longRun },
  definitions: { name: 'definitions', sizes: [1000, 10_000] },
}

const SETTINGS = [
  'OMP_NUM_THREADS=1',
  'WANDB_MODE=offline',
  'WANDB_SILENT=true',
  'WANDB_ERROR_REPORTING=false',
  'MLFLOW_DISABLE_TELEMETRY=true',
  'MLFLOW_ALLOW_FILE_STORE=true',
  'MLFLOW_ENABLE_ARTIFACTS_PROGRESS_BAR=false',
]

const sizeName = (title, size) => `${title}, ${size.toLocaleString('en')}`

export const TRIAL = {
  name: 'growth-features',
  title: 'single features beside the tools that they replace, at two sizes',
  needs: 'venv',
  measures: Object.fromEntries(
    Object.entries(CASES).flatMap(([title, { sizes, target }]) => [
      ...sizes.map((size, at) =>
        target ? [sizeName(title, size), lower('×', at > 0 && target)] : [sizeName(title, size), lower('s')],
      ),
      [`${title}, growth`, lower('×', GROWTH_LIMIT)],
    ]),
  ),
}

async function storedRuns(space, runs) {
  return (await directoryOf(space, { runs, names: 50 })).dir
}

async function longRun(space, rows) {
  const dir = space.newDirectory()
  const trainer = `
import random, rankzero
run = rankzero.init()
for step in range(${rows / METRICS}):
    run.log({"metric-%d" % i: random.random() for i in range(${METRICS})}, step=step)`
  await space.measure([...RANKZERO, 'run', '--dir', dir, '--', PYTHON, '-c', trainer])
  await space.measure([...RANKZERO, 'sync', '--dir', dir])
  return dir
}

async function secondsOf(space, { name, isWrapped }, side, size, dir = space.newDirectory()) {
  const wrapper = isWrapped && side === 'rankzero' ? [...RANKZERO, 'run', '--'] : []
  const script = [BENCH_PYTHON, benchPath('features/cases.py'), name, side, String(size)]
  // The cases and their peers write to the working directory.
  const folder = space.newDirectory()
  const command = [
    ...ISOLATED,
    'env',
    '-C',
    folder,
    ...SETTINGS,
    `RANKZERO_DIR=${dir}`,
    ...wrapper,
    ...script,
  ]
  return Number(/seconds (\S+)/.exec((await space.measure(command)).output)[1])
}

/** @param only Titles of cases; all by default. */
export const measure = (only = process.argv.slice(3)) =>
  Workspace.use(async (space) => {
    const measures = {}
    for (const [title, one] of Object.entries(CASES)) {
      if (only.length > 0 && !only.includes(title)) continue
      const own = []
      for (const size of one.sizes) {
        const dir = await one.prepare?.(space, size)
        own.push(await secondsOf(space, one, 'rankzero', size, dir))
        const peer = one.target ? await secondsOf(space, one, 'peer', size, dir) : 1
        measures[sizeName(title, size)] = own.at(-1) / peer
      }
      measures[`${title}, growth`] = own[1] / own[0]
    }
    return measures
  })

export const guard = () =>
  Workspace.use(async (space) => {
    const rows = []
    for (const [title, one] of Object.entries(CASES)) {
      const dirs = []
      for (const size of one.sizes) dirs.push(await one.prepare?.(space, size))
      let now = Infinity
      for (let round = 0; round < GUARD_ROUNDS_MAX && now > GROWTH_LIMIT; round++) {
        const time = (at) => secondsOf(space, one, 'rankzero', one.sizes[at], dirs[at])
        now = Math.min(now, (await time(1)) / (await time(0)))
      }
      rows.push({ name: `${sizeName(title, one.sizes[1])} / a tenth of that`, bound: GROWTH_LIMIT, now })
    }
    return rows
  })
