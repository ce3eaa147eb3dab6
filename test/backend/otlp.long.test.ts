/** Backend otlp against OpenTelemetry's own schema of what it sends. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { envOf } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { readPoints, readRecords } from './otlp.ts'
import { freePort, Server } from './servers.ts'

const RECEIVER = join(import.meta.dirname, 'otlp_receiver.py')

let server: Server
let dir: string
let place: Place
beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'rz-otlp-'))
  const port = await freePort()
  server = await new Server(port, dir, '/', [RECEIVER, `${port}`, dir]).start()
})
afterAll(() => {
  server?.kill()
  rmSync(dir, { recursive: true, force: true })
})
beforeEach(() => {
  place = new Place({
    OTEL_EXPORTER_OTLP_ENDPOINT: `${server.url}/`, OTEL_EXPORTER_OTLP_HEADERS: 'X-Key=a%20key%2C of 2 parts',
    OTEL_RESOURCE_ATTRIBUTES: 'deployment.environment=lab,service.name=left', OTEL_SERVICE_NAME: 'training',
  })
})
afterEach(() => {
  place.dispose()
})

it('brings metrics, histograms, nodes, lines and the end, each as OpenTelemetry has it', async () => {
  writeFileSync(join(place.root, 'train.py'), `
import rankzero, sys, time
run = rankzero.init(config={"lr": 0.1}, capture=True)
for step in range(40):
    run.log({"loss": step + run.rank, "same": 0.25, "odd": float("nan"), "refused": 1}, step=step)
run.histogram("weights", [-3, -0.1, 0, 0.1, 1.5, 3, float("inf")], step=5)
print("begins", file=sys.stderr)
run.text("half of it")
time.sleep(2)`)
  const done = await place.run(
    ['run', '--backend', 'otlp', '--nproc', '2', '--project', 'digits', '--name', 'first',
      '--rank-series', 'all', '--system-metrics', '1', '--debug', '--', 'python3', 'train.py'], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  const points = readPoints(join(dir, 'metrics.json'))
  const run = place.runs()[0]!
  const series = (name: string, rank?: number): [number, unknown][] => points
    .filter(({ metric, attributes }) => metric === name && attributes['rank'] === rank)
    .map(({ step, value }) => [step, value])
  const steps = Array.from({ length: 40 }, (_, step) => step)
  expect(series('loss')).toEqual(steps.map((step) => [step, step + 0.5]))
  expect(series('loss/max')).toEqual(steps.map((step) => [step, step + 1]))
  expect(series('loss/rank', 1)).toEqual(steps.map((step) => [step, step + 1]))
  expect(series('same')).toEqual(steps.map((step) => [step, 0.25]))
  expect(series('odd')).toEqual(steps.map((step) => [step, 'NaN']))
  const [first] = points.filter(({ metric }) => metric === 'loss')
  expect(first).toMatchObject({
    attributes: { run, project: 'digits', name: 'first' },
    resource: { 'service.name': 'training', 'service.instance.id': run, 'deployment.environment': 'lab' },
  })
  const times = points.filter(({ metric }) => metric === 'loss').map(({ time }) => time / 1_000_000n)
  expect(new Set(times).size).toBe(40)
  expect(points.find(({ metric }) => metric === 'weights')!.histogram).toMatchObject({
    count: '12', min: -3, max: 3, zeroCount: '2', zeroThreshold: 1 / 16,
    positive: { offset: -4, bucketCounts: ['2', '0', '0', '0', '2', '2'] },
    negative: { offset: -4, bucketCounts: ['2', '0', '0', '0', '0', '2'] },
  })
  expect(points.find(({ metric }) => metric === 'system.memory.usage')).toMatchObject({
    unit: 'By', attributes: { 'system.memory.state': 'used', 'host.name': expect.any(String) },
  })
  const records = readRecords(join(dir, 'logs.json'))
  const printed = records.filter(({ body }) => body === 'begins').map(({ attributes }) => attributes)
  expect(new Set(printed.map(({ rank }) => rank))).toEqual(new Set([0, 1]))
  expect(printed[0]).toMatchObject({ run, 'log.iostream': 'stderr' })
  expect(records.filter(({ event }) => event !== '').map(({ event, body }) => [event, body])).toEqual([
    ['rankzero.run.live', 'run first is live with 2 ranks'],
    ['rankzero.run.ended', 'run first ended: finished'],
  ])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  const backend = place.status().backends.find(({ name }) => name === 'otlp')!
  expect(backend)
    .toMatchObject({ pending: 0, fault: expect.stringMatching(/^otlp: \d+ of \d+ rejected: no/) })
  expect(backend.rejected).toBeGreaterThan(0)
  // The key is in requests only.
  const { stdout } = spawnSync('grep', ['-rlE', 'of 2 parts|of%202', place.root], { encoding: 'utf8' })
  expect(stdout).toBe('')
})
