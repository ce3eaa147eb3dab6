/** Stores the files that other nodes send in FILE frames. */
import { createHash, type Hash } from 'node:crypto'
import { constants, rmSync, writeFileSync } from 'node:fs'
import { appendFile, rename } from 'node:fs/promises'
import { Mutex } from 'async-mutex'
import { contentPath, isThere, makeStore, storeOf } from '../../artifact/index.ts'
import { ASSET_BYTES_MAX } from '../../artifact/limits.ts'
import { modesOf, setContentMode } from '../../artifact/store/sharing.ts'
import { messageOf } from '../../base/errors.ts'
import { removeAbandoned, temporaryPath } from '../../base/temporary.ts'
import type { Bodies } from '../../wire/index.ts'

type Piece = Bodies['FILE']

export class FileReceiver {
  readonly #parent: string
  readonly #drafts = new Map<string, { path: string; hash: Hash; offset: number }>()
  /** Several nodes may send the same file. */
  readonly #turn = new Mutex()
  #isClosed = false

  constructor(parent: string) {
    this.#parent = parent
  }

  /** Resolves to the answer, and never rejects. */
  take(piece: Piece): Promise<Piece> {
    const { sha256, size } = piece
    return this.#turn.runExclusive(async () => {
      try {
        const isStored = isThere(this.#parent, piece) || (await this.#append(piece))
        return { sha256, size, offset: this.#drafts.get(sha256)?.offset ?? 0, isStored }
      } catch (error) {
        this.#discard(sha256)
        return { sha256, size, offset: 0, error: `the head node cannot store it: ${messageOf(error)}` }
      }
    })
  }

  /** Removes the partial copies of killed aggregators. */
  sweep(): void {
    try {
      removeAbandoned(`${storeOf(this.#parent)}/`)
    } catch {
      // Nothing has been stored yet.
    }
  }

  /** Synchronous, because the process exits next. */
  close(): void {
    this.#isClosed = true
    for (const digest of this.#drafts.keys()) this.#discard(digest)
  }

  /** Whether the file is complete. */
  async #append({ sha256, size, offset, data }: Piece): Promise<boolean> {
    if (size > ASSET_BYTES_MAX) throw new Error(`it exceeds ${ASSET_BYTES_MAX} bytes`)
    if (data === undefined || offset !== (this.#drafts.get(sha256)?.offset ?? 0)) return false
    if (this.#isClosed) return false
    const store = makeStore(this.#parent)
    const draft = this.#drafts.get(sha256) ?? {
      path: temporaryPath(`${store}/`),
      hash: createHash('sha256'),
      offset,
    }
    if (offset === 0) writeFileSync(draft.path, '', { mode: modesOf(store).content | 0o200 })
    this.#drafts.set(sha256, draft)
    draft.hash.update(data)
    draft.offset += data.length
    // Without O_CREAT, a write in flight cannot bring back a discarded copy.
    const flag = constants.O_WRONLY | constants.O_APPEND
    await appendFile(draft.path, data, { flag, flush: draft.offset >= size })
    if (draft.offset < size) return false
    if (draft.hash.digest('hex') !== sha256) throw new Error('its content does not match its digest')
    setContentMode(draft.path, contentPath(this.#parent, { sha256, size }))
    await rename(draft.path, contentPath(this.#parent, { sha256, size }))
    return this.#drafts.delete(sha256)
  }

  #discard(digest: string): void {
    const path = this.#drafts.get(digest)?.path
    this.#drafts.delete(digest)
    try {
      if (path !== undefined) rmSync(path, { force: true })
    } catch {
      // A later sweep removes it.
    }
  }
}
