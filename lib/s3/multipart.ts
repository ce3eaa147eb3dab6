/**
 * Multipart uploads that continue after a kill. The server is asked which parts it has, so nothing is kept
 * on the local disk. This is only for keys that always get the same bytes: writers share their uploads.
 */
import { createHash } from 'node:crypto'
import { S3_JOIN_RATE_MIN, S3_JOIN_REPORT_MS, S3_PARTS_AT_ONCE } from './limits.ts'
import { hasStatus } from './core-error.ts'
import { element, elementsOf, textOf } from './core-xml.ts'
import type { Connection } from './connection.ts'
import type { ObjectStore, Part, Payload } from './object-store.ts'
import { mapParallel } from './parallel.ts'

interface Bucket extends Pick<ObjectStore, 'head'>, Pick<Connection, 'call'> {
  readonly connection: Connection
  pages(key: string, query: Record<string, string>, markers: Record<string, string>): AsyncIterable<string>
}

export const checksumOf = ({ sha256 }: Payload): string => Buffer.from(sha256, 'hex').toString('base64')

export interface OpenUpload {
  key: string
  uploadId: string
  /** In ms since the epoch, by the clock of the server. */
  begun: number
}

/** Unfinished uploads, the oldest first. Credentials that may not list them see none. */
export async function openUploads(bucket: Bucket, prefix: string): Promise<OpenUpload[]> {
  const markers = { 'key-marker': 'NextKeyMarker', 'upload-id-marker': 'NextUploadIdMarker' }
  const entries = await entriesOf(bucket.pages('', { uploads: '', prefix }, markers), 'Upload')
  return entries.map((xml) => ({
    key: textOf(xml, 'Key'), uploadId: textOf(xml, 'UploadId'), begun: Date.parse(textOf(xml, 'Initiated')),
  })).sort((a, b) => a.begun - b.begun)
}

/** The same for a prefix that is no whole key. MinIO finds nothing by such a prefix, but lists a bucket. */
export async function openUploadsBelow(bucket: Bucket, prefix: string): Promise<OpenUpload[]> {
  const found = await openUploads(bucket, prefix)
  if (found.length > 0 || bucket.connection.vendor !== 'minio') return found
  return (await openUploads(bucket, '')).filter(({ key }) => key.startsWith(prefix))
}

/** Frees the parts, unless they are gone already or these credentials may not do it. */
export async function abortUpload(bucket: Bucket, upload: Omit<OpenUpload, 'begun'>): Promise<void> {
  const { key, uploadId } = upload
  try {
    await bucket.call({ method: 'DELETE', key, query: { uploadId } })
  } catch (error) {
    if (!hasStatus(error, 403, 404)) throw error
  }
}

/**
 * Sends the parts that the server lacks. `onWait` is called regularly while the server joins them.
 * `replaces`: a damaged object is there, so its presence does not show that another writer has finished.
 */
export async function putInParts(
  bucket: Bucket, key: string, parts: readonly Part[], onWait: () => void, replaces = false,
): Promise<void> {
  const { connection } = bucket
  const withChecksums = connection.acceptsPartChecksums
  const reusable = parts.map(readOnce)
  try {
    await tryUpload(bucket, key, reusable, onWait, { replaces, withChecksums })
  } catch (error) {
    if (!withChecksums || !hasStatus(error, 501)) throw error
    // The signature of each request still covers its bytes.
    connection.acceptsPartChecksums = false
    await tryUpload(bucket, key, reusable, onWait, { replaces, withChecksums: false })
  }
}

/** Reading a part also adds it to the digest of the whole file, which must happen only once. */
function readOnce({ length, read }: Part): Part {
  let payload: Promise<Payload> | undefined
  return { length, read: () => payload ??= read() }
}

async function tryUpload(
  bucket: Bucket, key: string, parts: readonly Part[], onWait: () => void,
  { replaces, withChecksums }: { replaces: boolean; withChecksums: boolean },
): Promise<void> {
  const size = parts.reduce((sum, { length }) => sum + length, 0)
  const uploadsOfKey = async (): Promise<OpenUpload[]> =>
    (await openUploads(bucket, key)).filter((upload) => upload.key === key)
  const [resumed] = await uploadsOfKey()
  const uploadId = resumed?.uploadId ?? await begin(bucket, key, withChecksums)
  let timer: NodeJS.Timeout | undefined
  try {
    const body = await sendParts(bucket, key, uploadId, parts, withChecksums)
    timer = setInterval(onWait, S3_JOIN_REPORT_MS)
    const patienceMs = Math.ceil(size / S3_JOIN_RATE_MIN)
    await bucket.call({ method: 'POST', key, query: { uploadId }, body, patienceMs })
  } catch (error) {
    // Another writer may have completed the object, and thereby ended this upload.
    if (replaces || (await bucket.head(key))?.size !== size) {
      // The next try must not resume an upload whose parts the server will never accept.
      const isHopeless = (hasStatus(error, 400) && /^Invalid(Part|Request|Argument)$/.test(error.reason))
        || (hasStatus(error, 501) && resumed === undefined)
      if (isHopeless) await abortUpload(bucket, { key, uploadId })
      throw error
    }
  } finally {
    clearInterval(timer)
  }
  for (const upload of await uploadsOfKey()) await abortUpload(bucket, upload)
}

async function begin(bucket: Bucket, key: string, withChecksums: boolean): Promise<string> {
  const headers = { ...withChecksums && { 'x-amz-checksum-algorithm': 'SHA256' } }
  const { bytes } = await bucket.call({ method: 'POST', key, query: { uploads: '' }, headers })
  return textOf(bytes.toString(), 'UploadId')
}

/** Resolves to the body of CompleteMultipartUpload. */
async function sendParts(
  bucket: Bucket, key: string, uploadId: string, parts: readonly Part[], withChecksums: boolean,
): Promise<string> {
  const pages = bucket.pages(key, { uploadId }, { 'part-number-marker': 'NextPartNumberMarker' })
  const stored = new Map((await entriesOf(pages, 'Part')).map((xml) => [textOf(xml, 'PartNumber'), xml]))
  const listed = await mapParallel([...parts.entries()], S3_PARTS_AT_ONCE, async ([at, { read }]) => {
    const part = await read()
    const [partNumber, checksum] = [`${at + 1}`, checksumOf(part)]
    const etag = await etagIfSame(stored.get(partNumber), part) ?? (await bucket.call({
      method: 'PUT', key, query: { partNumber, uploadId }, upload: part, sha256: part.sha256,
      headers: withChecksums ? { 'x-amz-checksum-sha256': checksum } : {},
    })).headers['etag'] ?? ''
    return `<Part>${element('PartNumber', partNumber)}${element('ETag', etag)}`
      + `${withChecksums ? element('ChecksumSHA256', checksum) : ''}</Part>`
  })
  return '<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">'
    + `${listed.join('')}</CompleteMultipartUpload>`
}

async function etagIfSame(xml: string | undefined, part: Payload): Promise<string | null> {
  if (xml === undefined) return null
  const [etag, checksum] = [textOf(xml, 'ETag'), textOf(xml, 'ChecksumSHA256')]
  if (checksum !== '') return checksum === checksumOf(part) ? etag : null
  // Servers that list no checksums have the MD5 of a part as its ETag.
  const hash = createHash('md5')
  for await (const chunk of part.chunks()) hash.update(chunk)
  return etag.includes(hash.digest('hex')) ? etag : null
}

async function entriesOf(pages: AsyncIterable<string>, name: string): Promise<string[]> {
  const entries: string[] = []
  try {
    for await (const page of pages) entries.push(...elementsOf(page, name))
  } catch (error) {
    if (!hasStatus(error, 403)) throw error
  }
  return entries
}
