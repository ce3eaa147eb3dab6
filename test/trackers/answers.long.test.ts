/** One rule for every HTTP backend: only the server's own answer confirms a delivery. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { beforeAll, expect, it, onTestFinished } from 'vitest'
import { FaultyProxy, type Fault } from '../backend/faulty-proxy.ts'
import { expectWhole, MlflowServer } from '../backend/mlflow-server.ts'
import { readPoints } from '../backend/otlp.ts'
import { freePort, Server } from '../backend/servers.ts'
import * as comet from '../comet/kit.ts'
import { spawnStandIn } from '../comet/process.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { Lab } from './s3-lab.ts'
import { installVersity } from './s3-server.ts'

beforeAll(installVersity)

interface Tracker {
  url: string
  envOf: (url: string) => NodeJS.ProcessEnv
  /** The calls that carry data. */
  calls: RegExp
  check: (place: Place) => unknown
}

const TRAINER = `
import rankzero, time
with rankzero.init(project="faults", config={"lr": 1}) as run:
    for step in range(20):
        run.log({"loss": step}, step=step)
        time.sleep(0.05)
    run.artifact("net", b"weights").wait(20)
`

const TRACKERS: Record<string, (place: Place) => Promise<Tracker>> = {
  async mlflow() {
    const server = await MlflowServer.begin()
    onTestFinished(() => server.remove())
    const check = (place: Place) => expectWhole(server, place, 'faults')
    return {
      url: server.url,
      envOf: (url) => ({ RANKZERO_MLFLOW_URL: url }),
      calls: /log-batch|search/,
      check,
    }
  },
  async comet() {
    const server = await spawnStandIn()
    onTestFinished(() => server.close())
    return {
      url: server.url,
      envOf: (url) => ({ COMET_API_KEY: comet.API_KEY, COMET_URL_OVERRIDE: `${url}/clientlib/` }),
      calls: /^POST .*metric/,
      check: (place) => comet.expectWhole(server.desk, place),
    }
  },
  async otlp({ root }) {
    const [port, receiver] = [await freePort(), join(import.meta.dirname, '../backend/otlp_receiver.py')]
    const server = await new Server(port, root, '/', [receiver, `${port}`, root]).start()
    onTestFinished(() => server.kill())
    const losses = () => readPoints(join(root, 'metrics.json')).filter(({ metric }) => metric === 'loss')
    return {
      url: server.url,
      envOf: (url) => ({ RANKZERO_OTLP_URL: url, OTEL_EXPORTER_OTLP_HEADERS: 'X-Key=a%20key%2C of 2 parts' }),
      calls: /metrics/,
      check: () => expect(new Set(losses().map(({ value }) => value)).size).toBe(20),
    }
  },
  async webhook() {
    const events = new Set<unknown>()
    const server = createServer((asked, answer) => {
      void json(asked).then((event) => {
        events.add((event as { event: string }).event)
        answer.end()
      })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    return {
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      envOf: (url) => ({ RANKZERO_WEBHOOK_URL: url }),
      calls: /POST/,
      check: () => expect([...events].join()).toMatch(/live.*ended/),
    }
  },
  async s3() {
    const lab = await new Lab().start()
    return {
      url: lab.server.url,
      envOf: (url) => ({ ...lab.server.env, AWS_ENDPOINT_URL_S3: url, RANKZERO_S3_URL: 's3://models/team' }),
      calls: /^PUT .*(blobs|index)/,
      check: async () => expect(Object.keys(await lab.fetched('faults/net'))).toHaveLength(1),
    }
  },
}

it.each(Object.keys(TRACKERS))('%s gets everything despite bad answers', async (backend) => {
  const place = new Place({ RANKZERO_SYSTEM_METRICS: 'no' })
  onTestFinished(() => place.dispose())
  const tracker = await TRACKERS[backend]!(place)
  const faults: Fault[] = ['cut', 'lost', '503', 'page']
  const proxy = await new FaultyProxy(
    tracker.url,
    (call) => (tracker.calls.test(call) && faults.shift()) || 'pass',
  ).start()
  onTestFinished(() => proxy.close())
  const env = { ...envOf(place), ...tracker.envOf(proxy.url) }
  const job = ['run', '--backend', backend, '--exit-timeout', '8', '--', PYTHON, script(place, TRAINER)]
  expect((await place.run(job, env)).code).toBe(0)
  // A sync that meets a fault says that data is pending.
  await expect.poll(async () => (await place.run(['sync'], env)).code, { timeout: 90_000 }).toBe(0)
  expect(faults).toEqual([])
  await tracker.check(place)
})
