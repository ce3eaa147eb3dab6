/** Forks, with real processes: the copied history, the parent, and what is refused. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Row } from '../../lib/state/types.ts'
import { envOf, PYTHON, script as pythonScript } from '../python/kit.ts'
import { Place } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const LIB = resolve(import.meta.dirname, '../../dist/index.js')

function script(body: string, options: object = {}): string[] {
  const path = join(place.root, `script-${Math.random()}.mjs`)
  writeFileSync(
    path,
    `import { init } from ${JSON.stringify(LIB)}
    const run = init(${JSON.stringify(options)})
    ${body}
    await run.end()`,
  )
  return [process.execPath, path]
}

async function succeeds(args: string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  const { code, stderr } = await place.run(args, env)
  expect(code, stderr).toBe(0)
}

const TRAIN = 'for (let step = 0; step < 10; step++) run.log({ loss: 10 * step + run.rank }, { step })'
const cells = (rows: Row[]): unknown[] =>
  rows.map(({ step, value, count, expected }) => [step, value, count, expected])

it('a fork shows the steps before the fork step, once, and outlives its unchanged parent', async () => {
  await succeeds(['run', '--key', 'base', '--nproc', '2', '--', ...script(TRAIN)])
  const [parent] = place.runs()
  const ledger = join(place.dir, parent!, 'ledger.sqlite')
  const before = readFileSync(ledger)
  const fork = ['run', '--key', 'branch', '--resume', 'allow', '--fork-from', 'base', '--fork-step', '4']
  const job = [...fork, '--backend', 'jsonl', '--', ...script('run.log({ loss: -1 })')]
  await succeeds(job)
  expect(readFileSync(ledger).equals(before)).toBe(true)
  rmSync(join(place.dir, parent!), { recursive: true })
  await succeeds(job)

  expect(place.runs()).toHaveLength(1)
  const expected = [
    [0, 0.5, 2, 2],
    [1, 10.5, 2, 2],
    [2, 20.5, 2, 2],
    [3, 30.5, 2, 2],
    [4, -1, 1, 1],
    [5, -1, 1, 1],
  ]
  expect(cells(place.rows())).toEqual(expected)
  const status = place.status()
  expect(status).toMatchObject({
    status: 'finished',
    ranks: 1,
    fork: { run: parent, step: 4, state: 'complete' },
  })
  expect(status.members.map(({ rank, attempt }) => [rank, attempt])).toEqual([
    [0, 1],
    [0, 2],
  ])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  expect(place.audit().backends.map(({ delivered }) => delivered)).toEqual([10, 10])
  expect((await place.run(['status', 'branch'])).stdout).toContain(`${parent} at step 4`)
})

it('init() forks without rankzero run', async () => {
  await succeeds(['run', '--name', 'base', '--', ...script(TRAIN)])
  const fork = script('run.log({ loss: -1 })', { forkFrom: 'base', forkStep: 2 })
  await succeeds(fork)
  await succeeds(['sync', 'latest'])
  expect(cells(place.rows())).toEqual([
    [0, 0, 1, 1],
    [1, 10, 1, 1],
    [2, -1, 1, 1],
  ])
})

it.each([
  'import rankzero\nrun = rankzero.init(fork_from="base", fork_step=2)\nrun.log({"loss": -1})',
  'import rankzero.wandb as wandb\nwandb.init(fork_from="base?_step=1")\nwandb.log({"loss": -1})',
])('Python forks: %j', async (code) => {
  await succeeds(['run', '--key', 'base', '--', ...script(TRAIN)])
  await succeeds([PYTHON, pythonScript(place, code)], envOf(place))
  await succeeds(['sync', 'latest'])
  expect(cells(place.rows())).toEqual([
    [0, 0, 1, 1],
    [1, 10, 1, 1],
    [2, -1, 1, 1],
  ])
})

it('a missing parent or half a request fails before training', async () => {
  const job = ['--', '/bin/echo', 'trained']
  const failures = await Promise.all([
    place.run(['run', '--fork-from', 'nope', '--fork-step', '1', ...job]),
    place.run(['run', '--fork-step', '1', ...job]),
    place.run(script('console.log("trained")', { forkFrom: 'nope', forkStep: 1 })),
    place.run(script('console.log("trained")'), { RANKZERO_FORK_FROM: 'nope' }),
  ])
  const causes = [
    'no such directory',
    '--fork-from is not',
    'no such directory',
    'RANKZERO_FORK_STEP undefined',
  ]
  failures.forEach(({ code, stdout, stderr }, i) => {
    expect([code === 0, stdout]).toEqual([false, ''])
    expect(stderr).toContain(causes[i])
  })
  expect(place.runs()).toEqual([])
})
