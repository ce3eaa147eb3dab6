/** Who may take over a run in a bucket, delete it, or claim its run key. */
import { describe, expect, it } from 'vitest'
import { RankzeroError } from '../../lib/base/errors.ts'
import { BUCKET_SILENT_MS } from '../../lib/base/limits.ts'
import { readHead } from '../../lib/bucket/heads.ts'
import { claimKey } from '../../lib/bucket/keys.ts'
import { changeHead, removeRun } from '../../lib/bucket/manage.ts'
import { readOwn } from '../../lib/bucket/own.ts'
import { idOf } from '../reader/ended-runs.ts'
import { MemoryMachine, RUN, startedRun } from './memory-machine.ts'
import { MemoryStore } from './memory-store.ts'

const NO_ANSWER = new RankzeroError('STORAGE', 'no answer', 'try again')

const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error: RankzeroError) => error.code,
  )

describe('a takeover', () => {
  it.each([
    ['job', 'job', BUCKET_SILENT_MS - 1],
    ['sync', 'job', 0],
    ['sync', 'sync', 0],
  ] as const)('by a %s is refused while a %s is live', async (taker, holder, silentMs) => {
    const { bucket, first, second } = await startedRun(holder)
    bucket.shared.now += silentMs
    await second.start(taker)
    expect(await outcome(second.log('refused').commit())).toBe('LOCK_HELD')
    await first.log('b').commit()
    expect(await first.uploaded()).toEqual(['a', 'b'])
  })

  it.each([
    ['an ended job', 'job', false, 0],
    ['a silent job', 'job', true, BUCKET_SILENT_MS],
    ['a live sync', 'sync', true, 0],
  ] as const)('from %s keeps its entries and fences it', async (_, holder, isOpen, silentMs) => {
    const { bucket, first, second } = await startedRun(holder)
    await first.log('b').commit(isOpen)
    bucket.shared.now += silentMs
    await (await second.start()).commit()
    expect(await outcome(first.log('late').commit())).toBe('FENCED')
    await second.log('c').commit(false)
    expect(await outcome(first.commit())).toBe('FENCED')
    expect(await second.uploaded()).toEqual(['a', 'b', 'c'])
  })

  it('in the same directory does not wait, and uploads the backlog', async () => {
    const { first } = await startedRun()
    await first.log('b').start()
    await first.log('c').commit()
    expect(await first.uploaded()).toEqual(['a', 'b', 'c'])
  })

  it.each([0, 1, 2])('from an outdated copy with %i entries of its own is refused', async (count) => {
    const { first, second } = await startedRun()
    await second.start()
    await first.log('b').commit(false)
    for (let i = 0; i < count; i++) second.log('refused')
    expect(await outcome(second.commit())).toBe('FENCED')
    expect(await first.uploaded()).toEqual(['a', 'b'])
  })

  it('by an unrelated ledger with equal entries is refused', async () => {
    const bucket = new MemoryStore()
    const [first, second] = [await new MemoryMachine(bucket).start(), await new MemoryMachine(bucket).start()]
    await first.log('a').commit(false)
    expect(await outcome(second.log('a').commit())).toBe('FENCED')
  })

  it('has one winner if two jobs have read the same head', async () => {
    const { bucket, first, second } = await startedRun()
    await first.commit(false)
    const rival = await new MemoryMachine(bucket).start()
    await second.start()
    let overtaking: Promise<unknown> | undefined
    second.around = async (_, request) => {
      const answer = request()
      await (overtaking ??= rival.commit())
      return answer
    }
    expect(await outcome(second.log('refused').commit())).toBe('LOCK_HELD')
    await rival.log('b').commit()
    expect(await rival.uploaded()).toEqual(['a', 'b'])
  })

  it('is not inferred from a lost answer or an edit', async () => {
    const { first, second } = await startedRun()
    first.around = async (_, request) => {
      request()
      throw NO_ANSWER
    }
    expect(await outcome(first.log('b').commit())).toBe('UNAVAILABLE')
    first.around = second.around
    await first.log('c').commit()
    await changeHead(second.store, RUN, (head) => ({ ...head, edits: '{}' }))
    await first.log('d').commit()
    expect(await first.uploaded()).toEqual(['a', 'b', 'c', 'd'])
    expect((await readHead(first.store, RUN))?.head?.header.edits).toBe('{}')
  })
})

describe('deleting a run', () => {
  it('is up to its holder while that is live', async () => {
    const { first, second } = await startedRun()
    expect(await outcome(removeRun(second.store, RUN))).toBe('LOCK_HELD')
    expect(await first.uploaded()).toEqual(['a'])
    await removeRun(first.store, RUN, readOwn(first.dir)?.holder)
    expect(await first.uploaded()).toEqual([])
  })

  it.each(['ok', 'UNAVAILABLE'])('fences every writer, with the outcome %s', async (expected) => {
    const { bucket, first, second } = await startedRun()
    await second.start()
    bucket.shared.now += BUCKET_SILENT_MS
    const remover = new MemoryMachine(bucket)
    remover.around = async (key, request) =>
      expected !== 'ok' && key === `${RUN}/` ? Promise.reject(NO_ANSWER) : request()
    expect(await outcome(removeRun(remover.store, RUN))).toBe(expected)
    for (const machine of [first, second]) await expect(machine.commit()).rejects.toThrow('was deleted from')
  })
})

it('a run key is held from its claim until its run ends or falls silent', async () => {
  const bucket = new MemoryStore()
  const [first, claim] = [await new MemoryMachine(bucket).start(), { project: 'p', key: 'k', run: RUN }]
  // It asks a copy of the bucket, because a successful claim takes the key.
  const holderAfter = async (ms: number, other: object = {}): Promise<string | undefined> => {
    const copy = new MemoryStore()
    Object.assign(copy.shared, { objects: new Map(bucket.shared.objects), now: bucket.now() + ms })
    return (await claimKey(new MemoryMachine(copy).store, { ...claim, run: idOf(1), ...other }))?.run
  }
  const holders = async () => [await holderAfter(BUCKET_SILENT_MS - 1), await holderAfter(BUCKET_SILENT_MS)]
  expect(await claimKey(first.store, claim)).toBeNull()
  expect(await holders()).toEqual([RUN, undefined])
  bucket.shared.now += 10 * BUCKET_SILENT_MS
  await first.log('a').commit()
  expect(await holders()).toEqual([RUN, undefined])
  for (const other of [{ project: 'q' }, { key: 'l' }, { run: RUN }])
    expect(await holderAfter(0, other)).toBeUndefined()
  await first.commit(false)
  expect(await holderAfter(0)).toBeUndefined()
  bucket.shared.now++
  await claimKey(first.store, claim)
  expect(await holders()).toEqual([RUN, undefined])
  await removeRun(first.store, RUN)
  expect(await holderAfter(0)).toBeUndefined()
})
