/** Launch scripts, stages and fast sweeps, from the wheel. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { BIN, RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'
import { CLI, until, type Place } from './harness.ts'

const INSTALLED = join(BIN, 'python')

let place: Place
beforeEach(() => {
  place = new WheelPlace({ RANKZERO_EXIT_TIMEOUT: '60', RANKZERO_PROVENANCE: 'no' })
})
afterEach(() => place.dispose())

const wrap = (text: string, ...flags: string[]) =>
  place.run(['run', ...flags, '--', 'bash', '-e', script(place, text, 'job.sh')])

async function summaries(): Promise<string[]> {
  await until('all runs', 60_000, () => place.runs().every((run) => place.picture(run)?.state === 'ended'))
  const describe = (run: string): string => {
    const { name, status } = place.picture(run)!
    return `${name} ${status} ${place
      .rows(run)
      .map(({ value }) => value)
      .join()}`
  }
  return place.runs().map(describe).sort()
}

/** Trains the stages that its arguments name. The first attempt at stage 2 fails after a checkpoint. */
const STAGES = {
  Python: `
import json, os, sys, rankzero
for stage in map(int, sys.argv[1:]):
    run = rankzero.init(name="s%d" % stage, config={"pid": stage == 2 and os.getpid()})
    path = "saved-%d-%d" % (stage, run.rank)
    if os.path.exists(path): run.load_state_dict(json.load(open(path)))
    else:
        run.log({"loss": 10 * stage})
        with open(path, "w") as file: json.dump(run.state_dict(), file)
        if stage == 2:
            for _ in range(2): run.log({"loss": -1})
            sys.exit(1)
    run.log({"loss": 10 * stage + 1})
    run.end()`,
  Node: `
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { init } from '${join(CLI, '../../index.js')}'
for (const stage of process.argv.slice(2).map(Number)) {
  const run = init({ name: 's' + stage })
  if (existsSync('saved' + stage)) run.loadStateDict(JSON.parse(readFileSync('saved' + stage, 'utf8')))
  else {
    run.log({ loss: 10 * stage })
    writeFileSync('saved' + stage, JSON.stringify(run.stateDict()))
    if (stage === 2) run.log({ loss: -1 }), run.log({ loss: -1 }), process.exit(1)
  }
  run.log({ loss: 10 * stage + 1 })
  await run.end()
}`,
}
const RESUMED = ['s1 finished 10,11', 's2 finished 20,21', 's3 finished 30,31']
const KEYED = ['--key', 'job', '--resume', 'allow']

it.each([
  ['programs of two ranks that skip', 'Python', 'for s in $S; do $T $s; done', '2 3', 2],
  ['programs that repeat', 'Python', 'for s in $S; do $T $s; done', '1 2 3', 1],
  ['one script that skips', 'Python', '$T $S', '2 3', 1],
  ['one Node script that skips', 'Node', '$T $S', '2 3', 1],
] as const)('stages resume their own runs: %s', async (_, language, text, again, ranks) => {
  const [program, file] = language === 'Node' ? [process.execPath, 'train.mjs'] : [PYTHON, 'train.py']
  const train = `T='${program} ${script(place, STAGES[language], file)}'`
  const flags = [...KEYED, ...(ranks > 1 ? ['--nproc', '2', '--on-failure', 'continue'] : [])]
  expect((await wrap(`${train} S='1 2 3'; ${text}`, ...flags)).code).toBe(1)
  expect(await summaries()).toEqual(['s1 finished 10,11', 's2 failed 20,-1,-1'])
  const { code, stderr } = await wrap(`${train} S='${again}'; ${text}`, ...flags)
  expect([code, await summaries()], stderr).toEqual([0, RESUMED])
  expect(place.status('job').name).toBe('s1')
})

it('a job that failed between two stages keeps the first', async () => {
  const train = `${PYTHON} ${script(place, STAGES.Python)}`
  await wrap(`${train} 1; false`, ...KEYED)
  const { stderr } = await wrap(`${train} 3`, ...KEYED)
  expect(await summaries(), stderr).toEqual(['s1 failed 10,11', 's3 finished 30,31'])
})

it('stages resume their own runs without rankzero run', async () => {
  const env = { RANKZERO_KEY: 'job', RANKZERO_RESUME: 'allow' }
  await place.run([INSTALLED, script(place, STAGES.Python), '1', '2'], env)
  const { stderr } = await place.run([INSTALLED, 'train.py', '2', '3'], env)
  expect(await summaries(), stderr).toEqual(RESUMED)
})

it('keeps a name that the script sets for a later launch, and reports what it cannot keep', async () => {
  const code = 'rankzero.init(name=os.getenv("N")).log({"x": 1}, step=0)'
  const train = `${PYTHON} ${script(place, `import os, rankzero; ${code}; assert os.getenv("N") != "a"`)}`
  const { stderr } = await wrap(
    `N=a ${train} || N=b ${train} --resume\nRANKZERO_NAME=c RANKZERO_DIR=other ${train}`,
  )
  expect(await summaries()).toEqual(['a finished 1', 'c finished 1'])
  expect(stderr).toContain("the run keeps its name 'a', so 'b' from init() is ignored")
  expect(stderr).toContain("launch 2 replaced the values of 'x'")
  expect(stderr).toContain('this launch starts a new run, because it has another project, name or key')
  expect(stderr).toContain(`not in ${join(place.root, 'other')}`)
})

it('a crash of a rank that does not log is diagnosed in the run of its own launch', async () => {
  const code = `
import os, sys, time, rankzero
if os.environ["RANK"] == "0":
    run = rankzero.init(name=sys.argv[1])
    run.log({"x": 1})
    run.id, open(sys.argv[1], "w")
while not os.path.exists(sys.argv[1]): time.sleep(0.05)
if sys.argv[1] == "b":
    assert os.environ["RANK"] == "0", "on rank 1"
    time.sleep(60)`
  const env = 'env RANK=$OMPI_COMM_WORLD_RANK'
  const mpirun = 'mpirun.openmpi --allow-run-as-root --oversubscribe -n 2'
  const { stderr } = await wrap(
    `for s in a b; do ${mpirun} sh -c 'exec ${env} "$@"' sh ${PYTHON} ${script(place, code)} $s; done`,
  )
  expect(await summaries(), stderr).toEqual(['a finished 1', 'b failed 1'])
  expect(place.status('a').findings).toEqual([])
  expect(place.status('b').findings).toMatchObject([{ kind: 'crash', ranks: [1] }])
  expect((await place.run(['status', 'a'])).stdout).toMatch(/^ranks +2 \(logging on rank 0 only\)$/m)
})

const WANDB = `
import wandb
wandb.init(name="taken")
wandb.define_metric("*", step_metric="at")
wandb.log({"val": 7, "at": 30})
wandb.log({"loss": 8, "at": 60})`

it('--take survives PYTHONPATH where rankzero is installed, and status shows the declared axis', async () => {
  const { stderr } = await wrap(`PYTHONPATH=. ${INSTALLED} ${script(place, WANDB)}`, '--take', 'wandb')
  expect(stderr).not.toContain('--take')
  expect((await place.run(['status'])).stdout).toMatch(/^val +0 +7 .* 30\n[^]*^loss +1 +8 .* 60$/m)
  const loaded = 'import sys; print([name for name in sys.modules if "rankzero" in name])'
  expect((await place.run([INSTALLED, '-c', loaded])).stdout).toBe('[]\n')
})

it('--take says so if it has intercepted nothing', async () => {
  script(place, 'init = define_metric = log = lambda *_, **__: None', 'wandb.py')
  const { stderr } = await wrap(`PYTHONPATH=. ${PYTHON} ${script(place, WANDB)}`, '--take', 'wandb')
  expect(stderr).toMatch(/--take wandb recorded nothing: .*PYTHONPATH/)
  expect((await place.run(['status'])).stdout).toContain('--take wandb is off')
})

it('each run of a plain script is in its own directory, which is printed', async () => {
  const code = 'import rankzero\nfor n in "abc":\n    with rankzero.init(dir=n) as run: run.log({"x": 1})'
  const { locations, stderr } = await place.run([INSTALLED, script(place, code)])
  const runsIn = (dir: string) =>
    readdirSync(dir).flatMap((name) => (/^\d/.test(name) ? join(dir, name) : []))
  expect([locations.length, stderr]).toEqual([3, ''])
  expect(locations.sort().map((dir) => [dir])).toEqual([...'abc'].map((n) => runsIn(join(place.root, n))))
})

it.each([30, 100])(
  '%i instant trials leave one finished run each, with at most 6 daemons',
  async (trials) => {
    const counter = script(place, `echo $1 >> ${place.root}/daemons; exec ${RANKZERO} "$@"`, 'count.sh')
    const code = `import rankzero
for n in range(${trials}):
    with rankzero.init() as run: run.log({"n": n})`
    const env = { RANKZERO_CLI: JSON.stringify(['/bin/sh', counter]) }
    expect(await place.run([INSTALLED, script(place, code)], env)).toMatchObject({ code: 0, stderr: '' })
    const runs = place.runs().map((run) => place.picture(run)!)
    expect(runs.map(({ status }) => status)).toEqual(Array(trials).fill('finished'))
    expect(new Set(runs.map(({ metrics }) => metrics[0]?.value)).size).toBe(trials)
    const daemons = readFileSync(join(place.root, 'daemons'), 'utf8').trim().split('\n')
    expect(daemons).toContain('aggregator')
    expect(daemons.length, daemons.join()).toBeLessThanOrEqual(6)
  },
)
