/** Backend mlflow against MLflow's own server, read by its own client. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { Place, TRAINER } from '../scenario/harness.ts'
import { deliver, logging, NET, NET_FILES } from './versions.ts'
import { FaultyProxy } from './faulty-proxy.ts'
import { expectWhole, MlflowServer, read, readModel } from './mlflow-server.ts'

let server: MlflowServer
let place: Place
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())
afterEach(() => place?.dispose())

it('brings metrics, parameters, tags, name and status', async () => {
  place = new Place({ RANKZERO_MLFLOW_URL: server.url })
  const code = `
import rankzero
run = rankzero.init(capture=True, config={"lr": 0.1, "net": {"depth": 3}}, tags=["first"], notes="a try")
print("begins")
for step in range(40):
    run.log({"loss": 1 / (step + 1 + run.rank), "mAP@0.5": 0.5, "odd": float("nan")}, step=step)
run.other("dataset", "digits")
run.asset(b"notes of all ranks", name="notes/a b.txt")
run.asset(b"\\x89PNG", name="mask.png", type="image", step=3)
run.asset({"uri": "s3://bucket/net.pt"})`
  const done = await place.run(
    ['run', '--backend', 'mlflow', '--nproc', '2', '--project', 'facts', '--name', 'two ranks', '--',
      'python3', '-c', code])
  expect(done.code, done.stderr).toBe(0)
  const [run] = read(server, 'facts')
  expect(run).toMatchObject({
    name: 'two ranks', status: 'FINISHED', params: { 'lr': '0.1', 'net/depth': '3' },
    tags: {
      'first': 'true', 'dataset': 'digits', 'mlflow.note.content': 'a try', 'rankzero.status': 'finished',
      'rankzero.ranks': '2', 'asset net.pt': 's3://bucket/net.pt',
    },
  })
  const steps = Array.from({ length: 40 }, (_, step) => step)
  for (const name of ['loss', 'loss/max', 'mAP_0.5', 'odd']) {
    expect(run!.series[name]!.map(([step]) => step), name).toEqual(steps)
  }
  expect(run!.series['odd']![0]![1]).toBe('nan')
  expect(run!.files).toEqual({ 'mask-step-3.png': 4, 'notes/a b.txt': 18, 'output.txt': expect.any(Number) })
  expect((run!.output as string).match(/^\S+Z rank \d: begins$/gm)).toHaveLength(2)
  const [backend] = place.status().backends.filter(({ name }) => name === 'mlflow')
  expect(backend).toMatchObject({ state: 'ended', pending: 0 })
  expect(backend!.link).toMatch(/^http:.*#\/experiments\/\d+\/runs\/\w+$/)
})

it('reports a missing server URL; sync delivers once it is set, though calls hang', async () => {
  place = new Place()
  const train = ['run', '--backend', 'mlflow', '--project', 'untold', '--', process.execPath, TRAINER]
  const done = await place.run(train, { T_STEPS: '20' })
  expect(done.code, done.stderr).toBe(0)
  const { fault } = place.status().backends.find(({ name }) => name === 'mlflow')!
  expect(fault).toMatch(/set RANKZERO_MLFLOW_URL/)
  const proxy = await new FaultyProxy(server.url, ['pass', '429', 'lost', 'hang', 'hang', '503']).start()
  try {
    const synced = await place.run(['sync'], { RANKZERO_MLFLOW_URL: proxy.url })
    expect(synced.code, synced.stderr + synced.stdout).toBe(0)
    expect(proxy.counts).toMatchObject({ 429: 1, 503: 1, lost: 1, hang: 2 })
  } finally {
    proxy.close()
  }
  expectWhole(server, place, 'untold')
})

it('a server that lets nobody in keeps neither the end of a run waiting nor sync', async () => {
  const closed = createServer((asked, answer) => {
    asked.resume().on('end', () => answer.writeHead(401).end('who are you?'))
  }).listen(0, '127.0.0.1')
  await once(closed, 'listening')
  const { port } = closed.address() as AddressInfo
  place = new Place({ RANKZERO_MLFLOW_URL: `http://127.0.0.1:${port}` })
  const train = ['run', '--backend', 'mlflow', '--', process.execPath, TRAINER]
  const done = await place.run(train, { T_STEPS: '20' })
  expect(done.code, done.stderr).toBe(0)
  const synced = await place.run(['sync'])
  expect([synced.code, synced.stdout]).toEqual([4, expect.stringContaining('HTTP 401: who are you?')])
  closed.close()
})

it('registers a model once, though answers are lost and a second run logs it too', async () => {
  const calls: string[] = []
  const proxy = await new FaultyProxy(server.url, (call) => {
    const isLost = /b\.pt$|model-versions\/create/.test(call) && !calls.includes(call)
    calls.push(call)
    return isLost ? 'lost' : 'pass'
  }).start()
  try {
    place = new Place({ RANKZERO_MLFLOW_URL: proxy.url })
    const job = logging(place, ['--backend', 'mlflow'], `
      await run.artifact('digits', Buffer.from('0123'), { type: 'dataset' }).wait(200_000)
      run.use('digits')
      ${NET}`)
    await deliver(place, job)
    await place.run(['artifacts', 'tag', 'net:1', 'checked=yes'])
    await deliver(place, job)
  } finally {
    proxy.close()
  }
  expect(proxy.counts.lost).toBe(2)
  expect(calls.filter((call) => /^PUT .*versions/.test(call))).toHaveLength(5)
  expect(readModel(server, '%')).toMatchObject([{
    aliases: ['best'], files: NET_FILES, inputs: { 'digits:1': expect.stringMatching(/^\w{32}$/) },
    tags: { 'epoch': '3', 'checked': 'yes', 'rankzero.version': 'net:1', 'rankzero.step': '5' },
  }])
})

it('uses a whole-numbered x axis as the step, and keeps values that repeat an x', async () => {
  place = new Place({ RANKZERO_MLFLOW_URL: server.url })
  const code = `
import rankzero
run = rankzero.init(project="axes")
run.define("*", step_metric="train/global_step")
for step, x in enumerate([10, 20, 20]):
    run.log({"loss": step, "train/global_step": x}, step=step)`
  const done = await place.run(['run', '--backend', 'mlflow', '--', 'python3', '-c', code])
  expect(done.code, done.stderr).toBe(0)
  const { series } = read(server, 'axes')[0]!
  const pairs = (name: string) => series[name]!.map(([step, value]) => [step, Number(value)])
  expect([pairs('loss'), pairs('loss/by_step')]).toEqual([[[10, 0], [20, 1]], [[2, 2]]])
})
