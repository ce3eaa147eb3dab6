/** Roles, pools and resume, as scripts ask for them in init() and in the wandb drop-in. */
import { resolve } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

/** Runs a job to the end of its run, and returns what it printed. */
async function job(args: string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const { code, stdout, stderr } = await place.run(args, { ...envOf(place), ...env })
  expect(code, stderr).toBe(0)
  await until('the run has ended', 60_000, () => place.picture()?.state === 'ended')
  return stdout.trim()
}

const curve = (metric: string): unknown[] =>
  place
    .rows()
    .filter((row) => row.metric === metric)
    .map(({ step, value }) => [step, value])

it('continues after the last step, in Python and then in Node, without rankzero run', async () => {
  const python = script(
    place,
    `import rankzero
run = rankzero.init(key='k', resume='allow')
print(run.resumed, run.last_step)
for value in (1, 2): run.log({'loss': value})`,
  )
  const node = script(
    place,
    `import { init } from '${resolve(place.cli, '../../index.js')}'
const run = init({ key: 'k', resume: 'must' })
console.log(run.resumed + ' ' + run.lastStep)
run.log({ loss: 3 })`,
    'train.mjs',
  )
  expect(await job([PYTHON, python])).toBe('False None')
  expect(await job([PYTHON, python])).toBe('True 1')
  expect(await job([process.execPath, node])).toBe('true 3')
  expect(place.runs()).toHaveLength(1)
  expect(curve('loss')).toEqual([
    [0, 1],
    [1, 2],
    [2, 1],
    [3, 2],
    [4, 3],
  ])
})

it('raises in init() for what cannot be satisfied, and starts no run', async () => {
  const { stdout, stderr } = await place.run(
    [
      PYTHON,
      script(
        place,
        `import rankzero
for given in (dict(role='a/b'), dict(rank='auto', world_size=2), dict(resume='allow'),
              dict(key='k', resume='yes'), dict(key='k', resume='must')):
    try: rankzero.init(**given)
    except rankzero.RankzeroError as error: print(error.code)`,
      ),
    ],
    envOf(place),
  )
  expect(stdout.trim().split('\n'), stderr).toEqual(['USAGE', 'USAGE', 'USAGE', 'USAGE', 'NO_SUCH_RUN'])
  expect(place.runs()).toEqual([])
})

it.each(['fork', 'spawn'])('puts a pool started by %s into the run of its parent', async (method) => {
  await job([
    PYTHON,
    script(
      place,
      `import multiprocessing, rankzero
def work(reward):
    with rankzero.init(role='rollout', rank='auto') as run: run.log({'reward': reward}, step=0)
if __name__ == '__main__':
    rankzero.init(role='trainer').log({'loss': 1})
    with multiprocessing.get_context('${method}').Pool(2) as pool: pool.map(work, range(4))`,
    ),
  ])
  expect(place.runs()).toHaveLength(1)
  expect(place.rows().find((row) => row.metric === 'reward')).toMatchObject({
    role: 'rollout',
    value: 1.5,
    count: 4,
  })
})

it('resumes a wandb run by its ID, and rewinds it with resume_from', async () => {
  const train = [
    'run',
    '--take',
    'wandb',
    '--',
    PYTHON,
    script(
      place,
      `import os, wandb
run = wandb.init(project='p')
print(run.id, run.resumed, run.starting_step)
for _ in range(2): run.log({'loss': int(os.environ['LOSS'])})`,
    ),
  ]
  const env = { WANDB_RUN_ID: 'job7', WANDB_RESUME: 'allow' }
  expect(await job(train, { ...env, LOSS: '1' })).toBe('job7 False 0')
  expect(await job(train, { ...env, LOSS: '2' })).toBe('job7 True 2')
  expect(curve('loss')).toEqual([
    [0, 1],
    [1, 1],
    [2, 2],
    [3, 2],
  ])
  expect(await job(train, { WANDB_RESUME_FROM: 'job7?_step=0', LOSS: '3' })).toBe('job7 True 1')
  expect(curve('loss')).toEqual([
    [0, 1],
    [1, 3],
    [2, 3],
  ])
  expect(place.runs()).toHaveLength(1)
})

it.each([
  ['in shared mode', "wandb.Settings(mode='shared', x_primary=name == 'a')"],
  ['without settings', 'None'],
])('keeps the metrics of two live processes that share a wandb ID %s', async (_, settings) => {
  const train = script(
    place,
    `import os, sys, time, wandb
name = sys.argv[1]
wandb.init(project='p', id='shared', resume='allow', settings=${settings})
open(name, 'w').close()
while not (os.path.exists('a') and os.path.exists('b')): time.sleep(0.01)
wandb.log({name: 1}, step=0)
wandb.finish()`,
  )
  await job(['run', '--take', 'wandb', '--', 'sh', '-c', `${PYTHON} ${train} a & ${PYTHON} ${train} b; wait`])
  expect(place.runs()).toHaveLength(1)
  expect([curve('a'), curve('b')]).toEqual([[[0, 1]], [[0, 1]]])
})

it("continues a crashed wandb run with resume='auto', but not a finished one", async () => {
  const train = [
    PYTHON,
    script(
      place,
      `import os, rankzero.wandb as wandb
run = wandb.init(resume='auto')
print(run.resumed, run.starting_step, os.path.exists('wandb/wandb-resume.json'))
run.log({'loss': 1})
assert run.resumed`,
    ),
  ]
  expect((await place.run(train, envOf(place))).stdout).toBe('False 0 True\n')
  expect(await job(train)).toBe('True 1 True')
  expect(place.runs()).toHaveLength(1)
  expect((await place.run(train, envOf(place))).stdout).toBe('False 0 True\n')
  expect(place.runs()).toHaveLength(2)
})

it('accepts the IDs and resume values of existing wandb scripts', async () => {
  await job([
    'run',
    '--',
    PYTHON,
    script(
      place,
      `import rankzero.wandb as wandb
wandb.init(id='a\\nb', resume='allow').finish()
wandb.init(resume='').finish()
wandb.init(resume='legacy').finish()
wandb.init(id='remote', resume='must', _is_mirror=True).finish()
sweep = wandb.sweep({'method': 'random', 'parameters': {'a': {'value': 1}}})
wandb.agent(sweep, lambda: wandb.init(id='trial', resume='allow'), count=2)`,
    ),
  ])
  const keys = place.runs().map((run) => place.picture(run)?.key)
  expect(keys).toHaveLength(6)
  expect(keys).toEqual(expect.arrayContaining(['legacy', 'remote']))
})

it('makes x_label the role of a wandb process', async () => {
  await job([
    PYTHON,
    script(
      place,
      `import rankzero.wandb as wandb
wandb.init(id='k', settings=wandb.Settings(mode='shared', x_label='node 1')).log({'loss': 1})`,
    ),
  ])
  expect(place.rows()).toMatchObject([{ role: 'node_1', value: 1 }])
})

it('continues a Comet experiment by its key', async () => {
  const logs = (start: string, step: number): string[] => [
    PYTHON,
    script(
      place,
      `import rankzero.comet as comet
comet.${start}.log_metric('loss', ${step}, step=${step})`,
    ),
  ]
  const key = `'${'k'.repeat(32)}'`
  const offline = { RANKZERO_OFFLINE: 'yes' }
  await job(logs(`Experiment(experiment_key=${key})`, 1), offline)
  await job(logs(`ExistingExperiment(previous_experiment=${key})`, 2), offline)
  await job(logs(`start(experiment_key=${key})`, 3), offline)
  expect(place.runs()).toHaveLength(1)
  expect(curve('loss')).toEqual([
    [1, 1],
    [2, 2],
    [3, 3],
  ])
})

it('resumes a run that the same process has just ended', async () => {
  const train = script(
    place,
    `import rankzero
for mode in ('allow', 'must'):
    with rankzero.init(key='k', resume=mode) as run:
        print(run.resumed, run.last_step)
        run.log({'loss': 1})`,
  )
  expect(await job([PYTHON, train])).toBe('False None\nTrue 0')
  expect(curve('loss')).toEqual([
    [0, 1],
    [1, 1],
  ])
})

it('keeps ranks in one run when each generates its own wandb ID', async () => {
  const train = script(
    place,
    `import os, time, rankzero.wandb as wandb
wandb.init(id=wandb.util.generate_id(), resume='allow').log({'rank': int(os.environ['RANK'])})
open(os.environ['RANK'], 'w').close()
while not (os.path.exists('0') and os.path.exists('1')): time.sleep(0.01)`,
  )
  const ranks = `for rank in 0 1; do RANK=$rank LOCAL_RANK=$rank ${PYTHON} ${train} & done; wait`
  await job(['/bin/sh', '-c', ranks], { WORLD_SIZE: '2', MASTER_ADDR: '127.0.0.1', MASTER_PORT: '29518' })
  expect(place.runs()).toHaveLength(1)
  expect(curve('rank')).toEqual([[0, 0.5]])
})
