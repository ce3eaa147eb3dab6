/** rankzero.read() and rankzero.runs(): what Python reads is what the command line exports, live or ended. */
import { chmodSync, cpSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Place, until, type Started } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

const STEPS = 9_000
const RANKS = 2

/** More rows than a frame has, all kinds of values, rows without one; then it waits for `end`. */
const TRAINER = `
import os, time, rankzero
run = rankzero.init(project="digits", config={"lr": 0.1, "layers": [8, 2]})
run.define("first", "rank0")
for step in range(${STEPS}):
    run.log({"loss": 1 / (step + 1) + run.rank, "acc": step, "val/a": -0.0, "val/b": step / 3}, step=step)
nan, inf = float("nan"), float("inf")
for step, value in enumerate([nan, inf, -inf, 1e300, 5e-324]):
    run.log({"odd": value if run.rank else 1e300, "both": value}, step=step, weight=step + 1)
if run.rank: run.log({"first": 1}, step=2**53 - 1)
run.text("logged, as «%d»" % run.rank)
run.asset(b"weights", "model.bin", step=7)
while not os.path.exists("end"): time.sleep(0.05)
run.log({"late": 3}, step=0)
`

/** The numbers of an export as doubles; a column that it leaves out is false or null. */
const EXPORTED = `
import json, math, rankzero
NUMBERS = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}
NAMES = ("role", "metric", "instance", "rejected", "node")
def exact(name, value):
    if name in NAMES or value is None or isinstance(value, bool): return value
    return repr(float(NUMBERS.get(value, value)))
def same(table, path):
    with open(path) as lines: exported = [json.loads(line, parse_int=float) for line in lines]
    assert len(exported) == len(table) > 0, (len(exported), len(table))
    for want, got in zip(exported, table):
        want = {name: want.get(name, False if name == "superseded" else None) for name in table.columns}
        assert all(exact(name, want[name]) == exact(name, got[name]) for name in want), (want, got)
`

let place: Place
let run: Started
let id: string

beforeAll(async () => {
  place = new Place()
  run = place.start(['run', '--nproc', `${RANKS}`, '--', PYTHON, script(place, TRAINER)], envOf(place))
  await until('all that is logged before `end`', 120_000, () => {
    const { books, assets } = place.picture() ?? {}
    const points = RANKS * (4 * STEPS + 10) + RANKS - 1
    return books !== undefined && books.admitted >= points && assets !== undefined
  })
  id = place.runs()[0]!
})
afterAll(async () => {
  place.dispose()
  await run.ended
})

/** What a Python script prints, as JSON; its warnings, and its last error. */
async function ask(code: string, env: NodeJS.ProcessEnv = {}): Promise<{ said: unknown; stderr: string }> {
  const done = await place.run([PYTHON, script(place, code, 'ask.py')], { ...envOf(place), ...env })
  return { said: done.stdout === '' ? null : JSON.parse(done.stdout), stderr: done.stderr }
}

async function exported(name: string, ...args: string[]): Promise<string> {
  const path = join(place.root, name)
  const done = await place.run(['export', ...args, '--dir', 'moved', '--out', path])
  expect(done.code, done.stderr).toBe(0)
  return path
}

describe('a live run', () => {
  it('its status, params, metrics, texts and assets', async () => {
    const { said } = await ask(`
import json, rankzero
run = rankzero.read()
print(json.dumps([run.status["state"], run.id, run.params, sorted(run.metrics), run.assets[0]["name"],
                  sorted(run.texts()["line"]), repr(run)]))`)
    expect(said).toEqual([
      'live', id, { lr: 0.1, layers: [8, 2] },
      ['acc', 'both', 'first', 'loss', 'odd', 'val/a', 'val/b'], 'model.bin',
      ['logged, as «0»', 'logged, as «1»'], `<rankzero run ${id}, live>`,
    ])
  })

  it('a metric may be a glob or several; a rank and a column are chosen', async () => {
    const { said, stderr } = await ask(`
import json, rankzero
run = rankzero.read()
names = lambda table: sorted(set(table["metric"]))
points = run.points("loss", rank=1)
print(json.dumps([
    names(run.rows("val/*")), names(run.rows(["loss", "val/b"])), names(run.rows(name for name in ["acc"])),
    names(points), sorted(set(points["rank"])), points[-1]["step"], points["value"][:2],
    [row["step"] for row in points[-2:]], list(points.buffer("step")[:2]), run.texts(rank=1)["line"],
]))`)
    expect(stderr).toBe('')
    expect(said).toEqual([
      ['val/a', 'val/b'], ['loss', 'val/b'], ['acc'], ['loss'], [1], STEPS - 1, [2, 1.5],
      [STEPS - 2, STEPS - 1], [0, 1], ['logged, as «1»'],
    ])
  })

  it('steps and samples select rows and points, and invalid ones are refused', async () => {
    const { said } = await ask(`
import json, rankzero
run = rankzero.read()
def refusal(**options):
    try: run.rows("loss", **options)
    except rankzero.RankzeroError as error: return error.code
print(json.dumps([
    run.rows("loss", steps=(${STEPS - 2}, None))["step"], run.points("loss", steps=(None, 1.0))["step"],
    run.rows("acc", steps=[10, 20], samples=2)["value"], run.points("loss", rank=1, samples=1)["value"],
    [refusal(steps=steps) for steps in (5, "12", (1,), (2, 1), (-1, 3), (0.5, 2), ("1", 2))]
    + [refusal(samples=samples) for samples in (0, -1, 2.5, "3", True)],
]))`)
    expect(said).toEqual([[STEPS - 2, STEPS - 1], [0, 0, 1, 1], [10, 20], [2], Array(12).fill('USAGE')])
  })

  it('no metric that matches: a warning, and a table that has its columns', async () => {
    const { said, stderr } = await ask(`
import json, rankzero
run = rankzero.read()
tables = run.rows("lss"), run.rows([]), run.points("loss", rank=7)
print(json.dumps([[len(table), table["value"]] for table in tables]))`)
    expect(said).toEqual([[0, []], [0, []], [0, []]])
    expect(stderr).toMatch(/ask.py:4: UserWarning: rankzero: no metric matches 'lss': did you mean 'loss'\?/)
  })
})

describe('what cannot be read', () => {
  const CASES = `
import json, sys, rankzero
def why(call):
    try:
        call()
    except rankzero.RankzeroError as error:
        return [error.code, str(error)]
`

  it('is told with its place and what to do', async () => {
    const { said } = await ask(`${CASES}
print(json.dumps([why(lambda: rankzero.read("resnet")), why(lambda: rankzero.runs(dir="none"))]))`)
    expect(said).toEqual([
      ['NO_SUCH_RUN', expect.stringMatching(/^no run "resnet" in .*\/runs\. Specify a run ID, .*\.$/)],
      ['NO_SUCH_RUN', expect.stringMatching(/^no such directory: .*\/none\. Set --dir or RANKZERO_DIR/)],
    ])
  })

  /** The command, with something behind it. */
  function through(filter: string): string {
    const path = join(place.root, 'through')
    writeFileSync(path, `#!/bin/sh\n'${process.execPath}' '${place.cli}' "$@" | ${filter}\n`)
    chmodSync(path, 0o755)
    return path
  }

  it('an answer that is cut off is an error, not a short table', async () => {
    const { said } = await ask(`${CASES}
import os
run = rankzero.read()
os.environ["RANKZERO_CLI"] = ${JSON.stringify(through('head -c 500000'))}
print(json.dumps(why(run.rows)))`)
    expect(said)
      .toEqual(['PROTOCOL', expect.stringContaining('exited with status 0 before all data was read')])
  })

  it('a command that is older than the client is named', async () => {
    const older = join(place.root, 'older')
    const command = `'${process.execPath}' '${place.cli}' columns-of-later "$@"`
    writeFileSync(older, `#!/bin/sh\nshift\nexec ${command}\n`)
    chmodSync(older, 0o755)
    const { said } = await ask(`${CASES}\nprint(json.dumps(why(rankzero.read)))`, { RANKZERO_CLI: older })
    expect(said).toEqual([
      'PROTOCOL', expect.stringMatching(/unknown command .* is older than the Python client\. Install/),
    ])
  })

  it('an interrupt ends the call and the command', async () => {
    const { said } = await ask(`
import json, os, rankzero
run = rankzero.read()
os.environ["RANKZERO_CLI"] = ${JSON.stringify(through('(head -c 100000; kill -INT $PPID; cat)'))}
try: run.rows()
except KeyboardInterrupt: print(json.dumps("interrupted"))`)
    expect(said).toBe('interrupted')
    await until('no command is left', 60_000, () => place.processes('columns').length === 0)
  })

  it('without a rankzero command', async () => {
    const copy = join(place.root, 'client')
    cpSync(join(envOf(place)['PYTHONPATH']!, 'rankzero'), join(copy, 'rankzero'), { recursive: true })
    const env = { RANKZERO_CLI: '', PATH: '/nowhere', PYTHONPATH: copy }
    expect((await ask(`${CASES}\nprint(json.dumps(why(rankzero.read)))`, env)).said).toEqual([
      'NOT_FOUND', expect.stringMatching(/command was not found.*Put it on PATH, or set RANKZERO_CLI/),
    ])
  })
})

it('goes on with the run, up to its end', async () => {
  const { said, stderr } = await ask(`
import json, time, rankzero
run, = rankzero.runs()
before = [len(run.rows("late")), run.status["state"]]
open("end", "w").close()
while run.status["state"] != "ended": time.sleep(0.1)
print(json.dumps([before, run.status["status"], len(run.rows("late"))]))`)
  expect(said, stderr).toEqual([[0, 'live'], 'finished', 1])
  expect((await run.ended).code).toBe(0)
})

describe('a run that was moved', () => {
  beforeAll(() => renameSync(place.dir, join(place.root, 'moved')))

  it('is read where it is, with its assets', async () => {
    const { said, stderr } = await ask(`
import json, rankzero
found = [rankzero.read(dir="moved"), rankzero.read("moved/${id}"), *rankzero.runs("moved")]
with open(found[0].assets[0]["path"], "rb") as file: content = file.read().decode()
print(json.dumps([[run.dir for run in found], content]))`)
    const dir = join(place.root, 'moved', id)
    expect(said, stderr).toEqual([[dir, dir, dir], 'weights'])
  })

  it('rows and points are those of an export, number by number', async () => {
    const [rows, points] = [await exported('rows'), await exported('points', '--points')]
    const { stderr } = await ask(`${EXPORTED}
run = rankzero.read(dir="moved")
same(run.rows(), ${JSON.stringify(rows)})
same(run.points(), ${JSON.stringify(points)})
`)
    expect(stderr).toBe('')
  })
})

it('a trainer imports nothing of it', async () => {
  const { said } = await ask(`
import json, sys, rankzero
print(json.dumps([name for name in sys.modules if name in ("rankzero.reading", "rankzero._reader.table")]))`)
  expect(said).toEqual([])
})
