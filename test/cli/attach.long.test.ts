/** Finding the run that a job continues, on real directories but without processes. */
import { spawn, type ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { sleep } from '../../lib/base/clock.ts'
import { discardUnused } from '../../lib/cli/attach/discard.ts'
import { findByKey, findRequeued } from '../../lib/cli/attach/find.ts'
import { attach } from '../../lib/cli/attach/index.ts'
import type { Caller } from '../../lib/cli/attach/types.ts'
import { ATTACH_GRACE_MS } from '../../lib/cli/limits.ts'
import { openLedger } from '../../lib/ledger/index.ts'
import { recordSlurmRun, unusedPath } from '../../lib/lock/resume.ts'
import { fingerprintOf } from '../../lib/reader/catalog/fingerprint.ts'
import { findRun, listRuns } from '../../lib/reader/find-run.ts'
import { isRunId, runIdOf } from '../../lib/record/run-id.ts'
import { scratch } from '../journal/helpers.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'
import { findTarget } from '../../lib/cli/manage/target.ts'

const { said } = vi.hoisted(() => ({ said: [] as string[] }))
vi.mock('../../lib/base/terminal.ts', async (original) => ({
  ...(await original<object>()),
  say: (line: string) => said.push(line),
}))

let dir: string
let count = 0
beforeEach(() => {
  dir = scratch('disk')
  said.length = 0
})
afterEach(() => vi.restoreAllMocks())

/** A run as earlier releases left it: no reservation, no launches and no `lastSteps`. */
function stored(fields: object = {}, suffix = 'aaaaaa'): string {
  const run = runIdOf(1.8e12 + ++count, suffix)
  const status = { run, key: run, name: run, project: 'default', state: 'ended', status: 'failed' }
  const empty = { members: [], failed: [], processes: [], metrics: [], metricCount: 0 }
  mkdirSync(join(dir, run))
  writeFileSync(join(dir, run, 'status.json'), JSON.stringify({ ...status, ...empty, ...fields }))
  return run
}

function withLedger(run: string, desk: Desk = newDesk()): string {
  const ledger = openLedger(join(dir, run, 'ledger.sqlite'))
  ledger.append(desk.ledger.list)
  ledger.close()
  return run
}

const caller = (more: Partial<Caller> = {}, env: NodeJS.ProcessEnv = {}): Caller => ({
  place: { cli: [], dir, lockDirs: [], env },
  resume: 'allow',
  key: 'k',
  project: null,
  defaultProject: 'default',
  name: null,
  role: 'default',
  onCollision: 'fail',
  meeting: 'm',
  job: `job${++count}`,
  seat: '0',
  worldSize: 1,
  isPool: false,
  isSupervisor: true,
  isRemote: false,
  pid: process.pid,
  backends: [],
  signature: ['train'],
  ...more,
})

describe('RUN', () => {
  it('is the newest run with a key, or the only run with a name', () => {
    const [first, second] = [stored({ key: 'k', name: 'one' }), stored({ key: 'k', name: 'twin' })]
    const third = stored({ name: 'twin' })
    expect([findRun(dir, 'k').run, findRun(dir, 'one').run]).toEqual([second, first])
    expect(() => findRun(dir, 'twin')).toThrow(new RegExp(`means 2 runs.*${third}.*${second}`))
    stored({ key: 'k', project: 'other' })
    expect(() => findRun(dir, 'k')).toThrow(/key in project other.*key in project default/)
  })

  it('is a key or name rather than a part of an ID, and an error if key and name differ', () => {
    const [byId, keyed] = [stored({}, '000b17'), stored({ key: 'b17', name: '20' })]
    expect([findRun(dir, 'b17').run, findRun(dir, '0b17').run]).toEqual([keyed, byId])
    expect(findRun(dir, '20').run).toBe(keyed)
    const [paper, renamed] = [stored({ key: 'baseline', name: 'paper' }), stored({ name: 'baseline' })]
    expect(() => findRun(dir, 'baseline')).toThrow(`${paper} (key in project default), ${renamed} (name in`)
  })

  it('is the newest run with a key, also if the earlier ones have it as their name', () => {
    const [, second] = [stored({ key: 'k', name: 'k' }), stored({ key: 'k', name: 'k' })]
    expect(findRun(dir, 'k').run).toBe(second)
  })

  it('is not changed as the latest run if another is named latest', () => {
    const [named, newest] = [stored({ name: 'latest' }), stored()]
    expect(findRun(dir, 'latest').run).toBe(newest)
    expect(() => findTarget(dir, 'latest')).toThrow(`${named} (name in project default), ${newest} (newest)`)
  })

  it('is found among 2,000 runs, whose status files a later job does not read again', async () => {
    vi.stubEnv('HOME', join(dir, '.home'))
    onTestFinished(() => void vi.unstubAllEnvs())
    const [oldest] = Array.from({ length: 2000 }, (_, i) => stored({ key: `key${i}` }))
    await expect.poll(() => listRuns(dir).every((one) => fingerprintOf(one.dir) !== null)).toBe(true)
    expect(findByKey(caller({ key: 'key0' }), null).get('default')?.run).toBe(oldest)
    const parse = vi.spyOn(JSON, 'parse')
    expect([findByKey(caller({ key: 'key0' }), null).get('default')?.run, findRun(dir, 'key0').run]).toEqual([
      oldest,
      oldest,
    ])
    // Catalog entries are JSON too, but only a status has the run ID.
    expect(readFileSync(join(dir, oldest!, 'status.json'), 'utf8')).toContain('"run":')
    expect(parse.mock.calls.filter(([text]) => text.includes('"run":')).length).toBeLessThan(10)
  })
})

describe('a job with a key', () => {
  it('continues a run of an earlier release', async () => {
    const run = withLedger(stored({ key: 'k', metrics: [{ metric: 'loss', step: 7 }], metricCount: 1 }))
    expect(await attach(caller(), null)).toMatchObject({ run, resumed: true, lastStep: 7 })
  })

  it.each<[string, (trainer: Trainer) => Trainer, number]>([
    ['a rewind', (one) => one.resume(45), 40],
    ['a rewind and more steps', (one) => one.resume(40).train(41, 43, () => ({ loss: 2 })), 43],
    ['a metric that counts epochs', (one) => one.train(2, 2, () => ({ accuracy: 1 })), 90],
  ])('gets the last step of a job that was killed after %s', async (_, goOn, lastStep) => {
    const first = new Trainer(0, 1, 1000, { node: 'gone' })
    for (let step = 0; step < 100; step += 10) first.train(step, step, () => ({ loss: 1 }))
    const second = goOn(new Trainer(0, 1, 2000, { node: 'gone' }))
    withLedger(stored({ key: 'k', state: 'live' }), deliver(newDesk(), [first]).join(second).take(second))
    expect(await attach(caller(), null)).toMatchObject({ resumed: true, lastStep })
  })

  it('warns on a node that does not see the run', async () => {
    expect(await attach(caller({ isRemote: true }), null)).toMatchObject({ run: null, resumed: false })
    expect(said).toEqual([expect.stringContaining('sees no run to resume')])
  })

  it('warns once per node if only the script asks to resume', async () => {
    for (const LOCAL_RANK of ['0', '1']) {
      const env = { RANKZERO_MEETING: 'm', LOCAL_RANK }
      await attach(caller({ isRemote: true, isSupervisor: false }, env), null)
    }
    expect(said).toHaveLength(1)
  })

  it('collides with one that starts at the same moment, and --resume RUN reports a held lock', async () => {
    const pids = [process.pid, process.ppid]
    const results = await Promise.allSettled(pids.map((pid) => attach(caller({ pid }), null)))
    const loser = results.findIndex(({ status }) => status === 'rejected')
    expect(results[loser]).toMatchObject({ reason: { code: 'COLLISION' } })
    expect(results[1 - loser]).toMatchObject({ value: { resumed: false } })
    const run = withLedger(readdirSync(dir).find(isRunId)!)
    await expect(attach(caller({ pid: pids[loser]!, resume: run }), null)).rejects.toMatchObject({
      code: 'LOCK_HELD',
    })
  }, 60_000)

  /** A process that stands for a job's supervisor. */
  function sleeper(): ChildProcess {
    const child = spawn('sleep', ['600'])
    onTestFinished(() => void child.kill())
    return child
  }

  it('is refused together with all other duplicates, also beside one that waits', async () => {
    const holder = sleeper()
    await attach(caller({ pid: holder.pid! }), null)
    const waiting = attach(caller({ onCollision: 'wait' }), null)
    const duplicates = Array.from({ length: 12 }, () => attach(caller(), null))
    const outcomes = Promise.allSettled(duplicates)
    // One that had queued behind the first would find the run free.
    await Promise.race(duplicates).catch(() => {})
    await sleep(ATTACH_GRACE_MS / 2)
    holder.kill()
    expect(await outcomes).toMatchObject(duplicates.map(() => ({ reason: { code: 'COLLISION' } })))
    expect(await waiting).toMatchObject({ run: readdirSync(dir).find(isRunId) })
    expect(said).toEqual([expect.stringContaining('waiting for it to end')])
  })

  it('gives a predecessor its grace, and then admits only one of several jobs', async () => {
    const predecessor = sleeper()
    await attach(caller({ pid: predecessor.pid! }), null)
    const outcomes = Promise.allSettled([1, 2, 3].map(() => attach(caller({ pid: sleeper().pid! }), null)))
    await sleep(ATTACH_GRACE_MS / 6)
    predecessor.kill()
    expect((await outcomes).map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected', 'rejected'])
  })
})

describe('a requeued Slurm job', () => {
  function started(env: NodeJS.ProcessEnv): string {
    const run = stored()
    recordSlurmRun(dir, { SLURM_JOB_ID: '7', ...env }, { run, meeting: run, job: null, signature: ['train'] })
    return run
  }
  const requeued = (env: NodeJS.ProcessEnv): string | undefined =>
    findRequeued(caller({ key: null }, { SLURM_JOB_ID: '7', SLURM_RESTART_COUNT: '1', ...env }))?.run

  it('continues the run of its own array task', () => {
    const tasks = ['0', '1'].map((id) => ({ SLURM_ARRAY_TASK_ID: id }))
    const runs = tasks.map(started)
    expect(tasks.map(requeued)).toEqual(runs)
  })

  it.each([
    ['100', '200'],
    ['', ''],
  ])('ignores an earlier job with its ID (start times %j, %j)', (old, now) => {
    started({ SLURM_JOB_START_TIME: old })
    const own = started({ SLURM_JOB_START_TIME: now })
    expect(requeued({})).toBe(own)
  })

  it('ignores a run that has been idle for months', () => {
    utimesSync(join(dir, started({})), 0, 0)
    expect(requeued({})).toBeUndefined()
  })
})

describe('the run that a script left for another', () => {
  function unused(run: string, resumed = ''): string {
    writeFileSync(unusedPath(join(dir, run)), JSON.stringify({ resumed, role: 'eval' }))
    return join(dir, run)
  }

  it('is removed after its console output has moved', async () => {
    const resumed = join(dir, stored())
    const path = unused(withLedger(stored()), resumed)
    mkdirSync(join(path, 'console'))
    writeFileSync(join(path, 'console/rank-0.log'), 'printed\n')
    expect([await discardUnused(path), existsSync(path)]).toEqual([null, false])
    expect(readFileSync(join(resumed, 'console/role-eval/rank-0.log'), 'utf8')).toBe('printed\n')
  })

  it('is kept with a file of the user', async () => {
    const path = unused(withLedger(stored()))
    writeFileSync(join(path, 'model.pt'), '')
    expect(await discardUnused(path)).toBe('it contains model.pt')
    expect(existsSync(join(path, 'ledger.sqlite'))).toBe(true)
  })

  it('is kept and listed, but not resumed, if a process logged to it', async () => {
    const desk = deliver(newDesk(), [new Trainer(0, 1, 1000).train(0, 0, () => ({ loss: 1 }))])
    const [resumed, run] = [stored({ key: 'k' }), withLedger(stored({ key: 'k', members: [{}] }), desk)]
    expect(await discardUnused(unused(run))).toBe('a process has logged to it')
    expect(listRuns(dir)).toHaveLength(2)
    expect([findByKey(caller(), null).get('default')?.run, findRun(dir, 'k').run]).toEqual([resumed, resumed])
  })
})
