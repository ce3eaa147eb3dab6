/** Calls between two trainings reach one run, however and whenever the process ends. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { until } from '../scenario/harness.ts'
import { envOf, leave, PYTHON, script, VENV_PYTHON } from './kit.ts'

const SCRIPT = join(import.meta.dirname, 'deferred_calls.py')
const TWO_RANKS = `export WORLD_SIZE=2 LOCAL_WORLD_SIZE=2 MASTER_ADDR=127.0.0.1 MASTER_PORT=29500
RANK=1 LOCAL_RANK=1 "$@" & RANK=0 LOCAL_RANK=0 "$@"; code=$?; wait; exit $code`
const METADATA = ['fold=2', 'best=2', 'split=b', 'early', 'split of 4 bytes', pathToFileURL(SCRIPT).href]
const TESTED = {
  last: ['again@0=1', 'again@1=2', 'score@0=1', 'score@1=1', 'score@2=2', 'test@0=1', ...METADATA],
}
const TRAINED_AGAIN = {
  last: ['again@0=1', 'again@1=1', 'score@0=1', 'score@1=1', 'test@0=1'],
  next: ['again@1=2', 'score@0=2', ...METADATA],
}

function newPlace(): WheelPlace {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: 'no' })
  onTestFinished(() => place.dispose())
  return place
}

function contentOf(place: WheelPlace, run: string, ranks: number): [string, string[]] {
  const { name, params, summary = [], others = [], tags = [], assets, artifacts } = place.status(run)
  const rows = place.rows(run)
  expect(rows).toMatchObject(rows.map(() => ({ count: ranks })))
  const audit = place.audit(run)
  // The shards of a version are matched by attempt, so a standby journal must not count as one.
  expect(audit).toMatchObject({ balanced: true, ranks: audit.ranks.map(() => ({ attempt: 1 })) })
  const content = [
    ...rows.map(({ metric, step, value }) => `${metric}@${step}=${value}`).sort(),
    ...[...params, ...summary, ...others].map(({ key, value }) => `${key}=${String(value)}`),
    ...tags,
    ...(assets?.newest ?? []).map((one) => `${one.name} of ${one.size} bytes`),
    ...(artifacts?.used ?? []),
  ]
  return [name, content]
}

it.each<[string, string, number, boolean]>([
  ['deferred', 'exit', 1, true],
  ['at once', 'SIGKILL', 1, true],
  ['deferred', 'SIGTERM', 1, true],
  ['deferred', 'SIGKILL', 1, false],
  ['deferred', 'SIGKILL', 2, true],
  ['deferred', 'SIGKILL', 2, false],
  ['deferred', 'SIGTERM', 2, false],
  ['between', 'SIGKILL', 1, true],
  ['between', 'SIGKILL', 1, false],
  ['between', 'exit', 1, false],
  ['begun', 'exit', 1, false],
  ['begun', 'SIGKILL', 2, true],
])('%s, %s, ranks: %i, rankzero run: %s', async (moment, signal, ranks, isSupervised) => {
  const place = newPlace()
  const command = [...(ranks > 1 ? ['/bin/sh', '-c', TWO_RANKS, 'sh'] : []), PYTHON, SCRIPT, moment, signal]
  const done = await place.run([...(isSupervised ? ['run', '--'] : []), ...command], envOf(place))
  expect(done.stderr).not.toMatch(/Traceback|rankzero sync/)
  const expected = moment === 'begun' ? TRAINED_AGAIN : TESTED
  const ended = (): string[] => place.runs().filter((run) => place.picture(run)?.state === 'ended')
  await until('the end of all runs', 120_000, () => ended().length === Object.keys(expected).length)
  expect(Object.fromEntries(place.runs().map((run) => contentOf(place, run, ranks)))).toEqual(expected)
  expect(place.shmFiles().filter((name) => name.includes('standby'))).toEqual([])
})

it('versions and states do not wait for the next training', async () => {
  const place = newPlace()
  const code = `from pathlib import Path
from rankzero._logger import trainings
trainings.begin({"name": "last"})
early = trainings.defer({})
Path("data").write_text("bytes")
version = early.artifact("data", "data").wait(60)
print(version, Path(early.use(version)).exists(), all(early.state_dict().values()))
early.settle(lambda: trainings.begin({"name": "next"}))`
  const done = await place.run(['run', '--', PYTHON, script(place, code)], envOf(place))
  expect(done.stdout, done.stderr).toBe('data:1 True True\n')
  const used = place.runs().map((run) => [place.picture(run)?.name, place.picture(run)?.artifacts?.used])
  expect(Object.fromEntries(used)).toEqual({ last: undefined, next: ['data:1'] })
})

it('device values are journaled when they arrive, and no call waits for them', () => {
  const code = `import os, sys, time
sys.path.insert(0, ${JSON.stringify(import.meta.dirname)})
import slow_device
from rankzero._logger import trainings
last = trainings.begin({})
early = trainings.defer({})
for step in range(3):
    early.log({"score": slow_device.tensor(step + 0.5)}, step=step)
print(slow_device.stops, slow_device.waits, flush=True)
slow_device.run()
while last._lifecycle.standby._pending.calls:
    time.sleep(0.01)
os._exit(1)`
  const { stdout, stderr, journals } = leave(code, {}, VENV_PYTHON)
  expect(stdout, stderr).toBe('0 0\n')
  expect(journals.flatMap(({ logged }) => logged)).toEqual([0, 1, 2].map((step) => [step, [step + 0.5]]))
})
