/** `use()` right after `artifact()`, in real jobs. own-writes.test.ts has the rules. */
import { resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'

/** Hashing this takes much longer than a lookup in the store. */
const BYTES = 200_000_000

const PYTHON_JOB = `
import os, pathlib, time, rankzero
def save(epoch):
    pathlib.Path("model.pt").write_bytes(bytes([epoch]) * ${BYTES})
    run.artifact("net", "model.pt", step=epoch, aliases=["best"])
def load():
    with open(run.use("net:best") + "/model.pt", "rb") as file:
        print(file.read(1)[0], flush=True)
run = rankzero.init()
if run.rank == 0:
    save(1)
    pathlib.Path("saved").touch()
else:
    while not os.path.exists("saved"):
        time.sleep(0.01)
    load()
    save(2)
    load()
`

const NODE_JOB = `
import { readFileSync, writeFileSync } from 'node:fs'
import { init } from '${resolve(import.meta.dirname, '../../dist/index.js')}'
const run = init()
writeFileSync('model.pt', Buffer.alloc(${BYTES}, 7))
run.artifact('net', 'model.pt', { aliases: ['best'] })
console.log(readFileSync(run.use('net:best') + '/model.pt')[0])
`

it('a Python rank reads what it and another rank of its node have just logged', async () => {
  const place = new WheelPlace()
  onTestFinished(() => place.dispose())
  const command = ['run', '--nproc', '2', '--console', 'raw', '--', PYTHON, script(place, PYTHON_JOB)]
  const { code, stdout, stderr } = await place.run(command, envOf(place))
  expect([code, stdout], stderr).toEqual([0, '1\n2\n'])
  expect(stderr).not.toContain('out of date')
})

it('an unwrapped Node script reads what it has just logged', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const { code, stdout, stderr } = await place.run([process.execPath, script(place, NODE_JOB, 'train.mjs')])
  expect([code, stdout], stderr).toEqual([0, '7\n'])
})
