/** What counts as progress while the bytes of an upload are in the buffers of a socket or proxy. */
import { afterEach, expect, it, vi } from 'vitest'
import { keep } from '../../lib/artifact/index.ts'
import { RemoteStore } from '../../lib/artifact/remote/store.ts'
import { Uploader } from '../../lib/artifact/remote/uploader.ts'
import { UPLOAD_STALL_MS } from '../../lib/base/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { MemoryStore } from './memory-store.ts'

afterEach(() => void vi.useRealTimers())

/** Each call uploads the same file to a server that takes it at once and never answers. */
function unanswered(size: number): () => Promise<number> {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  const [bucket, parent] = [new MemoryStore(), scratch('disk')]
  const { sha256 } = keep(parent, Buffer.alloc(size))
  const uploader = new Uploader(new RemoteStore(bucket, ''), parent)
  let [now, movedAt] = [0, 0]
  uploader.onAdvance = () => void (movedAt = now)
  bucket.write = async (...args) => {
    await new MemoryStore().write(...args)
    for (; now - movedAt < UPLOAD_STALL_MS && now < 600_000; now += 1000) vi.advanceTimersByTime(1000)
    throw new Error('stalled')
  }
  return async function secondsUntilStall() {
    now = movedAt = 0
    await expect(uploader.send(new Map([[sha256, size]]))).rejects.toThrow('stalled')
    expect(vi.getTimerCount()).toBe(0)
    return now / 1000
  }
}

it.each([
  [1000, 10, 11],
  [4e6, 60, 80],
  [12e6, 100, 120],
])('%i buffered bytes stall after %i to %i s, and their retry gains no time', async (size, least, most) => {
  const secondsUntilStall = unanswered(size)
  const seconds = await secondsUntilStall()
  expect(seconds).toBeGreaterThanOrEqual(least)
  expect(seconds).toBeLessThanOrEqual(most)
  expect(await secondsUntilStall()).toBe(10)
})
