/** Jobs from the installed wheel whose status, history or number of runs is easy to get wrong. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePort } from '../../lib/launch/command.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { until } from './harness.ts'

let place: WheelPlace
beforeEach(() => void (place = new WheelPlace()))
afterEach(() => place.dispose())

const TRAIN = `import sys, rankzero
if sys.argv[1] == "broken": import absent_library
run = rankzero.init(config={"lr": float(sys.argv[1])})
print("training", run.key)
run.log({"loss": 1})
`

const job = (lr: string, ...flags: string[]) =>
  place.run(['run', ...flags, '--nproc', '2', '--', PYTHON, 'train.py', lr], envOf(place))
const KEYED = ['--key', 'k', '--resume', 'allow']
const output = async (...args: string[]) => (await place.run(args)).stdout

it('a job that fails before init() changes no run, and no resume selects its own', async () => {
  script(place, TRAIN)
  await job('1', ...KEYED)
  const stateOf = async () => {
    const { status, endedAt, failed, findings, members } = place.status('k')
    return {
      status,
      endedAt,
      failed,
      findings,
      members: members.length,
      console: await output('console', 'k'),
    }
  }
  const before = await stateOf()
  expect((await job('broken', ...KEYED)).code).toBe(1)
  expect(await stateOf()).toEqual({
    ...before,
    status: 'finished',
    console: expect.stringContaining('training k'),
  })
  expect(await output('console', 'k')).toBe(before.console)
  const [first, failure] = place.runs()
  expect(place.status()).toMatchObject({ run: failure, key: failure, status: 'failed', inPlaceOf: first })
  expect(await output('console')).toContain('absent_library')
  await job('2', '--resume', 'latest')
  expect([place.runs(), place.status('k').launches?.length]).toEqual([[first, failure], 2])
  expect(place.status().run).toBe(first)
  expect((await output('console')).match(/training .*/g)).toEqual(['training k', 'training k'])
})

it('shows what each launch has changed, also for a status that lists no changes', async () => {
  const path = script(place, TRAIN)
  const git = (...args: string[]) =>
    execFileSync('git', ['-C', place.root, '-c', 'user.name=a', '-c', 'user.email=a@b', ...args])
  for (const args of [
    ['init', '-q'],
    ['add', 'train.py'],
    ['commit', '-qm', 'first'],
  ])
    git(...args)
  await job('1', ...KEYED)
  appendFileSync(path, '# edited\n')
  await job('2', ...KEYED)
  const file = join(place.status().dir, 'status.json')
  const stored = JSON.parse(readFileSync(file, 'utf8'))
  for (const launch of stored.launches) delete launch.changes
  writeFileSync(file, JSON.stringify(stored))
  expect(await output('status')).toMatch(
    /^changed +launch 2 from step 1\n +lr: 1 → 2\n +uncommitted changes: added$/m,
  )
  expect(await output('compare', 'k@1', 'k@2', '--diff')).toContain('\n+# edited\n')
  const code = 'import rankzero; print([one["config"]["lr"] for one in rankzero.read("k").launches])'
  expect((await place.run([PYTHON, '-c', code], envOf(place))).stdout).toBe('[1, 2]\n')
})

it("a child that begins to log after the end of its parent's run logs to that run", async () => {
  const path = script(
    place,
    `import multiprocessing as mp, rankzero, time
def evaluate(go): go.wait(); rankzero.log({"score": 1})
go = mp.get_context("fork").Event()
with rankzero.init(name="first") as first:
    child = mp.get_context("fork").Process(target=evaluate, args=(go,)); child.start()
with rankzero.init(name="second"):
    while rankzero.read(first.id).status["state"] != "ended": time.sleep(0.1)
    time.sleep(2); go.set(); child.join()`,
  )
  await place.run([PYTHON, path], envOf(place))
  await until('the end of the agent', 60_000, () => place.processes().length === 0)
  const runs = place.runs().map((run) => place.status(run))
  expect(runs.map(({ status, metricCount }) => [status, metricCount])).toEqual([
    ['finished', 1],
    ['finished', 0],
  ])
})

it('a retry gets the key while the failed run is being corrected', async () => {
  const path = script(
    place,
    'import sys, rankzero\nrankzero.init(key="k").log({"x": 1})\nraise SystemExit(int(sys.argv[1]))',
  )
  await place.run([PYTHON, path, '1'], envOf(place))
  await place.run([PYTHON, path, '0'], envOf(place))
  await until('the end of the agents', 60_000, () => place.processes().length === 0)
  const runs = place.runs().map((run) => place.status(run))
  expect(runs.map(({ key, status }) => [key, status])).toEqual([
    ['k', 'failed'],
    ['k', 'finished'],
  ])
})

it.each([
  ['raise SystemExit("no data")', ['finished', 'failed']],
  ['raise SystemExit(0)', ['finished', 'finished']],
  ['rankzero.end(); raise SystemExit(1)', ['finished', 'finished']],
])('without the wrapper, %s after a loop of init()', async (last, statuses) => {
  const path = script(
    place,
    `import rankzero\nfor lr in (1, 2): rankzero.init(config={"lr": lr}).log({"loss": lr})\n${last}`,
  )
  await place.run([PYTHON, path], envOf(place))
  await until('the end of the agent', 60_000, () => place.processes().length === 0)
  const runs = place.runs().map((run) => place.status(run))
  expect(runs.map(({ status, members }) => [status, members.length])).toEqual(
    statuses.map((status) => [status, 1]),
  )
})

it('prints a crash once if the script resumes the run that it has failed', async () => {
  script(
    place,
    `from rankzero import wandb
for code in (1, 0):
    wandb.init(project="p", id="k", resume="allow").log({"loss": 1})
    wandb.finish(exit_code=code)`,
  )
  const { stderr } = await place.run(['run', '--', PYTHON, 'train.py'], envOf(place))
  expect(stderr.match(/crash:|recovered from/g)).toEqual(['crash:', 'recovered from'])
})

it('two jobs with one --rdzv-id, restarts and different ports get two runs', async () => {
  script(
    place,
    `import os, sys, time, rankzero
rankzero.init().log({"loss": int(sys.argv[1])})
open("began-" + sys.argv[1], "w")
while sum(name.startswith("began-") for name in os.listdir()) < 2: time.sleep(0.1)`,
  )
  const torchrun = [
    VENV_PYTHON,
    '-m',
    'torch.distributed.run',
    '--rdzv-id=job',
    '--rdzv-backend=c10d',
    '--max-restarts=3',
    '--local-addr=127.0.0.1',
  ]
  const ports = [await freePort(), await freePort()]
  await Promise.all(
    ports.map((port) =>
      place.run([...torchrun, `--rdzv-endpoint=127.0.0.1:${port}`, 'train.py', `${port}`], envOf(place)),
    ),
  )
  const values = place.runs().flatMap((run) => place.rows(run, '--metric', 'loss').map(({ value }) => value))
  expect([values.length, new Set(values)]).toEqual([ports.length, new Set(ports)])
})

it('a Python launcher follows and lists all runs', async () => {
  script(place, TRAIN)
  const code = `import json, sys, threading
from rankzero.launch import open_session
ends = []
with open_session(world_size=2) as session:
    events = session.follow(all_runs=True)
    followed = (one["run"] for one in events if one["type"] == "end")
    thread = threading.Thread(target=ends.extend, args=(followed,))
    thread.start()
    ids = [session.run([sys.executable, "train.py", lr]).runs for lr in ("1", "broken", "2")]
thread.join()
print(json.dumps([ids, sorted(ends), session.sync()]))`
  const { stdout } = await place.run([PYTHON, '-c', code], envOf(place))
  const [first = '', second = ''] = place.runs()
  const runs = [first, second].map((id) => [id, 'finished', {}, []])
  expect(JSON.parse(stdout.trim().split('\n').at(-1) ?? '')).toEqual([
    [[first], [], [second]],
    [first, second],
    [first, 'failed', runs],
  ])
})

it('a Node script gets a run for each turn of a loop, and is told that it cannot be aborted', async () => {
  const code = `import { init } from '${join(import.meta.dirname, '../../dist/index.js')}'
for (const lr of [1, 2, 2]) init({ config: { lr } }).log({ loss: lr })
console.log(init({ config: { lr: 3 } }).key)`
  const done = await place.run([
    'run',
    '--key',
    'k',
    '--on-hang',
    'abort',
    '--',
    process.execPath,
    script(place, code, 'a.mjs'),
  ])
  expect(place.runs().map((run) => place.rows(run, '--metric', 'loss').map(({ value }) => value))).toEqual([
    [1],
    [2, 2],
  ])
  expect([done.stdout, done.stderr]).toEqual(['null\n', expect.stringContaining("onHang is 'abort', but")])
})
