/** What `rankzero run` prints last. All directories are in shared memory, so no disk is probed. */
import { afterEach, expect, it, vi } from 'vitest'
import { report, type Told } from '../../lib/launch/finish.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratch } from '../journal/helpers.ts'

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

function printed(told: Partial<Told>): string {
  const dir = scratch()
  vi.stubEnv('HOME', dir)
  vi.stubEnv('RANKZERO_SHM_DIR', dir)
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  report({ run: 'r', dir, status: null, exits: [], signal: null, failedBefore: null, ...told })
  return write.mock.calls.map(([text]) => String(text)).join('')
}

it('names the signal and the sync command when the run has no status yet', () => {
  const text = printed({ signal: 'SIGTERM' })
  expect(text).toContain('ended by SIGTERM')
  expect(text).toMatch(/nothing has been delivered yet.*rankzero sync r/)
})

it('names a failure that a restart recovered from', () => {
  const failed = [{ rank: 1, host: 'n0', pid: 7, exit: 3, signal: null, lastStep: 4, recovered: true }]
  const status = { state: 'ended', status: 'finished', failed, backends: [], books: { pending: 0, lost: 0 } }
  expect(printed({ status: status as unknown as RunStatus })).toMatch(/recovered from: rank 1/)
})
