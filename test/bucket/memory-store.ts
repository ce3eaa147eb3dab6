/** An object store in memory. Views of it share the objects, and each has its own way to disturb requests. */
import { createHash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import type { Payload, S3Object, Written } from '../../lib/s3/index.ts'
import type { ObjectStore, Part } from '../../lib/s3/object-store.ts'

export type Around = <T>(key: string, request: () => T) => Promise<T>

export class MemoryStore implements ObjectStore {
  readonly url = 'memory://bucket'
  readonly shared: { objects: Map<string, S3Object & { bytes: Buffer }>; now: number }
  readonly #around: Around

  constructor(of?: MemoryStore, around: Around = async (_, request) => request()) {
    this.shared = of?.shared ?? { objects: new Map(), now: Date.now() }
    this.#around = around
  }

  now = () => this.shared.now
  head = (key: string) => this.#around(key, () => this.shared.objects.get(key) ?? null)
  get = this.head
  delete = (key: string) => this.#around(key, () => void this.shared.objects.delete(key))
  withSignal = () => this
  close(): void {}

  async getRange(key: string, offset: number, bytes: number) {
    const found = (await this.get(key))?.bytes.subarray(offset, offset + bytes)
    return found?.length === bytes ? found : null
  }

  async stream(key: string, take: (piece: Buffer) => void) {
    const found = await this.get(key)
    if (found !== null) take(found.bytes)
    return found !== null
  }

  async *list(prefix: string, after = '') {
    const all = await this.#around(prefix, () => [...this.shared.objects.values()])
    yield* all
      .filter(({ key }) => key.startsWith(prefix) && key > after)
      .sort((a, b) => (a.key < b.key ? -1 : 1))
  }

  async write(key: string, data: string | Uint8Array | Payload, replaces?: string | null) {
    const bytes =
      typeof data === 'object' && 'chunks' in data ? await buffer(data.chunks()) : Buffer.from(data)
    const [{ objects }, etag] = [this.shared, createHash('md5').update(bytes).digest('hex')]
    return this.#around(key, (): Written => {
      if (replaces !== undefined && replaces !== (objects.get(key)?.etag ?? null)) return { is: 'refused' }
      objects.set(key, { key, bytes, etag, size: bytes.length, modified: this.now() })
      return { is: 'written', etag }
    })
  }

  async writeParts(key: string, parts: readonly Part[]) {
    await this.write(
      key,
      Buffer.concat(await Promise.all(parts.map(async (part) => buffer((await part.read()).chunks())))),
    )
  }
}
