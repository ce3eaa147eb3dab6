/** Stores the files that other nodes send in FILE frames. */
import { createHash, type Hash } from 'node:crypto'
import { appendFile, chmod, rename, rm } from 'node:fs/promises'
import { contentPath, isThere, makeStore } from '../artifact/index.ts'
import { ASSET_BYTES_MAX } from '../artifact/limits.ts'
import { modesOf } from '../artifact/sharing.ts'
import { messageOf } from '../base/errors.ts'
import { temporaryPath } from '../base/temporary.ts'
import type { Bodies } from '../wire/index.ts'

type Piece = Bodies['FILE']

export class FileReceiver {
  readonly #parent: string
  readonly #drafts = new Map<string, { path: string; hash: Hash; offset: number }>()
  /** Several nodes may send the same file. */
  #turn: Promise<unknown> = Promise.resolve()

  constructor(parent: string) {
    this.#parent = parent
  }

  /** Resolves to the answer, and never rejects. */
  take(piece: Piece): Promise<Piece> {
    const { sha256, size } = piece
    const answer = async (): Promise<Piece> => {
      try {
        const isStored = isThere(this.#parent, piece) || (await this.#append(piece))
        return { sha256, size, offset: this.#drafts.get(sha256)?.offset ?? 0, isStored }
      } catch (error) {
        await this.#discard(sha256)
        return { sha256, size, offset: 0, error: `the head node cannot store it: ${messageOf(error)}` }
      }
    }
    const answered = this.#turn.then(answer)
    this.#turn = answered
    return answered
  }

  close(): void {
    for (const digest of this.#drafts.keys()) void this.#discard(digest)
  }

  /** Whether the file is complete. */
  async #append({ sha256, size, offset, data }: Piece): Promise<boolean> {
    if (size > ASSET_BYTES_MAX) throw new Error(`it exceeds ${ASSET_BYTES_MAX} bytes`)
    if (data === undefined || offset !== (this.#drafts.get(sha256)?.offset ?? 0)) return false
    const store = makeStore(this.#parent)
    const draft = this.#drafts.get(sha256) ?? {
      path: temporaryPath(`${store}/`),
      hash: createHash('sha256'),
      offset,
    }
    this.#drafts.set(sha256, draft)
    draft.hash.update(data)
    draft.offset += data.length
    await appendFile(draft.path, data, { mode: 0o600, flush: draft.offset >= size })
    if (draft.offset < size) return false
    if (draft.hash.digest('hex') !== sha256) throw new Error('its content does not match its digest')
    await chmod(draft.path, modesOf(store).content)
    await rename(draft.path, contentPath(this.#parent, { sha256, size }))
    return this.#drafts.delete(sha256)
  }

  async #discard(digest: string): Promise<void> {
    const path = this.#drafts.get(digest)?.path
    this.#drafts.delete(digest)
    if (path !== undefined) await rm(path, { force: true }).catch(() => {})
  }
}
