/** Hangs and long pauses of real PyTorch jobs, on one node and on two. */
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import type { Stack } from '../../lib/record/diagnosis.ts'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { type Place, until, type Started } from '../scenario/harness.ts'
import { TwoHosts } from '../scenario/two-hosts.ts'
import { firstFinding, HANG_TRAINER, startJob, VENV } from './hang-kit.ts'

let world: Place | TwoHosts
afterEach(() => world.dispose())

it.each([
  ['hold_gil', /^Rank 1 is stuck in hold_gil /],
  ['stop', /^Rank 1 is stopped /],
])('aborts a job that hangs in %s, and records the hang as the cause', async (fault, message) => {
  const place = (world = new WheelPlace())
  const { code, stderr } = await startJob(place, fault, '--on-hang', 'abort').ended
  expect(code, stderr).toBe(1)
  expect(stderr).toContain('aborted after a hang')
  const { status, failed, findings } = place.status()
  expect([status, failed]).toEqual(['failed', []])
  expect(findings).toMatchObject([
    { kind: 'hang', ranks: [1], aborted: true, message: expect.stringMatching(message) },
  ])
  expect(findings![0]!.stacks).toHaveLength(2)
})

it('finds the rank that does not reach init_process_group', async () => {
  const place = (world = new WheelPlace())
  const torchrun = [join(VENV, 'torchrun'), '--standalone', '--local-addr=127.0.0.1', '--nproc-per-node=2']
  place.start(['run', '--', ...torchrun, HANG_TRAINER, 'resolve_host'], { GLOO_SOCKET_IFNAME: 'lo' })
  const message = /^Rank 1 is stuck in read_shard .*; rank 0 waits in init_process_group$/
  expect(await firstFinding(place)).toMatchObject({
    ranks: [1],
    step: null,
    message: expect.stringMatching(message),
  })
})

it.each(['download', 'preprocess'])('finds no hang while a rank waits for its %s', async (fault) => {
  const place = (world = new WheelPlace())
  const { code, stderr } = await startJob(place, fault, '--on-hang', 'abort').ended
  expect(code, stderr).toBe(0)
  expect(place.status().findings).toEqual([])
})

async function startOnTwoNodes(...flags: string[]): Promise<[Place, Started[]]> {
  const two = (world = await TwoHosts.make({ shared: false, metrics: 0, steps: 0, rate: 0 }))
  const jobs = [0, 1].map((node) => {
    const rendezvous = ['--node-rank', String(node), '--master-addr', 'h0', '--master-port', '29512']
    const torchrun = [join(VENV, 'torchrun'), '--nnodes', '2', ...rendezvous, HANG_TRAINER, 'hold_gil']
    const env = { ...two.envOf(node), GLOO_SOCKET_IFNAME: 'eth0', OMP_NUM_THREADS: '1' }
    return two.net.start(node, [RANKZERO, 'run', ...flags, '--', ...torchrun], env)
  })
  return [two.place, jobs]
}

it('finds a hang on the second node, and shows the stacks of both', async () => {
  const [place] = await startOnTwoNodes()
  expect(await firstFinding(place)).toMatchObject({ kind: 'hang', ranks: [1], step: 5 })
  const { stacks, ranks } = place.json<{ stacks: Stack[]; ranks: unknown[] }>(['stacks', '--json'])
  expect(ranks).toMatchObject([{ host: 'h0' }, { host: 'h1' }])
  expect(stacks).toMatchObject([{ ranks: [0], collective: 'all_reduce' }, { ranks: [1] }])
  expect(stacks[1]!.frames.at(-1)?.function).toBe('hold_gil')
})

it('aborts a hung job on both nodes', async () => {
  const [place, jobs] = await startOnTwoNodes('--on-hang', 'abort')
  for (const { ended } of jobs) expect((await ended).code).toBe(1)
  await until('the end of the run', 60_000, () => place.picture()?.state === 'ended')
  expect(place.status().findings).toMatchObject([{ kind: 'hang', ranks: [1], aborted: true }])
})
