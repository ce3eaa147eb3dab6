/** A process that stays alive, such as a notebook kernel, reads the runs that it has ended. */
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from './harness.ts'

const DIST = resolve(import.meta.dirname, '../../dist')

/** Each prints what it reads after each run. The pause lets the agent and the aggregator exit. */
const PROGRAMS = {
  Python: (): string[] => [
    PYTHON,
    script(
      place,
      `import os, time, rankzero
def train(lr):
    run = rankzero.init(config={"lr": lr}, name="run-%d" % lr)
    run.log({"loss": lr})
    run.end()
for lr in (1, 2):
    train(lr)
    if "STAY" not in os.environ:
        run = rankzero.read("run-%d" % lr)
        print(run.params["lr"], int(run.summary["loss"]), len(run.rows("loss")), run.status["state"])
    while lr == 1 and not os.path.exists("go"):
        time.sleep(0.05)
while "STAY" in os.environ:
    time.sleep(1)
for lr in range(3, 13):
    train(lr)
print(len(rankzero.runs(filter="loss>0")))`,
    ),
  ],
  Node: (): string[] => [
    process.execPath,
    script(
      place,
      `import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from '${join(DIST, 'index.js')}'
import { read, runs } from '${join(DIST, 'read.js')}'
async function train(lr) {
  const run = init({ config: { lr }, name: 'run-' + lr })
  run.log({ loss: lr })
  await run.end()
}
for (const lr of [1, 2]) {
  await train(lr)
  if (!process.env.STAY) {
    const run = read('run-' + lr)
    console.log([run.params.lr, run.summary.loss, [...run.rows('loss')].length, run.status.state].join(' '))
  }
  while (lr === 1 && !existsSync('go')) await sleep(50)
}
while (process.env.STAY) await sleep(1000)
for (let lr = 3; lr < 13; lr++) await train(lr)
console.log(String(runs({ filter: 'loss>0' }).length))`,
      'train.mjs',
    ),
  ],
}

let place: Place
beforeEach(() => {
  place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
})
afterEach(() => place.dispose())

async function goOnWithoutAgent(): Promise<void> {
  await until('the end of the first run', 60_000, () => place.picture()?.state === 'ended')
  await until('the exit of the agent', 60_000, () => place.processes('agent').length === 0)
  script(place, '', 'go')
}

describe.each(Object.entries(PROGRAMS))('in %s', (_, program) => {
  it('read() and runs() see all that was logged before end()', async () => {
    const done = place.run(program(), envOf(place))
    await goOnWithoutAgent()
    expect(await done).toMatchObject({ stdout: '1 1 1 ended\n2 2 1 ended\n12\n', stderr: '' })
  }, 120_000)

  it('they do so under rankzero run, too', { timeout: 120_000 }, async () => {
    script(place, '', 'go')
    const { stdout, stderr } = await place.run(['run', '--', ...program()], envOf(place))
    // The first run is the job's, and stays open. The second may have ended by the time it is read.
    expect(stdout, stderr).toMatch(/^1 1 1 live\n2 2 1 \w+\n12\n$/)
  })

  it('a short later run is delivered while the process lives', async () => {
    place.start(program(), { ...envOf(place), STAY: '1' })
    await goOnWithoutAgent()
    await until('the second run', 60_000, () => place.picture()?.name === 'run-2')
    await until('its end', 60_000, () => place.picture()?.state === 'ended')
    expect(place.rows()).toMatchObject([{ value: 2 }])
  }, 120_000)
})

it('wandb.init() starts a new run each time in IPython, and returns the open one in a script', async () => {
  const cells = script(
    place,
    `import rankzero, rankzero.wandb as wandb
for lr in (1, 2):
    wandb.init(config={"lr": lr})
    wandb.log({"loss": lr})
wandb.finish()
print([(run.params["lr"], len(run.rows("loss"))) for run in rankzero.runs()])`,
  )
  expect((await place.run(['/usr/bin/ipython3', cells], envOf(place))).stdout).toContain('[(1, 1), (2, 1)]')
  const elsewhere = { ...envOf(place), RANKZERO_DIR: join(place.root, 'other') }
  expect((await place.run([PYTHON, cells], elsewhere)).stdout).toBe('[(1, 2)]\n')
}, 120_000)
