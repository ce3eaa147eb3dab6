/** Which signals `rankzero run` forwards: "Signals" in docs/reference/ranks.md. */
import type { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { CANARY_MS } from '../../lib/launch/limits.ts'
import { terminalFacts, underNohup } from '../../lib/launch/processes.ts'
import { listen, type Heard } from '../../lib/launch/signals.ts'

// These depend on how the tests were started. supervise.long.test.ts has a real terminal and nohup.
vi.mock('../../lib/launch/processes.ts', () => ({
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
function supervisor(mode: Parameters<typeof listen>[0], env: NodeJS.ProcessEnv = {}) {
  const heard: Heard[] = []
  const forwarded: string[] = []
  const children: ChildProcess[] = []
  const onSpawn = (message: unknown): void => {
    children.push((message as { process: ChildProcess }).process)
  }
  const others = new Set([...ENDING, ...NOTICES].flatMap((signal) => process.listeners(signal)))
  const handlers = (signal: NodeJS.Signals) => process.listeners(signal).filter((one) => !others.has(one))
  subscribe('child_process', onSpawn)
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  const stop = listen(
    mode,
    env,
    (one) => heard.push(one),
    (signal) => forwarded.push(signal),
  )
  onTestFinished(() => {
    stop()
    unsubscribe('child_process', onSpawn)
  })
  const receive = async (signal: NodeJS.Signals, to: 'process' | 'group' = 'process'): Promise<void> => {
    expect(handlers(signal)).toHaveLength(1)
    const handled: unknown = handlers(signal)[0]!(signal)
    if (to === 'group') children.at(-1)!.kill(signal)
    else vi.advanceTimersByTime(CANARY_MS)
    await handled
  }
  return { heard, forwarded, receive, stop, handlers }
}

it.each(ENDING)('forwards %s that only the supervisor received', async (signal) => {
  const { heard, receive } = supervisor('auto')
  await receive(signal)
  await receive(signal)
  expect(heard).toMatchObject([
    { signal, passOn: true, again: false },
    { signal, passOn: true, again: true },
  ])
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

it.each(NOTICES)('neither stops the job on %s nor forwards it', async (signal) => {
  const { heard, forwarded, receive } = supervisor('auto')
  await receive(signal)
  expect([heard, forwarded]).toEqual([[], []])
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
