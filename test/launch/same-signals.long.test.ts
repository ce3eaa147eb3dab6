/** A program gets the same signals with and without `rankzero run`, apart from the documented rules. */
import { readFileSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { RANKZERO, WheelPlace } from '../packages/wheel.ts'
import { PYTHON } from '../python/kit.ts'
import { kill } from '../scenario/harness.ts'

const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const
type Signal = (typeof SIGNALS)[number]
type Target = 'top process' | 'group' | 'processes'

const PROGRAM = `
import os, signal, sys, time
for name in ${JSON.stringify(SIGNALS)}:
    show = lambda number, _: os.write(1, signal.Signals(number).name.encode() + b"\\n")
    signal.signal(getattr(signal, name), show if sys.argv[1] == "true" else signal.SIG_DFL)
os.write(1, b"ready\\n")
while not os.path.exists("end"):
    time.sleep(0.02)
sys.exit(7)
`
/** Long enough for a signal that should not come. */
const QUIET_MS = 1000

function descendants(pid: number): number[] {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
    return [pid, ...children.map(Number).flatMap(descendants)]
  } catch {
    return []
  }
}

async function outcome(wrapper: string[], signal: Signal, target: Target, hasHandler: boolean, env = {}) {
  const place = new WheelPlace()
  try {
    const job = place.start(['/usr/bin/setsid', ...wrapper, PYTHON, '-c', PROGRAM, String(hasHandler)], env)
    const until = async (isDone: () => boolean): Promise<void> => {
      for (const end = Date.now() + 60_000; !isDone() && job.child.exitCode === null; await sleep(20))
        if (job.child.signalCode !== null || Date.now() > end) return
    }
    await until(() => job.stdout() !== '')
    const pid = job.child.pid ?? NaN
    const pids = { 'top process': [pid], group: [-pid], processes: descendants(pid) }[target]
    for (const one of pids) kill(one, signal)
    await until(() => job.stdout() !== 'ready\n')
    await sleep(hasHandler ? QUIET_MS : 0)
    writeFileSync(join(place.root, 'end'), '')
    const { code, signal: fatal, stdout } = await job.ended
    const status = code ?? 128 + constants.signals[fatal as Signal]
    return { handled: stdout.split('\n').slice(1, -1), status }
  } finally {
    place.dispose()
  }
}

const WRAPPER = [RANKZERO, 'run', '--']

describe.each([true, false])('with a handler: %s', (hasHandler) => {
  describe.each<Target>(['top process', 'group', 'processes'])('to the %s', (target) => {
    it.each(SIGNALS)('%s', async (signal) => {
      const becomesTerm = target === 'top process' && ['SIGINT', 'SIGHUP'].includes(signal)
      const [wrapped, plain] = await Promise.all([
        outcome(WRAPPER, signal, target, hasHandler),
        outcome([], becomesTerm ? 'SIGTERM' : signal, target, hasHandler),
      ])
      expect(wrapped).toEqual(plain)
      expect(plain.handled).toHaveLength(Number(hasHandler))
    })
  })
})

it('turns a lone INT within a Slurm step into one TERM', async () => {
  const step = { SLURM_JOB_ID: '7', SLURM_STEP_ID: '0', SLURM_PROCID: '0', SLURM_NTASKS: '1' }
  const result = await outcome(WRAPPER, 'SIGINT', 'top process', true, step)
  expect(result).toEqual({ handled: ['SIGTERM'], status: 7 })
})
