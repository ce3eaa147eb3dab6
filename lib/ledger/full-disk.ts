/** Recognizes a full disk or an exceeded quota, also where the error does not name it. */
import { rmSync, statfsSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { errnoOf, messageOf } from '../base/errors.ts'
import { DISK_ROOM_BYTES } from './limits.ts'
import { temporaryPath } from '../base/temporary.ts'

export type FullDisk = 'ENOSPC' | 'EDQUOT'

/** The errno in a message of the system or of rankzero. */
export const fullDiskIn = (text: string | null): FullDisk | null =>
  /\b(ENOSPC|EDQUOT)\b/.exec(text ?? '')?.[1] as FullDisk | undefined ?? null

/** The errno of an error, or of its cause, if it means that there is no space. */
export function fullDiskOf(error: unknown): FullDisk | null {
  if (!(error instanceof Error)) return null
  // Node has no name for EDQUOT, only its number.
  const { errno } = error as NodeJS.ErrnoException
  if (errno !== undefined && -errno === constants.errno.EDQUOT) return 'EDQUOT'
  return fullDiskIn(`${errnoOf(error)} ${messageOf(error)}`) ?? fullDiskOf(error.cause)
}

/** Whether the file system reports no free space. It does not report quotas. */
export function isFull(dir: string): boolean {
  try {
    const { bavail, bsize, blocks } = statfsSync(dir)
    return blocks > 0 && bavail * bsize < DISK_ROOM_BYTES
  } catch {
    return false
  }
}

/** Why a write in `dir` has failed; null if there is space. Only a trial write reveals a quota. */
export function probeFullDisk(dir: string): FullDisk | null {
  if (isFull(dir)) return 'ENOSPC'
  const path = temporaryPath(`${dir}/`)
  try {
    try {
      writeFileSync(path, Buffer.alloc(DISK_ROOM_BYTES), { flag: 'wx', mode: 0o600, flush: true })
    } finally {
      rmSync(path, { force: true })
    }
    return null
  } catch (error) {
    return fullDiskOf(error)
  }
}

/** What users read, on stderr and in `status` and `audit`. */
export const fullDiskText = (errno: FullDisk, dir: string): string =>
  `cannot write to ${dir}: ${errno === 'ENOSPC' ? 'the disk is full' : 'the disk quota is full'} (${errno})`
