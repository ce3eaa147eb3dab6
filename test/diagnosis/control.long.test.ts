/** Stacks of a real Python process with a probe, without PyTorch. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { ProbeControl } from '../../lib/agent/probes/control.ts'
import { statOf } from '../../lib/base/platform.ts'
import { stackSampleOf, STOPPED, type StackSample } from '../../lib/record/stacks.ts'
import { scratch } from '../journal/helpers.ts'
import { CLIENT, PYTHON } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'

const PRELUDE = `import ctypes, faulthandler, os, signal, sys, time
from rankzero._diagnosis import hang, probe
own = probe.Probe(sys.argv[1], {"instance": "p"})
hang.install(own)
def hold_gil():
    libc, mutex = ctypes.PyDLL(None), ctypes.create_string_buffer(64)
    libc.pthread_mutex_lock(mutex)
    libc.write(1, b"ready", 5); libc.pthread_mutex_lock(mutex)
`

let child: ChildProcess
afterEach(() => child.kill('SIGKILL'))

async function start(code: string): Promise<{ directory: string; pid: number; procStart: number }> {
  const parent = join(scratch('disk'), 'shm')
  const env = { ...process.env, PYTHONPATH: CLIENT }
  child = spawn(PYTHON, ['-c', PRELUDE + code, parent], { env, stdio: ['pipe', 'pipe', 'inherit'] })
  await once(child.stdout!, 'data')
  const pid = child.pid!
  return { directory: join(parent, 'p.probe'), pid, procStart: statOf(`${pid}`)!.start }
}

/** @param clock By default it stands still, so that no timeout passes on a slow machine. */
async function stackOf(control: ProbeControl, clock = (): number => 0): Promise<StackSample> {
  control.request('stack')
  return stackSampleOf(await until('a stack', 60_000, () => control.poll(clock())[0]))
}

it('answers from a thread, also after a fork, and recognizes a prompt', async () => {
  const target = await start(`if os.fork() == 0: own.close(); os._exit(0)
os.wait()
def ask(): input("ready")
ask()`)
  const { frames, prompt } = await stackOf(new ProbeControl(target))
  expect([frames.map((frame) => frame.function), prompt]).toEqual([['<module>', 'ask'], true])
  expect(readFileSync(join(target.directory, 'stack.txt'), 'utf8')).toBe('')
})

it('counts the work of other threads, but not what the answer itself takes', async () => {
  const target = await start(`import threading
def work(seconds, size):
    until = time.thread_time() + seconds
    while time.thread_time() < until: sum(range(10_000))
    with open(os.devnull, "wb") as file: file.write(bytes(size))
def describe(record, may_query):
    if not may_query: return
    work(0.5, 1_000_000)
    other = threading.Thread(target=work, args=(0.2, 100_000))
    other.start(); other.join()
    record["device"] = {"state": "idle", "passed": 0}
own.on("stack", describe)
print(flush=True); time.sleep(600)`)
  const control = new ProbeControl(target)
  const [before, after] = [await stackOf(control), await stackOf(control)]
  const grown = (name: 'cpuMs' | 'ioBytes'): number => after.helpers![name] - before.helpers![name]
  expect(grown('cpuMs')).toBeGreaterThan(100)
  expect(grown('cpuMs')).toBeLessThan(450)
  expect(grown('ioBytes')).toBe(100_000)
})

it.each([
  ['a plain wait', 'def work(): time.sleep(600)', false],
  ['a function that saves', 'def save_checkpoint(): time.sleep(600)\nwork = save_checkpoint', true],
  ['an fsync', 'fsync = time.sleep\ndef work(): fsync(600)', true],
  [
    'a library that saves',
    'exec(compile("def work(): time.sleep(600)", "/a/safetensors/torch.py", "exec"))',
    true,
  ],
])('tells whether another thread is saving: %s', async (_, work, isSaving) => {
  const target = await start(`import threading
${work}
threading.Thread(target=work, daemon=True).start()
print(flush=True); time.sleep(600)`)
  const sample = await stackOf(new ProbeControl(target))
  expect([sample.isInLongCall === true || 'longCall' in sample, 'others' in sample]).toEqual([
    isSaving,
    false,
  ])
})

it('sends one signal to a process that holds the GIL, however often it is asked', async () => {
  const target = await start('hold_gil()')
  const control = new ProbeControl(target)
  let now = 0
  const innermost = async (): Promise<unknown> =>
    (await stackOf(control, () => (now += 500))).frames.at(-1)?.function
  for (let i = 0; i < 3; i++) await expect.poll(innermost).toBe('hold_gil')
  expect(readFileSync(join(target.directory, 'stack.txt'), 'utf8').match(/^Stack/gm)).toHaveLength(1)
})

it('sends no signal to a process without the handler, nor to another one with its PID', async () => {
  const target = await start('faulthandler.unregister(signal.SIGRTMIN + hang.SIGNAL_OFFSET); hold_gil()')
  let now = 0
  expect(await stackOf(new ProbeControl(target), () => (now += 500))).toMatchObject({
    error: expect.any(String),
  })
  new ProbeControl({ ...target, procStart: target.procStart - 1 }).request('abort')
  child.kill('SIGTERM')
  expect(await once(child, 'exit')).toEqual([null, 'SIGTERM'])
})

it('reports a stopped process, and aborts it', async () => {
  const target = await start('print(flush=True); time.sleep(600)')
  child.kill('SIGSTOP')
  await until('the stop', 60_000, () => statOf(`${target.pid}`)?.state === 'T')
  const control = new ProbeControl(target)
  expect(await stackOf(control)).toMatchObject({ error: STOPPED })
  control.request('abort')
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
})

it('aborts a process whose PID is unknown', async () => {
  const target = await start('print(flush=True); time.sleep(600)')
  new ProbeControl({ ...target, pid: null }).request('abort')
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
})
