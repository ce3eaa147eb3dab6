/**
 * After a job and one `sync`, the newest value of each metric and step in every tracker is the run's row.
 * MLflow and TensorBoard are the real programs. test/delivery/holds.test.ts has many more jobs, in process.
 */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { FaultyProxy } from '../backend/faulty-proxy.ts'
import { MlflowServer } from '../backend/mlflow-server.ts'
import { freePort, Server } from '../backend/servers.ts'
import { API_KEY } from '../comet/kit.ts'
import { spawnStandIn } from '../comet/process.ts'
import { Place } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { randomOf } from '../state/driver.ts'
import { curvesOf } from '../wandb/curves.ts'
import { FakeWandb } from '../wandb/server.js'

type Curve = Record<number, unknown>
type Action = ['log', string, number, number] | ['slow' | 'resume' | 'kill', number]

const SCRIPT = `import { init } from ${JSON.stringify(resolve(import.meta.dirname, '../../dist/index.js'))}
const run = init()
for (const [what, first, step, value] of JSON.parse(process.argv[2])) {
  if (what === 'log') run.log({ [first]: value + 2 * run.rank }, { step })
  if (what === 'resume') run.resume({ step: first })
  if (what === 'slow' && run.rank === 1) await new Promise((done) => setTimeout(done, first))
  if (what === 'kill' && run.rank === 1) process.kill(process.pid, 'SIGKILL')
}
await run.end()`

/** The launches of a job. `loss` counts batches and `acc` epochs. Later values are lower, unlike a tie's. */
function jobOf(seed: number): { actions: Action[]; isOutage: boolean }[] {
  const random = randomOf(seed)
  const below = (limit: number): number => Math.floor(random() * limit)
  let [step, value] = [0, 1000]
  return [0, 1, 2].map((launch) => {
    const actions: Action[] = []
    const rewind = (): unknown => actions.push(['resume', (step = Math.max(0, step - 1 - below(6)))])
    if (launch > 0 && (seed + launch) % 2 === 0) rewind()
    const [steps, rollback] = [6 + below(6), below(24)]
    for (let i = 0; i < steps; i++, step++) {
      if (i === rollback) rewind()
      actions.push(['log', 'loss', step, value--])
      if (step % 4 < 3) continue
      if (random() < 0.5) actions.push(['slow', 1500])
      actions.push(['log', 'acc', Math.floor(step / 4), value--])
    }
    if (launch === seed % 2) actions.push(['kill', 0], ['log', 'loss', step++, value--])
    return { actions, isOutage: launch === (seed + 1) % 3 }
  })
}

let mlflow: MlflowServer
beforeAll(async () => {
  mlflow = await MlflowServer.begin()
})
afterAll(() => mlflow?.remove())

async function fetched<Body>(url: string, body?: object): Promise<Body> {
  const headers = { 'content-type': 'application/json' }
  const answer = await fetch(url, body && { method: 'POST', headers, body: JSON.stringify(body) })
  return (await answer.json()) as Body
}

/** By timestamp and then by value, as MLflow chooses a metric's latest value. */
const newestOf = (points: { step: number | null; timestamp: number | null; value: unknown }[]): Curve =>
  Object.fromEntries(
    points
      .toSorted((a, b) => Number(a.timestamp) - Number(b.timestamp) || Number(a.value) - Number(b.value))
      .map(({ step, value }) => [Number(step), Number(value)]),
  )

async function inMlflow(project: string, metric: string): Promise<Curve> {
  const api = `${mlflow.url}/api/2.0/mlflow`
  const { experiment } = await fetched<{ experiment: { experiment_id: string } }>(
    `${api}/experiments/get-by-name?experiment_name=${project}`,
  )
  const { runs } = await fetched<{ runs: { info: { run_id: string } }[] }>(`${api}/runs/search`, {
    experiment_ids: [experiment.experiment_id],
  })
  expect(runs).toHaveLength(1)
  const { metrics } = await fetched<{ metrics: Parameters<typeof newestOf>[0] }>(
    `${api}/metrics/get-history?run_id=${runs[0]!.info.run_id}&metric_key=${metric}&max_results=1000`,
  )
  return newestOf(metrics)
}

async function startBoard(dir: string): Promise<(metric: string) => Promise<Curve>> {
  const port = await freePort()
  const flags = ['--logdir', dir, '--host', '127.0.0.1', '--port', `${port}`, '--load_fast', 'true']
  const board = new Server(port, dir, '/data/runs', ['-m', 'tensorboard.main', ...flags])
  onTestFinished(() => board.kill())
  await board.start()
  return async (tag) => {
    const points = await fetched<number[][]>(
      `${board.url}/data/plugin/scalars/scalars?run=tensorboard&tag=${tag}`,
    )
    return Object.fromEntries(points.map(([, step, value]) => [step, value]))
  }
}

const SEEDS = Array.from({ length: sized({ long: 3, full: 12 }) }, (_, seed) => seed)

it.for(SEEDS)('all trackers end with the rows of job %i', async (seed) => {
  const [wandb, comet] = [await FakeWandb.start(), await spawnStandIn()]
  let isDown = false
  const proxies = await Promise.all(
    [mlflow.url, comet.url].map((url) => new FaultyProxy(url, () => (isDown ? '503' : 'pass')).start()),
  )
  wandb.fault = () => (isDown ? { status: 503 } : null)
  const place = new Place({
    ...wandb.env,
    NO_PROXY: '*',
    no_proxy: '*',
    RANKZERO_MLFLOW_URL: proxies[0]!.url,
    COMET_URL_OVERRIDE: `${proxies[1]!.url}/clientlib/`,
    COMET_API_KEY: API_KEY,
    RANKZERO_SEAL_AFTER: '0.3',
    RANKZERO_SYSTEM_METRICS: 'no',
  })
  onTestFinished(async () => {
    place.dispose()
    for (const server of [wandb, ...proxies]) server.close()
    await comet.close()
  })
  const [script, project] = [join(place.root, 'train.mjs'), `job-${seed}`]
  writeFileSync(script, SCRIPT)
  const flags = ['--project', project, '--key', 'k', '--resume', 'allow', '--nproc', '2']
  for (const { actions, isOutage } of jobOf(seed)) {
    isDown = isOutage
    const command = [process.execPath, script, JSON.stringify(actions)]
    const { code, stderr } = await place.run(
      ['run', ...flags, '--backend', 'mlflow,comet,wandb,tensorboard', '--', ...command],
      isOutage ? { RANKZERO_EXIT_TIMEOUT: '3' } : {},
    )
    expect(code === 0, stderr).toBe(!actions.some(([what]) => what === 'kill'))
  }
  isDown = false
  const synced = await place.run(['sync'])
  expect(synced.code, synced.stderr).toBe(0)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })

  const inBoard = await startBoard(join(place.dir, place.runs()[0]!))
  const [experiment] = await comet.desk.experiments()
  const inComet = await comet.desk.series(experiment!.key)
  for (const name of ['loss', 'acc']) {
    const rows = place.rows().filter(({ metric }) => metric === name)
    const curve = Object.fromEntries(rows.map(({ step, value }) => [step, value]))
    expect(rows.length).toBeGreaterThan(1)
    expect(await inMlflow(project, name), `${name} in MLflow`).toMatchObject(curve)
    expect(newestOf(inComet[name]!), `${name} in Comet`).toMatchObject(curve)
    expect(curvesOf(wandb.run.history)[name], `${name} in W&B`).toMatchObject(curve)
    expect(wandb.run.summary[name], `${name} in W&B's summary`).toBe(rows.at(-1)?.value)
    await vi.waitFor(async () => expect(await inBoard(name)).toEqual(curve), {
      timeout: 60_000,
      interval: 300,
    })
  }
})
