/** Crashes of DDP jobs under real launchers. The trainer never imports rankzero. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { launcherPlace, PYTHON } from '../launchers/kit.ts'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'

const TRAINER = join(import.meta.dirname, 'crash_trainer.py')
const RENDEZVOUS = ['--rdzv-backend=c10d', '--rdzv-endpoint=127.0.0.1:0', '--local-addr=127.0.0.1']
const LAUNCHERS = {
  torchrun: [PYTHON, '-m', 'torch.distributed.run', ...RENDEZVOUS, '--nproc-per-node=2', TRAINER],
  spawn: [PYTHON, TRAINER],
  mpirun: ['mpirun.openmpi', '--oversubscribe', '-n', '2', PYTHON, TRAINER],
}
const JOB_MS = 300_000

let place: Place
beforeEach(() => {
  place = launcherPlace({ GLOO_SOCKET_IFNAME: 'lo' }, WheelPlace)
})
afterEach(() => place.dispose())

// Without the addon, the agent knows as little of exit statuses as it does before Linux 6.15.
const OLD_KERNEL = { RANKZERO_NATIVE: '0' }

it.each([
  [
    'torchrun',
    'exit',
    [1],
    /in fail \(crash_trainer\.py:\d+\) at optimizer step 20: SystemExit: no more shards$/,
  ],
  ['torchrun', 'segfault', [1], /^Rank 1 was killed by SIGSEGV at optimizer step 20/],
  ['torchrun', 'all', [0, 1], /^Ranks 0–1 failed in fail .* ValueError: bad batch/],
  ['torchrun', 'kill', [1], /^Rank 1 was killed by SIGKILL at optimizer step 20/],
  ['spawn', 'kill', [1], /^Rank 1 was killed by SIGKILL at optimizer step 20/],
  ['spawn', 'raise', [1], /^Rank 1 failed in fail .* at optimizer step 20: ValueError: bad batch$/],
  ['mpirun', 'kill', [1], /^Rank 1 was killed by SIGKILL at optimizer step 20/],
] as const)(
  '%s: %s',
  async (launcher, how, ranks, message) => {
    const env = how === 'kill' && launcher !== 'mpirun' ? OLD_KERNEL : {}
    const { code, stderr } = await place.run(['run', '--', ...LAUNCHERS[launcher], how], env)
    expect(code, stderr).not.toBe(0)
    const { findings, failed } = place.status()
    expect(findings, stderr).toMatchObject([
      { kind: 'crash', ranks, message: expect.stringMatching(message) },
    ])
    expect(ranks).toContain(failed[0]!.rank)
    expect(stderr).toContain(`first failure: rank ${failed[0]!.rank} `)
  },
  JOB_MS,
)
