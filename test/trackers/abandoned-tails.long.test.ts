/** A run that ends before its abandoned steps, at the trackers that cannot delete them. */
import { expect, it, onTestFinished } from 'vitest'
import { newServer, sendingTo } from '../comet/oracle.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'
import { FakeWandb } from '../wandb/server.js'

const TRAINER = `import sys, rankzero
job, first, last = map(int, sys.argv[1:])
run = rankzero.init(project="p")
for step in range(first, last):
    run.log({"loss": job}, step=step)
run.histogram("weights", [1.0, 2.0], step=last - 1)
run.confusion("classes", [0, 1], [0, 1], step=last - 1)
run.artifact("net", b"weights %d" % job)`
const BOTH = ['--backend', 'comet', '--backend', 'wandb']

async function newRun() {
  const [comet, wandb] = [await newServer(), await FakeWandb.start()]
  const place = new WheelPlace({ ...sendingTo(comet), ...wandb.env, NO_PROXY: '*', no_proxy: '*' })
  onTestFinished(() => {
    wandb.close()
    place.dispose()
  })
  const ok = async (...args: string[]) => {
    const done = await place.run(args)
    expect(done.code, done.stderr).toBe(0)
    return done
  }
  const command = [PYTHON, script(place, TRAINER)]
  const job = (flags: string[], ...words: number[]) =>
    ok('run', '--key', 'k', '--resume', 'allow', ...flags, '--', ...command, ...words.map(String))
  return { comet, wandb, place, ok, job }
}

it('names sync --fresh, and gives Comet the true last value, which a later job keeps true', async () => {
  const { comet, wandb, place, ok, job } = await newRun()
  await job(BOTH, 1, 0, 8)
  const { stderr } = await job(BOTH, 2, 3, 6)
  for (const name of ['comet', 'wandb'])
    expect(stderr).toContain(`rankzero sync ${place.runs()[0]} --backend ${name} --fresh`)
  const lastValue = () => Number(comet.desk.experiments()[0]?.others['rankzero last value/loss'])
  expect([lastValue(), wandb.run.summary['loss']]).toEqual([2, 2])
  expect((await job(BOTH, 3, 6, 10)).stderr).not.toContain('--fresh')
  expect(lastValue()).toBe(3)

  expect(place.status().backends.map(({ unsupported }) => unsupported)).toEqual([
    undefined,
    undefined,
    { versions: 3, confusionMatrices: 1 },
  ])
  expect((await ok('status')).stdout).toContain('cannot take them: 3 artifact versions, the confusion')
}, 120_000)

it('sends them no abandoned value afterwards, and counts each point once', async () => {
  const { comet, wandb, place, ok, job } = await newRun()
  await job([], 1, 0, 8)
  await job([], 2, 3, 6)
  const { stdout, stderr } = await ok('sync', 'latest', ...BOTH)
  expect(stdout).toContain(' 11 points delivered, 0 pending')
  expect(stderr).not.toContain('--fresh')
  const rows = place.rows().map(({ step, value }) => [step, value])
  const series = comet.desk.series(comet.desk.experiments()[0]?.key ?? '')['loss'] ?? []
  expect(series.map(({ step, value }) => [step, value])).toEqual(rows)
  const lines = wandb.run.history.filter((line) => 'loss' in line)
  expect(lines.map((line) => [line['_step'], line['loss']])).toEqual(rows)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
}, 120_000)
