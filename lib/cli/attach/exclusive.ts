/** Decisions that one of many processes makes, on any node that shares the directory. */
import { randomBytes } from 'node:crypto'
import { linkSync, rmSync, writeFileSync } from 'node:fs'
import { sleep } from '../../base/clock.ts'
import { errnoOf } from '../../base/errors.ts'
import { tryLock } from '../../ledger/lockdb.ts'
import { ATTACH_POLL_MS } from '../limits.ts'

/** Returns `known()` as soon as that is not null; otherwise calls `decide` while holding the lock. */
export async function exclusively<T>(
  lockPath: string,
  known: () => T | null,
  decide: () => Promise<T>,
): Promise<T> {
  for (; ; await sleep(ATTACH_POLL_MS)) {
    const early = known()
    if (early !== null) return early
    const lock = tryLock(lockPath)
    if (lock === null) continue
    try {
      return known() ?? (await decide())
    } finally {
      lock.release()
    }
  }
}

/** False if the file exists. Readers never see it without its content, except where links are unsupported. */
export function createOnce(path: string, content: string): boolean {
  const draft = `${path}.${randomBytes(6).toString('hex')}.tmp`
  writeFileSync(draft, content)
  try {
    try {
      linkSync(draft, path)
    } catch {
      writeFileSync(path, content, { flag: 'wx' })
    }
    return true
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return false
    throw error
  } finally {
    rmSync(draft, { force: true })
  }
}
