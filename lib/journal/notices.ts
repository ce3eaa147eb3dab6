/**
 * Lines about findings, on their way from the aggregator to the job's stderr. Python reads them too.
 *
 * Each is a file in shared memory, so that no process has to poll a disk that may hang. Whoever removes the
 * file prints it: once per job, however many ranks look.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, unlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readOwn, whyNotOurs } from '../base/files.ts'
import { JSON_FILE_BYTES_MAX } from '../base/limits.ts'

export interface Notice {
  /** Of the finding. */
  id: string
  /** Without control characters. */
  line: string
}

export const noticesPath = (shm: string, meeting: string): string => join(shm, `${meeting}.notices`)

/**
 * @param order Notices are printed in ascending order.
 * @throws Error if shared memory is full, or belongs to another user.
 */
export function postNotice(directory: string, order: number, notice: Notice): void {
  mkdirSync(dirname(directory), { recursive: true, mode: 0o700 })
  const why = whyNotOurs(dirname(directory))
  if (why !== null) throw new Error(why)
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const path = join(directory, String(order).padStart(16, '0'))
  writeFileSync(`${path}.tmp`, JSON.stringify(notice), { mode: 0o600 })
  renameSync(`${path}.tmp`, `${path}.json`)
}

/** Removes and returns the notices that no other process has taken. */
export function takeNotices(directory: string): Notice[] {
  return namesIn(directory).flatMap((name) => {
    const path = join(directory, name)
    try {
      const notice = JSON.parse(readOwn(path, JSON_FILE_BYTES_MAX).toString()) as Notice
      unlinkSync(path)
      return [notice]
    } catch {
      return [] // Another process was faster.
    }
  })
}

/** Removes the directory, and returns what was left in it. */
export function closeNotices(directory: string): Notice[] {
  const left = takeNotices(directory)
  rmSync(directory, { recursive: true, force: true })
  return left
}

function namesIn(directory: string): string[] {
  try {
    // It hardly ever exists, and an exception costs far more than a look.
    if (!existsSync(directory)) return []
    return readdirSync(directory)
      .filter((name) => name.endsWith('.json'))
      .sort()
  } catch {
    return []
  }
}
