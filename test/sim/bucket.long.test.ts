/** Takeovers, guests and version numbers, with the real protocol code in a simulated bucket. */
import { fail } from 'node:assert'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { admitGuests } from '../../lib/aggregator/storage/guests.ts'
import { contentPath, keep } from '../../lib/artifact/index.ts'
import { openRegistry } from '../../lib/artifact/registry.ts'
import { completeVersion } from '../../lib/artifact/remote/push.ts'
import { Uploader } from '../../lib/artifact/remote/uploader.ts'
import { trimCache } from '../../lib/bucket/cache.ts'
import { readHead } from '../../lib/bucket/heads.ts'
import { mergeInbox, sendEntries } from '../../lib/bucket/inbox.ts'
import { ownSource } from '../../lib/bucket/manage.ts'
import { fetchVersion } from '../../lib/bucket/fetch-version.ts'
import { numberVersions } from '../../lib/bucket/registry.ts'
import type { RunStore } from '../../lib/bucket/store.ts'
import { Writer } from '../../lib/bucket/writer.ts'
import { openLedger, type Entry } from '../../lib/ledger/index.ts'
import { newState } from '../../lib/query/reading.ts'
import { Kind } from '../../lib/record/index.ts'
import { BatchBuilder } from '../../lib/wire/index.ts'
import { sized } from '../setup/tier.ts'
import { BucketWorld, withRetries } from './bucket-world.ts'

vi.mock('../../lib/s3/limits.ts', async (real) => ({ ...(await real<object>()), S3_RETRY_MS: 0 }))

const RUN = '20260101-000000.000-abcdef'
const SEEDS = Array.from({ length: sized({ long: 12, full: 60 }) }, (_, i) => i + 1)

function newWorld(seed: number): BucketWorld {
  const root = mkdtempSync(join(tmpdir(), 'rz-sim-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  return new BucketWorld(root, seed)
}

function ledgerOn({ parent }: RunStore, meta = {}) {
  mkdirSync(join(parent, RUN), { recursive: true })
  const ledger = openLedger(join(parent, RUN, 'ledger.sqlite'), { meta })
  onTestFinished(() => ledger.close())
  return ledger
}

const nameOf = (entry: Entry): string[] =>
  entry.type === 'batch'
    ? [`${entry.instance} ${entry.firstSeq}`]
    : entry.kind === 'step'
      ? [entry.body as string]
      : []

/** Takes the run, and commits steps and the inbox until it is replaced. */
async function hold(store: RunStore, name: string, confirmed: string[]): Promise<void> {
  const head = (await withRetries(() => readHead(store, RUN)))?.head
  const [ledger, state] = [ledgerOn(store, head?.header.meta), newState()]
  ledger.append(head?.entries ?? [])
  for (const entry of ledger.entries()) state.apply(entry)
  const committer = new Committer(ledger, (...entry) => state.apply(...entry), fail, fail)
  const writer = new Writer(store, ownSource(join(store.parent, RUN), ledger))
  const commit = () => writer.commit(() => ({ pos: ledger.append([]), isOpen: true }))
  try {
    for (const step of ['a', 'b', 'c'].map((one) => name + one)) {
      committer.push({ type: 'note', kind: 'step', at: 0, body: step })
      committer.flush()
      const { rings: inboxVersion } = await withRetries(commit)
      confirmed.push(step)
      if (inboxVersion)
        await withRetries(() =>
          mergeInbox(store, RUN, (all) => admitGuests(state, committer, all, 0), commit),
        )
    }
  } catch (error) {
    expect(error).toMatchObject({ code: 'FENCED' })
  }
}

async function visit(store: RunStore, n: number, confirmed: string[]): Promise<void> {
  const [ledger, instance] = [ledgerOn(store), `${n}`.repeat(32)]
  const process = {
    node: `guest-${n}`,
    bootId: '',
    pidns: 0,
    pid: 1,
    procStart: 0,
    startedAt: 0,
    dir: '',
    cli: '',
  }
  const origin = {
    ...process,
    instance,
    meeting: instance,
    run: RUN,
    role: 'worker',
    rank: 0,
    localRank: 0,
    worldSize: 1,
    jobRole: `eval-${n}`,
  } as const
  ledger.append(newState().join(origin, 1, 0))
  for (let seq = 1; seq <= 5; seq++) {
    const batch = new BatchBuilder(instance)
    batch.reset(seq)
    batch.payload(seq, Kind.text, 0, Buffer.from('{"line":""}'))
    ledger.append([{ type: 'batch', instance, firstSeq: seq, lastSeq: seq, data: batch.finish(), at: 0 }])
    // After a failure, the next object overlaps this one.
    if (await sendEntries(store, RUN, ledger).catch(() => false)) confirmed.push(`${instance} ${seq}`)
  }
}

it.each(SEEDS)('every confirmed entry of holders and guests is in the run once, seed %i', async (seed) => {
  const [world, confirmed] = [newWorld(seed), [] as string[]]
  for (const [round, faults] of [0, 0.15, 0.15, 0.15, 0].entries()) {
    world.faults = faults
    world.start((store) => hold(store, `holder ${round}`, confirmed))
    for (const n of faults === 0 ? [] : [2 * round, 2 * round + 1])
      world.start((store) => visit(store, n, confirmed))
    if (faults > 0) world.start((store) => hold(store, `rival ${round}`, confirmed))
    await world.run()
  }
  world.start(async (store) => {
    const stored = (await readHead(store, RUN))!.head!.entries.flatMap(nameOf)
    expect(stored).toEqual([...new Set(stored)])
    expect(stored).toEqual(expect.arrayContaining(confirmed))
    expect(await store.list(`${RUN}/inbox/`)).toEqual([])
  })
  await world.run()
  expect(confirmed.length).toBeGreaterThan(12)
})

/** The content of the version that a reference means on this machine. */
async function use(store: RunStore, reference: string): Promise<string | undefined> {
  const exact = await withRetries(() =>
    fetchVersion(store, { is: 'version', parent: '', reference, holder: 0 }),
  )
  const registry = openRegistry(store.parent)
  const version = exact ? registry.find(exact) : null
  const sha256 = version && registry.files(version)[0]!.sha256
  registry.close()
  return sha256 ? readFileSync(contentPath(store.parent, { sha256, size: 0 }), 'utf8') : undefined
}

it.each(SEEDS)('a number means one version on every machine, seed %i', async (seed) => {
  const [world, given, published] = [newWorld(seed), new Map<string, string>(), [] as string[]]
  const log = async (store: RunStore, text: string): Promise<void> => {
    const registry = openRegistry(store.parent)
    const files = [{ path: 'weights', rank: 0, ...keep(store.parent, Buffer.from(text)) }]
    const facts = {
      type: 'model',
      step: null,
      project: '',
      key: '',
      metrics: {},
      metadata: {},
      missing: [],
      used: [],
    }
    const version = registry.commit({
      ...facts,
      name: 'net',
      run: text,
      at: store.now(),
      aliases: ['best'],
      files,
    })
    registry.close()
    const id = (await withRetries(() => numberVersions(store, [version]))).get(version.digest)!
    expect(given.has(id)).toBe(false)
    given.set(id, text)
    await withRetries(() => trimCache(store, 0))
    expect(await use(store, id)).toBe(text)
    await withRetries(() =>
      completeVersion(new Uploader(store.below('.artifacts'), store.parent), version.digest),
    )
    published.push(id)
    // It throws if an alias leads to a version whose files are not there.
    const best = await use(store, 'net:best')
    expect([...given.values()]).toContain(best)
  }
  for (const machine of 'abc') {
    world.start(async (store) => {
      for (const n of '12') await log(store, machine + n)
    })
  }
  await world.run()
  world.faults = 0
  world.start(async (store) => {
    await log(store, 'last')
    for (const id of published) expect(await use(store, id)).toBe(given.get(id))
  })
  await world.run()
})
