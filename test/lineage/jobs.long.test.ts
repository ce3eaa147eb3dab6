/** The rules of resuming in real jobs, from the wheel. Each value is the number of its job. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BIN, SITE, WheelPlace } from '../packages/wheel.ts'
import { script, VENV_PYTHON } from '../python/kit.ts'

function newRun(code: string, python: string, ...options: string[]) {
  const place = new WheelPlace({ RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1' })
  onTestFinished(() => place.dispose())
  const command = ['run', '--key', 'k', '--resume', 'allow', ...options, '--', python, script(place, code)]
  return {
    place,
    job: async (...words: number[]): Promise<string> => {
      const { code: status, stderr } = await place.run([...command, ...words.map(String)], {
        PYTHONPATH: SITE,
      })
      expect(status, stderr).toBe(0)
      return stderr
    },
    curve: (metric: string, ...more: string[]): string =>
      place
        .rows('latest', '--metric', metric, ...more)
        .map(({ step, value }) => `${step}:${value}`)
        .join(' '),
  }
}

const SAVES_THEN_LOGS = `
import json, pathlib, sys, rankzero, torch
job, first, last = map(int, sys.argv[1:])
run = rankzero.init()
optimizer = torch.optim.SGD([torch.ones(1, requires_grad=True)], 1)
if first:
    run.load_state_dict(json.loads(pathlib.Path(f"epoch-{first - 1}").read_text()))
if first == last:
    run.log({"accuracy": job})
    run.histogram("weights", [job])
for epoch in range(first, last):
    for _ in range(3):
        optimizer.step()
    if run.rank == 0:
        pathlib.Path(f"epoch-{epoch}").write_text(json.dumps(run.state_dict()))
    run.log({"loss": job, "accuracy": job})
    run.histogram("weights", [job])
`

test('two ranks keep what they log after a save, and an evaluation replaces nothing', async () => {
  const { place, job, curve } = newRun(SAVES_THEN_LOGS, VENV_PYTHON, '--nproc', '2')
  await job(1, 0, 5)
  await job(2, 2, 3)
  expect(curve('loss')).toBe('0:1 1:1 2:2')
  await job(3, 1, 1)
  expect([curve('loss'), curve('accuracy')]).toEqual(['0:1 1:1 2:2', '0:1 1:1 2:2 3:3'])
  expect(place.rows('latest', '--metric', 'accuracy').map(({ count }) => count)).toEqual([2, 2, 2, 2])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

const WANDB = `
import pathlib, sys, wandb
job, first, last = map(int, sys.argv[1:])
run = wandb.init()
for step in range(first, last):
    run.log({"loss": job, "weights": wandb.Histogram([job])}, step=step)
pathlib.Path("model").write_text(str(job))
run.log_artifact("model", name="model")
`

test('a wandb script that trains steps again abandons their old tail, which can be restored', async () => {
  const { place, job, curve } = newRun(WANDB, join(BIN, 'python'), '--take', 'wandb')
  await job(1, 0, 8)
  const stderr = await job(2, 3, 6)
  expect(stderr.match(/rewound to step 3, from which the job trains again/g), stderr).toHaveLength(1)
  expect(curve('loss')).toBe('0:1 1:1 2:1 3:2 4:2 5:2')
  expect(curve('loss', '--abandoned')).toBe('3:1 4:1 5:1 6:1 7:1')
  expect(place.status().rewinds).toMatchObject([{ launch: 2, step: 3, inferred: true }])
  const { stdout: versions } = await place.run(['artifacts', 'list', 'model'])
  expect(versions).toMatch(/model:1/)
  expect(versions).not.toContain('abandoned')
  expect(await place.run(['undo-rewind', 'latest'])).toMatchObject({ code: 0 })
  expect(curve('loss')).toBe('0:1 1:1 2:1 3:2 4:2 5:2 6:1 7:1')
})
