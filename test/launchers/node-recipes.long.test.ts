/** Launch patterns of public training scripts, on two nodes. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { SITE } from '../packages/wheel.ts'
import { kill } from '../scenario/harness.ts'
import { BY_HAND, training, TwoNodes } from './two-nodes.ts'

const DIST_URL = `python ${join(import.meta.dirname, 'dist_url.py')} tcp://h0:20000 $NODE 2`

it.for([
  ['with wrappers', 'rankzero run --'],
  ['without wrappers', `PYTHONPATH=${SITE}`],
])('the address of init_method gives one run %s', async ([, wrapper], context) => {
  const nodes = await TwoNodes.make(context, 'separate disks')
  await nodes.ok(...nodes.onBoth(`${wrapper} ${DIST_URL}`))
  await nodes.expectRuns(training('a', { ranks: [0, 1, 2, 3] }))
})

it('diagnosis joins a node that never calls init() by that address', async (context) => {
  const nodes = await TwoNodes.make(context, 'separate disks')
  await nodes.ok(...nodes.onBoth(`rankzero run -- ${DIST_URL} 0`))
  await nodes.expectRuns(training('a', { ranks: [0] }))
})

it('two jobs with one --rdzv-id get a run each', async (context) => {
  const nodes = await TwoNodes.make(context)
  const script = [
    'import os, sys, time, rankzero',
    'run = rankzero.init(project="p", name=sys.argv[1])',
    'for step in range(4): run.log({"loss": step}, step=step)',
    'open(sys.argv[1], "w")',
    'while not (os.path.exists("a") and os.path.exists("b")): time.sleep(0.1)',
  ]
  nodes.write('overlap.py', script.join('\n'))
  const rendezvous = '--rdzv-id 1 --rdzv-backend c10d --rdzv-endpoint localhost:0'
  const torchrun = `PYTHONPATH=${SITE} python -m torch.distributed.run ${rendezvous}`
  await nodes.ok(...['a', 'b'].map((name) => nodes.on(0, `${torchrun} overlap.py ${name}`)))
  await nodes.expectRuns(training('a', { ranks: [0] }), training('b', { ranks: [0] }))
})

it('a job in which only the last rank logs is told about rankzero run', async (context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write('last.py', 'import rankzero\nrankzero.init().log({"loss": 1})')
  const env = `PYTHONPATH=${SITE} RANKZERO_EXIT_TIMEOUT=1 ${BY_HAND}`
  const [last] = await nodes.ok(nodes.on(1, `${env} python last.py`))
  expect(last?.stderr).toContain('If rank 0 does not call init(), start the job with rankzero run.')
})

it('a dead node does not keep a resumed run open', async (context) => {
  const nodes = await TwoNodes.make(context)
  const script = [
    'import os, sys, time, rankzero',
    'run = rankzero.init()',
    'run.log({"loss": 1}, step=int(sys.argv[1]))',
    'while not os.path.exists("go"): time.sleep(0.1)',
    'sys.exit(sys.argv[1] == "0")',
  ]
  const keyed = 'rankzero run --key k --resume allow'
  nodes.write('resumed.py', script.join('\n'))
  const attempt = (n: number) =>
    nodes.onBoth(`RANKZERO_EXIT_TIMEOUT=2 ${BY_HAND} ${keyed} -- python resumed.py ${n}`)
  const status = async () => (await nodes.read<RunStatus>('status --json'))[0]
  const first = attempt(0)
  await expect.poll(async () => (await status())?.members.length, { interval: 1000 }).toBe(2)
  const victims = [' --dir ', 'resumed.py'].flatMap((word) => nodes.net.pids(1, word))
  for (const signal of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of victims) kill(pid, signal)
  await nodes.ok(nodes.on(1, 'rm -rf /dev/shm/*; touch go'))
  await Promise.all(first.map(({ ended }) => ended))
  await nodes.ok(...attempt(1))
  await expect.poll(() => nodes.net.pids(0, ' --dir '), { timeout: 40_000 }).toEqual([])
  expect(await status()).toMatchObject({ state: 'ended', status: 'finished' })
  expect(await nodes.read('runs --json')).toHaveLength(1)
})
