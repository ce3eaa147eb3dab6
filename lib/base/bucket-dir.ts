/**
 * The local directory that stands for `s3://bucket/prefix`. Its name is that URL, percent-encoded, so every
 * process knows the bucket from the path alone. `_base/bucket_dir.py` does the same.
 */
import { accessSync, constants, existsSync, mkdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { whyNotOurs } from './files.ts'
import { homeDirectory } from './home.ts'
import { FILE_NAME_BYTES_MAX } from './limits.ts'

const ENCODED = 's3%3A%2F%2F'
const IN_TEXT =
  /(?<![^\s=])\/\S*\/((?:s3%3A%2F|(?<=buckets\/))%2F[\w.%-]*\w)(\/\d{8}-[\w.-]*\w)?(?=[.,;:)]?(?:\s|$))/g

export const isBucketUrl = (text: string): boolean => /^s3:\/\//i.test(text)

/** @throws Error with the reason if the URL cannot be used. */
export function localDirOf(url: string): string {
  const parts = url
    .slice('s3://'.length)
    .split('/')
    .filter((part) => part !== '')
  if (!/^[a-z0-9][\w.-]*$/i.test(parts[0] ?? '') || parts.some((part) => /^\.\.?$/.test(part))) {
    throw new Error('it must be written as s3://BUCKET/PREFIX')
  }
  const name = encodeURIComponent(`s3://${parts.join('/')}`)
  if (name.length > FILE_NAME_BYTES_MAX) throw new Error('the prefix is too long')
  return join(localRoot(), name)
}

/** A downloaded prefix has the layout of a bucket, so it is read like one. */
export const dirToRead = (dir: string): string =>
  existsSync(join(dir, '.heads')) ? join(localRoot(), encodeURIComponent(dir)) : dir

function localRoot(): string {
  const home = homeDirectory()
  try {
    accessSync(home ?? '', constants.W_OK)
    return join(home ?? '', '.rankzero', 'buckets')
  } catch {
    const root = `/tmp/rankzero-buckets-${process.getuid?.() ?? 0}`
    mkdirSync(root, { recursive: true, mode: 0o700 })
    const why = whyNotOurs(root)
    if (why !== null) throw new Error(why)
    return root
  }
}

/** Whether a directory of runs stands for a bucket. */
export const isBucketDir = (parent: string): boolean =>
  basename(parent).startsWith(ENCODED) || /rankzero[/-]buckets[-\d]*\/%2F[^/]+$/.test(parent)

/** Whether a run directory is in such a directory. */
export const isBucketRun = (dir: string): boolean => isBucketDir(dirname(dir))

export const bucketUrlOf = (parent: string): string => decodeURIComponent(basename(parent))

/** For messages: names such a directory, or a run in it, by its URL. The path of a file stays as it is. */
export function withBucketUrls(text: string): string {
  if (!text.includes('%2F')) return text
  return text.replaceAll(IN_TEXT, (_, name: string, run?: string) => decodeURIComponent(name) + (run ?? ''))
}

/** The content stores below the prefix of the runs. */
export const [MEDIA_FOLDER, ARTIFACTS_FOLDER] = ['.media', '.artifacts']

/** Undefined unless the directory stands for a bucket. */
export const artifactsUrlOf = (parent: string): string | undefined =>
  isBucketDir(parent) ? `${bucketUrlOf(parent)}/${ARTIFACTS_FOLDER}` : undefined

/** Names the server of the bucket. It is touched whenever all runs have been refreshed. */
export const serverPath = (parent: string): string => join(parent, '.server')

/** Of the run directory of a job that logs to a run without holding it (bucket/guest.ts). */
export const guestPrefix = (run: string): string => `.guest-${run}-`

export const isGuestDir = (dir: string): boolean => isBucketRun(dir) && basename(dir).startsWith('.guest-')
