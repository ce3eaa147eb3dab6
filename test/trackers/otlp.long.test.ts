/** Backend otlp at full size, into a real collector: each point is there, whatever died, refused or hung. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import { exportSamples, openOtlp, VALUES } from '../backend/otlp-kit.ts'
import { FaultyProxy, type Fault } from '../backend/faulty-proxy.ts'
import { readPoints, readRecords } from '../backend/otlp.ts'
import { kill, Place, TRAINER, until } from '../scenario/harness.ts'
import { OtelCollector } from './otel-collector.ts'

const SIZE = { T_METRICS: '20', T_STEPS: '2000' }

let dir: string
let collector: OtelCollector
let place: Place
beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'rz-otlp-'))
  collector = await new OtelCollector(dir).start()
})
afterAll(async () => {
  await collector?.kill()
  rmSync(dir, { recursive: true, force: true })
})
beforeEach(() => {
  place = new Place({ RANKZERO_OTLP_URL: collector.url })
})
afterEach(() => {
  place.dispose()
})

const train = ['run', '--backend', 'otlp', '--nproc', '4', '--', process.execPath, TRAINER]

/** Points that came again, which must be the same to the last digit; all others are there once, in order. */
function expectWhole(): number {
  const run = place.runs()[0]!
  const all = readPoints(collector.metrics).filter(({ attributes }) => attributes['run'] === run)
  const series = new Map<string, Map<bigint, readonly [step: number, value: unknown]>>()
  let again = 0
  for (const { metric, time, step, value } of all) {
    if (/^(system\.|sys\/|hw\.)|\/coverage$/.test(metric)) continue
    const points = series.get(metric) ?? new Map<bigint, readonly [number, unknown]>()
    series.set(metric, points)
    const before = points.get(time)
    if (before === undefined) points.set(time, [step, value])
    else {
      expect([step, value], `${metric} at ${time}`).toEqual(before)
      again++
    }
  }
  const wanted = new Map<string, [number, unknown][]>()
  for (const { metric, step, value, min, max, std, count } of place.rows()) {
    // One rank alone differs from nobody.
    const differing = count > 1 ? [['/min', min], ['/max', max], ['/std', std]] as const : []
    for (const [name, each] of [['', value] as const, ...differing]) {
      const points = wanted.get(metric + name) ?? []
      wanted.set(metric + name, points)
      points.push([step, each])
    }
  }
  expect([...series.keys()].sort()).toEqual([...wanted.keys()].sort())
  for (const [name, points] of wanted) expect([...series.get(name)!.values()], name).toEqual(points)
  expect(wanted.get('m00')).toHaveLength(2000)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  const events = readRecords(collector.logs).filter(({ attributes }) => attributes['run'] === run)
  expect(new Set(events.map(({ event }) => event.replace('rankzero.run.', '')))).toEqual(
    new Set(['live', 'ended']))
  return again
}

async function sync(url = collector.url): Promise<void> {
  const synced = await place.run(['sync'], { RANKZERO_OTLP_URL: url })
  expect(synced.code, synced.stderr + synced.stdout).toBe(0)
}

it('decodes protobuf and JSON, compressed or not, to the same data', async () => {
  const received: string[][] = []
  const lines = (): string[][] =>
    [collector.metrics, collector.logs].map((path) => readFileSync(path, 'utf8').split('\n').filter(Boolean))
  for (const [protocol, compression] of [['', ''], ['http/protobuf', 'none'], ['http/json', '']]) {
    const backend = await openOtlp({
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      OTEL_EXPORTER_OTLP_COMPRESSION: compression,
    })
    expect(await exportSamples(backend)).toMatchObject(Array.from({ length: 5 }, () => ({ is: 'done' })))
    backend.close!()
    const [metrics, logs] = lines()
    received.push([...metrics!.slice(-3), ...logs!.slice(-2)])
  }
  expect(received[0]).toEqual(received[2])
  expect(received[1]).toEqual(received[2])
  const values = readPoints(collector.metrics).filter(({ metric }) => metric === 'loss').slice(-VALUES.length)
  expect(values.map(({ value }) => value)).toEqual(VALUES)
  expect(received[0]![2]).toContain('"aggregationTemporality":2')
})

it('gets the working GPU of a node that lost one, and the run has one alert', async () => {
  const script = `#!/bin/sh
[ "$4" = 0 ] && exec echo '0, 37, 1024, 24576, 71.5, 55'
echo 'Unable to determine the device handle for GPU0000:3B:00.0: Unknown Error'; exit 255`
  writeFileSync(join(place.root, 'nvidia-smi'), script, { mode: 0o755 })
  const env = { PATH: `${place.root}:${process.env['PATH']}`, RANKZERO_SYSTEM_METRICS: '1s', T_RATE: '5' }
  const started = place.start(train, { ...env, ...place.endless })
  await until('GPU samples', 120_000, () => readPoints(collector.metrics)
    .filter(({ metric, value }) => metric === 'hw.gpu.utilization' && value === 0.37).length > 1)
  place.stop()
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  expect((await place.run(['status'])).stdout.match(/GPU lost on/g)).toHaveLength(1)
})

it('has every point, though head and collector were killed', async () => {
  const started = place.start(train, { ...SIZE, T_RATE: '50' })
  const sent = (): Promise<unknown> => {
    const before = place.picture()?.backends.find(({ name }) => name === 'otlp')?.calls?.made ?? 0
    return until('another call', 120_000, () =>
      (place.picture()?.backends.find(({ name }) => name === 'otlp')?.calls?.made ?? 0) > before)
  }
  await until('a call', 120_000, () => place.picture()?.backends.some(({ calls }) => (calls?.made ?? 0) > 2))
  for (let round = 0; round < 3; round++) {
    const killed = await place.one('aggregator')
    kill(killed)
    if (round === 1) await collector.kill()
    await until('another head', 120_000, () => place.processes('aggregator').some((pid) => pid !== killed))
    if (round === 1) await collector.start()
    await sent()
  }
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
  await sync()
  expectWhole()
})

it('has every point through a gateway that refuses, hangs and loses answers', async () => {
  const pass = (count: number): Fault[] => Array.from({ length: count }, () => 'pass' as const)
  const proxy = await new FaultyProxy(collector.url, [
    ...pass(2), '429', ...pass(2), '503', '503', 'lost', ...pass(1), 'hang', ...pass(1), 'lost', '429',
  ]).start()
  try {
    const done = await place.run(train, { ...SIZE, T_RATE: '100', RANKZERO_OTLP_URL: proxy.url })
    expect(done.code, done.stderr).toBe(0)
    await sync(proxy.url)
    expect(proxy.counts).toMatchObject({ 429: 2, 503: 2, hang: 1, lost: 2 })
    const again = expectWhole()
    const { resent = 0 } = place.status().backends.find(({ name }) => name === 'otlp')!
    expect(resent).toBeGreaterThan(0)
    expect(again).toBeGreaterThan(0)
  } finally {
    proxy.close()
  }
})

it('delivers a run whose collector was away from beginning to end', async () => {
  await collector.kill()
  const done = await place.run(train, SIZE)
  expect(done.code, done.stderr).toBe(0)
  expect(done.stderr).toMatch(/[\d,]+ to otlp/)
  await collector.start()
  await sync()
  expect(expectWhole()).toBe(0)
})
