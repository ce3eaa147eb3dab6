/** Reads a file of an artifact version piece by piece, from the local store or else from the bucket. */
import { createHash } from 'node:crypto'
import { contentOf, isThere, type Content } from '../../artifact/index.ts'
import { ARTIFACTS_FOLDER, isBucketDir } from '../../base/bucket-dir.ts'
import { DOWNLOAD_PIECE_BYTES } from '../limits.ts'

/** Null if the store lacks the file. The last piece is given only if all of it matches its digest. */
export function piecesOf(parent: string, content: Content): AsyncGenerator<Uint8Array> | null {
  if (isThere(parent, content)) return contentOf(parent, content)
  return isBucketDir(parent) ? fromBucket(parent, content) : null
}

/** Nothing is cached: a checkpoint can be larger than this machine's disk. */
async function* fromBucket(parent: string, { sha256, size }: Content): AsyncGenerator<Uint8Array> {
  const [{ RunStore }, { blobKey }] = await Promise.all([
    import('../../bucket/store.ts'),
    import('../../bucket/contents.ts'),
  ])
  const [store, hash] = [new RunStore(parent), createHash('sha256')]
  try {
    for (let offset = 0; offset < size; offset += DOWNLOAD_PIECE_BYTES) {
      const length = Math.min(DOWNLOAD_PIECE_BYTES, size - offset)
      const piece = await store.getRange(blobKey(ARTIFACTS_FOLDER, sha256), offset, length)
      if (piece !== null) hash.update(piece)
      if (piece === null || (offset + length === size && hash.digest('hex') !== sha256))
        throw new Error(`the file is missing or damaged in ${store.url}`)
      yield piece
    }
  } finally {
    store.close()
  }
}
