/** Snapshots of both clients: what they protect, what they share, and when they are removed. */
import { execFileSync } from 'node:child_process'
import {
  existsSync, mkdirSync, renameSync, rmSync, statSync, symlinkSync, truncateSync, utimesSync, writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { RetryError } from '../../lib/artifact/part.ts'
import { cleanSnapshots } from '../../lib/artifact/store/snapshot-cleanup.ts'
import { scratch } from '../journal/helpers.ts'
import { Checkpoint, CLIENTS } from './snapshot-kit.ts'

const LARGE = 'x'.repeat(300_000)

/** Each keeps the size, and the replacement is older than the call. */
const CHANGES: Record<string, (ckpt: Checkpoint, older: string) => void> = {
  'overwritten with its time restored': (ckpt) => {
    ckpt.write('model', 'step 2')
    utimesSync(ckpt.at('model'), 1000, 1000)
  },
  'replaced by a rename': (ckpt, older) => renameSync(older, ckpt.at('model')),
  'a link that is re-pointed': (ckpt, older) => {
    rmSync(ckpt.at('link'))
    symlinkSync(older, ckpt.at('link'))
  },
  'deleted': (ckpt) => rmSync(ckpt.at('model')),
  'in a directory that is moved': (ckpt) => renameSync(ckpt.path, `${ckpt.path}.old`),
}

describe.each(CLIENTS)('a snapshot taken by %s', (client) => {
  it.each(Object.entries(CHANGES))('keeps a file that is %s; immutable reports it', async (_, change) => {
    const ckpt = new Checkpoint(client, { 'model': 'step 1', '../older': 'step 2' })
    utimesSync(ckpt.at('model'), 1000, 1000)
    symlinkSync('model', ckpt.at('link'))
    const [copied, listed] = [ckpt.take(), ckpt.take({ copy: false })]
    expect(existsSync(ckpt.copyOf(listed))).toBe(false)
    change(ckpt, ckpt.at('../older'))
    await expect(ckpt.store(listed)).rejects.toThrow(/(changed|was deleted) after it was logged/)
    expect(ckpt.texts(await ckpt.store(copied))).toEqual({ link: 'step 1', model: 'step 1' })
  })

  it('is copied once for all ranks, late ones too, and moves into the store', async () => {
    const ckpt = new Checkpoint(client, { model: LARGE })
    const [first, second] = [ckpt.take(), ckpt.take({ rank: 1 })]
    const { ino } = statSync(ckpt.copyOf(first))
    expect(ino).not.toBe(statSync(ckpt.at('model')).ino)
    expect(statSync(ckpt.copyOf(second)).ino).toBe(ino)
    const part = await ckpt.store(first)
    expect(statSync(ckpt.stored(part)['model']!).ino).toBe(ino)
    expect(await ckpt.store(second)).toEqual(part)
    const late = ckpt.take({ rank: 2 })
    expect(statSync(ckpt.copyOf(late)).ino).toBe(ino)
    expect(await ckpt.store(late)).toEqual(part)
    cleanSnapshots(ckpt.parent, ({ state }) => state === 'result', 0)
    expect(ckpt.leftovers()).toEqual([])
  })

  it('does not take over damaged content from the store', async () => {
    const ckpt = new Checkpoint(client, { model: LARGE })
    writeFileSync(ckpt.stored(await ckpt.store(ckpt.take()))['model']!, 'y'.repeat(LARGE.length))
    expect(ckpt.texts(await ckpt.store(ckpt.take()))).toEqual({ model: LARGE })
  })

  it('has only the shards of its rank', async () => {
    const ckpt = new Checkpoint(client, { '.metadata': 'm', '__0_0.distcp': 'a', '__1_0.distcp': 'b' })
    const part = await ckpt.store(ckpt.take({ rank: 1 }))
    expect([part.sharded, ckpt.texts(part)]).toEqual([true, { '.metadata': 'm', '__1_0.distcp': 'b' }])
  })

  it('leaves out and reports entries that cannot be stored', async () => {
    const ckpt = new Checkpoint(client, { 'modèle': 'weights', 'back\\slash': '' })
    symlinkSync('gone', ckpt.at('dangling'))
    symlinkSync('loop', ckpt.at('loop'))
    symlinkSync('.', ckpt.at('self'))
    execFileSync('mkfifo', [ckpt.at('fifo')])
    writeFileSync(Buffer.concat([Buffer.from(ckpt.at('latin')), Buffer.of(0xe9)]), '')
    const taken = ckpt.take()
    expect(taken.fields.skipped).toEqual({
      count: 6,
      entries: {
        'back\\slash': 'has a backslash in its name', 'dangling': 'is a broken symbolic link',
        'fifo': 'is not a regular file', 'latin\ufffd': 'has a name that is not UTF-8',
        'loop': 'is a symbolic link loop', 'self': 'is a symbolic link loop',
      },
    })
    expect(taken.warnings).toEqual([expect.stringMatching(/"dangling" is a broken symbolic link.* 3 more$/)])
    expect(ckpt.texts(await ckpt.store(taken))).toEqual({ modèle: 'weights' })
    expect(() => ckpt.take({ path: ckpt.at('fifo') })).toThrow(/fifo is not a regular file/)
    rmSync(ckpt.at('modèle'))
    expect(() => ckpt.take()).toThrow(/has no file that can be stored/)
  })
})

describe('storing a snapshot', () => {
  it('can be repeated, and can run twice at once', async () => {
    const ckpt = new Checkpoint('node', { model: LARGE, config: '{}' })
    const taken = ckpt.take()
    rmSync(ckpt.path, { recursive: true })
    const [one, other] = await Promise.all([ckpt.store(taken), ckpt.store(taken)])
    expect([other, await ckpt.store(taken)]).toEqual([one, one])
    expect(ckpt.texts(one)).toEqual({ model: LARGE, config: '{}' })
  })

  it('never takes a truncated copy for the file', async () => {
    const ckpt = new Checkpoint('node', { model: 'step 1' })
    const taken = ckpt.take()
    truncateSync(ckpt.copyOf(taken), 2)
    ckpt.write('model', 'step 2')
    await expect(ckpt.store(taken)).rejects.toThrow(/snapshot of .*model is damaged/)
  })

  it('leaves a version pending if its files may be on the disk of another host', async () => {
    const ckpt = new Checkpoint('node', {})
    const local = join(scratch(), 'model')
    writeFileSync(local, 'weights')
    expect(statSync(local).dev).not.toBe(statSync(dirname(ckpt.parent)).dev)
    const taken = ckpt.take({ copy: false, path: local })
    rmSync(local)
    await expect(ckpt.store(taken, true)).rejects.toThrow(RetryError)
    rmSync(dirname(ckpt.copyOf(taken)), { recursive: true })
    await expect(ckpt.store(taken, true)).rejects.toThrow(RetryError)
  })

  it('reports a changed shard of its own, and leaves the others to the aggregator', async () => {
    const ckpt = new Checkpoint('node', { 'shard-0.pt': 'a', 'shard-1.pt': 'b' })
    const [own, other] = [0, 1].map((rank) => ckpt.take({ copy: false, sharded: true, rank }))
    ckpt.write('shard-0.pt', 'c')
    await expect(ckpt.store(own!)).rejects.toThrow(/shard-0.pt changed after it was logged/)
    expect(await ckpt.store(other!)).toMatchObject({ files: 1, unsettled: [{ path: 'shard-0.pt' }] })
  })
})

it('cleaning tells an unfinished snapshot from one that waits to be stored', async () => {
  const ckpt = new Checkpoint('node', { model: 'weights' })
  const pending = ckpt.take()
  const killed = join(dirname(dirname(ckpt.copyOf(pending))), 'abc1-0123456789ab')
  mkdirSync(killed)
  cleanSnapshots(ckpt.parent, ({ state }) => state !== 'finished', 0)
  expect(existsSync(killed)).toBe(false)
  rmSync(ckpt.path, { recursive: true })
  expect(ckpt.texts(await ckpt.store(pending))).toEqual({ model: 'weights' })
})
