/** A read inside a job waits for the programs that have exited. The test plays the daemons. */
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { hostName } from '../../lib/base/platform.ts'
import { addToJobLog, jobRunsPath } from '../../lib/journal/job-runs.ts'
import { supervisorMark } from '../../lib/launch/options.ts'
import * as ledgers from '../../lib/ledger/index.ts'
import { writeJson } from '../../lib/ledger/json-file.ts'
import { meetingPath } from '../../lib/lock/meeting.ts'
import { runs } from '../../lib/read.ts'
import { waitForExitedPrograms } from '../../lib/reader/pending-programs.ts'
import type { Origin } from '../../lib/record/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { journalIn, originIn, scratch } from '../journal/helpers.ts'
import { MemoryLedger } from '../state/desk.ts'
import { writeRun } from './ended-runs.ts'

const clock = vi.hoisted(() => ({ now: 0, events: new Map<number, () => void>() }))
vi.mock('../../lib/base/clock.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.now,
  sleepSync: (ms: number) => clock.events.get((clock.now += ms))?.(),
}))
afterEach(() => void vi.restoreAllMocks())

const FIRST = '1'.repeat(32)
const LATER = '2'.repeat(32)
/** Above the largest ID that Linux assigns. */
const EXITED_PID = 2 ** 22 + 1
const ENDED = [{ state: 'ended' }] as RunStatus['members']
const WARNING = [expect.stringContaining('may miss its run or values')]

function job() {
  const root = scratch()
  const [shm, locks] = ['shm', 'locks'].map((name) => join(root, name)) as [string, string]
  for (const path of [shm, locks]) mkdirSync(path, { mode: 0o700 })
  const launch = supervisorMark()
  const env = {
    RANKZERO_SUPERVISOR: launch,
    RANKZERO_MEETING: FIRST,
    RANKZERO_DIR: root,
    RANKZERO_SHM_DIR: shm,
    RANKZERO_LOCK_DIR: locks,
    RANKZERO_EXIT_TIMEOUT: '1',
  }
  const ledger = new MemoryLedger()
  vi.spyOn(ledgers, 'openLedger').mockReturnValue(ledger)
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  return {
    env,
    journal: (more: Partial<Origin> = {}) => {
      const origin = originIn(shm, { meeting: FIRST, launch, node: hostName(), pid: EXITED_PID, ...more })
      return journalIn(shm, { origin })
    },
    deliver: () => {
      for (const name of readdirSync(shm).filter((one) => one.endsWith('.jnl'))) rmSync(join(shm, name))
      ledger.append([{ type: 'note', kind: 'ended', at: 0, body: {} }])
    },
    publish: (meeting: string, more: Partial<RunStatus> = {}) => {
      const status = { state: 'live', ledger: { entries: ledger.list.length, inode: '' }, ...more }
      writeJson(meetingPath(locks, meeting), { dir: writeRun(root, Number(meeting[0]), [], status) })
    },
    exited: (meeting: string, exit: number) => {
      const line = { base: meeting, nth: 0, meeting, rank: 0, world: 1, pid: EXITED_PID, named: '', exit }
      addToJobLog(jobRunsPath(env, FIRST), { ...line, launch, local: true })
    },
    /** `events` happen so many ms after the read has begun. */
    read: (events: Record<number, () => void> = {}, call = () => waitForExitedPrograms({ env })) => {
      clock.now = 0
      clock.events = new Map(Object.entries(events).map(([ms, event]) => [Number(ms), event]))
      stderr.mockClear()
      call()
      return [clock.now, stderr.mock.calls.flat()]
    },
  }
}

it('waits for the journal, and then for the status', () => {
  const { journal, deliver, publish, read } = job()
  publish(FIRST)
  journal().close()
  expect(read({ 200: deliver, 600: () => publish(FIRST) })).toEqual([600, []])
  expect(read()).toEqual([0, []])
})

it('runs() also waits if only the configuration file names the lock directory', () => {
  const { env, journal, deliver, publish, read } = job()
  const config = join(scratch(), 'config.json')
  writeJson(config, { lockDir: env.RANKZERO_LOCK_DIR })
  const variables = { ...env, RANKZERO_LOCK_DIR: undefined, RANKZERO_CONFIG: config }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  onTestFinished(() => void vi.unstubAllEnvs())
  publish(FIRST)
  journal().close()
  expect(read({ 200: deliver, 600: () => publish(FIRST) }, () => void runs())).toEqual([600, []])
})

it('does not wait for a live process, another job or itself', () => {
  const { journal, publish, read } = job()
  publish(FIRST)
  const live = journal()
  onTestFinished(() => live.close())
  journal({ launch: 'other' }).close()
  journal({ pid: process.pid }).close()
  expect(read()).toEqual([0, []])
})

it.each(['journal', 'status'])('a stuck %s delays one read, and each read warns', (stuck) => {
  const { journal, deliver, publish, read } = job()
  publish(FIRST)
  journal().close()
  if (stuck === 'status') deliver()
  expect([read(), read()]).toEqual([
    [1000, WARNING],
    [0, WARNING],
  ])
  deliver()
  publish(FIRST)
  expect(read()).toEqual([0, []])
})

it('waits until the trials read as finished, but not for a run that stays open', () => {
  const { publish, exited, read } = job()
  exited(FIRST, 0)
  publish(FIRST, { members: ENDED })
  expect(read()).toEqual([0, []])
  exited(LATER, 1)
  publish(LATER, { members: ENDED })
  const trial = { endedAt: 1, finished: true } as const
  expect(read({ 400: () => publish(FIRST, { members: ENDED, trial }) })).toEqual([400, []])
  exited(LATER, 0)
  expect(read({ 200: () => publish(LATER, { members: ENDED, state: 'ended' }) })).toEqual([200, []])
})

it('does not warn of a run that has all its values, but is slow to end', () => {
  const { publish, exited, read } = job()
  exited(FIRST, 0)
  exited(LATER, 0)
  publish(LATER, { members: ENDED, state: 'draining' })
  expect([read(), read()]).toEqual([
    [1000, []],
    [0, []],
  ])
})
