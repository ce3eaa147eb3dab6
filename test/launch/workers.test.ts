/** Stopping workers and reporting their exits (docs/guide/failures.md), with shells as workers. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { isRunning } from '../../lib/base/platform.ts'
import { commandExit, outcomeOf, type Exit } from '../../lib/launch/core-outcome.ts'
import { Workers, type WorkersOptions } from '../../lib/launch/workers.ts'
import { scratch } from '../journal/helpers.ts'

const GRACE_MS = 10_000

/** A worker that runs `onUsr1` on USR1, and exits with 0 on USR2. */
const waits = (onUsr1: string, more = ':'): string =>
  `trap '${onUsr1}' USR1; trap 'exit 0' USR2; ${more}; : > "$READY"; while :; do sleep 0.05; done`
const FAILS = waits('exit 3')
const RUNS = waits('')
const IGNORES_TERM = waits('', "trap '' TERM")

/** Resolves when all workers have set their traps. From then on, the test advances the timers. */
async function start(scripts: readonly string[], options: Partial<WorkersOptions> = {}) {
  const dir = scratch()
  const ready = (rank: number): string => join(dir, `${Math.max(rank, 0)}`)
  const seen: Exit[] = []
  let onFirstExit = (): void => {}
  const firstExit = new Promise<void>((resolve) => (onFirstExit = resolve))
  const workers = new Workers({
    command: ['/bin/sh', '-c', 'eval "$SCRIPT"'],
    nproc: scripts.length,
    envOf: (rank) => ({ PATH: process.env['PATH'], SCRIPT: scripts[Math.max(rank, 0)], READY: ready(rank) }),
    onFailure: 'stop',
    console: null,
    onExit: (exit) => {
      seen.push(exit)
      onFirstExit()
    },
    ...options,
  })
  onTestFinished(() => workers.forward('SIGKILL'))
  await expect.poll(() => scripts.every((_, rank) => existsSync(ready(rank)))).toBe(true)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  return { workers, seen, firstExit }
}

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

it('stops the other workers when one fails, and exits with the status of that one', async () => {
  const { workers, seen } = await start([RUNS, FAILS])
  workers.forward('SIGUSR1')
  const exits = await workers.done
  expect(exits).toMatchObject([
    { rank: 1, exit: 3, signal: null, stopped: false },
    { rank: 0, exit: null, signal: 'SIGTERM', stopped: true },
  ])
  expect(seen).toEqual(exits)
  expect(commandExit(exits, null)).toEqual({ type: 'command-exit', exit: 3, signal: null })
  // A timer would keep `rankzero run` alive.
  expect(vi.getTimerCount()).toBe(0)
})

it('treats a signal that it did not send as a failure', async () => {
  const { workers } = await start([waits('kill -KILL $$'), RUNS])
  workers.forward('SIGUSR1')
  expect(await workers.done).toMatchObject([
    { rank: 0, signal: 'SIGKILL', stopped: false },
    { rank: 1, signal: 'SIGTERM', stopped: true },
  ])
})

it.each([
  [GRACE_MS - 1, { exit: 0, signal: null }],
  [GRACE_MS, { exit: null, signal: 'SIGKILL' }],
])('kills a worker that ignores SIGTERM after 10 s: at %i ms', async (ms, end) => {
  const { workers, firstExit } = await start([FAILS, IGNORES_TERM])
  workers.forward('SIGUSR1')
  await firstExit
  vi.advanceTimersByTime(ms)
  workers.forward('SIGUSR2')
  expect(await workers.done).toMatchObject([{ exit: 3 }, { rank: 1, stopped: true, ...end }])
})

it.each([
  ['succeeds', waits('exit 0'), 'stop', 0],
  ['fails with --on-failure continue', FAILS, 'continue', 3],
] as const)('lets the others run when one worker %s', async (_, script, onFailure, exit) => {
  const { workers, firstExit } = await start([script, RUNS], { onFailure })
  workers.forward('SIGUSR1')
  await firstExit
  vi.advanceTimersByTime(GRACE_MS)
  workers.forward('SIGUSR2')
  const exits = await workers.done
  expect(exits).toMatchObject([{ exit }, { rank: 1, exit: 0, stopped: false }])
  expect(outcomeOf(exits)).toEqual({ exit, signal: null })
})

it('sends SIGTERM once, and never to the PID of a worker that has exited', async () => {
  const { workers, firstExit } = await start([waits('exit 0'), IGNORES_TERM])
  workers.forward('SIGUSR1')
  await firstExit
  const kill = vi.spyOn(process, 'kill')
  workers.terminate()
  workers.terminate()
  workers.forward('SIGUSR2')
  const [, last] = await workers.done
  expect(kill.mock.calls).toEqual([[last!.pid, 'SIGTERM']])
})

it('never kills a command that was started without --nproc', async () => {
  const { workers } = await start([IGNORES_TERM], { nproc: null })
  workers.terminate()
  workers.killLater()
  vi.advanceTimersByTime(GRACE_MS)
  workers.forward('SIGUSR2')
  const exits = await workers.done
  expect(exits).toMatchObject([{ rank: -1, exit: 0 }])
  const event = { type: 'command-exit', exit: 0, signal: null, pid: exits[0]!.pid }
  expect(commandExit(exits, null)).toEqual(event)
  expect(commandExit(exits, 'torchrun')).toEqual({ ...event, launcher: 'torchrun' })
})

it.each([
  ['does not exist', 'missing.py', 127],
  ['is not executable', 'train.py', 126],
])('fails like a shell if the command %s', async (_, name, exit) => {
  const dir = scratch('disk')
  writeFileSync(join(dir, 'train.py'), '', { mode: 0o644 })
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const { workers } = await start([], { command: [join(dir, name)], nproc: null })
  const exits = await workers.done
  expect(exits).toEqual([{ rank: -1, pid: 0, exit, signal: null, stopped: false }])
  expect(commandExit(exits, 'torchrun')).toEqual({ type: 'command-exit', exit, signal: null })
  expect(stderr.mock.calls.join('')).toContain('to do: ')
})

describe('a stopped worker that is a script', () => {
  /** Counts its TERMs, and needs a moment to save. It fails if its output has no reader. */
  const SAVES = `
import os, signal, time
terms = []
signal.signal(signal.SIGTERM, lambda *_: terms.append(1))
with open(os.environ["OUT"] + ".pid", "w") as file: file.write(str(os.getpid()))
open(os.environ["READY"], "w").close()
while not terms: time.sleep(0.01)
time.sleep(0.3)
os.write(1, b"" if os.environ.get("QUIET") else b"saved")
with open(os.environ["OUT"], "w") as file: file.write(str(len(terms)))`
  const TRAIN = '/usr/bin/python3 -SIc "$SAVES"'

  async function stopped(script: string, options: Partial<WorkersOptions> = {}) {
    const out = join(scratch(), 'terms')
    const exports = `export OUT='${out}' SAVES='${SAVES}' QUIET=${script.includes('|') ? '' : '1'}`
    const { workers } = await start([`${exports}; ${script}`], options)
    const pid = Number(readFileSync(`${out}.pid`, 'utf8'))
    onTestFinished(() => {
      if (isRunning(pid, 0)) process.kill(pid, 'SIGKILL')
    })
    workers.terminate()
    return { workers, pid, terms: () => (existsSync(out) ? readFileSync(out, 'utf8') : null) }
  }

  it.each([
    ['no trap', `${TRAIN}; :`],
    ['a script below it', `sh -c '${TRAIN}; :'; :`],
    ['a wrapper that forwards', `timeout --foreground 60 ${TRAIN}; :`],
    ['a pipe', `${TRAIN} | cat >/dev/null`],
    ['a trap that forwards and exits', `trap 'kill $!; exit 143' TERM; ${TRAIN} & wait`],
    ['a trap that forwards and waits', `trap 'kill $!; wait' TERM; ${TRAIN} & wait`],
  ])('with %s gives its program one TERM, and ends after it', async (_, script) => {
    const { workers, terms } = await stopped(script)
    expect(await workers.done).toMatchObject([{ stopped: true }])
    expect(terms()).toBe('1')
    expect(vi.getTimerCount()).toBe(0)
  })

  it.each([
    ['exits', `trap 'exit 143' TERM; ${TRAIN} & wait`],
    ['waits for its program', `trap : TERM; ${TRAIN}; :`],
  ])('whose trap only %s has the program killed after 10 s', async (_, script) => {
    const { workers, pid, terms } = await stopped(script)
    workers.killLater()
    vi.advanceTimersByTime(GRACE_MS)
    await workers.done
    expect([isRunning(pid, 0), terms()]).toEqual([false, null])
  })

  it('spares a daemon of rankzero', async () => {
    const file = join(scratch(), 'pid')
    const daemon = `/usr/bin/python3 -SIc 'import time; time.sleep(60)' --meeting m & echo $! > ${file}`
    const { workers } = await stopped(`${daemon}; trap : TERM; ${TRAIN}; :`)
    const pid = Number(readFileSync(file, 'utf8'))
    onTestFinished(() => void process.kill(pid, 'SIGKILL'))
    workers.killLater()
    vi.advanceTimersByTime(GRACE_MS)
    await workers.done
    expect(isRunning(pid, 0)).toBe(true)
  })

  it('is alone in getting TERM without --nproc', async () => {
    const { workers, pid, terms } = await stopped(`${TRAIN}; :`, { nproc: null })
    await workers.done
    expect([isRunning(pid, 0), terms()]).toEqual([true, null])
  })
})
