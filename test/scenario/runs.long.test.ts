/** One job, several runs: `end()`, then `init()`, on all ranks, with kills and restarts between. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { readStatus } from '../../lib/ledger/run-directory.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, kill, Place, until, type Ended } from './harness.ts'

let place: Place
beforeEach(() => { place = new Place() })
afterEach(() => place.dispose())

/** RUNS runs of STEPS steps each, named by their number; what each rank has logged is known by its place. */
const SWEEP = `
import os, sys, time, rankzero
runs, steps = int(os.environ["RUNS"]), int(os.environ["STEPS"])
held = 0
for k in range(runs):
    run = rankzero.init(project="sweep", name="fold-%d" % k, config={"fold": k})
    for step in range(steps): run.log({"loss": 1000 * k + step + run.rank / 10}, step=step)
    begun = time.monotonic()
    run.end()
    held = max(held, time.monotonic() - begun)
print(held)
`
const SWEEP_JS = `
import { init } from 'INDEX'
const { RUNS, STEPS } = process.env
for (let k = 0; k < Number(RUNS); k++) {
  const run = init({ project: 'sweep', name: 'fold-' + k, config: { fold: k } })
  for (let step = 0; step < Number(STEPS); step++) {
    run.log({ loss: 1000 * k + step + run.rank / 10 }, { step })
  }
  await run.end()
}`

function sweep(language: string): string[] {
  if (language === 'Python') return [PYTHON, script(place, SWEEP)]
  const file = join(place.root, 'sweep.mjs')
  writeFileSync(file, SWEEP_JS.replace('INDEX', join(CLI, '../../index.js')))
  return [process.execPath, file]
}

/** Each run has its own name, parameters, points and end. */
function expectFolds(ranks: number, runs: number, steps: number): void {
  const found = place.runs().map((run) => {
    const { name, params, status, state, ranks: world, books } = place.status(run)
    const points = place.points(run).filter(({ superseded }) => !superseded)
    return { name, fold: params[0]?.value, status, state, world, logged: books.logged, points }
  }).sort((a, b) => Number(a.fold) - Number(b.fold))
  expect(found.map(({ points: _, ...rest }) => rest)).toEqual(Array.from({ length: runs }, (_, k) => ({
    name: `fold-${k}`, fold: k, status: 'finished', state: 'ended', world: ranks, logged: ranks * steps,
  })))
  for (const [k, { points }] of found.entries()) {
    expect(points.map(({ rank, step, value }) => [rank, step, value])).toEqual(
      Array.from({ length: steps }, (_, step) => Array.from({ length: ranks }, (_, rank) =>
        [rank, step, 1000 * k + step + rank / 10])).flat())
  }
}

const named = ({ stderr }: Ended): string[] =>
  [...stderr.matchAll(/^rankzero: run (\S+) /gm)].map((match) => match[1]!).sort()

describe.each(['Python', 'Node'])('several runs of a job in %s', (language) => {
  it('under rankzero run: each is named, delivered and ended when it returns', async () => {
    const env = { ...envOf(place), RUNS: '3', STEPS: '20' }
    const flags = ['--nproc', '2', '--exit-timeout', '120']
    const done = await place.run(['run', ...flags, '--', ...sweep(language)], env)
    expect(done.code, done.stderr).toBe(0)
    expect(named(done)).toEqual(place.runs())
    expectFolds(2, 3, 20)
    expect(place.shmFiles()).toEqual([])
  })

  it('without it: delivered when the process has left', async () => {
    const done = await place.run(sweep(language), { ...envOf(place), RUNS: '3', STEPS: '20' })
    expect([done.code, done.stderr]).toEqual([0, ''])
    await until('all ends', 60_000, () => place.runs().length === 3
      && place.runs().every((run) => readStatus(join(place.dir, run))?.state === 'ended'))
    expectFolds(1, 3, 20)
  })
})

it('thirty short runs in a row', async () => {
  const env = { ...envOf(place), RUNS: '30', STEPS: '3' }
  const done = await place.run(['run', '--exit-timeout', '250', '--', ...sweep('Python')], env)
  expect(done.code, done.stderr).toBe(0)
  expect(named(done)).toEqual(place.runs())
  expectFolds(1, 30, 3)
})

it('--project holds for all runs, --name for the first', async () => {
  const env = { ...envOf(place), RUNS: '2', STEPS: '1' }
  const flags = ['--project', 'ours', '--name', 'mine', '--exit-timeout', '120']
  const done = await place.run(['run', ...flags, '--', ...sweep('Python')], env)
  expect(done.code, done.stderr).toBe(0)
  const runs = place.runs().map((run) => place.status(run)).map(({ name, project }) => [project, name])
  expect(runs.sort()).toEqual([['ours', 'fold-1'], ['ours', 'mine']])
})

it('programs that name an experiment: pools, evaluations, scripts one after another', async () => {
  const evaluate = script(place, `
import rankzero, sys
run = rankzero.init(name="eval")
run.log({"acc": int(sys.argv[1])}, step=0)
run.end()
`, 'eval.py')
  const train = script(place, `
import concurrent.futures as futures, subprocess, sys, rankzero
def fold(k):
    run = rankzero.init(name="fold-%d" % k)
    run.log({"fold": k}, step=0)
    run.end()
if __name__ == "__main__":
    with futures.ProcessPoolExecutor(2) as pool: list(pool.map(fold, range(4)))
    run = rankzero.init(name="final")
    run.log({"loss": 1}, step=0)
    for epoch in range(2):
        subprocess.run([sys.executable, ${JSON.stringify(evaluate)}, str(epoch)], check=True)
    run.log({"loss": 0}, step=1)
`)
  const done = await place.run(['run', '--exit-timeout', '120', '--', PYTHON, train], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(named(done)).toEqual(place.runs())
  const runs = place.runs().map((run) => {
    const { name, status } = place.status(run)
    return [name, place.points(run).map(({ value }) => value).join(), status]
  })
  expect(runs.sort()).toEqual([
    ['eval', '0', 'finished'], ['eval', '1', 'finished'], ['final', '1,0', 'finished'],
    ...[0, 1, 2, 3].map((k) => [`fold-${k}`, `${k}`, 'finished']),
  ])
})

it('one key for several runs: each holds it in its turn', async () => {
  const train = script(place, `
import rankzero
for k in range(3):
    run = rankzero.init(project="p", key="same")
    run.log({"x": k}, step=0)
    run.end()
`)
  const done = await place.run(['run', '--exit-timeout', '120', '--', PYTHON, train], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(place.runs().map((run) => place.status(run)).map(({ key, reason, status }) => [key, reason, status]))
    .toEqual(Array(3).fill(['same', null, 'finished']))
})

it('agent and aggregators killed during a sweep: every point is in its run once', async () => {
  const env = { ...envOf(place), RUNS: '4', STEPS: '2000' }
  const run = place.start(['run', '--nproc', '2', '--exit-timeout', '200', '--', ...sweep('Python')], env)
  await until('the second run', 120_000, () => place.runs().length >= 2)
  for (const pid of [...place.processes('agent'), ...place.processes('aggregator')]) kill(pid)
  const done = await run.ended
  expect(done.code, done.stderr).toBe(0)
  expectFolds(2, 4, 2000)
})

it('a process that is started again amid several runs begins the next one, and mixes nothing', async () => {
  const log = join(place.root, 'lives')
  const train = script(place, `
import os, signal, rankzero
with open(${JSON.stringify(log)}, "a+") as file:
    file.seek(0); lives = len(file.read()); file.write("x")
for k in range(2 if lives == 0 else 1):
    run = rankzero.init()
    for step in range(5): run.log({"x": 10 * lives + k}, step=step)
    if lives == 0 and k == 1: os.kill(os.getpid(), signal.SIGKILL)
    run.end()
`)
  const again = `${PYTHON} ${train} || ${PYTHON} ${train}`
  const done = await place.run(['run', '--exit-timeout', '120', '--', '/bin/sh', '-c', again], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(readFileSync(log, 'utf8')).toBe('xx')
  const runs = place.runs().map((run) => ({
    values: place.points(run).map(({ value }) => value), finished: place.status(run).status === 'finished',
  }))
  expect(runs.sort((a, b) => Number(a.values[0]) - Number(b.values[0]))).toEqual([
    { values: Array(5).fill(0), finished: true }, { values: Array(5).fill(1), finished: false },
    { values: Array(5).fill(10), finished: true },
  ])
})
