/** Backend kafka and `rankzero relay` at full size, with a real broker. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import type { Row } from '../../lib/state/types.ts'
import { metricOf, produce, valueAt, type Job } from '../backend/topic.ts'
import { kill, Place, sleep, TRAINER, until, type Started } from '../scenario/harness.ts'
import { Broker, USER } from './kafka-broker.ts'

let broker: Broker
beforeAll(async () => { broker = await Broker.make(mkdtempSync(join(tmpdir(), 'rz-kafka-'))) })
afterAll(() => { broker?.dispose() })

let place: Place
beforeEach(() => { place = new Place({ RANKZERO_KAFKA_BROKERS: broker.address }) })
afterEach(() => { place.dispose() })

const relayedTo = (name = 'relayed'): string => join(place.root, name)
const relay = (topic: string, to = relayedTo(), ...more: string[]): Started =>
  place.start(['relay', '--topic', topic, '--dir', to, '--until-end', ...more])

/** Ends well, and names what it has made. */
async function mustEnd(started: Started): Promise<void> {
  const done = await started.ended
  expect(done.code, done.stderr).toBe(0)
}

it('brings 4 ranks × 20 metrics × 2,000 steps whole, whoever is killed', async () => {
  const topic = 'kills'
  const size = { T_METRICS: '20', T_STEPS: '2000', T_RATE: '50' }
  const training = place.start(
    ['run', '--backend', 'kafka', '--nproc', '4', '--', process.execPath, TRAINER],
    { ...size, RANKZERO_KAFKA_TOPIC: topic })
  const run = await until('the run', 60_000, () => place.runs()[0])
  const head = (): number => place.picture()!.processes.find(({ role }) => role === 'aggregator')!.pid
  await until('its picture', 60_000, () => place.picture())
  let relaying = relay(topic, relayedTo(), '--backend', 'jsonl')
  const there = (): number => place.picture(run, relayedTo())?.books.admitted ?? 0
  const moves = async (): Promise<void> => {
    const before = there()
    await until('more points behind the relay', 120_000, () => there() > before + 1000)
  }
  const killRelay = async (): Promise<void> => {
    kill(relaying.child.pid)
    await relaying.ended
    relaying = relay(topic, relayedTo(), '--backend', 'jsonl')
  }
  await moves()
  await killRelay()
  await moves()
  kill(head())
  await moves()
  await killRelay()
  await moves()
  broker.kill()
  // Longer than a row waits for a rank.
  await sleep(15_000)
  await broker.start()
  await mustEnd(training)
  // What the exit did not wait for.
  const synced = await place.run(['sync'])
  expect(synced.code, synced.stderr + synced.stdout).toBe(0)
  await killRelay()
  await mustEnd(relaying)
  const rows = place.rows(run)
  expect(rows).toHaveLength(20 * 2000)
  const made = join(relayedTo(), run)
  const plain = (all: readonly Row[]): object[] => all.map(({ amended: _, ...row }) => row)
  expect(plain(place.rows(made))).toEqual(plain(rows))
  for (const one of [run, made]) {
    expect(place.audit(one)).toMatchObject({ balanced: true, complete: true, status: 'finished' })
  }
  const lines = readFileSync(join(made, 'rows.jsonl'), 'utf8').trim().split('\n')
    .map((line) => JSON.parse(line) as Row)
  // The last of each is what it came to: a row that was corrected is there again.
  const last = new Map(lines.map(({ metric, step, value }) => [`${metric} ${step}`, value]))
  expect(last).toEqual(new Map(rows.map(({ metric, step, value }) => [`${metric} ${step}`, value])))
})

function expectRows(dir: string, job: Job): Set<string> {
  const rows = place.rows(dir)
  const mean = (job.ranks - 1) / 2
  const numbers = new Map(Array.from({ length: job.metrics }, (_, i) => [metricOf(i), i]))
  for (const { metric, step, value, count, min, max } of rows) {
    const least = valueAt(0, step, numbers.get(metric)!)
    expect([metric, step, value, count, min, max])
      .toEqual([metric, step, least + mean, job.ranks, least, least + job.ranks - 1])
  }
  const metrics = new Set(rows.map(({ metric }) => metric))
  expect(rows).toHaveLength(metrics.size * job.steps)
  expect(place.audit(dir)).toMatchObject({ balanced: true, complete: true, status: 'finished' })
  return metrics
}

it('is let in by TLS with a password, which nobody sees', async () => {
  const settings = {
    RANKZERO_KAFKA_BROKERS: broker.closed, RANKZERO_KAFKA_TLS: 'yes', RANKZERO_CA_BUNDLE: broker.ca,
    RANKZERO_KAFKA_USER: USER.name, RANKZERO_KAFKA_MECHANISM: 'scram-sha-512', RANKZERO_KAFKA_TOPIC: 'closed',
  }
  const train = ['run', '--backend', 'kafka', '--nproc', '2', '--', process.execPath, TRAINER]
  const wrong = { ...settings, RANKZERO_KAFKA_PASSWORD: 'wrong' }
  const told = await place.run(['doctor', '--backend', 'kafka'], wrong)
  expect(told.stdout).toMatch(/error +kafka: cannot reach .*: .*authentication/i)
  const env = { ...settings, RANKZERO_KAFKA_PASSWORD: USER.password }
  await mustEnd(place.start(train, env))
  const plain = { ...env, RANKZERO_KAFKA_MECHANISM: 'plain' }
  await mustEnd(place.start(['relay', '--dir', relayedTo(), '--until-end'], plain))
  const [run] = place.runs()
  expect(place.rows(join(relayedTo(), run!))).toEqual(place.rows(run))
  const found = spawnSync('grep', ['-rlF', USER.password, place.root])
  expect(found.stdout.toString()).toBe('')
})

/**
 * 4 ranks × 20 metrics, a step each 10 s for 24 hours: what a head would have put into the topic. The relay
 * sees the beginning, and is away until all of the day is there.
 */
it('makes up for a day', async () => {
  const day = {
    run: '20261223-100000.000-00da11', ranks: 4, metrics: 20, steps: 8640, everyMs: 10_000, perBatch: 60,
  }
  const there = (): number => place.picture(day.run, relayedTo())?.books.admitted ?? 0
  await produce(day, { servers: broker.address, topic: 'day', parts: 1 }, async () => {
    const first = place.start(['relay', '--topic', 'day', '--dir', relayedTo(), '--backend', 'tensorboard'])
    await until('the first points', 60_000, () => there() > 0)
    kill(first.child.pid, 'SIGTERM')
    await mustEnd(first)
  })
  expect(there()).toBeGreaterThan(0)
  expect(there()).toBeLessThan(day.ranks * day.metrics * day.steps)
  const begun = performance.now()
  await mustEnd(relay('day', relayedTo(), '--backend', 'tensorboard'))
  console.log(`a day of 4 ranks × 20 metrics, a step each 10 s: ${Math.round(performance.now() - begun)} ms`)
  expectRows(join(relayedTo(), day.run), day)
  expect(existsSync(join(relayedTo(), day.run, 'tensorboard'))).toBe(true)
})

it('shares a job of 8,192 ranks among two relays', async () => {
  const job = {
    run: '20261224-100000.000-008192', ranks: 8192, metrics: 16, steps: 20, everyMs: 1000, perBatch: 5,
  }
  await produce(job, { servers: broker.address, topic: 'large', parts: 2 })
  const begun = performance.now()
  const relays = [0, 1].map((n) => {
    mkdirSync(relayedTo(`relay-${n}`))
    return relay('large', relayedTo(`relay-${n}`), '--partitions', `${n}`)
  })
  await Promise.all(relays.map(mustEnd))
  console.log(`8,192 ranks on two relays: ${Math.round(performance.now() - begun)} ms`)
  const found = [0, 1].map((n) => {
    const runs = place.runs.call({ dir: relayedTo(`relay-${n}`) })
    expect(runs).toHaveLength(1)
    return expectRows(join(relayedTo(`relay-${n}`), runs[0]!), job)
  })
  const all = found.flatMap((metrics) => [...metrics]).sort()
  expect(all).toEqual(Array.from({ length: job.metrics }, (_, i) => metricOf(i)).sort())
  for (const { size } of found) expect(size).toBeGreaterThan(0)
})
