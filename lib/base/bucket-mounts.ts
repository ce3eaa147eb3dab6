/** Buckets that are mounted as file systems upload a file when it is closed, and a ledger stays open. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { RankzeroError } from './errors.ts'
import { procFile } from './platform.ts'

/** By type, or by source where the type is only `fuse`. `_base/bucket_dir.py` has the same list. */
const DRIVERS = /^(?:fuse\.)?(rclone|s3fs|gcsfuse|mountpoint-s3|goofys|geesefs|blobfuse2?)$/

function mounts(): { point: string; driver: string | null }[] {
  const table = procFile('self/mounts')
  return table.split('\n').map((line) => {
    const [source = '', escaped = '', type = ''] = line.split(' ')
    const point = escaped.replaceAll(/\\(\d{3})/g, (_, code: string) =>
      String.fromCodePoint(parseInt(code, 8)),
    )
    return { point, driver: DRIVERS.exec(type === 'fuse' ? source : type)?.[1] ?? null }
  })
}

/** The program that has mounted the bucket in which `path` is, or null. The path need not exist. */
export function bucketMountOf(path: string): string | null {
  const all = mounts()
  if (all.every(({ driver }) => driver === null)) return null
  const driverAt = (place: string): string | null =>
    all
      .filter(({ point }) => point === '/' || `${place}/`.startsWith(`${point}/`))
      .sort((a, b) => a.point.length - b.point.length)
      .at(-1)?.driver ?? null
  // By name first, since a mount whose server is away does not answer.
  const named = driverAt(path)
  if (named !== null) return named
  let existing = path
  while (!existsSync(existing)) existing = dirname(existing)
  return driverAt(realpathSync(existing))
}

export const mountProblem = (dir: string, driver: string): string =>
  `${dir} is on a bucket mount (${driver}), which cannot store a run safely`

export const MOUNT_REMEDY = 'write to the bucket directly: set --dir or RANKZERO_DIR to s3://BUCKET/PREFIX'

/** @throws RankzeroError NOT_WRITABLE. */
export function refuseBucketMount(dir: string): void {
  const driver = bucketMountOf(dir)
  if (driver !== null) throw new RankzeroError('NOT_WRITABLE', mountProblem(dir, driver), MOUNT_REMEDY)
}
