import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { read } from '../../lib/read.ts'
import { WheelPlace } from '../packages/wheel.ts'

const PYTHON = resolve(import.meta.dirname, '../../.cache/venv/bin/python')
const TRAINER = `
import os, signal, sys, time, torch, rankzero
first, killed_at = map(int, sys.argv[1:])
run = rankzero.init()
weight = torch.nn.Parameter(torch.ones(4))
optimizer = torch.optim.SGD([weight], lr=0.01)
for step in range(first, 150):
    if step == killed_at:
        os.kill(os.getpid(), signal.SIGKILL)
    time.sleep(0.01)
    weight.square().sum().backward()
    optimizer.step()
    if step % 10 == 0:
        run.log({"norm": weight.detach().norm()}, step=step)
`

test('goodput spans a job that is killed and the job that resumes its run', async () => {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: '0' })
  onTestFinished(() => place.dispose())
  writeFileSync(join(place.root, 'train.py'), TRAINER)
  const job = ['run', '--nproc', '1', '--key', 'k', '--resume', 'allow', '--', PYTHON, 'train.py']
  expect((await place.run([...job, '0', '90'])).code).not.toBe(0)
  expect(place.picture()!.goodput).toMatchObject({ restarts: 0, repeatedSteps: 0 })
  expect((await place.run([...job, '50', '-1'])).code).toBe(0)

  const { goodput, dir, startedAt, endedAt } = place.picture()!
  expect(goodput).toMatchObject({ restarts: 1, repeatedSteps: 40, lostMs: { hangs: 0, stragglers: 0 } })
  const { wallMs, usefulMs, lostMs } = goodput!
  expect(Object.values(lostMs).reduce((a, b) => a + b, usefulMs)).toBe(wallMs)
  expect(wallMs).toBeGreaterThanOrEqual(Math.round(endedAt!) - Math.round(startedAt))
  expect(read(dir).goodput).toEqual(goodput)
  const print = `import json, rankzero; print(json.dumps(rankzero.read(${JSON.stringify(dir)}).goodput))`
  const { stdout } = await place.run(['run', '--dir', join(place.root, 'other'), '--', PYTHON, '-c', print])
  expect(JSON.parse(stdout)).toEqual(goodput)
})
