/**
 * Runs on "machines" that share no disk, with one key: three real etcd servers say whose it is, and a tracker
 * records who sends what, and when. Whatever happens, it hears of an experiment from one run at a time.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { logPath } from '../../lib/ledger/run-paths.ts'
import { cometKey } from '../../lib/backend/comet/core-names.ts'
import { arrived, cometPlace, contentsOf, train, wantedOf } from '../comet/kit.ts'
import { spawnStandIn, type Spawned } from '../comet/process.ts'
import { keyStart, type Entry } from '../comet/log.ts'
import { startRelay } from '../comet/relay.ts'
import { EtcdServers } from '../lock/etcd-servers.ts'
import { kill, sleep, until, type Place, type Started } from '../scenario/harness.ts'

/** By its API key the tracker knows each machine. */
const KEYS = ['aaaaKey00000000000000001', 'bbbbKey00000000000000001'] as const
/** More than a lease, and what its holder needs to notice. */
const CUT_MS = 15_000
/** It has Comet's form, so both machines would write to one experiment. */
const KEY = 'shared'.repeat(6)

let etcd: EtcdServers
let tracker: Spawned
let lines: Awaited<ReturnType<typeof startRelay>>[]
let [a, b]: Place[] = []

beforeEach(async () => {
  etcd = await EtcdServers.start(3)
  tracker = await spawnStandIn({ knobs: { keys: [...KEYS], beatMs: 1000, aliveMs: 3000 } })
  // The way of machine a to etcd; b calls it directly.
  lines = await Promise.all(etcd.urls.map(startRelay))
  const machine = (key: string, urls: string[]): Place =>
    cometPlace(tracker.url, { COMET_API_KEY: key, RANKZERO_LOCK_SERVERS: urls.join() })
  a = machine(KEYS[0], lines.map(({ url }) => url))
  b = machine(KEYS[1], etcd.urls)
})
afterEach(async () => {
  for (const place of [a, b]) place?.dispose()
  await Promise.all([tracker, ...lines].map((one) => one.close()))
  etcd.dispose()
})

const SHARED = ['--key', KEY, '--exit-timeout', '120']
const start = (place: Place, ranks = 4, ...more: string[]): Started =>
  place.start(train(ranks, ...SHARED, ...more), { ...place.endless, T_RATE: '10' })

async function running(place: Place): Promise<Started> {
  const job = start(place)
  await Promise.race([arrived(tracker.desk), job.ended.then(({ stderr }) => { throw new Error(stderr) })])
  return job
}

async function end(place: Place, job: Started): Promise<void> {
  place.stop()
  const done = await job.ended
  expect(done.code, done.stderr).toBe(0)
}

/** What the tracker heard of the experiment from this machine, in order. */
async function heard(machine: 0 | 1): Promise<Entry[]> {
  const all = await tracker.desk.log()
  return all.filter(({ key, experiment }) => key === keyStart(KEYS[machine]) && experiment === KEY)
}

/** What it heard from machine a when it had heard from machine b. */
async function both(): Promise<string[]> {
  const [one, two] = [await heard(0), await heard(1)]
  expect([one.length > 0, two.length > 0]).toEqual([true, true])
  return one.filter(({ at, ms }) => at + (ms ?? 0) > two[0]!.at)
    .map(({ at, ms, method, path }) => `${method} ${path} ${at - two[0]!.at} ms later, for ${ms} ms`)
}

const said = (place: Place): string =>
  readFileSync(logPath(join(place.dir, place.runs()[0]!), 'aggregator'), 'utf8')

/** All points of these runs are in the experiment, each once. */
async function expectAll(key: string, ...places: Place[]): Promise<void> {
  const { values } = contentsOf(await tracker.desk.series(key))
  const wanted = new Map(places.flatMap((place) => [...wantedOf(place.rows())]))
  const missing = [...wanted.keys()].filter((name) => !values.has(name))
  expect([missing.slice(0, 3), values.size]).toEqual([[], wanted.size])
}

describe('one key on two machines', () => {
  it('fail, rename and wait do as on one', async () => {
    const first = await running(a!)
    const refused = await b!.run(train(1, ...SHARED))
    expect([refused.code, refused.stdout], refused.stderr).toEqual([75, ''])
    expect(refused.stderr).toContain(`held by run ${a!.runs()[0]} on host`)
    expect(b!.runs()).toEqual([])
    const renamed = await b!.run(train(1, ...SHARED, '--on-collision', 'rename'), { T_STEPS: '20' })
    expect(renamed.code, renamed.stderr).toBe(0)
    await expectAll(cometKey(b!.status().run), b!)
    const waiting = start(b!, 1, '--on-collision', 'wait')
    await until('the wait', 60_000, () => waiting.stderr().includes('waiting for key shared'))
    expect(await heard(1)).toEqual([])
    await end(a!, first)
    await until('its turn', 60_000, () => b!.steps(0) > 0)
    await end(b!, waiting)
    expect(await both()).toEqual([])
    expect(a!.audit()).toMatchObject({ balanced: true, complete: true })
  })

  it('a run does not notice that the leader of etcd is killed', async () => {
    const job = await running(a!)
    const leader = await etcd.leader()
    etcd.kill(leader)
    await sleep(CUT_MS)
    const refused = await b!.run(train(1, ...SHARED))
    expect(refused.code, refused.stderr).toBe(75)
    await end(a!, job)
    await expectAll(KEY, a!)
    expect(said(a!)).not.toContain('delivery to trackers is paused')
  })

  it('a run that begins without etcd sends nothing until it answers, and then all', async () => {
    for (const line of lines) line.set({ mute: 'both' })
    const job = start(a!)
    await until('steps', 60_000, () => a!.steps(3) > 20)
    expect(job.stderr()).toMatch(/paused until the lock on key (shared)+ is confirmed: .*no response/)
    await sleep(2000)
    expect(await heard(0)).toEqual([])
    expect(a!.status().backends[1]!.fault).toContain('lock servers are not responding')
    for (const line of lines) line.set({})
    await arrived(tracker.desk)
    await end(a!, job)
    await expectAll(KEY, a!)
  })

  it('a run that etcd never answered leaves its data to sync, which remembers etcd', async () => {
    for (const line of lines) line.set({ mute: 'both' })
    const done = await a!.run(train(2, '--key', KEY, '--exit-timeout', '10'), { T_STEPS: '50' })
    expect(done.code, done.stderr).toBe(0)
    expect(done.stderr).toContain('rankzero sync')
    const env = { RANKZERO_LOCK_SERVERS: '' }
    const early = await a!.run(['sync'], env)
    expect([early.code, early.stdout + early.stderr]).toEqual([4, expect.stringContaining('not responding')])
    expect(await heard(0)).toEqual([])
    for (const line of lines) line.set({})
    const late = await a!.run(['sync'], env)
    expect(late.code, late.stderr).toBe(0)
    await expectAll(KEY, a!)
  })

  it('a run that began without etcd is refused when another one has the key, and has its data', async () => {
    const first = start(b!, 1)
    await until('the other run', 60_000, () => b!.steps(0) > 0)
    for (const line of lines) line.set({ mute: 'both' })
    const second = start(a!, 2)
    await until('steps', 60_000, () => a!.steps(1) > 20)
    for (const line of lines) line.set({})
    await until('its refusal', 60_000, () => a!.picture()?.reason != null)
    await end(a!, second)
    expect(await heard(0)).toEqual([])
    expect((await a!.run(['status'])).stdout).toMatch(/refused .*rankzero sync \S+ --key OTHER/)
    const other = await a!.run(['sync', 'latest', '--key', 'other'])
    expect(other.code, other.stderr).toBe(0)
    await expectAll(cometKey(a!.status().run), a!)
    await end(b!, first)
    await expectAll(KEY, b!)
  })

  it('a run that is cut off from etcd stops sending, and goes on if nobody took the key', async () => {
    const job = await running(a!)
    for (const line of lines) line.set({ mute: 'both' })
    await until('silence', 30_000, () => said(a!).includes('delivery to trackers is paused'))
    const before = await heard(0)
    await sleep(CUT_MS)
    expect(await heard(0)).toHaveLength(before.length)
    for (const line of lines) line.set({})
    await until('the key again', 30_000, () => said(a!).includes('delivering to trackers'))
    await end(a!, job)
    await expectAll(KEY, a!)
  })

  it.each(['cut off from etcd', 'stopped'] as const)(
    'a run that is %s until another one has the key sends nothing more, and loses nothing',
    async (how) => {
      const first = await running(a!)
      const head = await a!.one('aggregator')
      const second = start(b!, 1, '--on-collision', 'wait')
      await until('the wait', 60_000, () => second.stderr().includes('waiting for key shared'))
      const isCut = how === 'cut off from etcd'
      if (isCut) for (const line of lines) line.set({ mute: 'both' })
      else kill(head, 'SIGSTOP')
      await until('the other run', 60_000, () => b!.steps(0) > 0)
      // What was on its way to etcd arrives now, all at once.
      if (isCut) for (const line of lines) line.set({})
      else kill(head, 'SIGCONT')
      await until('its refusal', 60_000, () => a!.picture()?.reason != null)
      await until('points of the other run', 90_000, () => (b!.picture()?.backends[1]?.pending ?? 1e9) < 50)
      await sleep(3000)
      expect(await both()).toEqual([])
      await end(a!, first)
      const reason = expect.stringContaining(b!.runs()[0]!)
      expect(a!.status()).toMatchObject({ status: 'finished', reason })
      const early = await a!.run(['sync'])
      expect(early.stdout + early.stderr).toContain(`held by run ${b!.runs()[0]}`)
      await end(b!, second)
      expect(await both()).toEqual([])
      const late = await a!.run(['sync'])
      expect(late.code, late.stderr).toBe(0)
      expect(a!.audit()).toMatchObject({ balanced: true, complete: true })
    },
  )
})
