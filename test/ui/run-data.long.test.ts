/** The server's side of charts, over ledgers as runs leave them. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { UI_RUNS_OPEN_MAX } from '../../lib/ui/limits.ts'
import { RunData } from '../../lib/ui/server/run-data.ts'
import { writeRun } from '../query/a-run.ts'

const dir = mkdtempSync(join(tmpdir(), 'rz-ui-'))
afterAll(() => { rmSync(dir, { recursive: true }) })

const ASKED = { metrics: ['loss', 'none'], from: 0, to: Infinity, most: 100, rank: null }

it('answers for more runs at once than it keeps open', async () => {
  const runs = Array.from({ length: UI_RUNS_OPEN_MAX + 20 }, (_, i) => {
    const id = `20261224-120000.000-${i.toString(16).padStart(6, '0')}`
    writeRun(dir, id)
    return { id, dir: join(dir, id) }
  })
  const unused = (): never => { throw new Error('nobody asks for this') }
  const data = new RunData({ dir, list: () => runs, read: unused, status: unused })
  const ask = (): Promise<Awaited<ReturnType<RunData['series']>>[]> =>
    Promise.all(runs.map((run) => data.series(run, ASKED)))
  let answers = await ask()
  for (let looks = 0; looks < 50 && answers.some(({ isPart }) => isPart); looks++) answers = await ask()
  for (const [at, { series, isPart }] of answers.entries()) {
    expect([isPart, ...series.map(({ run, metric, length }) => [run, metric, length])]).toEqual(
      [false, [runs[at]!.id, 'loss', 3], [runs[at]!.id, 'none', 0]])
    // Both ranks logged NaN at the second step.
    expect(Array.from(series[0]!.columns.value)).toEqual([0, NaN, expect.any(Number)])
    expect(Array.from(series[0]!.columns.odd)).toEqual([0, 2, 0])
  }
  data.close()
})
