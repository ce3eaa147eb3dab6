/** Addresses of S3 objects: `s3://bucket/key`, and the URL that belongs to it. Pure. */
import { RankzeroError } from '../base/errors.ts'

export interface S3Address {
  bucket: string
  /** The key of an object, or a prefix, exactly as it was written. It may be empty. */
  key: string
}

export interface Endpoint {
  region: string
  /** The server that the user has named, without a slash at its end. Null means AWS. */
  url: string | null
  /** Whether the bucket is a part of the host name. Null leaves the choice to us. */
  isVirtual: boolean | null
}

/** As in the AWS CLI, `%`, `?` and `#` are ordinary characters of a key. @throws RankzeroError USAGE. */
export function parseS3Uri(uri: string): S3Address {
  const [, bucket, key = ''] = /^s3:\/\/([a-z0-9][\w.-]{0,254})(?:\/(.*))?$/is.exec(uri) ?? []
  if (bucket !== undefined) return { bucket, key }
  const shown = JSON.stringify(uri.replace(/\/\/.*@/s, '//(credentials)@'))
  throw new RankzeroError('USAGE', `${shown} is not an S3 address`, 'write it as s3://BUCKET/PREFIX')
}

export const noBucketError = (): RankzeroError =>
  new RankzeroError('CONFIG', 'no S3 bucket is configured', 'set RANKZERO_S3_URL=s3://BUCKET/PREFIX')

/** A region becomes a part of a host name and of a header. */
export const isRegion = (text: string): boolean => /^[\w-]{1,64}$/.test(text)

/** The URL of the bucket, without a slash at its end. */
export function bucketUrl(bucket: string, { region, url, isVirtual }: Endpoint): string {
  const server = url ?? `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
  // The wildcard certificate of a server does not cover a bucket with a dot in its name.
  const isInHost = (isVirtual ?? url === null) && /^[a-z0-9-]+$/.test(bucket)
  return isInHost ? server.replace('://', `://${bucket}.`) : `${server}/${bucket}`
}

/** Percent-encoding by RFC 3986, as Signature Version 4 requires it. */
const encoded = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)

/** What follows the URL of the bucket. @throws RankzeroError USAGE if the URL would name another key. */
export function requestPath(key: string, query: Readonly<Record<string, string>> = {}): string {
  const segments = key.split('/')
  if (segments.some((segment) => segment === '.' || segment === '..')) {
    throw new RankzeroError('USAGE', `the S3 key ${JSON.stringify(key)} contains a "." or ".." component`,
      'remove that component from the key')
  }
  const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`).join('&')
  return `${key === '' ? '' : '/'}${segments.map(encoded).join('/')}${search === '' ? '' : '?'}${search}`
}
