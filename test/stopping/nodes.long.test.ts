/** A job on two nodes that is stopped again and again equals an uninterrupted one. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { BY_HAND, TwoNodes } from '../launchers/two-nodes.ts'
import { kill } from '../scenario/harness.ts'

const LAUNCHER = `import os, signal, rankzero.launch
place = dict(head="h0", nodes=2, node_rank=int(os.environ["NODE"]), world_size=2)
with rankzero.launch.open_session(key="k", resume="allow", **place) as session:
    signal.signal(signal.SIGUSR2, lambda *_: session.request_stop())
    assert not session.run(["python", "train.py"]).failures`

const wrapped = (key: string, signal = 'TERM') =>
  `rankzero run --key ${key} --resume allow --stop-signal ${signal} -- ` +
  'torchrun --nnodes 2 --node-rank $NODE --master-addr h0 train.py'

/** How the job is asked, on which nodes, and whether its aggregator is killed meanwhile. */
const STOPS: ['TERM' | 'USR1' | 'command' | 'session', number[], boolean?][] = [
  ['TERM', [0, 1]],
  ['command', [0]],
  ['session', [0]],
  ['TERM', [1]],
  ['command', [1], true],
  ['USR1', [0]],
  ['session', [1]],
  ['TERM', [0, 1], true],
  ['command', [2]],
  ['USR1', [1]],
]

it('repeats no step in ten stops', { timeout: 900_000 }, async (context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write('train.py', readFileSync(join(import.meta.dirname, 'ddp.py'), 'utf8'))
  nodes.write('launch.py', LAUNCHER)
  const status = async () => (await nodes.read<RunStatus & { dir: string }>('status k --json'))[0]!
  const complete = async (key: string) => {
    const ended = await nodes.ok(...nodes.onBoth(`PAUSE=0 ${wrapped(key)}`))
    const rows = await nodes.read<object>(`export ${key} --metric loss`)
    const points = await nodes.read(`export ${key} --metric loss --points`)
    return [
      ended.map(({ stdout }) => stdout),
      rows.map((row) => Object.assign(row, { amended: 0, time: 0 })),
      points.length,
    ]
  }
  const uninterrupted = await complete('whole')
  expect(uninterrupted[2]).toBe(3000)

  for (const [how, where, losesAggregator] of STOPS) {
    const isSignal = how === 'TERM' || how === 'USR1'
    const launcher = `${join(nodes.place.command[0]!, '../python')} launch.py`
    const jobs = nodes.onBoth(
      `PAUSE=0.1 exec ${how === 'session' ? launcher : wrapped('k', isSignal ? how : 'TERM')}`,
    )
    await expect
      .poll(() => jobs.every((job) => job.stdout().includes('ready')), { timeout: 150_000 })
      .toBe(true)
    await sleep(Math.random() * 1000)
    const request = losesAggregator ? join((await status()).dir, 'stop.request') : ''
    const aggregators = losesAggregator ? nodes.net.pids(0, ' aggregator ') : []
    for (const pid of aggregators) kill(pid, 'SIGSTOP')
    const commands = how === 'command' ? [nodes.on(where[0]!, 'rankzero stop k')] : []
    for (const node of how === 'command' ? [] : where)
      kill(
        nodes.net.pids(node, isSignal ? ' --stop-signal ' : ' launch.py')[0],
        `SIG${isSignal ? how : 'USR2'}`,
      )
    if (losesAggregator)
      await expect.poll(() => aggregators.length > 0 && (isSignal || existsSync(request))).toBe(true)
    for (const pid of aggregators) kill(pid)
    await nodes.ok(...commands)
    const ended = await Promise.all(jobs.map((job) => job.ended))
    const { status: final, requestedStop } = await status()
    expect([how, final, ...ended.map(({ code }) => code)]).toEqual(
      isSignal ? [how, 'preempted', 143, 143] : [how, 'killed', 0, 0],
    )
    for (const { stdout } of ended) expect(stdout).toContain(`step ${requestedStop?.step} `)
  }
  expect(await complete('k')).toEqual(uninterrupted)
  expect(await status()).toMatchObject({ status: 'finished' })
})

it.for([
  ['declared', `${BY_HAND} exec rankzero run --stop-signal TERM -- python train.py`],
  ['undeclared', `exec rankzero run --stop-signal TERM -- bash node.sh`],
])('stops after a signal to a node without init(), if the nodes are %s', async ([, command], context) => {
  const nodes = await TwoNodes.make(context)
  nodes.write('node.sh', `${BY_HAND} python train.py`)
  nodes.write(
    'train.py',
    `import time, rankzero, torch.distributed as dist
dist.init_process_group("gloo")
if dist.get_rank() == 0: rankzero.init()
while not rankzero.should_stop(): print("ready", flush=True), time.sleep(0.1)
print("saved")
dist.barrier(), dist.destroy_process_group()`,
  )
  const jobs = nodes.onBoth(command!)
  await expect.poll(jobs[1].stdout).toContain('ready\n'.repeat(30))
  kill(nodes.net.pids(1, ' --stop-signal ')[0], 'SIGTERM')
  for (const job of jobs) expect([(await job.ended).code, job.stdout().slice(-6)]).toEqual([143, 'saved\n'])
  await nodes.expectRuns({ status: 'preempted' })
})
