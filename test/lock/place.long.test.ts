/** Where the locks go when the home directory takes none: real processes of a user of their own. */
import { execFileSync, spawnSync } from 'node:child_process'
import {
  chownSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync,
} from 'node:fs'
import { constants, hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import type { Diagnosis } from '../../lib/cli/doctor/index.ts'
import { procStart } from '../../lib/journal/index.ts'
import { elect, writeMeeting } from '../../lib/lock/index.ts'
import { findLockDir, touchAll } from '../../lib/lock/place.ts'
import type { Endpoint } from '../../lib/record/run-status.ts'
import { nodeChild } from '../ledger/processes.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, TRAINER, until, type Ended, type Started } from '../scenario/harness.ts'

const cleanups: (() => void)[] = []
afterEach(() => { for (const clean of cleanups.splice(0).reverse()) clean() })

/** A user who is nobody else in this test run, with what it leaves in /tmp and /dev/shm. */
let users = 0
class User {
  readonly place = new Place({ RANKZERO_LOCK_DIR: '' })
  readonly uid = 200_000 + (process.pid % 100_000) * 10 + users++ % 10
  readonly dirs = ['/tmp', '/dev/shm'].map((parent) => join(parent, `rankzero-locks-${this.uid}`))

  constructor() {
    for (const path of [this.place.root, join(this.place.root, 'home')]) chownSync(path, this.uid, this.uid)
    cleanups.push(() => {
      this.place.dispose()
      for (const dir of this.dirs) rmSync(dir, { recursive: true, force: true })
    })
  }

  start(args: string[], env: NodeJS.ProcessEnv = {}): Started {
    const command = args[0]!.startsWith('/') ? args : [process.execPath, this.place.cli, ...args]
    const as = ['--reuid', `${this.uid}`, '--regid', `${this.uid}`, '--clear-groups']
    return this.place.start(['/usr/bin/setpriv', ...as, ...command], env)
  }

  run(args: string[], env?: NodeJS.ProcessEnv): Promise<Ended> {
    return this.start(args, env).ended
  }
}

const NODE = [process.execPath, TRAINER]
const STEPS = { T_METRICS: '1', T_STEPS: '20', RANKZERO_EXIT_TIMEOUT: '60' }
const TEXT = 'import rankzero\nwith rankzero.init() as run:\n'
  + '    for i in range(20): run.log({"a": i}, step=i)\n'

async function expectWhole(user: User, done: Ended): Promise<void> {
  expect([done.code, done.stderr.replace(/^rankzero: run .*\n/, '')]).toEqual([0, ''])
  // Who has no supervisor leaves when its own points are safe.
  await until('the end of the run', 60_000, () => user.place.picture()?.state === 'ended')
  expect(user.place.points()).toHaveLength(20)
  expect(user.place.audit()).toMatchObject({ balanced: true, complete: true, status: 'finished' })
}

describe('a run whose user has no home to write in', () => {
  const homes: [string, NodeJS.ProcessEnv][] = [
    ['the root directory', { HOME: '/' }], ['a directory that is not there', { HOME: '/nowhere/at/all' }],
    ['an empty name', { HOME: '' }], ['no variable and no entry of the system', { HOME: undefined }],
  ]
  it.each(homes)('is whole: %s', async (_, env) => {
    const user = new User()
    const python = [PYTHON, script(user.place, TEXT)]
    await expectWhole(user, await user.run(['run', '--', ...NODE], { ...env, ...STEPS }))
    // Nobody is above it who could say where the locks are.
    await expectWhole(user, await user.run(python, { ...envOf(user.place), ...env }))
    expect(user.place.runs()).toHaveLength(2)
    expect(readdirSync(user.place.root).filter((name) => !name.startsWith('export')).sort())
      .toEqual(['home', 'runs', 'train.py'])
  })

  it('goes on under the same head when a daemon with a cleaned environment takes over', async () => {
    const user = new User()
    const job = user.start(['run', '--', ...NODE], { HOME: '/nowhere', ...STEPS, ...user.place.endless })
    const [agent] = [await user.place.one('agent')]
    await until('steps', 60_000, () => user.place.steps(0) > 100)
    const meeting = /meet-(\w+)\.json/.exec(readdirSync(user.dirs[0]!).join())![1]!
    process.kill(agent, 'SIGKILL')
    const { RZ_TEST_TAG, RANKZERO_SHM_DIR } = user.place.env
    const clean = ['/usr/bin/env', '-i', `RZ_TEST_TAG=${RZ_TEST_TAG}`, `RANKZERO_SHM_DIR=${RANKZERO_SHM_DIR}`]
    const args = ['agent', '--meeting', meeting, '--dir', user.place.dir]
    void user.run([...clean, process.execPath, user.place.cli, ...args])
    await until('another agent', 60_000, () => user.place.processes('agent').some((pid) => pid !== agent))
    const before = user.place.steps(0)
    await until('more steps', 60_000, () => user.place.steps(0) > before + 100)
    user.place.stop()
    const done = await job.ended
    expect(done.code, done.stderr).toBe(0)
    expect(user.place.runs()).toHaveLength(1)
    expect(user.place.points()).toHaveLength(user.place.steps(0))
  })

  it('keeps its key from another run of this node, and says once that other nodes are not kept', async () => {
    const user = new User()
    const first = user.start(['run', '--key', 'k', '--', ...NODE],
      { HOME: '/nowhere', ...STEPS, ...user.place.endless })
    await until('steps', 60_000, () => user.place.steps(0) > 10)
    const second = await user.run(['run', '--key', 'k', '--', ...NODE], { HOME: '/nowhere', ...STEPS })
    expect([second.code, second.stderr]).toEqual([75, expect.stringContaining('is held by run')])
    user.place.stop()
    const { stderr } = await first.ended
    expect(stderr.match(/RANKZERO_LOCK_DIR/g), stderr).toHaveLength(1)
    expect(stderr).toMatch(/key k is locked on this node only/)
  })

  it('is told by doctor where its locks are and why', async () => {
    const user = new User()
    const said = await user.run(['doctor', '--json'], { HOME: '/nowhere' })
    const { places, findings } = JSON.parse(said.stdout) as Diagnosis
    expect(places.find(({ what }) => what === 'locks')).toMatchObject({ path: user.dirs[0], writable: true })
    const found = findings.filter(({ what }) => what.includes('locks'))
    expect(found).toMatchObject([{ level: 'warning', what: expect.stringContaining('/nowhere') }])
  })
})

const NOLOCKS = join(import.meta.dirname, 'nolocks.c')

describe.each(['ENOLCK', 'ENOSYS'] as const)('a file system that says %s', (name) => {
  /** Nothing below `directory` can be locked. */
  const without = (user: User, directory: string): NodeJS.ProcessEnv => {
    const library = join(user.place.root, 'nolocks.so')
    execFileSync('cc', ['-shared', '-fPIC', '-O2', '-o', library, NOLOCKS, '-ldl'])
    return {
      LD_PRELOAD: library, RZ_NOLOCKS: directory, RZ_NOLOCKS_ERRNO: String(constants.errno[name]),
    }
  }

  it('as home: the run is whole, with its locks elsewhere', async () => {
    const user = new User()
    const env = without(user, join(user.place.root, 'home'))
    await expectWhole(user, await user.run(['run', '--', ...NODE], { ...env, ...STEPS }))
    expect(existsSync(user.dirs[0]!)).toBe(true)
  })

  it('under RANKZERO_LOCK_DIR: COMMAND runs, one line names the variable, and that cures', async () => {
    const user = new User()
    const named = join(user.place.root, 'named')
    const env = { ...without(user, named), RANKZERO_LOCK_DIR: named }
    const done = await user.run(['run', '--exit-timeout', '1', '--', ...NODE], { ...env, ...STEPS })
    expect([done.code, done.stderr]).toEqual([0, expect.stringContaining(`lock files in ${named}`)])
    expect(done.stderr.match(/RANKZERO_LOCK_DIR/g), done.stderr).toHaveLength(1)
    expect(user.dirs.filter((dir) => existsSync(dir))).toEqual([])
    const cure = /deliver it with: rankzero (.*)/.exec(done.stderr)![1]!.split(' ')
    const cured = await user.run(cure, { ...env, RANKZERO_LOCK_DIR: join(user.place.root, 'home/locks') })
    expect(cured.code, cured.stderr + cured.stdout).toBe(0)
    expect(user.place.points()).toHaveLength(20)
  })

  /** Runs the last `rankzero sync` that was offered, word for word; how many points are where it says. */
  const cure = async (user: User, offer: string, env: NodeJS.ProcessEnv): Promise<number> => {
    const args = [...offer.matchAll(/rankzero (sync .*)/g)].at(-1)![1]!.split(' ')
    const { code, stdout, stderr } = await user.run(args, env)
    expect(code, stdout + stderr).toBe(0)
    expect(stdout).toMatch(/ended, finished: 20 points delivered, 0 pending, 0 lost\n$/)
    return user.place.points('latest', '--dir', join(user.place.root, 'OTHER_DIRECTORY')).length
  }

  it('under --dir: COMMAND runs, and the sync that is offered brings the run to another one', async () => {
    const user = new User()
    const env = without(user, user.place.dir)
    const done = await user.run(['run', '--exit-timeout', '1', '--', ...NODE], { ...env, ...STEPS })
    expect([done.code, done.stderr]).toEqual([0, expect.stringContaining(`lock files in ${user.place.dir}`)])
    expect(await cure(user, done.stderr, env)).toBe(20)
  })

  it('under --dir, without a supervisor, when the agent has given up: sync offers what cures', async () => {
    const user = new User()
    const env = { ...envOf(user.place), ...without(user, user.place.dir), RANKZERO_EXIT_TIMEOUT: '1' }
    const done = await user.run([PYTHON, script(user.place, TEXT)], env)
    expect(done.code, done.stderr).toBe(0)
    await until('no agent', 60_000, () => user.place.processes('agent').length === 0)
    const tried = await user.run(['sync'], env)
    expect([tried.code, tried.stdout])
      .toEqual([4, expect.stringContaining(`lock files in ${user.place.dir}`)])
    expect(await cure(user, tried.stderr, env)).toBe(20)
  })
})

describe('of several directories', () => {
  const scratch = (): string[] => {
    const root = mkdtempSync(join(tmpdir(), 'rz-lock-'))
    cleanups.push(() => rmSync(root, { recursive: true }))
    return ['a', 'b', 'c'].map((name) => join(root, name))
  }
  const meeting = 'ab'.repeat(16)
  const endpoint = (pid: number): Endpoint => ({
    meeting, pid, procStart: procStart(pid), hostname: hostname(), run: 'r', dir: '/r', host: '127.0.0.1',
    port: 1, term: 1, ledger: '', key: null, state: 'live',
  } as unknown as Endpoint)

  it('the first that works is taken, and one that was named alone whether or not it does', () => {
    const [a, b, c] = scratch() as [string, string, string]
    expect(findLockDir([a, b, c], meeting)).toEqual({ dir: a, instead: null })
    writeFileSync(join(a, '..', 'file'), '')
    const closed = join(a, '..', 'file', 'locks')
    const found = findLockDir([closed, b, c], meeting)
    expect(found).toEqual({ dir: b, instead: expect.stringContaining(closed) })
    expect(findLockDir([closed], meeting)).toEqual({ dir: closed, instead: null })
    expect(() => elect(closed, 'agent-x')).toThrow(expect.objectContaining({
      code: 'LEDGER', remedy: expect.stringContaining('RANKZERO_LOCK_DIR'),
    }))
    chownSync(b, 65534, 65534)
    expect(findLockDir([closed, b, c], meeting).dir).toBe(c)
  })

  it('the one that has the meeting is, also when an earlier one works again', () => {
    const [a, b, c] = scratch() as [string, string, string]
    mkdirSync(b, { mode: 0o700 })
    writeMeeting(b, endpoint(process.pid))
    expect(findLockDir([a, b, c], meeting).dir).toBe(b)
    const dead = spawnSync('true').pid
    writeMeeting(b, endpoint(dead))
    expect(findLockDir([a, b, c], meeting)).toMatchObject({ dir: b, instead: expect.any(String) })
    expect(findLockDir([a, b, c], 'cd'.repeat(16)).dir).toBe(a)
  })

  it('what a cleaner of old files would take gets a new time, and a held lock stays held', async () => {
    const [a] = scratch() as [string]
    const held = elect(a, 'agent-x')!
    utimesSync(held.path, 1, 1)
    touchAll(a)
    expect(Date.now() - statSync(held.path).mtimeMs).toBeLessThan(3_600_000)
    const other = nodeChild('lock.mjs', held.path)
    cleanups.push(() => void other.kill())
    await other.next()
    expect(await other.ask('try')).toMatchObject({ held: false })
    held.release()
    expect(await other.ask('try')).toMatchObject({ held: true })
    touchAll(join(a, 'gone'))
  })
})
