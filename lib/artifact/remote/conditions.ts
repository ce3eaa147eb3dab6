/** Tests the conditional writes of a server on `oci-layout`, whose content never changes. */
import { RankzeroError } from '../../base/errors.ts'
import { hasStatus } from '../../s3/core-error.ts'
import type { Bucket } from '../../s3/index.ts'
import { LAYOUT } from '../oci/core-manifest.ts'

interface Store {
  bucket: Bucket
  prefix: string
  uri: string
}

const WRONG_ETAG = '0'.repeat(32)

const keyOf = ({ prefix }: Store): string => `${prefix}oci-layout`

/** Creates `oci-layout`. @throws RankzeroError STORAGE if the server ignores or rejects conditions. */
export async function checkConditions(store: Store): Promise<void> {
  const write = (etag: string | null): Promise<boolean> => store.bucket.put(keyOf(store), LAYOUT, etag)
  try {
    const createsTwice = (await write(null)) && (await write(null))
    if (!createsTwice && !(await write(WRONG_ETAG))) return
  } catch (error) {
    const isOfGoogle = hasStatus(error, 400) && store.bucket.connection.vendor === 'google'
    if (!isOfGoogle && !hasStatus(error, 501)) throw error
    throw unsupported(store, `rejects conditional writes (${error.message})`)
  }
  throw unsupported(store, 'ignores If-Match or If-None-Match')
}

/**
 * Finds out whether the server wants an ETag with or without quotes, and sets the connection to that.
 * @throws RankzeroError STORAGE if neither form works.
 */
export async function learnEtagForm(store: Store): Promise<void> {
  const [{ bucket }, key] = [store, keyOf(store)]
  const etag = (await bucket.head(key))?.etag
  if (etag === undefined) return checkConditions(store)
  const isQuoted = !bucket.connection.quotesEtags
  if (await bucket.put(key, LAYOUT, etag, !isQuoted)) return
  // A server may also take the other form for no condition at all.
  const isIgnored = await bucket.put(key, LAYOUT, WRONG_ETAG, isQuoted)
  if (!isIgnored && (await bucket.put(key, LAYOUT, etag, isQuoted))) {
    bucket.connection.quotesEtags = isQuoted
    return
  }
  // With KMS encryption, the same test by another writer changes the ETag.
  if (!isIgnored && (await bucket.head(key))?.etag !== etag) return
  throw unsupported(store, 'does not compare If-Match with the ETag correctly, with or without quotes')
}

function unsupported({ bucket, uri }: Store, what: string): RankzeroError {
  const options = { detail: { isUnsupported: true } }
  if (bucket.connection.vendor === 'google') {
    return new RankzeroError(
      'STORAGE',
      `${uri} is on Google Cloud Storage, whose conditional writes use generation numbers instead of ` +
        'ETags, so rankzero cannot upload to it safely',
      'use a server that supports If-Match on PUT, such as Amazon S3, MinIO or Ceph',
      options,
    )
  }
  return new RankzeroError(
    'STORAGE',
    `the server of ${uri} ${what}, so two writers could lose versions`,
    'update the server, or use one that supports conditional writes',
    options,
  )
}
