/** `rankzero.runs()`: the values of its runs, and their histories in one table. */
import { mkdirSync } from 'node:fs'
import { afterAll, expect, it } from 'vitest'
import { writeRun as writeLedger } from '../query/a-run.ts'
import { idOf, metricOf, writeRun } from '../reader/ended-runs.ts'
import { Place } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

const place = new Place()
afterAll(() => place.dispose())

const METRICS = [
  metricOf('loss', 0.1, { best: { step: 2, value: 0 }, goal: 'min' }),
  metricOf('whole', 3),
  metricOf('huge', 1e300),
  metricOf('diverged', 'NaN'),
  metricOf('none', null),
]
mkdirSync(place.dir)
for (const n of [0, 1, 2, 3]) {
  writeLedger(place.dir, idOf(n))
  writeRun(place.dir, n, METRICS.slice(n === 1 ? 2 : 0))
}

async function ask(code: string): Promise<{ said: unknown; stderr: string }> {
  const path = script(place, `import json, rankzero, rankzero.reading\n${code}`, 'ask.py')
  const { stdout, stderr } = await place.run([PYTHON, path], envOf(place))
  return { said: stdout === '' ? stderr : JSON.parse(stdout), stderr }
}

it('has the summaries that `rankzero runs --json` prints', async () => {
  const { stdout } = await place.run(['runs', '--json'])
  const { said } = await ask('print(json.dumps(rankzero.runs()._summaries))')
  expect(said).toEqual(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown),
  )
})

it('has the rows of the matching runs in one table, in the order of the list', async () => {
  const { said } = await ask(`
rankzero.reading.RUNS_PER_COMMAND = 2
runs = rankzero.runs(filter="seed!=1", sort="-seed")
table = runs.rows("loss", steps=(1, 2))
single = [{"run": run.id, **row} for run in runs for row in run.rows("loss", steps=(1, 2))]
empty = rankzero.runs(filter="seed>9").rows("loss")
print(json.dumps([table["run"], table["step"], repr(list(table)) == repr(single), len(empty)]))`)
  expect(said).toEqual([[3, 3, 2, 2, 0, 0].map(idOf), [1, 2, 1, 2, 1, 2], true, 0])
})

it('names the run that lacks the metric', async () => {
  const { said, stderr } = await ask('print(len(rankzero.runs(limit=1).rows("lost")))')
  expect(said).toBe(0)
  expect(stderr).toMatch(new RegExp(`ask.py:2: UserWarning: rankzero: run ${idOf(0)}: .*lost`))
})
