/** Stopping workers and reporting their exits (docs/guide/failures.md), with shells as workers. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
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
