/** Uploads the files of a node other than the head node. It runs in a subprocess of the agent. */
import { isThere } from '../artifact/index.ts'
import { blobOf } from '../artifact/oci/manifests.ts'
import { hexOf } from '../artifact/remote/core-index.ts'
import { completeVersion } from '../artifact/remote/push.ts'
import { contentsOf } from '../artifact/remote/read.ts'
import { Uploader } from '../artifact/remote/uploader.ts'
import type { UploadOrder } from '../artifact/storer.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../base/bucket-dir.ts'
import type { PartFile } from '../record/artifact.ts'
import { trimCache } from './cache.ts'
import { fetchRegistry } from './registry.ts'
import { RunStore } from './store.ts'

export class NodeUploads {
  readonly #store: RunStore
  readonly #media: Uploader
  readonly #versions: Uploader

  constructor(parent: string, onAdvance: () => void) {
    this.#store = new RunStore(parent)
    this.#media = new Uploader(this.#store.below(MEDIA_FOLDER), parent)
    this.#versions = new Uploader(this.#store.below(ARTIFACTS_FOLDER), parent)
    this.#media.onAdvance = this.#versions.onAdvance = onAdvance
  }

  async send({ files }: UploadOrder): Promise<void> {
    const [store, lists] = [this.#store, files.filter(({ isList }) => isList)]
    const listed = lists.flatMap(
      ({ sha256 }) => JSON.parse(String(blobOf(store.parent, sha256))) as PartFile[],
    )
    await this.#media.send(blobsOf(files.filter(({ isList }) => !isList)))
    await this.#versions.send(blobsOf(listed))
    if (lists.length > 0) {
      const isOurs = (one: { name: string }): boolean => lists.some(({ name }) => name === one.name)
      // The cache evicts only the files of versions that it knows.
      const { pending = [] } = await fetchRegistry(store, ({ entries }) => entries.filter(isOurs))
      for (const one of pending.filter(isOurs).reverse()) {
        if (one.isIncomplete === true || one.lost === 'abandoned') continue
        // Completing another version would upload it out of turn.
        const blobs = await contentsOf(this.#versions.store, [hexOf(one.manifest)])
        if (await this.#hasSentOwn(blobs, blobsOf(listed)))
          await completeVersion(this.#versions, hexOf(one.manifest))
      }
    }
    await trimCache(store).catch(() => {})
  }

  /** Whether the bucket has those of the blobs that this machine has. */
  async #hasSentOwn(blobs: ReadonlyMap<string, number>, sent: ReadonlyMap<string, number>): Promise<boolean> {
    const { store, parent } = this.#versions
    for (const [sha256, size] of blobs) {
      if (sent.has(sha256) || !isThere(parent, { sha256, size })) continue
      if ((await store.bucket.head(store.blobKey(sha256))) === null) return false
    }
    return true
  }
}

const blobsOf = (files: readonly Omit<PartFile, 'path'>[]): Map<string, number> =>
  new Map(
    files.flatMap(({ uri, sha256, size }) =>
      uri === undefined && sha256 !== null ? [[sha256, size ?? 0]] : [],
    ),
  )
