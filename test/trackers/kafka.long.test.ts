/** Backend kafka and `rankzero relay` at full size, with a real broker. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest'
import type { Row } from '../../lib/state/types.ts'
import { kafkaBackend } from '../../lib/backend/kafka/index.ts'
import { accessOf, metricOf, streamOf, produce, valueAt, type Job } from '../backend/topic.ts'
import { kill, Place, sleep, TRAINER, until, type Started } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { Broker, tokenFor, USER } from './kafka-broker.ts'

let broker: Broker
beforeAll(async () => {
  broker = await Broker.make(mkdtempSync(join(tmpdir(), 'rz-kafka-')))
})
afterAll(() => {
  broker?.dispose()
})

let place: Place
beforeEach(() => {
  place = new Place({ RANKZERO_KAFKA_BROKERS: broker.address })
})
afterEach(() => {
  place.dispose()
})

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
    { ...size, RANKZERO_KAFKA_TOPIC: topic },
  )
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
  const lines = readFileSync(join(made, 'rows.jsonl'), 'utf8')
    .trim()
    .split('\n')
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
    expect([metric, step, value, count, min, max]).toEqual([
      metric,
      step,
      least + mean,
      job.ranks,
      least,
      least + job.ranks - 1,
    ])
  }
  const metrics = new Set(rows.map(({ metric }) => metric))
  expect(rows).toHaveLength(metrics.size * job.steps)
  expect(place.audit(dir)).toMatchObject({ balanced: true, complete: true, status: 'finished' })
  return metrics
}

it('is let in by TLS with a password, which nobody sees', async () => {
  const settings = {
    RANKZERO_KAFKA_BROKERS: broker.closed,
    RANKZERO_KAFKA_TLS: 'yes',
    RANKZERO_CA_BUNDLE: broker.ca,
    RANKZERO_KAFKA_USER: USER.name,
    RANKZERO_KAFKA_MECHANISM: 'scram-sha-512',
    RANKZERO_KAFKA_TOPIC: 'closed',
    // The relay would wait forever for an end that a busy machine had no time to deliver.
    RANKZERO_EXIT_TIMEOUT: '120',
  }
  const train = ['run', '--backend', 'kafka', '--nproc', '2', '--', process.execPath, TRAINER]
  const wrong = { ...settings, RANKZERO_KAFKA_PASSWORD: 'wrong' }
  const doctor = async (): Promise<string> =>
    (await place.run(['doctor', '--backend', 'kafka'], wrong)).stdout
  // On a busy machine, a broker's first TLS handshake takes longer than the client waits.
  await expect.poll(doctor, { timeout: 120_000 }).toMatch(/error +kafka: cannot reach .*: .*authentication/i)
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
    run: '20261223-100000.000-00da11',
    ranks: 4,
    metrics: 20,
    steps: 8640,
    everyMs: 10_000,
    perBatch: 60,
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

it('shares a job of many ranks among two relays', async () => {
  const job = {
    run: '20261224-100000.000-008192',
    ranks: sized({ long: 1024, full: 8192 }),
    metrics: 16,
    steps: 20,
    everyMs: 1000,
    perBatch: 5,
  }
  await produce(job, { servers: broker.address, topic: 'large', parts: 2 })
  const begun = performance.now()
  const relays = [0, 1].map((n) => {
    mkdirSync(relayedTo(`relay-${n}`))
    return relay('large', relayedTo(`relay-${n}`), '--partitions', `${n}`)
  })
  await Promise.all(relays.map(mustEnd))
  console.log(`${job.ranks} ranks on two relays: ${Math.round(performance.now() - begun)} ms`)
  const found = [0, 1].map((n) => {
    const runs = place.runs.call({ dir: relayedTo(`relay-${n}`) })
    expect(runs).toHaveLength(1)
    return expectRows(join(relayedTo(`relay-${n}`), runs[0]!), job)
  })
  const all = found.flatMap((metrics) => [...metrics]).sort()
  expect(all).toEqual(Array.from({ length: job.metrics }, (_, i) => metricOf(i)).sort())
  for (const { size } of found) expect(size).toBeGreaterThan(0)
})

const SMALL = {
  run: '20261225-100000.000-00c0de',
  ranks: 4,
  metrics: 20,
  steps: 2000,
  everyMs: 10,
  perBatch: 100,
}
const TRAIN = ['run', '--backend', 'kafka', '--nproc', '2', '--', process.execPath, TRAINER]
const says = (started: Started, pattern: RegExp): Promise<unknown> =>
  until(`${pattern}`, 90_000, () => pattern.test(started.stderr())).catch(() => {
    expect(started.stderr()).toMatch(pattern)
  })

async function expectRelayed(topic: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
  await mustEnd(place.start(['relay', '--topic', topic, '--dir', relayedTo(), '--until-end'], env))
  const [run] = place.runs()
  expect(place.rows(run)).not.toEqual([])
  expect(place.rows(join(relayedTo(), run!))).toEqual(place.rows(run))
}

it.each([
  ['gzip', 1],
  ['snappy', 2],
  ['lz4', 3],
  ['zstd', 4],
])('reads a %s topic', async (codec, bits) => {
  await broker.create(codec, { 'compression.type': codec })
  await produce(SMALL, { servers: broker.address, topic: codec, parts: 1 })
  expect(new Set(broker.batches(codec, 0).map((batch) => batch.readInt16BE(21) & 7))).toEqual(new Set([bits]))
  await mustEnd(relay(codec))
  expect(expectRows(join(relayedTo(), SMALL.run), SMALL).size).toBe(SMALL.metrics)
})

it('renews an expiring OAUTHBEARER token, from a command and from a file', async () => {
  const [file, calls] = [join(place.root, 'token'), join(place.root, 'calls')]
  const renew = (seconds: number): void => {
    writeFileSync(`${file}.new`, tokenFor(seconds))
    renameSync(`${file}.new`, file)
  }
  const using = (name: string, kafkaToken: object): NodeJS.ProcessEnv => {
    const path = join(place.root, `${name}.json`)
    writeFileSync(path, JSON.stringify({ kafkaToken }), { mode: 0o600 })
    return {
      RANKZERO_KAFKA_BROKERS: broker.oauth,
      RANKZERO_KAFKA_TLS: 'yes',
      RANKZERO_CA_BUNDLE: broker.ca,
      RANKZERO_KAFKA_TOPIC: 'oauth',
      RANKZERO_KAFKA_OAUTH_EXTENSIONS: 'logicalCluster=lkc-1',
      RANKZERO_CONFIG: path,
    }
  }
  renew(-60)
  const command = ['sh', '-c', `echo >> ${calls}; cat ${file}`]
  const training = place.start(TRAIN, { ...using('job', { command }), ...place.endless, T_RATE: '20' })
  const relaying = place.start(['relay', '--dir', relayedTo(), '--until-end'], using('relay', { file }))
  for (const one of [training, relaying]) await says(one, /the broker rejected the token.*invalid_token/)
  const renewing = setInterval(() => {
    renew(4)
  }, 500)
  try {
    const there = (): number => place.picture(place.runs()[0], relayedTo())?.books.admitted ?? 0
    await until('points behind the relay', 120_000, () => there() > 0)
    const logins = (): number => readFileSync(calls, 'utf8').length
    const before = logins()
    await until('three more logins', 120_000, () => logins() >= before + 3)
    const points = there()
    await until('points after the first tokens expired', 120_000, () => there() > points)
  } finally {
    clearInterval(renewing)
  }
  // Beyond the longest timer of Node.
  renew(365 * 86_400)
  place.stop()
  await mustEnd(training)
  await mustEnd(place.start(['sync'], using('job', { command })))
  await mustEnd(relaying)
  await expectRelayed('oauth', using('relay', { file }))
  expect(relaying.stderr()).toContain('can be read now')
  expect(relaying.stderr()).not.toContain('TimeoutOverflowWarning')
  const found = spawnSync('grep', ['-rlF', tokenFor(0).split('.')[0]!, place.root])
  expect(found.stdout.toString()).toBe(`${file}\n`)
})

it('logs in with a client certificate, and says when it is missing', async () => {
  const env = {
    RANKZERO_KAFKA_BROKERS: broker.mutual,
    RANKZERO_CA_BUNDLE: broker.ca,
    RANKZERO_KAFKA_TOPIC: 'mutual',
  }
  const refused = place.start(['relay', '--dir', relayedTo('no')], { ...env, RANKZERO_KAFKA_TLS: 'yes' })
  await says(refused, /cannot be read: .*RANKZERO_KAFKA_CLIENT_CERT/)
  const { cert, key } = broker.client
  const login = { ...env, RANKZERO_KAFKA_CLIENT_CERT: cert, RANKZERO_KAFKA_CLIENT_KEY: key }
  await mustEnd(place.start(TRAIN, login))
  await expectRelayed('mutual', login)
})

it('says why a relay cannot read', async () => {
  const start = (name: string, env: NodeJS.ProcessEnv, ...more: string[]): Started =>
    place.start(['relay', '--dir', relayedTo(name), '--topic', name, ...more], env)
  await broker.create('narrow', {})
  await Promise.all([
    says(start('missing', {}), /topic missing does not exist yet/),
    says(start('narrow', {}, '--partitions', '3'), /has no partition 3/),
    says(start('plain', { RANKZERO_KAFKA_BROKERS: broker.closed }), /cannot be read: .*TLS/),
    says(start('ca', { RANKZERO_KAFKA_BROKERS: broker.closed, RANKZERO_KAFKA_TLS: 'yes' }), /CA_BUNDLE/),
  ])
  const ended = await start('token', { RANKZERO_KAFKA_MECHANISM: 'oauthbearer' }).ended
  expect([ended.code, ended.stderr]).toEqual([2, expect.stringContaining('RANKZERO_KAFKA_TOKEN')])
})

const sizeOf = async (topic: string): Promise<unknown> => {
  const [described] = await broker.admin((admin) =>
    admin.describeConfigs({
      resources: [{ resourceType: 2, resourceName: topic, configurationKeys: ['max.message.bytes'] }],
    }),
  )
  return described?.configs[0]?.value
}

it('creates a topic with the largest message size that the cluster allows', async () => {
  const job = { ...SMALL, steps: 10 }
  for (const [topic, bytes] of [
    ['free', 16 << 20],
    ['capped-a', 8 << 20],
    ['fixed-a', 1_048_588],
  ] as const) {
    await produce(job, { servers: broker.address, topic, parts: 1 })
    expect(await sizeOf(topic)).toBe(`${bytes}`)
  }
  const trained = await place.run(TRAIN, { RANKZERO_KAFKA_TOPIC: 'forbidden-a' })
  expect(trained.stderr).toContain('cannot create topic forbidden-a: ask the platform team')
  expect(place.rows()).toHaveLength(2 * 100)
  expect(place.audit()).toMatchObject({ balanced: true, complete: false, status: 'finished' })
})

it('splits batches for a small topic, and keeps a message that cannot fit pending', async () => {
  const topic = 'small'
  await broker.create(topic, { 'max.message.bytes': '1000' })
  const backend = kafkaBackend({ run: SMALL.run, servers: broker.address, topic }, await accessOf())
  const writer = backend.entries!
  const { signal } = new AbortController()
  const entries = [...streamOf(SMALL)]
  const bytes = writer.pack(
    entries.map((entry) => writer.encode(entry).data),
    0,
  )
  const stored = (): number => broker.batches(topic, 0).reduce((sum, one) => sum + one.readInt32BE(57), 0)
  await writer.open(null)
  for (let tries = 0; tries < 2; tries++) {
    expect(await writer.write(bytes, signal)).toMatchObject({
      is: 'later',
      stuck: true,
      message: expect.stringContaining('max.message.bytes'),
    })
    // Only the `joined` messages fit, and a retry does not repeat them.
    expect(stored()).toBe(SMALL.ranks)
  }
  const configs = [{ name: 'max.message.bytes', value: '30000' }]
  await broker.admin((admin) =>
    admin.alterConfigs({ resources: [{ resourceType: 2, resourceName: topic, configs }] }),
  )
  await expect.poll(async () => (await writer.write(bytes, signal)).is, { timeout: 60_000 }).toBe('done')
  expect(stored()).toBe(entries.length)
  expect(broker.batches(topic, 0).filter((batch) => batch.length > 1000).length).toBeGreaterThan(1)
  await writer.end('finished', signal)
  backend.close?.()
  await mustEnd(relay(topic))
  expect(expectRows(join(relayedTo(), SMALL.run), SMALL).size).toBe(SMALL.metrics)
})

/** kafka-kafkajs.json has the record batches that `produce` wrote when the backend used kafkajs 2.2.4. */
it('reads a topic of an earlier release, and keeps its partition and committed offset', async () => {
  const earlier = JSON.parse(readFileSync(join(import.meta.dirname, 'kafka-kafkajs.json'), 'utf8')) as {
    job: Job
    partitions: number
    partition: number
    batches: string[]
  }
  const {
    job,
    job: { run },
    partitions,
    partition,
  } = earlier
  const topic = 'earlier'
  await broker.create(topic, { 'retention.ms': '-1', 'message.timestamp.type': 'LogAppendTime' }, partitions)
  for (const batch of earlier.batches) await broker.append(topic, partition, Buffer.from(batch, 'base64'))
  await mustEnd(relay(topic))
  expect(expectRows(join(relayedTo(), run), job).size).toBe(job.metrics)

  // Earlier relays committed the next offset to read, under the same group name.
  const { id } = JSON.parse(readFileSync(join(relayedTo(), '.relay/id.json'), 'utf8')) as { id: string }
  const count = broker.batches(topic, partition).reduce((sum, one) => sum + one.readInt32BE(57), 0)
  const committed = await broker.admin((_, cluster) =>
    cluster
      .consumer(`rankzero-relay-${id}`)
      .listCommittedOffsets({ topics: [{ topic, partitions: [partition] }] }),
  )
  expect(committed.get(topic)?.[partition]).toBe(BigInt(count))
  const again = relay(topic)
  await mustEnd(again)
  expect(again.stderr()).not.toContain(run)

  await produce(job, { servers: broker.address, topic, parts: 1 })
  const used = Array.from({ length: partitions }, (_, n) => n).filter((n) => broker.batches(topic, n).length)
  expect(used).toEqual([partition])
  expect(broker.batches(topic, partition).length).toBeGreaterThan(earlier.batches.length)
})

it('continues after messages that expired before the relay read them', async () => {
  const topic = 'expired'
  await broker.create(topic, {})
  const jobs = ['a', 'b', 'c'].map((end) => ({ ...SMALL, run: SMALL.run.replace(/e$/, end), steps: 10 }))
  const to = { servers: broker.address, topic, parts: 1 }
  await produce(jobs[0]!, to)
  await mustEnd(relay(topic))
  await produce(jobs[1]!, to)
  await broker.admin((admin) =>
    admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset: -1n }] }] }),
  )
  await produce(jobs[2]!, to)
  const relaying = relay(topic)
  await mustEnd(relaying)
  expect(relaying.stderr()).toMatch(/partition 0 of topic expired no longer has offset \d+/)
  expect(expectRows(join(relayedTo(), jobs[2]!.run), jobs[2]!).size).toBe(SMALL.metrics)
})

it('reports a wrong listener at the start, and syncs to the corrected address', async () => {
  const env = { RANKZERO_KAFKA_TOPIC: 'corrected' }
  const trained = await place.run(TRAIN, { ...env, RANKZERO_KAFKA_BROKERS: broker.closed })
  expect(trained.stderr).toMatch(/kafka.*Broker requires TLS; check .*RANKZERO_KAFKA_TLS/)
  await mustEnd(place.start(['sync'], env))
  await expectRelayed('corrected')
})
