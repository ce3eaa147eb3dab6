/** Backend mlflow at full size, against MLflow's own server: everything once, whatever died or hung. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { FaultyProxy, type Fault } from '../backend/faulty-proxy.ts'
import { expectWhole, MlflowServer, read, type RunRead } from '../backend/mlflow-server.ts'
import { kill, Place, TRAINER, until } from '../scenario/harness.ts'

const FULL = { T_METRICS: '20', T_STEPS: '2000' }

let server: MlflowServer
let place: Place
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())
beforeEach(() => {
  place = new Place({ RANKZERO_MLFLOW_URL: server.url })
})
afterEach(() => {
  place.dispose()
})

const train = (project: string): string[] =>
  ['run', '--backend', 'mlflow', '--nproc', '4', '--project', project, '--', process.execPath, TRAINER]

/** What was left when the time of the exit was over. */
async function sync(env: NodeJS.ProcessEnv = {}): Promise<void> {
  const synced = await place.run(['sync'], env)
  expect(synced.code, synced.stderr + synced.stdout).toBe(0)
}

// The server looks up each metric of a repeated batch, which takes minutes on a busy machine.
it('arrives whole through refusals, silence and lost answers', { timeout: 3_600_000 }, async () => {
  const faults: Fault[] = ['pass', '429', 'pass', 'lost', 'pass', '503', 'pass', 'pass', 'lost']
  function* schedule(): Generator<Fault> {
    for (let call = 0; ; call++) yield call === 40 || call === 90 ? 'hang' : faults[call % faults.length]!
  }
  const proxy = await new FaultyProxy(server.url, schedule()).start()
  try {
    // Enough batches to reach the first hang.
    const done = await place.run(train('faults'), { ...FULL, T_STEPS: '400', RANKZERO_MLFLOW_URL: proxy.url })
    expect(done.code, done.stderr).toBe(0)
    // If no point has arrived by now, sync takes the server's address from its own environment.
    await sync({ RANKZERO_MLFLOW_URL: proxy.url })
    expect(proxy.counts).toMatchObject({ hang: expect.toSatisfy((n: number) => n > 0) })
    expect(proxy.counts['lost']).toBeGreaterThan(5)
  } finally {
    proxy.close()
  }
  expectWhole(server, place, 'faults')
})

it('has every point once, though the server was killed, and the head three times', async () => {
  const started = place.start(train('kills'), { ...place.endless, T_METRICS: '20', T_RATE: '20' })
  const arrived = (): Promise<boolean> => {
    const before = place.picture()?.backends.find(({ name }) => name === 'mlflow')?.calls?.made ?? 0
    return until('delivered rows', 120_000, () => {
      const { calls } = place.picture()?.backends.find(({ name }) => name === 'mlflow') ?? {}
      return (calls?.made ?? 0) > 5 && calls?.made !== before
    })
  }
  await arrived()
  kill(await place.one('aggregator'))
  await arrived()
  server.kill()
  kill(await place.one('aggregator'))
  await server.start()
  await arrived()
  kill(await place.one('aggregator'))
  await arrived()
  place.stop()
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  await sync()
  expectWhole(server, place, 'kills')
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

it('delivers a run whose server was away from beginning to end', async () => {
  server.kill()
  const done = await place.run(train('away'), FULL)
  expect(done.code, done.stderr).toBe(0)
  expect(done.stderr).toMatch(/[\d,]+ to mlflow/)
  await server.start()
  await sync()
  expectWhole(server, place, 'away')
})

it('loses no point of a run that is deleted and restored', async () => {
  const started = place.start(train('restored'), { ...place.endless, T_RATE: '20' })
  const backend = () => place.picture()?.backends.find(({ name }) => name === 'mlflow')
  const body = JSON.stringify({ run_id: (await until('a run', 120_000, () => backend()?.link)).slice(-32) })
  const post = async (call: string): Promise<void> => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    expect((await fetch(`${server.url}/api/2.0/mlflow/runs/${call}`, request)).status).toBe(200)
  }
  await post('delete')
  await until('the notice', 120_000, () => backend()?.fault?.includes('was deleted in MLflow: restore it'))
  await post('restore')
  await until('the recovery', 120_000, () => backend()!.fault === undefined)
  await post('delete')
  place.stop()
  const done = await started.ended
  expect([done.code, done.stderr]).toEqual([0, expect.stringContaining('was deleted in MLflow')])
  await post('restore')
  await sync()
  expectWhole(server, place, 'restored')
})

it('keeps similar names apart across a resume and sync', async () => {
  const log = async (step: number, values: Record<string, number>): Promise<void> => {
    const code = `import rankzero; rankzero.init(config=${JSON.stringify(values)})`
      + `.log(${JSON.stringify(values)}, step=${step})`
    const flags = ['--backend', 'mlflow', '--project', 'names', ...step === 0 ? [] : ['--resume', 'latest']]
    const done = await place.run(['run', ...flags, '--', 'python3', '-c', code])
    expect(done.code, done.stderr).toBe(0)
  }
  await log(0, { 'mAP@0.5': 1, 'val:acc': 3, '..x': 4 })
  await log(1, { 'mAP_0.5': 2, 'mAP@0.5': 1 })
  server.kill()
  await log(2, { 'mAP_0.5': 2, 'mAP@0.5': 1 })
  await server.start()
  await sync()
  const [{ series, params }] = read(server, 'names') as [RunRead]
  expect(params).toEqual({ 'mAP_0.5': '1', 'mAP_0.5-db823716': '2', 'val:acc': '3', '__x-8901738c': '4' })
  expect(Object.fromEntries(Object.entries(series).filter(([name]) => !name.startsWith('system/')))).toEqual({
    'mAP_0.5': [[0, '1.0'], [1, '1.0'], [2, '1.0']], 'mAP_0.5-db823716': [[1, '2.0'], [2, '2.0']],
    'val:acc': [[0, '3.0']], '__x-8901738c': [[0, '4.0']],
  })
})

it('reports a workspace on a server without workspaces, and sync can take it back', async () => {
  const done = await place.run(train('nowhere'), { MLFLOW_WORKSPACE: 'team' })
  expect([done.code, done.stderr]).toEqual([0, expect.stringContaining('does not support workspaces')])
  expect((await place.run(['sync'], { MLFLOW_WORKSPACE: 'default' })).code).toBe(0)
  expectWhole(server, place, 'nowhere')
})
