/** Every training gets its own run (guarantee 8), and a disabled one gets none. */
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place, until, type Ended } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const STEP = {
  SLURM_JOB_ID: '9',
  SLURM_STEP_ID: '0',
  SLURM_PROCID: '0',
  SLURM_LOCALID: '0',
  SLURM_STEP_NUM_TASKS: '1',
}
/** Trials 1 and 2 wait for each other, so they overlap. */
const TRIAL = `
import multiprocessing, os, sys, threading, time, rankzero
def trial(lr, **options):
    rankzero.init(**options)
    open("began-%d" % lr, "w").close()
    while not os.path.exists("began-%d" % (3 - lr)): time.sleep(0.02)
    for step in range(3): rankzero.log({"loss": lr}, step=step)
    rankzero.end()
def both(kind, options):
    workers = [kind(target=trial, args=(lr,), kwargs=options(lr)) for lr in (1, 2)]
    for one in workers: one.start()
    for one in workers: one.join()
fork = multiprocessing.get_context("fork").Process
`
const TRIALS = ['finished 1,1,1', 'finished 2,2,2']

async function train(isSupervised: boolean, command: string[], env = {}): Promise<Ended> {
  const before = isSupervised ? ['run', '--exit-timeout', '60', '--'] : ['/usr/bin/env']
  const done = await place.run([...before, ...command], { ...envOf(place), ...env })
  expect(done.code, done.stderr).toBe(0)
  return done
}

async function expectRuns(wanted: string[]): Promise<void> {
  const valuesOf = (run: string): unknown[] => place.rows(run).map(({ value }) => value)
  const hasEnded = (run: string): boolean => place.picture(run)?.state === 'ended'
  await until('all runs', 60_000, () => place.runs().length >= wanted.length && place.runs().every(hasEnded))
  const found = place.runs().map((run) => `${place.picture(run)?.status} ${valuesOf(run).join()}`)
  expect(found.sort()).toEqual(wanted)
}

function node(code: string): string[] {
  const file = join(place.root, 'main.mjs')
  const imports = `import * as rankzero from '${join(CLI, '../../index.js')}'
import { Worker, isMainThread, workerData } from 'node:worker_threads'\n`
  writeFileSync(file, imports + code)
  return [process.execPath, file]
}

it.each([
  ['processes', 'fork', true],
  ['threads', 'threading.Thread', true],
  ['threads without rankzero run', 'threading.Thread', false],
])('parallel %s get one run each, without any argument', async (_, kind, isSupervised) => {
  await train(isSupervised, [PYTHON, script(place, `${TRIAL}both(${kind}, lambda lr: {})`)])
  await expectRuns(TRIALS)
})

it('one of two processes that call init() in lockstep takes the first run of the job', async () => {
  const code = `${TRIAL}
from rankzero._rank import select_run
turns = [multiprocessing.Semaphore(0), multiprocessing.Semaphore(0)]
add, plain = select_run.add_to_job_log, trial
def trial(lr):
    def in_turn(path, line):
        # Each writes a line and reads the file while the other one waits.
        turns[2 - lr].release()
        if "meeting" in line: select_run.add_to_job_log = add
        turns[lr - 1].acquire()
        add(path, line)
        if "meeting" in line: turns[2 - lr].release()
    select_run.add_to_job_log = in_turn
    if lr == 2: turns[1].acquire()
    plain(lr)
both(fork, lambda lr: {})`
  await train(true, [PYTHON, script(place, code)])
  await expectRuns(TRIALS)
})

it.each(['fork', 'threading.Thread'])('a %s with another config leaves its parent', async (kind) => {
  const code = `${TRIAL}
run = rankzero.init(config={"lr": 0})
both(${kind}, lambda lr: {"config": {"lr": lr}})
same = ${kind}(target=lambda: rankzero.init(config={"lr": 0}).log({"loss": 7}, step=1))
same.start(); same.join()
run.log({"loss": 0}, step=0)`
  await train(true, [PYTHON, script(place, code)])
  await expectRuns(['finished 0,7', ...TRIALS])
})

it('a spawned child that imports the script again stays in its run', async () => {
  const code = `${TRIAL}
run = rankzero.init(config={"started": time.time()})
def work(): run.log({"loss": 1}, step=0)
if __name__ == "__main__":
    child = multiprocessing.get_context("spawn").Process(target=work)
    child.start(); child.join()`
  await train(true, [PYTHON, script(place, code)])
  await expectRuns(['finished 1'])
})

it('two scripts in one Slurm step get one run each', async () => {
  const path = script(place, `${TRIAL}trial(int(sys.argv[1]))`)
  await Promise.all(['1', '2'].map((lr) => train(false, [PYTHON, path, lr], STEP)))
  await expectRuns(TRIALS)
})

it('scripts in sequence are trials if their configs differ, but a restart is not', async () => {
  const path = script(
    place,
    `
import os, sys, rankzero
lr, step = int(sys.argv[1]), int("--resume" in sys.argv)
rankzero.init(config={"lr": lr}).log({"loss": lr}, step=step)
if (lr, step) == (1, 0): os._exit(1)`,
  )
  await train(true, [
    'sh',
    '-c',
    ['1', '1 --resume', '2'].map((words) => `${PYTHON} ${path} ${words}`).join('; '),
  ])
  await expectRuns(['finished 1,1', 'finished 2'])
})

it('ranks with different names stay merged with one warning, whose remedy separates them', async () => {
  const path = script(
    place,
    `${TRIAL}
lr = int(os.environ["RANK"]) + 1
trial(lr, name="lr-%d" % lr, **eval(sys.argv[1]))`,
  )
  const launch = (options: string) =>
    place.run(['run', '--nproc', '2', '--', PYTHON, path, options], envOf(place))
  expect((await launch('{}')).stderr.match(/init\(rank=0, world_size=1\)/g)).toHaveLength(1)
  expect((await launch('dict(rank=0, world_size=1)')).stderr).not.toContain('different names')
  await expectRuns([TRIALS[0]!, 'finished 1.5,1.5,1.5', TRIALS[1]!])
})

it.each([true, false])('Node worker threads get one run each (rankzero run: %s)', async (isSupervised) => {
  const { stderr } = await train(
    isSupervised,
    node(`
if (isMainThread) for (const lr of [1, 2]) new Worker(new URL(import.meta.url), { workerData: lr })
else {
  const run = rankzero.init()
  for (let step = 0; step < 3; step++) run.log({ loss: workerData }, step)
  await run.end()
}`),
  )
  expect(stderr.replace(/^rankzero: run .*\n/gm, '')).toBe('')
  await expectRuns(TRIALS)
})

const DISABLED = `
import os, rankzero, rankzero.comet, rankzero.wandb as wandb
with rankzero.init(config={"lr": 1}, key="k", resume="must") as run:
    run.log({"loss": run.config.lr}); run.summary["best"] = 1; run.table("t", [[1]], ["a"])
    run.artifact("model", __file__); run.load_state_dict(run.state_dict()); run.histogram("h", [1])
    assert run.rank == int(os.environ.get("RANK", 0)) and rankzero.run is run
rankzero.comet.Experiment().log_metric("loss", 1); rankzero.end()
def trial(): wandb.init(); wandb.log({"loss": 1}); print(wandb.config.lr)
wandb.agent(wandb.sweep({"method": "grid", "parameters": {"lr": {"value": 5}}}), trial)
assert open("/proc/self/task/%d/children" % os.getpid()).read() == ""
`

it('a disabled job starts no process and writes no file', async () => {
  const env = { ...envOf(place), RANKZERO_MODE: 'disabled' }
  const python = [PYTHON, script(place, DISABLED)]
  const js = node(`const run = rankzero.init({ mode: 'disabled', config: { lr: 5 } })
run.log({ loss: 1 }); console.log(run.config.lr); await run.end()`)
  const files = (): string[] => readdirSync(place.root, { recursive: true, encoding: 'utf8' }).sort()
  const before = files()
  const outputs = [
    await place.run(python, env),
    await place.run(['run', '--nproc', '2', '--', ...python], env),
    await place.run(js, envOf(place)),
  ]
  expect(outputs.map(({ code, stdout, stderr }) => [code, stdout.replaceAll('\n', ''), stderr])).toEqual([
    [0, '5', ''],
    [0, '55', ''],
    [0, '5', ''],
  ])
  expect([files(), place.shmFiles()]).toEqual([before, []])
  expect((await place.run(['run', '--', 'sh', '-c', 'exit 3'], env)).code).toBe(3)
})

it.each([
  ['only rankzero run', 1],
  ['every process', -1],
])('in a Slurm step, a SIGTERM to %s reaches the script once', async (_, sign) => {
  const code = `
import os, signal, time
signal.signal(signal.SIGTERM, lambda *_: print("TERM", flush=True))
os.kill(os.getppid() if ${sign} > 0 else 0, signal.SIGTERM)
time.sleep(1.5)`
  const command = ['/usr/bin/setsid', '-w', process.execPath, CLI, 'run', '--', PYTHON, script(place, code)]
  expect((await place.run(command, { ...envOf(place), ...STEP })).stdout).toBe('TERM\n')
})

it('agents of one wandb sweep share its trials across processes', async () => {
  writeFileSync(
    join(place.root, 'agent.py'),
    `
import json, sys, rankzero.wandb as wandb
def trial(): print(json.dumps(dict(wandb.init(mode="disabled").config), sort_keys=True), flush=True)
parameters = {"a": {"parameters": {"lr": {"values": ["1e-5", 1]}}}, "n": {"min": 1, "max": 3}}
if sys.argv[1:]: wandb.agent("lab/net/" + sys.argv[1], trial, count=2)
else: print(wandb.sweep({"method": "grid", "parameters": parameters}))`,
  )
  const agent = async (...args: string[]) => (await train(false, [PYTHON, 'agent.py', ...args])).stdout
  const id = (await agent()).trim()
  const lines = (await Promise.all([id, id, id, id].map((one) => agent(one)))).join('').trim().split('\n')
  expect(lines.sort()).toEqual(
    ['1', '1e-05'].flatMap((lr) => [1, 2, 3].map((n) => `{"a": {"lr": ${lr}}, "n": ${n}}`)).sort(),
  )
  expect((await agent()).trim()).not.toBe(id)
})

it('compare shows timings and summary values, and checks them only if --metric selects them', async () => {
  const text = `
import rankzero
for seconds, name in enumerate("ab"):
    with rankzero.init(name=name) as run:
        run.log({"eval/loss": 1, "eval/runtime": seconds, "eval/wiki_samples_per_second": seconds})
        run.summary["minutes"] = seconds
        run.artifact("model", "absent.pt")`
  await train(true, [PYTHON, script(place, text)])
  const check = (...flags: string[]) => place.run(['compare', 'a', 'b', '--check', ...flags])
  const shown = /eval\/runtime .* \(not checked\)[^]*minutes +0 +1/
  expect(await check()).toMatchObject({ code: 0, stdout: expect.stringMatching(shown) })
  for (const glob of ['eval/*', 'minutes']) expect((await check('--metric', glob)).code).toBe(1)
  expect((await check('--metric', 'minutes', '--tolerance', '1')).code).toBe(0)
  expect((await place.run(['status'])).stdout).toMatch(/^artifacts .*absent.pt does not exist/m)
})

it('compare names the axis value and the step of a difference', async () => {
  const text = `
import rankzero
for name in "ab":
    with rankzero.init(name=name) as run:
        run.define("loss", step_metric="epoch")
        for step in range(30): run.log({"epoch": step // 10, "loss": int(name == "b" and step >= 23)})`
  await train(true, [PYTHON, script(place, text)])
  expect((await place.run(['compare', 'a', 'b'])).stdout).toContain('epoch 2 (step 23): 0 vs 1')
})

it('rankzero compare says what differs, and from which step', async () => {
  const path = script(
    place,
    `
import glob, json, os, time, rankzero
statuses = lambda: [json.load(open(one)) for one in glob.glob(os.environ["RANKZERO_DIR"] + "/*/status.json")]
for name, lr, steps in ("plain", 0, 6), ("tuned", 0.25, 5):
    with rankzero.init(name=name, config={"optimizer": {"lr": lr}, "seed": 1}) as run:
        for step in range(steps): run.log({"loss": 1 + lr * (step // 2), "time/step": lr}, step=step)
        run.log({"same": float("nan")}, step=0)
# The command is read from /proc, so the process must still be there.
while sum("command" in (one.get("provenance") or {}) for one in statuses()) < 2: time.sleep(0.1)`,
  )
  await train(true, [PYTHON, path])
  const compare = (...flags: string[]) => place.run(['compare', 'plain', 'tuned', ...flags])
  const { stdout, code } = await compare()
  expect([code, stdout]).toEqual([
    0,
    expect.stringMatching(/optimizer.lr +0 +0.25\n[^]*loss +4 +1 +1.5 +step 2: 1 vs 1.25\n/),
  ])
  const checked = await compare('--json', '--check', '--tolerance', '0.3')
  expect([checked.code, JSON.parse(checked.stdout)]).toMatchObject([
    1,
    {
      params: [{ name: 'optimizer.lr', values: [0, 0.25] }],
      code: [],
      metrics: [
        { metric: 'loss', steps: [6, 5], firstDifference: { step: 4, values: [1, 1.5] } },
        { metric: 'same', differs: false, last: { values: ['NaN', 'NaN'] } },
      ],
    },
  ])
  const statuses = await Promise.all([
    compare('--check', '--metric', 'same'),
    compare('--check', '--tolerance', '9'),
    compare('--check', '--metric', 'typo'),
    compare('--tolerance', 'much'),
  ])
  expect(statuses.map((one) => one.code)).toEqual([0, 1, 1, 2])
})

it.each(['fork', 'forkserver', 'spawn'])('a trial that fails in a child of %s is failed', async (method) => {
  const code = `import multiprocessing, rankzero
def trial(lr, ending):
    rankzero.init(config={"lr": lr}).log({"loss": lr})
    exec(ending)
if __name__ == "__main__":
    for args in enumerate(["pass", "raise ValueError('bad')", "raise SystemExit(3)"]):
        child = multiprocessing.get_context("${method}").Process(target=trial, args=args)
        child.start(), child.join()`
  await train(false, [PYTHON, script(place, code)])
  await expectRuns(['failed 1', 'failed 2', 'finished 0'])
  const failures = place.runs().flatMap((run) => place.picture(run)?.failed ?? [])
  expect(failures).toMatchObject([{ exit: 1, error: { type: 'ValueError', message: 'bad' } }, { exit: 3 }])
})
