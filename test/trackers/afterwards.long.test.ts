/**
 * `sync --backend`: a run that is sent afterwards equals one that was sent live. MLflow is the real server.
 */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { scalarsRecord, versionRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { read } from '../../lib/read.ts'
import { FaultyProxy } from '../backend/faulty-proxy.ts'
import { MlflowServer } from '../backend/mlflow-server.ts'
import { API_KEY } from '../comet/kit.ts'
import { spawnStandIn } from '../comet/process.ts'
import { imported, readerOf, seriesOf } from '../importer/kit.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { FakeWandb } from '../wandb/server.js'

type Point = [step: number, value: number, time: number]

const ALL = 'mlflow,comet,wandb,tensorboard'
/** It rolls back from step 9 to step 5. The pauses let rows close, and corrections go out, in between. */
const TRAINER = `
import time, rankzero
run = rankzero.init(config={"lr": 0.5})
for step in range(10): run.log({"loss": 100 + step + 2 * run.rank}, step=step)
time.sleep(2)
run.resume(step=5)
for step in range(6, 14): run.log({"loss": step + 2 * run.rank}, step=step)
run.summary["score"] = 7`

let mlflow: MlflowServer
beforeAll(async () => {
  mlflow = await MlflowServer.begin()
})
afterAll(() => mlflow?.remove())

async function ask<Body>(path: string, body?: object): Promise<Body> {
  const options = body && {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  return (await (await fetch(`${mlflow.url}/api/2.0/mlflow/${path}`, options)).json()) as Body
}

/** The newest run of a project. */
async function inMlflow(project: string) {
  type Run = { info: { run_id: string; status: string; end_time: number }; data: { params: object[] } }
  const { experiment } = await ask<{ experiment: { experiment_id: string } }>(
    `experiments/get-by-name?experiment_name=${project}`,
  )
  const { runs } = await ask<{ runs: Run[] }>('runs/search', { experiment_ids: [experiment.experiment_id] })
  const curves = await Promise.all(
    runs.map(async ({ info }) => {
      const { metrics = [] } = await ask<{ metrics?: Record<'step' | 'value' | 'timestamp', number>[] }>(
        `metrics/get-history?run_id=${info.run_id}&metric_key=loss&max_results=25000`,
      )
      return metrics.map(({ step, value, timestamp }): Point => [step, value, timestamp])
    }),
  )
  return runs.map((run, at) => ({ ...run, loss: curves[at]! }))
}

async function trackers(fault: () => '503' | 'pass' = () => 'pass') {
  const [wandb, comet] = [await FakeWandb.start(), await spawnStandIn()]
  const proxy = await new FaultyProxy(mlflow.url, fault).start()
  const place = new Place({
    ...wandb.env,
    NO_PROXY: '*',
    no_proxy: '*',
    RANKZERO_MLFLOW_URL: proxy.url,
    COMET_URL_OVERRIDE: `${comet.url}/clientlib/`,
    COMET_API_KEY: API_KEY,
    RANKZERO_SYSTEM_METRICS: 'no',
  })
  onTestFinished(async () => {
    place.dispose()
    for (const server of [wandb, proxy]) server.close()
    await comet.close()
  })
  const ok = async (args: string[], env = {}) => {
    const done = await place.run(args, { ...envOf(place), ...env })
    expect(done.code, done.stderr).toBe(0)
    return done
  }
  const train = (project: string, ...flags: string[]) =>
    ok(
      [
        'run',
        '--project',
        project,
        '--name',
        project,
        '--nproc=2',
        ...flags,
        '--',
        PYTHON,
        script(place, TRAINER),
      ],
      {
        NCCL_ALGO: 'private-ring',
      },
    )
  /**
   * The loss of the run that each tracker has got last. The importer reads event files as TensorBoard does.
   */
  const curves = async (project: string, events: string): Promise<Record<string, Point[]>> => {
    const experiment = (await comet.desk.experiments()).at(-1)!
    const { loss = [] } = await comet.desk.series(experiment.key)
    const history = wandb.runs.at(-1)!.history.filter((line) => 'loss' in line)
    const { results } = await imported(place, events, '--dir', join(place.root, `board-${Date.now()}`))
    return {
      mlflow: (await inMlflow(project)).toSorted((a, b) => a.loss.length - b.loss.length)[0]!.loss,
      comet: loss.map(({ step, value, timestamp }): Point => [
        Number(step),
        Number(value),
        Number(timestamp),
      ]),
      wandb: history.map(
        (line) => [line['rankzero/step'], line['loss'], 1000 * Number(line['_timestamp'])] as Point,
      ),
      tensorboard: [...readerOf(results[0]!).rows('loss')].map(({ step, value, time }): Point => [
        step,
        value!,
        time,
      ]),
    }
  }
  return { place, ok, train, curves, wandb, comet }
}

const newestOf = (points: Point[]) =>
  Object.fromEntries(points.toSorted((a, b) => a[2] - b[2]).map(([step, value]) => [step, value]))

it('a run arrives as it does live, and a fresh copy has only what survives', async () => {
  const { place, ok, train, curves, wandb, comet } = await trackers()
  await train('live', '--backend', ALL)
  const live = await curves('live', join(place.status('live').dir, 'tensorboard'))
  await train('later')
  const { run, dir, endedAt } = place.status('later')

  const hint = await ok(['sync', 'later'], { RANKZERO_BACKEND: 'wandb' })
  expect([hint.stderr, wandb.runs.length]).toEqual([
    expect.stringContaining(`sync ${run} --backend wandb`),
    1,
  ])
  const before = Date.now()
  for (let call = 0; call < 2; call++) await ok(['sync', 'later', '--backend', ALL])
  const later = await curves('later', join(dir, 'tensorboard'))
  for (const [name, points] of Object.entries(later)) {
    expect(newestOf(points), name).toEqual(newestOf(live[name]!))
    expect(new Set(points.map(([step, value]) => `${step} ${value}`)).size, name).toBe(points.length)
    expect(
      points.filter(([, , time]) => time >= before),
      name,
    ).toEqual([])
  }
  expect(await inMlflow('later')).toMatchObject([
    { info: { status: 'FINISHED', end_time: endedAt }, data: { params: [{ key: 'lr', value: '0.5' }] } },
  ])
  expect(wandb.runs[1]).toMatchObject({ summary: { score: 7 } })
  expect(place.audit('later')).toMatchObject({ balanced: true, complete: true })
  expect(place.status('later')).toMatchObject({
    endedAt,
    provenance: { variables: { NCCL_ALGO: 'private-ring' } },
  })
  expect(JSON.stringify([wandb.runs, await comet.desk.experiments(), await inMlflow('later')])).not.toContain(
    'private-ring',
  )

  await ok(['sync', 'later', '--backend', ALL, '--fresh'])
  const rows = [...read(dir).rows('loss')].map(({ step, value, time }) => [
    step,
    value,
    expect.closeTo(time, -2),
  ])
  for (const [name, points] of Object.entries(await curves('later', join(dir, 'fresh'))))
    expect(points, name).toEqual(rows)
  expect([wandb.runs.length, (await inMlflow('later')).length, readdirSync(place.dir).join()]).toEqual([
    3,
    2,
    expect.not.stringContaining('.fresh'),
  ])
})

it.for([{ flags: [] }, { flags: ['--fresh'] }])(
  'an imported run arrives with its times after an interrupted call: $flags',
  async ({ flags }) => {
    let [calls, limit] = [0, Infinity]
    const { place, ok } = await trackers(() => (++calls > limit ? '503' : 'pass'))
    const points = Array.from({ length: 9000 }, (_, step): Point => [
      step,
      step,
      1_700_000_000_000 + 500 * step,
    ])
    const records = points.map(([step, value, time]) => scalarsRecord(time, step, [['loss', value]]))
    mkdirSync(join(place.root, 'logs'))
    writeFileSync(
      join(place.root, 'logs/events.out.tfevents.1700000000.host'),
      Buffer.concat([versionRecord(1_700_000_000_000), ...records]),
    )
    const project = `imported${flags.length}`
    const { results } = await imported(place, join(place.root, 'logs'), '--project', project)
    expect(seriesOf(readerOf(results[0]!))['loss']).toEqual(points)
    const command = ['sync', '--backend', 'mlflow', ...flags]
    limit = 12
    const first = place.start(command)
    await until('some of the batches', 60_000, () => calls > limit)
    for (const pid of place.processes()) process.kill(pid, 'SIGKILL')
    await first.ended
    expect((await inMlflow(project))[0]!.loss.length).toBeLessThan(points.length)
    limit = Infinity
    await ok(command)
    expect((await inMlflow(project)).map(({ loss }) => loss)).toEqual([points])
  },
)

it('adds no backend that cannot work', async () => {
  const { place, train } = await trackers()
  await train('refused')
  const refused = await place.run(['sync', '--backend', 'comet'], { COMET_API_KEY: '' })
  expect([refused.code === 0, refused.stderr]).toEqual([false, expect.stringContaining('COMET_API_KEY')])
  expect(place.status().backends.map(({ name }) => name)).toEqual(['local'])
})
