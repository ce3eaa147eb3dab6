/** Which signals `rankzero run` forwards: "Signals" in docs/reference/ranks.md. */
import type { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { SAME_SIGNAL_MS } from '../../lib/base/limits.ts'
import { CANARY_MS } from '../../lib/launch/limits.ts'
import { terminalFacts, underNohup } from '../../lib/launch/signals/processes.ts'
import { listen, type Heard } from '../../lib/launch/signals/signals.ts'

// These depend on how the tests were started. supervise.long.test.ts has a real terminal and nohup.
vi.mock('../../lib/launch/signals/processes.ts', () => ({
  terminalFacts: vi.fn<typeof terminalFacts>(() => ({ terminal: false, foreground: false })),
  underNohup: vi.fn<typeof underNohup>(() => false),
}))

const ENDING = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const
const NOTICES = ['SIGUSR1', 'SIGUSR2'] as const
const SLURM_STEP = { SLURM_STEP_ID: '0' }
const { pid } = process

const setPid = (value: number): unknown => Object.defineProperty(process, 'pid', { value })

afterEach(() => {
  setPid(pid)
  vi.useRealTimers()
  vi.resetAllMocks()
})

/** Calls the handlers of `listen` directly, because the test runner has handlers of its own. */
function supervisor(mode: Parameters<typeof listen>[0], env: NodeJS.ProcessEnv = {}, stopSignal?: string) {
  const heard: Heard[] = []
  const forwarded: string[] = []
  const children: ChildProcess[] = []
  const onSpawn = (message: unknown): void => {
    children.push((message as { process: ChildProcess }).process)
  }
  const others = new Set([...ENDING, ...NOTICES].flatMap((signal) => process.listeners(signal)))
  const handlers = (signal: NodeJS.Signals) => process.listeners(signal).filter((one) => !others.has(one))
  subscribe('child_process', onSpawn)
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] })
  const stop = listen(
    mode,
    env,
    (one) => heard.push(one),
    (signal) => forwarded.push(signal),
    stopSignal,
  )
  onTestFinished(() => {
    stop()
    unsubscribe('child_process', onSpawn)
  })
  const receive = async (signal: NodeJS.Signals, to: 'process' | 'group' = 'process'): Promise<void> => {
    expect(handlers(signal)).toHaveLength(1)
    const handled: unknown = (handlers(signal)[0] as NodeJS.SignalsListener)(signal)
    if (to === 'group') children.at(-1)!.kill(signal)
    else vi.advanceTimersByTime(CANARY_MS)
    await handled
  }
  return { heard, forwarded, receive, stop, handlers }
}

it.each(ENDING)('forwards %s that only the supervisor received', async (signal) => {
  const { heard, receive } = supervisor('auto')
  await receive(signal)
  vi.advanceTimersByTime(SAME_SIGNAL_MS)
  await receive(signal)
  expect(heard).toMatchObject([
    { signal, passOn: true, again: false },
    { signal, passOn: true, again: true },
  ])
})

it('takes TERM within two seconds of a request for a repeat, however often it comes', async () => {
  const { heard, receive } = supervisor('auto')
  for (let i = 0; i < 4; i++) {
    await receive('SIGTERM')
    vi.advanceTimersByTime(800 - CANARY_MS)
  }
  expect(heard.map(({ isRepeat }) => isRepeat)).toEqual([false, true, true, false])
  expect(heard.map(({ again }) => again)).toEqual([false, false, false, true])
})

it('takes a second Ctrl-C seriously at once', async () => {
  const { heard, receive } = supervisor('auto')
  await receive('SIGINT', 'group')
  await receive('SIGINT', 'group')
  expect(heard).toMatchObject([{ again: false }, { again: true, isRepeat: false }])
})

it('answers in order if the group gets two signals at once', async () => {
  const { heard, forwarded, receive } = supervisor('auto')
  await Promise.all([receive('SIGTERM', 'group'), receive('SIGTERM', 'group')])
  await Promise.all([receive('SIGUSR1', 'group'), receive('SIGUSR1', 'group')])
  expect(heard).toMatchObject([
    { passOn: false, isRepeat: false },
    { passOn: false, isRepeat: true },
  ])
  expect(forwarded).toEqual([])
})

it.each([
  ['USR1', 2],
  ['TERM', 3],
])('under --stop-signal %s, takes USR1 twice and then once more for %i', async (stopSignal, count) => {
  const { forwarded, receive } = supervisor('auto', {}, stopSignal)
  await receive('SIGUSR1')
  await receive('SIGUSR1')
  vi.advanceTimersByTime(SAME_SIGNAL_MS)
  await receive('SIGUSR1')
  expect(forwarded).toHaveLength(count)
})

it.each([
  ['to the whole process group', 'auto', {}, 'group', false],
  ['to every process of a Slurm step', 'auto', SLURM_STEP, 'group', false],
  ['to only the supervisor in a Slurm step', 'auto', SLURM_STEP, 'process', true],
  ['to every process under MPICH', 'auto', { PMI_RANK: '0' }, 'group', false],
  ['in a Slurm step with --forward-signals', 'always', SLURM_STEP, 'process', true],
  ['with --no-forward-signals', 'never', {}, 'process', false],
] as const)('SIGTERM %s', async (_, mode, env, to, passOn) => {
  const { heard, receive } = supervisor(mode, env)
  await receive('SIGTERM', to)
  expect(heard).toMatchObject([{ passOn }])
})

it('does not forward Ctrl-C, nor the SIGHUP of a terminal that has closed', async () => {
  vi.mocked(terminalFacts).mockReturnValue({ terminal: true, foreground: true })
  const { heard, receive } = supervisor('auto')
  await receive('SIGINT')
  vi.mocked(terminalFacts).mockReturnValue({ terminal: false, foreground: false })
  await receive('SIGHUP')
  expect(heard).toMatchObject([{ passOn: false }, { passOn: false }])
})

it('ignores only SIGHUP under nohup', async () => {
  vi.mocked(underNohup).mockReturnValue(true)
  const { heard, receive } = supervisor('auto')
  await receive('SIGHUP')
  await receive('SIGTERM')
  expect(heard).toMatchObject([{ signal: 'SIGTERM', again: false }])
})

describe.each(NOTICES)('%s', (signal) => {
  it.each([
    ['auto', 'process', true],
    ['auto', 'group', false],
    ['always', 'process', true],
    ['always', 'group', false],
    ['never', 'process', false],
  ] as const)('in mode %s, to the %s, is forwarded: %s', async (mode, to, isForwarded) => {
    const { heard, forwarded, receive } = supervisor(mode, SLURM_STEP)
    await receive(signal, to)
    expect([heard, forwarded]).toEqual([[], isForwarded ? [signal] : []])
  })
})

it('removes its handlers when it stops listening', () => {
  const { stop, handlers } = supervisor('auto')
  stop()
  expect([...ENDING, ...NOTICES].flatMap(handlers)).toEqual([])
})

describe('as PID 1, even in a Slurm step', () => {
  it.each([
    ['forwards signals', 'auto', 'process', true],
    ['does not repeat signals to the process group', 'auto', 'group', false],
    ['respects --no-forward-signals', 'never', 'process', false],
  ] as const)('%s', async (_, mode, to, passOn) => {
    setPid(1)
    const { heard, forwarded, receive } = supervisor(mode, SLURM_STEP)
    for (const signal of [...NOTICES, 'SIGTERM'] as const) await receive(signal, to)
    expect(heard).toMatchObject([{ signal: 'SIGTERM', passOn, again: false }])
    expect(forwarded).toEqual(passOn ? NOTICES : [])
  })
})
