/** After five seconds of only logging, every process polls less. Each kind of request must still arrive. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON } from '../python/kit.ts'
import { CLI, Place, sleep, until } from './harness.ts'

const SCRIPT = `
import os, subprocess, sys, time, rankzero
run = rankzero.init()
step = 0
def train_quietly():
    global step
    for _ in range(14):
        assert not run.should_stop()
        run.log({"loss": step}, step=step)
        step += 1
        time.sleep(0.5)
def command(name):
    return subprocess.run([*sys.argv[1:], name, "latest"], check=True, capture_output=True, text=True).stdout

for version in range(2):
    train_quietly()
    with open("model.txt", "w") as file: file.write(str(version))
    run.artifact("model", "model.txt")
    with open(os.path.join(run.use("model:latest"), "model.txt")) as file: print("model", file.read())
train_quietly()
print("stack", "train.py" in command("stacks"))
train_quietly()
command("stop")
print("stop", run.should_stop())
run.end()`

it('a quiet job answers use(), stacks and stop, and stores every point', async () => {
  const place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
  onTestFinished(() => place.dispose())
  writeFileSync(join(place.root, 'train.py'), SCRIPT)
  const cli = [process.execPath, CLI]
  const job = [...cli, 'run', '--', PYTHON, 'train.py', ...cli]
  const { stdout, stderr } = await place.run(job, envOf(place), place.root)
  expect(stdout, stderr).toBe('model 0\nmodel 1\nstack True\nstop True\n')
  expect(place.picture()).toMatchObject({ requestedStop: { step: 55 }, books: { merged: 56 } })
})

it("a multi-node run's status, by which another node 0 judges it, is refreshed every second", async () => {
  const place = new Place({ RANKZERO_SYSTEM_METRICS: '0' })
  onTestFinished(() => place.dispose())
  place.start(['run', '--nodes', '2', '--node-rank', '0', '--head', '127.0.0.1', '--', 'sleep', '600'])
  await until('the run', 60_000, () => place.picture()?.state === 'live')
  await sleep(8000)
  // Load only lengthens an interval, and no other change of the status makes three short ones in a row.
  const times: number[] = []
  await until('three refreshes within 4 s', 60_000, () => {
    const at = place.picture()?.updatedAt
    if (at !== undefined && at !== times.at(-1)) times.push(at)
    return at !== undefined && at - (times.at(-4) ?? 0) < 4000
  })
  expect(place.picture()?.state).toBe('live')
})
