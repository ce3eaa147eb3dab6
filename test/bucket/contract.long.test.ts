/** The rules of `ObjectStore`, for MinIO and for the store that the simulator uses. */
import { randomBytes } from 'node:crypto'
import { describe, expect, it, type TestContext } from 'vitest'
import { sha256Of } from '../../lib/s3/connection.ts'
import type { ObjectStore } from '../../lib/s3/object-store.ts'
import { range, useServer } from './kit.ts'
import { MemoryStore } from './memory-store.ts'

const siteOf = useServer()

describe.each(['S3', 'memory'])('%s', (kind) => {
  const open = (context: TestContext): [ObjectStore, string] => {
    const { bucket, prefix } = siteOf(context)
    return [kind === 'S3' ? bucket : new MemoryStore(), prefix]
  }

  it('reads what was written, and nothing after a deletion', async (context) => {
    const [store, key] = open(context)
    const read = async () => [
      (await store.head(key))?.size,
      (await store.get(key, 99))?.bytes.toString(),
      (await store.getRange(key, 1, 2))?.toString(),
      await store.stream(key, () => {}),
    ]
    await store.write(key, 'abcd')
    expect(await read()).toEqual([4, 'abcd', 'bc', true])
    expect([await store.getRange(key, 3, 2), await store.getRange(key, 9, 1)]).toEqual([null, null])
    for (let pass = 0; pass < 2; pass++) await store.delete(key)
    expect(await read()).toEqual([undefined, undefined, undefined, false])
  })

  it('lets one of several conditional writes win', async (context) => {
    const [store, key] = open(context)
    for (const round of range(2)) {
      const etag = (await store.head(key))?.etag ?? null
      const results = await Promise.all(range(4).map((n) => store.write(key, `${round} ${n}`, etag)))
      const now = await store.get(key, 99)
      expect(results.filter(({ is }) => is === 'written')).toEqual([{ is: 'written', etag: now!.etag }])
      expect(String(now!.bytes)).toBe(`${round} ${results.findIndex(({ is }) => is === 'written')}`)
    }
  })

  it('lists in order, across pages', async (context) => {
    const [store, prefix] = open(context)
    for (const name of ['/d', '/b', '/c/é', '/a', 'x']) await store.write(prefix + name, '')
    const keys = []
    for await (const { key } of store.list(`${prefix}/`, `${prefix}/a`, 2))
      keys.push(key.slice(prefix.length))
    expect(keys).toEqual(['/b', '/c/é', '/d'])
  })

  it('joins parts', async (context) => {
    const [[store, key], pieces] = [open(context), [randomBytes(5 * 2 ** 20), randomBytes(9)]]
    const parts = pieces.map((bytes) => ({
      length: bytes.length,
      sha256: sha256Of(bytes),
      async *chunks() {
        yield bytes
      },
    }))
    await store.writeParts(
      key,
      parts.map((part) => ({ ...part, read: async () => part })),
      () => {},
    )
    expect((await store.get(key, 1e7))!.bytes.equals(Buffer.concat(pieces))).toBe(true)
  })
})
