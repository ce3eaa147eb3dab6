// All rows of 8 ranks × 100 metrics × 20,000 steps as Parquet, against pyarrow writing the same table.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { CLI, PYTHONS, report, runJson } from '../kit.js'
import { syncedRun } from '../long/operations.js'
import { Workspace } from '../long/workspace.js'

const SHAPE = { ranks: 8, metrics: 100, steps: 20_000 }
/** Only the write is timed, with the table in memory. */
const PYARROW = `
import sys, time, pyarrow.parquet as pq
table = pq.read_table(sys.argv[1])
assert table.num_rows == ${SHAPE.metrics * SHAPE.steps}
begun = time.process_time()
pq.write_table(table, sys.argv[2])
print(time.process_time() - begun)`

await Workspace.use(async (space) => {
  const { run } = await syncedRun(space, SHAPE)
  const [ours, theirs] = ['ours.parquet', 'theirs.parquet'].map((name) => join(space.home, name))
  const { cpu } = await space.measure([
    process.execPath,
    CLI,
    'export',
    run.dir,
    '--format',
    'parquet',
    '--out',
    ours,
  ])
  const pyarrow = await runJson([PYTHONS.long, '-c', PYARROW, ours, theirs])
  const [size, peerSize] = [ours, theirs].map((path) => statSync(path).size / 1e6)
  report({ CPU: cpu, 'CPU, against pyarrow': cpu / pyarrow, size, 'size, against pyarrow': size / peerSize })
})
