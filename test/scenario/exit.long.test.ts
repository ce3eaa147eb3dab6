/**
 * A trainer without `rankzero run` as PID 1 of a container. Agent and aggregator die with it, so whatever the
 * tests find afterwards was done before its exit. Needs root.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { hosts, type Hosts } from '../setup/netns.ts'
import { Place, until, type Started } from './harness.ts'

const UNSHARE = ['/usr/bin/unshare', '-pfm', '--mount-proc', '--kill-child']
const CONTAINER = [...UNSHARE, 'sh', '-c', 'mount -t tmpfs shm /dev/shm; exec "$@"', 'container']
const PACKAGE = resolve(import.meta.dirname, '../../dist/index.js')

let place: Place
let net: Hosts | undefined
beforeEach(() => {
  place = new Place()
})
afterEach(() => {
  net?.dispose()
  net = undefined
  place.dispose()
})

const envWith = (more: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  ({ ...envOf(place), RANKZERO_BACKEND: 'local,jsonl', ...more })
const container = (argv: string[], env = {}): Started => place.start([...CONTAINER, ...argv], envWith(env))
const python = (text: string, program = PYTHON): string[] => [program, script(place, text)]
const node = (text: string): string[] =>
  [process.execPath, script(place, `import { init } from '${PACKAGE}'\n${text}`, 'train.mjs')]
const created = (name: string) => until(name, 120_000, () => existsSync(join(place.root, name)))

function stopContainer({ child: { pid } }: Started): void {
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGTERM')
}

/** The final status of each run, after checking that it has ended with nothing pending. */
function statuses(): (string | null)[] {
  return place.runs().map((run) => {
    const { state, status, backends } = place.picture(run)!
    expect(state).toBe('ended')
    expect(backends.map(({ name, pending }) => [name, pending])).toEqual([['local', 0], ['jsonl', 0]])
    return status
  })
}

describe.each([
  ['Python', {
    sweep: () => python(`import rankzero
for trial in range(3):
    run = rankzero.init()
    run.log({"loss": trial}, step=0)
    if trial < 2:
        run.end()
open("model.bin", "wb").write(bytes(1 << 20))
run.artifact("model", "model.bin")
raise ValueError("diverged")`),
    endless: () => python(`import os, time, rankzero
run = rankzero.init()
for step in range(10 ** 9):
    run.log({"loss": step}, step=step)
    os.write(1, b".")
    if step == 10:
        open("ready", "w").close()
    time.sleep(0.001)`),
  }],
  ['Node', {
    sweep: () => node(`import { writeFileSync } from 'node:fs'
let run
for (let trial = 0; trial < 3; trial++) {
  run = init()
  run.log({ loss: trial }, { step: 0 })
  if (trial < 2) await run.end()
}
writeFileSync('model.bin', Buffer.alloc(1 << 20))
run.artifact('model', 'model.bin')
throw new Error('diverged')`),
    endless: () => node(`import { writeFileSync, writeSync } from 'node:fs'
const run = init()
let step = 0
setInterval(() => {
  run.log({ loss: step }, { step })
  writeSync(1, '.')
  if (step++ === 10) writeFileSync('ready', '')
}, 1)`),
  }],
])('%s as PID 1', (_, { sweep, endless }) => {
  it('ends all its runs and stores their artifacts before it exits', async () => {
    const { code, stderr } = await container(sweep()).ended
    expect(code, stderr).toBe(1)
    expect(stderr).not.toMatch(/rankzero: (?!rank 0: crash: )/)
    expect(statuses().toSorted((a, b) => a!.localeCompare(b!))).toEqual(['failed', 'finished', 'finished'])
    expect((await place.run(['artifacts', 'get', 'model:latest', '--out', 'got'])).code).toBe(0)
  })

  it('ends its run as killed on SIGTERM, with every point that it logged', async () => {
    const trainer = container(endless())
    await created('ready')
    stopContainer(trainer)
    const { code, stdout, stderr } = await trainer.ended
    expect(code, stderr).toBe(143)
    expect(statuses()).toEqual(['killed'])
    expect(place.points().length).toBeGreaterThanOrEqual(stdout.length)
  })
})

it('SIGTERM stops Python in a blocking C call, and stops a forked child without its parent', async () => {
  const trainer = container(python(`import ctypes, multiprocessing, signal, time, rankzero
rankzero.init().log({"loss": 1})
assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
for _ in range(20):
    child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(300,))
    child.start()
    child.terminate()
    child.join()
    assert child.exitcode == -signal.SIGTERM
mutex, libc = ctypes.create_string_buffer(64), ctypes.CDLL(None)
libc.pthread_mutex_lock(mutex)
open("ready", "w").close()
libc.pthread_mutex_lock(mutex)`))
  await Promise.race([created('ready'), trainer.ended])
  stopContainer(trainer)
  expect((await trainer.ended).code).toBe(143)
  expect(statuses()).toEqual(['killed'])
})

it.each([
  ['Python', () => python(`import signal, sys, time, rankzero
run = rankzero.init()
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
open("ready", "w").close()
time.sleep(300)`)],
  ['Node', () => node(`import { writeFileSync } from 'node:fs'
init()
const timer = setTimeout(() => {}, 300_000)
process.once('SIGTERM', () => clearTimeout(timer))
writeFileSync('ready', '')`)],
])('the SIGTERM handler of a %s program decides how it ends', async (_, command) => {
  const trainer = container(command())
  await created('ready')
  stopContainer(trainer)
  expect((await trainer.ended).code).toBe(0)
  expect(statuses()).toEqual(['finished'])
})

it('an early rank exits while another trains, and the last rank ends the run', async () => {
  const { code, stderr } = await container(python(`import multiprocessing, rankzero
def train(rank, joined, go):
    run = rankzero.init(rank=rank, world_size=2)
    run.log({"loss": rank}, step=0)
    joined.wait()
    if rank == 1:
        go.wait()
if __name__ == "__main__":
    spawn = multiprocessing.get_context("spawn")
    joined, go = spawn.Barrier(2), spawn.Event()
    ranks = [spawn.Process(target=train, args=(rank, joined, go)) for rank in range(2)]
    for rank in ranks:
        rank.start()
    ranks[0].join()
    go.set()
    ranks[1].join()`), { RANKZERO_EXIT_TIMEOUT: '3600' }).ended
  expect([code, stderr]).toEqual([0, ''])
  expect(statuses()).toEqual(['finished'])
  expect(place.points()).toHaveLength(2)
})

it('the exit waits for a rank that the trainer started, and not for a daemonic child', async () => {
  const { code, stderr } = await container(python(`import multiprocessing, os, subprocess, sys, time, rankzero
def load(logged):
    rankzero.init().log({"batches": 1}, step=0)
    logged.set()
    time.sleep(300)
rank = len(sys.argv) - 1
run = rankzero.init(rank=rank, world_size=2)
if rank == 0:
    subprocess.Popen([sys.executable, __file__, "1"], stdout=subprocess.PIPE).stdout.read(1)
    logged = multiprocessing.Event()
    multiprocessing.get_context("fork").Process(target=load, args=(logged,), daemon=True).start()
    logged.wait()
else:
    os.write(1, b".")
    time.sleep(1.5)
run.log({"loss": rank}, step=0)`), { MASTER_ADDR: '127.0.0.1', MASTER_PORT: '23456' }).ended
  expect([code, stderr]).toEqual([0, ''])
  expect(statuses()).toEqual(['finished'])
  expect(place.points()).toHaveLength(3)
})

it.each([
  ['only rank 0 logs', 'finished', `if os.environ["RANK"] == "0":
    rankzero.init().log({"loss": 1})`],
  ['a rank fails and the other is stopped', 'failed', `run = rankzero.init()
if run.rank == 0:
    open("ready", "w").close()
    time.sleep(300)
while not os.path.exists("ready"):
    time.sleep(0.02)
raise ValueError("diverged")`],
])('plain torchrun ends its run when %s', async (_, status, text) => {
  const torchrun = [VENV_PYTHON, '-m', 'torch.distributed.run', '--standalone', '--nproc-per-node', '2']
  await container([...torchrun, script(place, `import os, time, rankzero\n${text}`)]).ended
  expect(statuses()).toEqual([status])
})

it('a backend that is down is reported within the exit timeout, and the run ends', async () => {
  net = await hosts(1)
  const env = envWith({
    RANKZERO_BACKEND: 'mlflow', MLFLOW_TRACKING_URI: 'http://127.0.0.1:5000', RANKZERO_EXIT_TIMEOUT: '6',
  })
  const command = python('import rankzero\nrun = rankzero.init()\nrun.id\nrun.log({"loss": 1})')
  const { code, stderr } = await net.start(0, command, { ...place.env, ...env }).ended
  expect(code).toBe(0)
  // A busy machine may reach the timeout first.
  expect(stderr).toMatch(/(\(points for mlflow: 1\)|has not ended within 6 s).*rankzero sync/)
})

describe('pods', () => {
  const TRAIN = `import os, time, rankzero
os.chdir(os.path.dirname(__file__))
run = rankzero.init()
run.log({"loss": run.rank}, step=0)
run.id
open("joined-%d" % run.rank, "w").close()
while not os.path.exists("go-%d" % run.rank):
    time.sleep(0.02)`
  const pod = (rank: number, env = {}): Started => net!.start(rank, [...CONTAINER, ...python(TRAIN)], {
    ...place.env, RANKZERO_LOCK_DIR: join(place.root, `locks-${rank}`), RANK: `${rank}`, WORLD_SIZE: '2',
    MASTER_ADDR: net!.name(0), MASTER_PORT: '23456', ...envWith(env),
  })
  const release = (rank: number): void => writeFileSync(join(place.root, `go-${rank}`), '')

  it('the pod of rank 0 ends its run when its peer never arrives', async () => {
    net = await hosts(1)
    release(0)
    expect(await pod(0, { RANKZERO_EXIT_TIMEOUT: '16' }).ended).toMatchObject({ code: 0, stderr: '' })
    expect(statuses()).toEqual(['partial'])
  })

  it.each([[0, 1], [1, 0]])('are one finished run when rank %i ends before rank %i', async (first, last) => {
    net = await hosts(2)
    const pods = [pod(0), pod(1)]
    await Promise.all([created('joined-0'), created('joined-1')])
    release(first)
    await until('the first end', 60_000, () =>
      place.picture()?.members.some(({ rank, state }) => rank === first && state === 'ended'))
    // Only the pod with the aggregator has a reason to wait.
    if (first === 1) await pods[1]!.ended
    release(last)
    for (const { ended } of pods) expect(await ended).toMatchObject({ code: 0, stderr: '' })
    expect(statuses()).toEqual(['finished'])
    expect(place.points()).toHaveLength(2)
  })
})
