/** `rankzero run` as PID 1 of a container with its own PID, mount and UTS namespaces. Needs root. */
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place, until, type Started } from './harness.ts'

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

const UNSHARE = ['/usr/bin/unshare', '-pfmu', '--mount-proc', '--kill-child']
const SETUP = 'hostname "$0"; mount -t tmpfs -o size=${SHM:-64m} shm /dev/shm; exec "$@"'

const container = (host: string, args: string[], env = {}): Started => place.start(
  [...UNSHARE, 'sh', '-c', SETUP, host, process.execPath, CLI, 'run', ...args],
  { ...envOf(place), ...env },
)

function signalInit({ child: { pid } }: Started, signal: NodeJS.Signals): void {
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), signal)
}

const created = (name: string) => until(name, 120_000, () => existsSync(join(place.root, name)))

it('reaps orphans and still reports the exit status of the command', async () => {
  const train = script(place, `import os, subprocess, sys, time
orphans = [int(subprocess.check_output("sleep 0.1 >/dev/null & echo $!", shell=True)) for _ in range(20)]
deadline = time.monotonic() + 60
while any(os.path.exists("/proc/%d" % pid) for pid in orphans):
    assert time.monotonic() < deadline, "zombies remain"
    time.sleep(0.05)
sys.exit(7)`)
  const { code, stderr } = await container('pod', ['--', PYTHON, train]).ended
  expect(code, stderr).toBe(7)
})

it('forwards SIGUSR1 and SIGTERM once, also with the variables of an MPI launcher', async () => {
  const train = script(place, `import signal, time
signals = []
def record(number, frame):
    signals.append(signal.Signals(number).name)
    open(signals[-1], "w").close()
signal.signal(signal.SIGUSR1, record)
signal.signal(signal.SIGTERM, record)
open("ready", "w").close()
while "SIGTERM" not in signals:
    time.sleep(0.02)
print(*signals)`)
  const pod = container('pod', ['--', PYTHON, train], { PMI_RANK: '0', PMI_SIZE: '1' })
  await created('ready')
  signalInit(pod, 'SIGUSR1')
  await created('SIGUSR1')
  signalInit(pod, 'SIGTERM')
  expect((await pod.ended).stdout).toBe('SIGUSR1 SIGTERM\n')
})

it.each([
  // With Docker's default of 64 MB, journals are on the volume and outlive the container.
  ['pod', '64m'], ['pod', '2g'], ['new-pod', '64m'], ['new-pod', '2g'],
])('a killed container is resumed on %s with %s of shared memory, and its run ends', async (host, SHM) => {
  const train = script(place, `import sys, time, rankzero
run = rankzero.init()
first = int(sys.argv[1])
for step in range(first, first + 10):
    run.log({"loss": step}, step=step)
time.sleep(0 if first else 300)`)
  const killed = container('pod', ['--nproc', '2', '--', PYTHON, train, '0'], { SHM })
  await until('the first points', 120_000, () => place.picture()?.books.admitted === 20)
  signalInit(killed, 'SIGKILL')
  await killed.ended
  const resume = ['--resume', place.runs()[0]!, '--nproc', '2', '--', PYTHON, train, '10']
  const { code, stderr } = await container(host, resume, { SHM }).ended
  expect(code, stderr).toBe(0)
  expect(place.status(), stderr).toMatchObject({ state: 'ended', status: 'finished' })
  expect(place.points('latest', '--metric', 'loss')).toHaveLength(40)
})

it('a restarted container that keeps its shared memory ends its run without the addon', async () => {
  const train = script(place, `import sys, time, rankzero
rankzero.init().log({"loss": 1}, step=int(sys.argv[1]))
time.sleep(300 if sys.argv[1] == "0" else 0)`)
  const start = (step: string): Started => place.start(
    [...UNSHARE, process.execPath, CLI, 'run', '--key', 'k', '--resume', 'allow', '--', PYTHON, train, step],
    { ...envOf(place), RANKZERO_NATIVE: '0' },
  )
  const killed = start('0')
  await until('the first point', 120_000, () => place.picture()?.books.admitted === 1)
  const { pid } = killed.child
  // An open namespace keeps its number, which the kernel would otherwise give to the next one.
  const namespace = openSync(`/proc/${pid}/ns/pid_for_children`, 'r')
  signalInit(killed, 'SIGKILL')
  await killed.ended
  const { stderr } = await start('1').ended
  closeSync(namespace)
  expect(place.status(), stderr).toMatchObject({ state: 'ended', status: 'finished' })
})
