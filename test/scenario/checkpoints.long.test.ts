/** `state_dict()` and `load_state_dict()` with real processes, in Python and Node. */
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { Place, until, type Ended } from './harness.ts'

const LIB = resolve(import.meta.dirname, '../../dist/index.js')

let place: Place
beforeEach(() => {
  place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
})
afterEach(() => place.dispose())

/** With `first`: 3 steps, a state, 4 more steps. With `load` and `fork`: two steps from that state. */
const PROGRAMS = {
  Python: (): string[] => [
    PYTHON,
    script(
      place,
      `import json, sys, rankzero
mode = sys.argv[1]
state = None if mode == "first" else json.load(open("state.json"))
run = rankzero.init(fork_from=state if mode == "fork" else None)
def train(steps, value):
    for _ in range(steps):
        run.log({"loss": value})
        run.histogram("w", [value])
if mode == "first":
    train(3, 1)
    json.dump(run.state_dict(), open("state.json", "w"))
    train(4, 1)
else:
    if mode == "load":
        run.load_state_dict(state)
    train(2, 2)`,
    ),
  ],
  Node: (): string[] => [
    process.execPath,
    script(
      place,
      `import { readFileSync, writeFileSync } from 'node:fs'
import { init } from '${LIB}'
const mode = process.argv[2]
const state = mode === 'first' ? null : JSON.parse(readFileSync('state.json', 'utf8'))
const run = init(mode === 'fork' ? { forkFrom: state } : {})
function train(steps, value) {
  for (let i = 0; i < steps; i++) {
    run.log({ loss: value })
    run.histogram('w', [value])
  }
}
if (mode === 'first') {
  train(3, 1)
  writeFileSync('state.json', JSON.stringify(run.stateDict()))
  train(4, 1)
} else {
  if (mode === 'load') run.loadStateDict(state)
  train(2, 2)
}`,
      'train.mjs',
    ),
  ],
}

const curve = (): string =>
  place
    .rows()
    .map(({ step, value }) => `${step}:${value}`)
    .join(' ')

describe.each(Object.entries(PROGRAMS))('in %s', (_, program) => {
  /** Returns the lines on stderr, without the one that names the run. */
  async function job(mode: string, ...flags: string[]): Promise<string[]> {
    const { code, stderr } = await place.run(['run', ...flags, '--', ...program(), mode], envOf(place))
    expect(code, stderr).toBe(0)
    return stderr.trimEnd().split('\n').slice(1)
  }

  it('a state from before the run ID was known rewinds its run, forks it, and changes no other', async () => {
    const alone = { ...envOf(place), RANKZERO_KEY: 'k' }
    expect(await place.run([...program(), 'first'], alone)).toMatchObject({ code: 0, stderr: '' })
    await until('the end of the run', 60_000, () => place.picture()?.state === 'ended')

    expect(await job('load', '--key', 'k', '--resume', 'must')).toEqual([
      expect.stringMatching(
        /discarded steps 3 to 6 of loss; 4 records of histograms .* rankzero undo-rewind 2/,
      ),
    ])
    expect(curve()).toBe('0:1 1:1 2:1 3:2 4:2')
    const histograms = await place.run(['export', '--histograms'])
    expect(histograms.stdout.trimEnd().split('\n')).toHaveLength(5)

    expect(await job('fork')).toEqual([])
    expect([place.runs().length, curve()]).toEqual([2, '0:1 1:1 2:1 3:2 4:2'])

    expect(await job('load')).toEqual([expect.stringContaining('a state of another run')])
    expect(curve()).toBe('0:2 1:2')
  }, 180_000)
})

it('a fork first delivers what its killed parent left on this node', async () => {
  const killed = script(
    place,
    `import os, signal, sys, time, rankzero
run = rankzero.init()
while not os.path.exists("go"):
    time.sleep(0.05)
for step in range(50):
    run.log({"loss": 1}, step=step)
os.kill(os.getpid(), signal.SIGKILL)`,
  )
  const parent = place.start(['run', '--key', 'base', '--', PYTHON, killed], envOf(place))
  await until('the rank', 60_000, () => place.picture()?.members.length === 1)
  const helpers = [parent.child.pid!, ...place.processes('agent'), ...place.processes('aggregator')]
  for (const pid of helpers) process.kill(pid, 'SIGSTOP')
  const rank = place.picture()!.members[0]!.pid
  script(place, '', 'go')
  await until('the death of the rank', 60_000, () => !place.processes().includes(rank))
  for (const pid of helpers) process.kill(pid, 'SIGKILL')
  await until('their exit', 60_000, () => !place.processes().some((pid) => helpers.includes(pid)))

  const fork = ['run', '--fork-from', 'base', '--fork-step', '60', '--', PYTHON]
  const { stderr } = await place.run(
    [...fork, script(place, 'import rankzero; rankzero.init()')],
    envOf(place),
  )
  expect(place.rows()).toHaveLength(50)
  expect(stderr).toContain('ends at step 49, so the fork at step 60 lacks')
}, 180_000)

it("the summary of a fork of a wandb script includes the parent's values", async () => {
  const train = (options: string, values: string): Promise<unknown> => {
    const code = `import rankzero.wandb as wandb
run = wandb.init(${options})
run.define_metric("acc", summary="max")
for acc in ${values}: run.log({"acc": acc})`
    return place.run(['run', '--', PYTHON, script(place, code)], envOf(place), join(place.root, 'home'))
  }
  await train('id="parent"', '[0.2, 0.9, 0.7, 1.0]')
  await train('fork_from="parent?_step=2"', '[0.4]')
  expect(place.status().summary).toContainEqual({ key: 'acc.max', value: 0.9 })
}, 180_000)

describe('with PyTorch', () => {
  const TRAINER = `import os, sys, time, torch, rankzero
run = rankzero.init()
optimizer = torch.optim.SGD([torch.nn.Parameter(torch.ones(1))], lr=0.5)
while run._lifecycle.autolog is None: time.sleep(0.05)
def train(steps):
    for _ in range(steps): optimizer.step()
`
  const run = (code: string, ...flags: string[]): Promise<Ended> =>
    place.run(['run', '--key', 'k', ...flags, '--', VENV_PYTHON, script(place, TRAINER + code)], envOf(place))
  const stepsOf = (metric: string): number[] => place.rows('k', '--metric', metric).map(({ step }) => step)

  it('a rollback by epoch does not restart torch/* at the number of the epoch', async () => {
    const { code, stderr } = await run(`for epoch in range(3):
    train(10)
    run.log({"val": 1}, step=epoch)
run.resume(step=2)
optimizer.param_groups[0]["lr"] = 0.25
train(10)`)
    expect(code, stderr).toBe(0)
    const rates = place.rows('k', '--metric', 'torch/lr').map(({ value }) => value)
    expect(rates.slice(0, 18)).toEqual(Array(18).fill(0.5))
  })

  it('a loaded state rewinds at the next optimizer step, and not for an evaluation', async () => {
    const evaluated = await run(`for step in range(6):
    run.log({"loss": 1}, step=step)
    train(1)
    if step == 2: torch.save(run.state_dict(), "best.pt")
run.load_state_dict(torch.load("best.pt"))
run.log({"loss": 1}, step=2)`)
    expect(stepsOf('loss'), evaluated.stderr).toEqual([0, 1, 2, 3, 4, 5])
    const resumed = 'run.load_state_dict(torch.load("best.pt"))\nrun.log({"loss": 2}, step=3)\ntrain(1)'
    await run(resumed, '--resume', 'must')
    expect(place.rows('k', '--metric', 'loss').map(({ value }) => value)).toEqual([1, 1, 1, 2])
  })

  it('a state survives weights_only=True; after a resume without one, findings have no step', async () => {
    await run(`train(10)
torch.save({"run": run.state_dict()}, "last.pt")
train(3)`)
    await run(
      `run.load_state_dict(torch.load("last.pt", weights_only=True)["run"])
train(1)`,
      '--resume',
      'must',
    )
    expect(stepsOf('torch/lr').at(-1)).toBeLessThan(11)
    await run('train(5)\nraise ValueError("bad batch")', '--resume', 'must')
    expect(place.status('k').findings).toMatchObject([{ kind: 'crash', step: null }])
  })
})
