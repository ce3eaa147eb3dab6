// How fast a finished run is read, beside pandas that reads the same rows from CSV and from Parquet: 1 M
// points of 4 ranks, 250,000 rows of 100 metrics. Each is a program of its own, from start to end, and they
// take turns; what Python needs to import pandas is told apart.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { median } from '../figures.js'
import { BENCH_PYTHON, benchPath, CLI, LIB_PYTHON, remove, report, runWorkers } from '../kit.js'

const [NPROC, METRICS, STEPS, ROUNDS] = [4, 100, 2500, 5]
/** Of a run ten times as long, to measure what a row costs beyond the start of two programs. */
const LONG_STEPS = 10 * STEPS
const METRIC = 'group_0/metric_0'
const runOf = async (steps) =>
  (await runWorkers({ nproc: NPROC, args: ['--metrics', METRICS, '--steps', steps] })).dir
const dir = await runOf(STEPS)
const long = await runOf(LONG_STEPS)
const files = mkdtempSync(join(tmpdir(), 'rz-bench-read-'))
const [csv, parquet] = ['csv', 'parquet'].map((format) => join(files, `rows.${format}`))

function timed(command, ...args) {
  const begun = performance.now()
  const env = { ...process.env, PYTHONPATH: LIB_PYTHON }
  const { status, stderr } = spawnSync(command, args, { env, stdio: ['ignore', 'ignore', 'pipe'] })
  if (status !== 0) throw new Error(`${args.join(' ')} ended with ${status}: ${String(stderr)}`)
  return performance.now() - begun
}

const exported = (path) => () =>
  timed(process.execPath, CLI, 'export', dir, '--format', path.split('.').at(-1), '--out', path)
const python = existsSync(BENCH_PYTHON) ? BENCH_PYTHON : 'python3'
const read = (...args) => () => timed(python, benchPath('trials/read.py'), ...args)

const TRIALS = {
  'one metric': () => timed(process.execPath, CLI, 'columns', dir, '--what', 'rows', '--metric', METRIC),
  'export, CSV': exported(csv), 'export, Parquet': exported(parquet),
  'status to Python': read('status', long), 'rows to Python': read('rows', long),
  'pandas, nothing': read('pandas'),
  'one metric to pandas': read('rankzero', dir, METRIC), '… from CSV': read('csv', csv, METRIC),
  '… from Parquet': read('parquet', parquet, METRIC),
  'all rows to pandas': read('rankzero', dir), 'all from CSV': read('csv', csv),
  'all from Parquet': read('parquet', parquet),
}
const times = Object.fromEntries(Object.keys(TRIALS).map((name) => [name, []]))
for (let round = 0; round < ROUNDS; round++) {
  for (const [name, trial] of Object.entries(TRIALS)) times[name].push(trial())
}
remove(files)
const ms = Object.fromEntries(Object.entries(times).map(([name, all]) => [name, median(all)]))
const rowsMs = ms['rows to Python'] - ms['status to Python']
report({ ...ms, 'rows to Python': METRICS * LONG_STEPS / (rowsMs / 1000) })
