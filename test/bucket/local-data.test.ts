/** When a machine may delete its ledger of a run, and its copies of media and artifact files. */
import { existsSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { contentPath, keep, storeOf } from '../../lib/artifact/index.ts'
import { openRegistry } from '../../lib/artifact/registry.ts'
import { offersOf, pushVersions } from '../../lib/artifact/remote/push.ts'
import { Uploader } from '../../lib/artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../../lib/base/bucket-dir.ts'
import { RankzeroError } from '../../lib/base/errors.ts'
import { BUCKET_SILENT_MS } from '../../lib/base/limits.ts'
import { trimCache } from '../../lib/bucket/cache.ts'
import { blobKey } from '../../lib/bucket/contents.ts'
import { CACHE_RECENT_MS, PIN_LEASE_MS } from '../../lib/bucket/limits.ts'
import { removeRun } from '../../lib/bucket/manage.ts'
import { pin, renewPins } from '../../lib/bucket/pins.ts'
import { HEADS } from '../../lib/bucket/store.ts'
import { isBucketView } from '../../lib/ledger/bucket-head.ts'
import { openLedger, tryLock } from '../../lib/ledger/index.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { fencePath } from '../../lib/lock/meeting.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { said } from '../artifact/kit.ts'
import { writeRun } from '../reader/ended-runs.ts'
import { MemoryMachine, RUN, startedRun, textsOf } from './memory-machine.ts'
import { MemoryStore } from './memory-store.ts'

const outage = (): Promise<never> => Promise.reject(new RankzeroError('STORAGE', 'no answer', 'try again'))

afterEach(() => void vi.restoreAllMocks())

function textsIn(dir: string): unknown[] {
  const ledger = openLedger(ledgerPath(dir), { readonly: true })
  const texts = textsOf(ledger.entries())
  ledger.close()
  return texts
}

const divergedOf = ({ store: { parent } }: MemoryMachine): string[] =>
  readdirSync(parent)
    .filter((name) => name.startsWith('.diverged-'))
    .map((name) => join(parent, name))

/** The machine that started the run, after its job has stopped and this has happened in the bucket. */
async function machineAfter(event: string, backlog: string[] = []): Promise<MemoryMachine> {
  const { bucket, first, second } = await startedRun()
  for (const text of backlog) first.log(text)
  first.stop()
  bucket.shared.now += BUCKET_SILENT_MS
  if (event === 'continued') await (await second.start()).log('other').commit()
  if (event === 'deleted') await removeRun(second.store, RUN)
  if (event === 'missing') await bucket.delete(HEADS + RUN)
  if (event === 'damaged') await bucket.write(HEADS + RUN, 'garbage')
  return first
}

describe.each([
  ['one run', RUN],
  ['all runs', null],
])('a refresh of %s', (_, wanted) => {
  it.each([
    ['continued', [], []],
    ['deleted', [], []],
    ['missing', [], [['a']]],
    ['continued', ['b'], [['a', 'b']]],
    ['deleted', ['b'], [['a', 'b']]],
  ])('after the run is %s with the backlog %j keeps %j', async (event, backlog, kept) => {
    const machine = await machineAfter(event, backlog)
    await machine.refresh(wanted)
    expect(divergedOf(machine).map(textsIn)).toEqual(kept)
    expect(machine.warnings).toEqual(divergedOf(machine).map((dir) => expect.stringContaining(dir)))
    expect(event === 'continued' ? isBucketView(machine.dir) : !existsSync(machine.dir)).toBe(true)
  })

  it('leaves a ledger that a process is using', async () => {
    const machine = await machineAfter('deleted')
    const lock = tryLock(fencePath(machine.dir))
    await machine.refresh(wanted).finally(() => lock?.release())
    expect(textsIn(machine.dir)).toEqual(['a'])
  })
})

describe('a ledger is kept', () => {
  it('if it was never uploaded', async () => {
    const machine = await new MemoryMachine(new MemoryStore()).start()
    machine.log('a').stop()
    await machine.refresh()
    expect(textsIn(machine.dir)).toEqual(['a'])
  })

  it('if it was restored, and the run has not changed since', async () => {
    const { second } = await startedRun()
    await second.start()
    second.log('b').stop()
    await second.refresh()
    expect(textsIn(second.dir)).toEqual(['a', 'b'])
  })

  it('if the head is damaged or unavailable', async () => {
    const machine = await machineAfter('damaged')
    await expect(machine.refresh()).rejects.toMatchObject({ code: 'DAMAGED' })
    machine.around = outage
    await expect(machine.refresh()).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(textsIn(machine.dir)).toEqual(['a'])
  })

  it('if it cannot be read', async () => {
    const machine = await machineAfter('deleted')
    writeFileSync(ledgerPath(machine.dir), 'garbage'.repeat(1000))
    await machine.refresh()
    expect(divergedOf(machine).map((dir) => existsSync(ledgerPath(dir)))).toEqual([true])
  })
})

const NEEDED = ['local media', 'local version', 'shared', 'pinned', 'lost by the bucket']
const ALL = [...NEEDED, 'removed', 'uploaded media', 'published']

/** A machine with one file of each kind in `ALL`. */
async function filledCache() {
  const machine = new MemoryMachine(new MemoryStore())
  const { store } = machine
  const [registry, remote] = [openRegistry(store.parent), store.below(ARTIFACTS_FOLDER)]
  const file = (path: string) => ({ path, rank: 0, ...keep(store.parent, Buffer.from(path)) })
  const commit = (name: string, ...paths: string[]) => registry.commit(said(paths.map(file), { name }))
  const [files, pinned, removed] = [
    ALL.map(file),
    commit('a', 'pinned'),
    commit('b', 'removed', 'lost by the bucket'),
  ]
  commit('c', 'local version', 'shared')
  const offers = offersOf(registry, [pinned, commit('d', 'published', 'shared', 'lost by the bucket')])
  registry.close()
  await pushVersions(new Uploader(remote, store.parent), offers)
  await remote.update((index) => index.removed.push({ ...removed, who: 'gc', why: 'last 1' }))
  await store.delete(blobKey(ARTIFACTS_FOLDER, file('lost by the bucket').sha256))
  await store.write(blobKey(MEDIA_FOLDER, file('uploaded media').sha256), 'uploaded media')
  pin(store.parent, process.pid, pinned.digest)
  const left = () => files.filter((one) => existsSync(contentPath(store.parent, one))).map(({ path }) => path)
  return { machine, store, left }
}

const behind = (name: string, what: 'assets' | 'versions', state = 'ok'): Partial<RunStatus> => ({
  backends: [{ name, state, pending: 0, [what]: { pending: 1, bytes: 0 } }],
})

describe('the file cache', () => {
  const OLD = 10 * CACHE_RECENT_MS

  it.each<[string, Partial<RunStatus>, number, string[]]>([
    ['has ended', {}, 0, NEEDED],
    ['is live and has just used them', { state: 'opening' }, 0, ALL],
    ['is live', { state: 'opening' }, OLD, [...NEEDED, 'removed']],
    ['is uploading', behind('bucket', 'versions'), OLD, [...NEEDED, 'removed']],
    ['is retrying an upload', behind('bucket', 'versions', 'retrying'), OLD, ALL],
    ['owes media to a tracker', behind('mlflow', 'assets'), OLD, ALL],
    ['owes versions to a tracker', behind('mlflow', 'versions'), OLD, ALL],
  ])('keeps only the files that may be needed if a run %s', async (_, status, ageMs, kept) => {
    const startedAt = Date.now()
    const { store, left } = await filledCache()
    writeFileSync(ledgerPath(writeRun(store.parent, 0, [], { startedAt, ...status })), '')
    vi.spyOn(Date, 'now').mockReturnValue(startedAt + ageMs)
    await trimCache(store, 0)
    expect(left()).toEqual(kept)
  })

  it.each([
    ['another host has used recently', 0.9, ['move'], true],
    ['another host still uses', 3, ['renew', 'move'], true],
    ['a vanished host has used', 1.1, ['move', 'renew'], false],
    ['a process of this host still uses', 3, [], true],
  ])('on a shared volume, decides on a version that %s', async (_, leases, events, isKept) => {
    const { store, left } = await filledCache()
    const folder = join(storeOf(store.parent), 'pins')
    const path = join(folder, ...readdirSync(folder))
    const later = Date.now() + leases * PIN_LEASE_MS
    vi.spyOn(Date, 'now').mockReturnValue(later)
    for (const event of events) {
      if (event === 'renew') await renewPins(store.parent)
      else renameSync(path, `${path}-other`)
    }
    await trimCache(store, 0)
    expect(left().includes('pinned')).toBe(isKept)
  })

  it('deletes nothing below its limit or during an outage', async () => {
    const { machine, store, left } = await filledCache()
    await trimCache(store)
    machine.around = outage
    await expect(trimCache(store, 0)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(left()).toEqual(ALL)
  })
})
