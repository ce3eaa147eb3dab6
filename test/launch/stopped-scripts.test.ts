/** What one TERM does to two workers of each shape. Rank 1 ends at once, and rank 0 saves for a long time. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { isRunning } from '../../lib/base/platform.ts'
import { jobRunsPath } from '../../lib/journal/job-runs.ts'
import { outcomeOf, statusOf } from '../../lib/launch/core-outcome.ts'
import { Workers } from '../../lib/launch/workers.ts'
import { scratch } from '../journal/helpers.ts'

const GRACE_MS = 10_000

/** It writes the lines of `init()` and `end()` itself. stopped-scripts.long.test.ts has the real clients. */
const PROGRAM = `
import os, signal, sys, time
rank, flags, terms = os.environ["RANKZERO_RANK"], sys.argv[1:], []
def log(fields):
    if "no-init" in flags: return
    with open(os.environ["LOG"], "a") as file:
        file.write('{"launch":"L","pid":%d,%s}\\n' % (os.getpid(), fields))
def on_term(*_):
    terms.append(1)
    if "resets" in flags: signal.signal(signal.SIGTERM, signal.SIG_DFL)
if "no-handler" not in flags and not (rank == "1" and "dies" in flags): signal.signal(signal.SIGTERM, on_term)
log('"home":"m","start":0,"rank":%s,"role":"%s"' % (rank, "monitor" if "monitor" in flags else ""))
if "monitor" in flags:
    open("monitor" + rank, "w").close()
    sys.exit(time.sleep(60))
with open("tmp" + rank, "w") as file: file.write(str(os.getpid()))
os.rename("tmp" + rank, "pid" + rank)
while not terms: time.sleep(0.01)
if rank == "1" and "killed" in flags: os.kill(os.getpid(), signal.SIGKILL)
status = int(rank == "1" and "fails" in flags)
log('"meeting":"m","exit":%d' % status)
while rank == "0" and not os.path.exists("release"): time.sleep(0.01)
os.write(1 if "prints" in flags else os.open("saved" + rank, os.O_WRONLY | os.O_CREAT), b"%d" % len(terms))
sys.exit(status)`
const TRAIN = '/usr/bin/python3 -SI train.py'
const SLEEP = 'sleep 60 & echo $! > helper$RANKZERO_RANK'
const IGNORES_TERM = `trap '' TERM; ${SLEEP}; trap - TERM`
const MONITOR = `${TRAIN} monitor no-handler & until [ -e monitor$RANKZERO_RANK ]; do sleep 0.01; done`
const trapped = (action: string, flags = '') => `trap '${action}' TERM; ${TRAIN} ${flags} & wait $!`
const WAITS = 'kill $!; wait $!; exit $?'

const realSetTimeout = setTimeout
/** Long enough for the supervisor to look at the programs. */
const look = () => new Promise((resolve) => realSetTimeout(resolve, 60))

async function passTime(isDone: () => boolean): Promise<void> {
  for (let looks = 0; !isDone(); looks++) {
    expect(looks).toBeLessThan(200)
    await look()
    vi.advanceTimersByTime(GRACE_MS)
  }
}

async function start(script: string, shell = ['/bin/bash']) {
  const cwd = scratch()
  const read = (name: string) => (existsSync(join(cwd, name)) ? readFileSync(join(cwd, name), 'utf8') : '')
  const isAlive = (name: string) => isRunning(Number(read(name)), 0)
  writeFileSync(join(cwd, 'train.py'), PROGRAM)
  writeFileSync(join(cwd, 'train.sh'), `#!/bin/bash\n${script}\n`, { mode: 0o755 })
  const job = { RANKZERO_SHM_DIR: cwd, RANKZERO_MEETING: 'm', RANKZERO_SUPERVISOR: 'L' }
  const env = { ...job, PATH: process.env['PATH'], LOG: jobRunsPath(job, 'm') }
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const ended = new Set<number>()
  const workers = new Workers({
    command: [...shell, './train.sh'],
    cwd,
    nproc: 2,
    envOf: (rank) => ({ ...env, RANKZERO_RANK: String(rank) }),
    onFailure: 'stop',
    console: null,
    onExit: ({ rank }) => ended.add(rank),
  })
  onTestFinished(() => {
    for (const name of ['pid0', 'pid1', 'helper0', 'helper1'])
      if (isAlive(name)) process.kill(Number(read(name)), 'SIGKILL')
  })
  await expect.poll(() => read('pid0') && read('pid1'), { timeout: 20_000 }).not.toBe('')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const status = async () => {
    await passTime(() => ended.size === 2)
    expect(vi.getTimerCount()).toBe(0)
    expect(['pid0', 'pid1', 'helper0', 'helper1'].filter(isAlive)).toEqual([])
    return statusOf(outcomeOf(await workers.done), constants.signals)
  }
  const release = () => writeFileSync(join(cwd, 'release'), '')
  return { workers, ended, read, isAlive, status, release, printed: () => stderr.mock.calls.join('') }
}

async function stop(script: string, shell?: string[]) {
  const job = await start(script, shell)
  job.workers.terminate()
  return job
}

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

it.each<[string, string, number, string[]?]>([
  ['no script', `exec ${TRAIN}`, 0],
  ['no script, and a rank without a handler', `exec ${TRAIN} dies`, 143],
  ['no trap', `${TRAIN}; :`, 143],
  ['no trap, started through its first line', `${TRAIN}; :`, 143, []],
  ['no trap and no init()', `${TRAIN} no-init; :`, 143],
  ['no trap, and a helper that ignores TERM', `${IGNORES_TERM}; ${TRAIN}; :`, 143],
  ['no trap, and a monitor that logs', `${MONITOR}; ${TRAIN} no-init; :`, 143],
  ['an output filter', `${TRAIN} prints | tee saved$RANKZERO_RANK >/dev/null`, 143],
  ['a trap that waits, and a helper', `${SLEEP}; ${trapped(WAITS)}`, 0],
  ['a trap that waits, a helper and no init()', `${SLEEP}; ${trapped(WAITS, 'no-init')}`, 0],
  ['a trap that waits and exits with 1', trapped('kill $!; wait $!; exit 1'), 1],
  ['a trap that exits with 143', trapped('kill $!; exit 143'), 143],
  ['a trap that exits with 1, and a helper', `${IGNORES_TERM}; ${trapped('kill $!; exit 1')}`, 1],
  ['a trap that exits, and a handler that removes itself', trapped('kill $!; exit 0', 'no-init resets'), 0],
])('with %s, rank 0 has as long as it needs', async (_, script, status, shell) => {
  const job = await stop(script, shell)
  await passTime(() => job.ended.has(1))
  let rounds = 0
  await passTime(() => rounds++ === 2)
  expect([job.isAlive('pid0'), job.isAlive('helper1'), job.ended.has(0)]).toEqual([true, false, false])
  expect(job.isAlive('helper0')).toBe(job.read('helper0') !== '')
  job.release()
  while (job.isAlive('pid0')) await look()
  await look()
  vi.advanceTimersByTime(GRACE_MS - 1)
  await look()
  expect(job.isAlive('helper0')).toBe(job.read('helper0') !== '')
  expect([await job.status(), job.read('saved0')]).toEqual([status, '1'])
})

it.each([
  ['a rank without a script fails', `exec ${TRAIN} fails no-init`, 1],
  ['a rank fails without a trap', `${TRAIN} fails; :`, 143],
  ['a rank fails under a trap', trapped(WAITS, 'fails'), 1],
  ['a rank is killed under a trap', `exec 2>/dev/null; ${trapped(WAITS, 'killed')}`, 137],
  ['a trap only cleans up, and no rank has a handler', `trap : EXIT; ${TRAIN} no-handler; :`, 143],
])('kills rank 0 if %s', async (_, script, status) => {
  const job = await stop(script)
  expect([await job.status(), job.read('saved0')]).toEqual([status, ''])
})

it('names a program that may be the rank, and kills it only after a second signal', async () => {
  const job = await stop(`${IGNORES_TERM}; ${TRAIN} no-init; :`)
  job.release()
  await passTime(() => job.printed().includes(`sleep (pid ${job.read('helper1').trim()})`))
  let rounds = 0
  await passTime(() => rounds++ === 2)
  expect(job.isAlive('helper1')).toBe(true)
  job.workers.killLater()
  expect(await job.status()).toBe(143)
})

it.each([
  ['its script', `${TRAIN}; :`, 'noteGroupTerm'],
  ['its script, and we take ours for a separate one', `${TRAIN}; :`, 'terminate'],
  ['another rank', `exec ${TRAIN} dies`, 'noteGroupTerm'],
] as const)("rank 0 saves if the group's TERM first ends %s", async (_, script, handle) => {
  const job = await start(`echo $$ > shell$RANKZERO_RANK; ${script}`)
  const pids = new Set(['shell0', 'shell1', 'pid0', 'pid1'].map((name) => Number(job.read(name))))
  for (const pid of pids) process.kill(pid, 'SIGTERM')
  while (existsSync(`/proc/${job.read('shell1').trim()}`)) await look()
  if (job.read('shell0').trim() !== job.read('pid0'))
    while (existsSync(`/proc/${job.read('shell0').trim()}`)) await look()
  job.workers[handle]()
  await passTime(() => job.ended.has(1))
  let rounds = 0
  await passTime(() => rounds++ === 2)
  expect([job.isAlive('pid0'), job.ended.has(0)]).toEqual([true, false])
  job.release()
  expect([await job.status(), job.read('saved0')]).toEqual([143, '1'])
})

it('rank 0 saves if another rank has left of a TERM just before ours arrives', async () => {
  const job = await start(`exec ${TRAIN} dies`)
  process.kill(Number(job.read('pid1')), 'SIGTERM')
  while (!job.ended.has(1)) await look()
  job.workers.terminate()
  let rounds = 0
  await passTime(() => rounds++ === 3)
  expect([job.isAlive('pid0'), job.ended.has(0)]).toEqual([true, false])
  job.release()
  expect([await job.status(), job.read('saved0')]).toEqual([143, '1'])
})
