/** Versions of artifacts at MLflow's own server: kills, runs at the same time, names that it forbids. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { FaultyProxy, type Fault } from '../backend/faulty-proxy.ts'
import { MlflowServer, read, readModel } from '../backend/mlflow-server.ts'
import { deliver, logging, NET, NET_FILES } from '../backend/versions.ts'
import { kill, Place, until } from '../scenario/harness.ts'

let server: MlflowServer
let proxy: FaultyProxy
let place: Place
let calls: string[]
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())
afterEach(() => {
  place.dispose()
  proxy.close()
})

async function begin(faultOf: (call: string) => Fault = () => 'pass'): Promise<void> {
  calls = []
  proxy = await new FaultyProxy(server.url, (call) => {
    const fault = faultOf(call)
    calls.push(call)
    return fault
  }).start()
  place = new Place({ RANKZERO_MLFLOW_URL: proxy.url })
}

const jobOf = (name: string, ...flags: string[]): string[] =>
  logging(place, ['--backend', 'mlflow', '--project', name, ...flags], NET.replace("'net'", `'${name}'`))
const uploads = (): string[] => calls.filter((call) => /^PUT .*versions/.test(call))

it('has one version after the aggregator was killed at each stage', async () => {
  await begin((call) => {
    if (calls.includes(call) || !/b\.pt$|(models|versions)\/(create|alias)/.test(call)) return 'pass'
    for (const pid of place.processes('aggregator')) kill(pid)
    return 'lost'
  })
  await place.run(jobOf('killed'))
  await expect.poll(async () => (await place.run(['sync', 'latest'])).code, { timeout: 300_000 }).toBe(0)
  expect(proxy.counts.lost).toBe(4)
  expect(readModel(server, 'killed')).toMatchObject([{ aliases: ['best'], files: NET_FILES }])
  // Only the file that was on its way may go twice.
  expect(uploads().filter((call) => !call.endsWith('b.pt'))).toHaveLength(3)
})

it('gets the files once from three runs at the same time, and from a store without receipts', async () => {
  await begin()
  const job = jobOf('shared')
  await Promise.all([1, 2, 3].map(() => place.run(job)))
  rmSync(join(place.dir, '.assets/receipts'), { recursive: true })
  await deliver(place, job)
  const models = readModel(server, 'shared')
  expect(models).toMatchObject([{ files: NET_FILES }])
  expect(uploads()).toHaveLength(4)
  expect(read(server, 'shared').map(({ tags }) => tags['version shared/1']))
    .toEqual(Array(4).fill(models[0]!.source))
})

it('gets the files again when the run that had them was deleted', async () => {
  await begin()
  await deliver(place, jobOf('deleted'))
  await fetch(`${server.url}/api/2.0/mlflow/runs/delete`, {
    method: 'POST', headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ run_id: readModel(server, 'deleted')[0]!.run }),
  })
  await deliver(place, jobOf('deleted'))
  expect(readModel(server, 'deleted'))
    .toMatchObject([{ aliases: [] }, { aliases: ['best'], files: NET_FILES }])
})

it('takes names that it forbids, and references', async () => {
  await begin()
  const files = { 'a#b': '1', 'a%23b': '2', 'a?b': '3', '%2e%2e/x': '4', 'a+b;c=d&e': '5' }
  await deliver(place, logging(place, ['--backend', 'mlflow'], `
    const name = "odd/it's a net"
    const store = 'lake://bucket/net'
    await run.artifact(name, 'net', { aliases: ['V1', 'rc 1.0'], metadata: { 'a:b': [1] } }).wait(200_000)
    await run.artifact(name, { uri: store }).wait(200_000)
    await run.artifact(name, { uri: 'file://' + process.cwd() + '/net/a+b;c=d&e' }).wait(200_000)
    run.use(store)`, files))
  const [first, second, third] = readModel(server, 'odd_it_s_a_net-%')
  expect(Object.values(first!.files).sort()).toEqual(Object.values(files))
  expect(first!.aliases).toHaveLength(2)
  expect(first!.inputs).toHaveProperty(['lake://bucket/net'])
  expect(second!.source).toBe('lake://bucket/net')
  expect(third!.files['rankzero-references.json']).toContain('file://')
})

it('gets by sync what the exit timeout has cut off', async () => {
  let isSlow = true
  await begin((call) => isSlow && call.endsWith('b.pt') ? 'hang' : 'pass')
  const done = await place.run(jobOf('cut', '--exit-timeout', '10'))
  expect(done.stderr).toContain('1 version to mlflow')
  await until('the end', 60_000, () => place.picture()?.state === 'ended')
  isSlow = false
  await deliver(place, ['sync', '--all'])
  expect(readModel(server, 'cut')).toMatchObject([{ aliases: ['best'], files: NET_FILES }])
})
