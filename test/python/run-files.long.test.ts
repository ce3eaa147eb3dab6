/** The queries of docs/reference/parquet.md, run by the real libraries on the files of a real run. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { removeDerived } from '../../lib/indexer/staging.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { indexInPasses } from '../indexer/indexed.ts'
import { Place, until } from '../scenario/harness.ts'
import { envOf, script, VENV_PYTHON } from './kit.ts'

const PAGE = readFileSync(join(import.meta.dirname, '../../docs/reference/parquet.md'), 'utf8')
const example = (library: string): string => new RegExp(`### ${library}\n\n\`+\\w+\n([^\`]+)`).exec(PAGE)![1]!

/** Both roles log `loss`, so it shares a column. Every seventh step is logged twice. */
const TRAINER = `
import os, sys, rankzero
rank, role = int(os.environ["RANK"]), sys.argv[1]
run = rankzero.init(role=role)
def train(steps, offset):
    for step in steps:
        loss = float("nan") if step == 4 and rank == 1 else offset + rank + step / (10 if offset else 8)
        run.log({"loss": loss, "lr": 0.5}, step=step)
        if step % 7 == 0: run.log({"loss": -loss}, step=step)
        if step % 5 == 0: run.log({"acc": step}, step=step)
if role == "default":
    train(range(30), 0)
    run.resume(step=15)
    train(range(16, 25), 100)
else:
    train(range(10), 1000)
`

const COMPARE = `
import json, os, rankzero
run = rankzero.read()
os.chdir(run.dir)
texts = lambda points: sorted("%s %d %d %r" % (p["role"], p["step"], p["rank"], p["loss"]) for p in points)
points = run.points("loss")
all = len(points)
counted = [dict(p, loss=p["value"]) for p in points if not p["superseded"] and not p["rejected"]]
`

let place: Place

beforeAll(async () => {
  place = new Place()
  const trainer = script(place, TRAINER)
  for (const [role, ...flags] of [['default'], ['eval', '--resume', 'latest']]) {
    const done = await place.run(
      ['run', '--nproc', '2', ...flags, '--', VENV_PYTHON, trainer, role!],
      envOf(place),
    )
    expect(done.code, done.stderr).toBe(0)
  }
})
afterAll(() => place.dispose())

const QUERIES = [
  ['DuckDB', `import duckdb\nfound = duckdb.sql("""${example('DuckDB')}""").pl().to_dicts()`],
  ['polars', `${example('polars')}\nfound = loss.to_dicts()`],
  ['pyarrow', `${example('pyarrow')}\nfound = loss.to_pylist()`],
]

async function expectCounted(query: string): Promise<void> {
  const code = `${COMPARE}${query}\nprint(json.dumps([texts(found), texts(counted), all]))`
  const done = await place.run([VENV_PYTHON, script(place, code, 'query.py')], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  const [found, counted, all] = JSON.parse(done.stdout) as [string[], string[], number]
  expect(found).toEqual(counted)
  expect([found.length, all]).toEqual([2 * (25 + 10), 2 * (35 + 10 + 12)])
  expect(found).toEqual(expect.arrayContaining(['default 4 1 nan', 'default 20 0 102.0', 'eval 7 0 -1000.7']))
}

test.each(QUERIES)('%s finds the points that count', (_, query) => expectCounted(query))

describe('in segments that were merged, with other columns and types in each', () => {
  beforeAll(async () => {
    const dir = join(place.dir, place.runs()[0]!)
    await until('the end of its processes', 60_000, () => place.processes().length === 0)
    removeDerived(dir)
    const ledger = openLedger(join(dir, 'ledger.sqlite'), { readonly: true })
    const bundleFiles = Math.ceil([...ledger.entries()].length / 2) - 1
    await indexInPasses(ledger, 2, { bundleFiles }).finally(() => ledger.close())
  })

  test.each(QUERIES)('%s finds them too', async (_, query) => {
    expect(readdirSync(join(place.dir, place.runs()[0]!, 'points'))).toHaveLength(2)
    await expectCounted(query)
  })
})
