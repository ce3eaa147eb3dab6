/** The supervisor in this process. Its daemons are not started, and the test plays the command. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { shmDir } from '../../lib/journal/index.ts'
import { addToJobLog, jobRunsPath } from '../../lib/journal/job-runs.ts'
import * as daemons from '../../lib/launch/daemons.ts'
import * as finish from '../../lib/launch/finish.ts'
import { supervise } from '../../lib/launch/index.ts'
import type { Supervision } from '../../lib/launch/options.ts'
import * as open from '../../lib/launch/open.ts'
import { writeJson } from '../../lib/ledger/json-file.ts'
import { statusPath } from '../../lib/ledger/run-paths.ts'
import { unusedPath } from '../../lib/lock/resume.ts'
import { scratch } from '../journal/helpers.ts'
import { idOf } from '../reader/ended-runs.ts'

const MEETING = 'a'.repeat(32)

interface Job {
  run?: Partial<open.Run>
  members?: { host: string; pool?: true }[]
  importsTracker?: true
  callsInit?: true
  isUnused?: true
  exit?: number
}

afterEach(() => void vi.restoreAllMocks())

/** Leaves the files that such a command would. */
function play(job: Job, dir: string, { env }: Supervision) {
  const launch = env['RANKZERO_SUPERVISOR'] ?? ''
  writeJson(statusPath(dir), { members: job.members ?? [] })
  if (job.isUnused) writeJson(unusedPath(dir), { resumed: idOf(1) })
  if (job.importsTracker) {
    const folder = join(shmDir({}), `${launch}.off`)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'imported'), '')
  }
  const line = { base: MEETING, meeting: MEETING, nth: 0, rank: 0, world: 1, pid: process.pid, named: '' }
  if (job.callsInit) addToJobLog(jobRunsPath(env, MEETING), { ...line, launch })
  return [{ rank: -1, pid: process.pid, exit: job.exit ?? 0, signal: null, stopped: false }]
}

/** Returns what the supervisor has printed. */
async function supervised(job: Job): Promise<string> {
  const dir = scratch()
  const run = { run: idOf(0), dir, meeting: MEETING, pid: null, guest: false, head: null, ...job.run }
  vi.spyOn(open, 'openAs').mockResolvedValue(run)
  vi.spyOn(daemons, 'watchDaemons').mockReturnValue(() => {})
  vi.spyOn(finish, 'awaitEnd').mockResolvedValue(null)
  vi.spyOn(finish, 'report').mockReturnValue()
  vi.spyOn(process.stderr, 'on').mockReturnThis()
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const code = await supervise({
    command: ['train'],
    take: ['wandb'],
    key: 'k',
    dir,
    env: { RANKZERO_SHM_DIR: dir },
    lockDirs: [],
    cli: [],
    nproc: null,
    resume: null,
    sessionArgs: [],
    sessionEnv: {},
    secrets: [],
    onFailure: 'stop',
    console: 'raw',
    forwardSignals: 'never',
    exitTimeoutMs: 0,
    overflowCap: 1 << 20,
    passKeys: false,
    pythonPath: false,
    diagnosis: false,
    launcher: {
      part: { kind: 'new', wide: false },
      world: { worldSize: 1, localWorldSize: 1 },
      serve: async (supervision) => play(job, dir, supervision),
    },
  })
  const printed = write.mock.calls.map(([text]) => String(text)).join('')
  expect(printed).not.toContain('could not be ended')
  expect(code).toBe(job.exit ?? 0)
  return printed
}

it.each<Job>([
  {},
  { importsTracker: true },
  { callsInit: true, isUnused: true },
  { callsInit: true, run: { secretFile: 'secret' }, members: [{ host: hostname() }] },
])('warns that --take recorded nothing, case %$', async (job) => {
  expect(await supervised(job)).toContain('--take wandb recorded nothing')
})

it.each<Job>([
  { importsTracker: true, callsInit: true },
  { importsTracker: true, exit: 1 },
  { exit: 1 },
  { isUnused: true },
  { members: [{ host: hostname(), pool: true }] },
  { callsInit: true, run: { secretFile: 'secret' }, members: [{ host: 'another node' }] },
])('does not warn about --take, case %$', async (job) => {
  expect(await supervised(job)).toBe('')
})

it('refuses a second session on the head node, but neither the first nor one on another node', async () => {
  await expect(supervised({ run: { guest: true, pid: process.pid } })).rejects.toMatchObject({
    code: 'COLLISION',
  })
  expect(await supervised({ run: { guest: true } })).not.toContain('--take')
  expect(await supervised({ run: { pid: process.pid } })).toContain('--take')
})
