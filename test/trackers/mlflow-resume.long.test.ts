/** A run with a key, a resume and a rewind, from the wheel, at MLflow's own server. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { MlflowServer, read } from '../backend/mlflow-server.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script } from '../python/kit.ts'

let server: MlflowServer
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())

const TRAINER = `import sys, time
time.sleep(2)
import rankzero
project, job, first, last = sys.argv[1], *map(int, sys.argv[2:])
run = rankzero.init(project=project)
for step in range(first, last):
    run.log({"loss": job}, step=step)
run.summary.update({"loss": job, "score": job})`

function newRun(project: string) {
  const place = new WheelPlace({ RANKZERO_MLFLOW_URL: server.url, RANKZERO_SYSTEM_METRICS: 'no' })
  onTestFinished(() => place.dispose())
  const ok = async (...args: string[]): Promise<string> => {
    const { code, stderr } = await place.run(args)
    expect(code, stderr).toBe(0)
    return stderr
  }
  const command = [PYTHON, script(place, TRAINER), project]
  const job = (flags: string[], ...words: number[]): Promise<string> =>
    ok('run', '--key', 'k', '--resume', 'allow', ...flags, '--', ...command, ...words.map(String))
  return { place, ok, job }
}

const LIVE = ['--backend', 'mlflow']

test("is one run in the script's experiment, and says that its latest value is abandoned", async () => {
  const { place, job } = newRun('live')
  await job(LIVE, 1, 0, 8)
  expect(await job(LIVE, 2, 3, 6)).toContain(`rankzero sync ${place.runs()[0]} --backend mlflow --fresh`)
  const runs = read(server, 'live')
  expect(runs).toMatchObject([{ tags: { 'rankzero.last_value/loss': '2', score: '2' } }])
  expect(runs[0]?.series['loss']).toHaveLength(11)
  for (const name of ['score', 'summary/loss']) expect(runs[0]?.series[name]?.at(-1)).toEqual([0, '2.0'])
})

test('continues a run that an earlier release has opened in Default', async () => {
  const { place, job } = newRun('early')
  await job(LIVE, 1, 0, 2)
  const path = join(place.status().dir, 'mlflow-destination.json')
  const { run, server: url, ...old } = JSON.parse(readFileSync(path, 'utf8')) as Record<string, string>
  const post = (call: string, body: object) =>
    fetch(`${url}/api/2.0/mlflow/${call}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  await post('runs/delete-tag', { run_id: run, key: 'rankzero.run' })
  await post('runs/create', { experiment_id: '0', tags: [{ key: 'rankzero.run', value: place.runs()[0] }] })
  writeFileSync(path, JSON.stringify(old))
  await job(LIVE, 2, 2, 4)
  expect(read(server, 'early')).toHaveLength(1)
  expect(read(server, 'Default').map(({ series }) => series['loss']?.map(([step]) => step))).toEqual([[2, 3]])
})

test('gets no abandoned value if it is sent afterwards', async () => {
  const { place, ok, job } = newRun('later')
  await job([], 1, 0, 8)
  await job([], 2, 3, 6)
  const stderr = await ok('sync', 'latest', ...LIVE)
  expect(stderr).toContain(`mlflow: ${server.url}/#/experiments/`)
  expect(stderr).not.toContain('--fresh')
  const loss = read(server, 'later')[0]?.series['loss']?.map(([step, value]) => [step, Number(value)])
  expect(loss).toEqual(place.rows().map(({ step, value }) => [step, value]))
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

test('replaces the extremes of a retrained step whose ranks now agree, and adds none elsewhere', async () => {
  const { place, ok } = newRun('agree')
  const text = `import sys, rankzero
run = rankzero.init(project="agree")
for step in range(4):
    run.log({"loss": 5 if sys.argv[1] == "same" else run.rank, "lr": 1}, step=step)`
  const flags = ['--key', 'k', '--resume', 'allow', '--nproc', '2', ...LIVE]
  for (const how of ['differ', 'same']) await ok('run', ...flags, '--', PYTHON, script(place, text), how)
  const series = read(server, 'agree')[0]?.series ?? {}
  const newest = (name: string) => [...new Map(series[name]).values()].map(Number)
  expect(['loss', 'loss/min', 'loss/max', 'loss/std'].map(newest)).toEqual([5, 5, 5, 0].map(fourTimes))
  expect(Object.keys(series).filter((name) => name.startsWith('lr'))).toEqual(['lr'])
})

const fourTimes = (value: number): number[] => [value, value, value, value]
