/** The notebook cell of docs/guide/reading.md, beside a live run of 4 ranks; pandas, polars and NumPy. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Place, until, type Started } from '../scenario/harness.ts'
import { envOf, PYTHON, script, VENV_PYTHON } from './kit.ts'

const ROOT = join(import.meta.dirname, '../..')
const GUIDE = readFileSync(join(ROOT, 'docs/guide/reading.md'), 'utf8')
const [RANKS, STEPS] = [4, 200]

const TRAINER = `
import os, time, rankzero
run = rankzero.init(config={"lr": 0.1})
for step in range(${STEPS}): run.log({"loss": 1 / (step + 1) + run.rank / 8}, step=step, weight=1)
for step in range(3): run.log({"odd": float("nan") if step == 1 else step}, step=step)
run.text("said")
while not os.path.exists("end"): time.sleep(0.05)
`

let place: Place
let run: Started

beforeAll(async () => {
  place = new Place({ MPLBACKEND: 'Agg' })
  run = place.start(['run', '--nproc', `${RANKS}`, '--', PYTHON, script(place, TRAINER)], envOf(place))
  await until('all steps of all ranks', 120_000, () =>
    place.picture()?.books.admitted === RANKS * (STEPS + 3))
})
afterAll(async () => {
  place.dispose()
  await run.ended
})

async function ask(code: string, program = VENV_PYTHON): Promise<unknown> {
  const done = await place.run([program, script(place, code, 'cell.py')], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  return JSON.parse(done.stdout)
}

it('five lines of the guide plot the loss of a live run, with its band over ranks', async () => {
  const [, cell = ''] = /^## In a notebook\n[^]*?^```py\n([^]*?)^```$/m.exec(GUIDE) ?? []
  expect(cell.split('\n').filter((line) => line !== '').length).toBeLessThanOrEqual(5)
  const drawn = await ask(`${cell}
import json
(line,), (band,) = axes.get_lines(), axes.collections
axes.figure.savefig("loss.png")
points = [tuple(point) for path in band.get_paths() for point in path.vertices]
print(json.dumps([line.get_xydata().tolist(), sorted(set(points))]))`)
  const steps = Array.from({ length: STEPS }, (_, step) => step)
  const at = (step: number, rank: number): number[] => [step, 1 / (step + 1) + rank / 8]
  expect(drawn).toEqual([
    steps.map((step) => at(step, (RANKS - 1) / 2).map((value) => expect.closeTo(value, 12))),
    steps.flatMap((step) => [at(step, 0), at(step, RANKS - 1)]),
  ])
  expect(place.picture()?.state).toBe('live')
})

it('the other code of the guide runs, too', async () => {
  const cells = [...GUIDE.matchAll(/^```py\n([^]*?)^```$/gm)].map(([, cell]) => cell)
  expect(cells.length).toBeGreaterThan(2)
  expect(await ask(`${cells.join('\n')}\nprint(len(runs))`)).toBe(1)

  const [, module = ''] = /^```js\n([^]*?)^```$/m.exec(GUIDE) ?? []
  // From within the package its own name leads to it.
  const node = [process.execPath, '--input-type=module', '-e', `${module}\nconsole.log(value.length)`]
  const read = await place.run(node, {}, ROOT)
  expect(read.stdout.trim().split('\n'), read.stderr).toHaveLength(STEPS + 1)

  const [, command = ''] = /^\$ rankzero (.* --out rows.parquet)$/m.exec(GUIDE) ?? []
  const exported = await place.run(command.split(' '))
  expect(exported.code, exported.stderr).toBe(0)
  expect(await ask(`
import json, polars, rankzero
table = rankzero.read().rows()
frame = polars.read_parquet("rows.parquet")
assert frame.columns == table.columns
for name in table.columns:
    assert name == "sealed" or repr(frame[name].to_list()) == repr(table[name]), name
print(len(frame))`)).toBe(STEPS + 3)
})

it('pandas and polars have the columns and their types', async () => {
  const FRAMES = `
import json, math, rankzero
run = rankzero.read()
rows, points, texts = run.rows(), run.points(), run.texts()
def plain(value): return None if isinstance(value, float) and math.isnan(value) else value
`
  const types = await ask(`${FRAMES}
frames = [table.to_pandas() for table in (rows, points, texts)]
for table, frame in zip((rows, points, texts), frames):
    for name in table.columns:
        got = frame[name].astype(object).where(frame[name].notna(), None).tolist()
        assert got == list(map(plain, table[name])), name
assert run.points(rank=9).to_pandas().dtypes.equals(frames[1].dtypes)
print(json.dumps([{name: str(type) for name, type in frame.dtypes.items()} for frame in frames]))`)
  const row = { metric: 'str', step: 'int64', value: 'float64', minRank: 'Int32', sealed: 'bool' }
  expect(types).toMatchObject([row, { rank: 'int32', time: 'int64', superseded: 'bool' }, { line: 'str' }])

  expect(await ask(`${FRAMES}
import polars
frames = [table.to_polars() for table in (rows, points, texts)]
for table, frame in zip((rows, points, texts), frames):
    for name in table.columns: assert repr(frame[name].to_list()) == repr(table[name]), name
assert run.points(rank=9).to_polars().schema == frames[1].schema
schema = frames[0].schema
print(json.dumps([str(schema[name]) for name in ("metric", "step", "value", "minRank", "sealed")]))`))
    .toEqual(['String', 'Int64', 'Float64', 'Int32', 'Boolean'])
})

it('NumPy takes a column without a copy', async () => {
  expect(await ask(`
import json, numpy, rankzero
rows = rankzero.read().rows("loss")
first, second = (numpy.asarray(rows.buffer("mean")) for _ in range(2))
print(json.dumps([str(first.dtype), len(first), bool(numpy.shares_memory(first, second))]))`))
    .toEqual(['float64', STEPS, true])
})

it('runs are compared by parameters and last values', async () => {
  const path = script(place, `
import rankzero
with rankzero.init(config={"lr": 0.5, "layers": [8, 2]}) as run: run.log({"loss": 0.25, "odd": float("inf")})
`, 'second.py')
  const second = await place.run(['run', '--nproc', '1', '--', PYTHON, path], envOf(place))
  expect(second.code, second.stderr).toBe(0)
  expect(await ask(`
import json, math, rankzero
runs = rankzero.runs()
names = ["run", "status", "ranks", "params.lr", "params.layers", "metrics.loss", "metrics.odd"]
pandas = [list(row) for row in runs.to_pandas()[names].itertuples(index=False)]
polars = [list(row) for row in runs.to_polars().select(names).rows()]
assert pandas[1] == polars[1], (pandas, polars)
pandas[1][-1] = str(pandas[1][-1])
print(json.dumps([polars[0], pandas[1]]))`)).toEqual([
    [place.runs()[0], null, RANKS, 0.1, null, expect.closeTo(1 / STEPS + (RANKS - 1) / 16, 12), 2],
    [place.runs()[1], 'finished', 1, 0.5, '[8, 2]', 0.25, 'inf'],
  ])
})

it('without pandas the message says how to get it, and what there is instead', async () => {
  expect(await ask(`
import json, rankzero
try: rankzero.read().rows("loss").to_pandas()
except rankzero.RankzeroError as error: print(json.dumps(str(error)))`, PYTHON))
    .toMatch(/^pandas is not installed for \/usr\/bin\/python3.*pip install pandas, or read the columns as/)
})
