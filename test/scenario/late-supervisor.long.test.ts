/** On a busy node, a script can reopen and end its run before the supervisor has noticed. */
import { resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from './harness.ts'

const inPython = (place: Place): string[] => [
  PYTHON,
  script(
    place,
    `import os, signal, rankzero
for loss in range(4):
    if loss == 1: os.kill(os.getppid(), signal.SIGSTOP)
    with rankzero.init(key="k", resume="allow") as run: run.log({"loss": loss})
os.kill(os.getppid(), signal.SIGCONT)`,
  ),
]

const inNode = (place: Place): string[] => [
  process.execPath,
  script(
    place,
    `import { init } from '${resolve(place.cli, '../../index.js')}'
for (const loss of [0, 1, 2, 3]) {
  if (loss === 1) process.kill(process.ppid, 'SIGSTOP')
  const run = init({ key: 'k', resume: 'allow' })
  run.log({ loss })
  await run.end()
}
process.kill(process.ppid, 'SIGCONT')`,
    'train.mjs',
  ),
]

async function expectOneRun(commandOf: (place: Place) => string[]): Promise<void> {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const { code, stderr } = await place.run(['run', '--', ...commandOf(place)], envOf(place))
  expect(code, stderr).toBe(0)
  expect(place.runs(), stderr).toHaveLength(1)
  expect(place.status()).toMatchObject({ status: 'finished' })
  expect(place.rows('latest', '--metric', 'loss').map(({ value }) => value)).toEqual([0, 1, 2, 3])
}

it('starts no empty run for a Python script that has reopened its run', () => expectOneRun(inPython))

it('starts no empty run for a Node script that has reopened its run', () => expectOneRun(inNode))
