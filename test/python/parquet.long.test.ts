/** What `rankzero export --format parquet` writes, read by polars, and by pandas with pyarrow. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { writeRun } from '../query/a-run.ts'
import { CLI } from '../scenario/harness.ts'
import { CLIENT, VENV_PYTHON } from './kit.ts'

let dir: string

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-parquet-'))
  writeRun(dir, '20260101-000000.000-aaaaaa')
})
afterAll(() => rmSync(dir, { recursive: true }))

test.each(['rows', 'points'])('%s are the data frame that rankzero.read() gives', (what) => {
  const options = ['--format', 'parquet', '--out', 'it.parquet', ...what === 'points' ? ['--points'] : []]
  const run = (program: string, ...args: string[]): string => {
    const env = { ...process.env, RANKZERO_DIR: dir, RANKZERO_CLI: CLI, PYTHONPATH: CLIENT }
    const { status, stdout, stderr } = spawnSync(program, args, { cwd: dir, env, encoding: 'utf8' })
    expect([status, stderr]).toEqual([0, ''])
    return stdout
  }
  run(process.execPath, CLI, 'export', ...options)
  run(process.execPath, CLI, 'sync')
  expect(run(VENV_PYTHON, '-c', `
import pandas, pathlib, polars, rankzero, warnings
warnings.filterwarnings("ignore", ".*fastparquet")
table = rankzero.read().${what}()
read = polars.read_parquet("it.parquet")
assert read.equals(table.to_polars()), read
frame = pandas.read_parquet("it.parquet")
for name in ("metric", "step", "value"):
    pandas.testing.assert_series_equal(frame[name], table.to_pandas()[name])
other = pandas.read_parquet("it.parquet", engine="fastparquet")
cells = lambda column: [None if pandas.isna(cell) else cell for cell in column]
for name in frame:
    assert cells(other[name]) == cells(frame[name]), (other[name], frame[name])
for folder, names in ("rows", ["step", "time", "count"]), ("points", ["step", "time", "seq"]):
    for file in pathlib.Path(rankzero.read().dir, folder).glob("*.parquet"):
        ours, theirs = (pandas.read_parquet(file, engine, names) for engine in ("pyarrow", "fastparquet"))
        pandas.testing.assert_frame_equal(ours, theirs)
        break
    else:
        raise AssertionError("no files in " + folder)
print(len(read))`)).toBe(`${what === 'rows' ? 6 : 9}\n`)
})
