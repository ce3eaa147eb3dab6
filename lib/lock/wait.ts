import { monotonicMs, sleep } from '../base/clock.ts'
import { tryLock, type LockDb } from '../ledger/lockdb.ts'
import { LOCK_POLL_MS } from './limits.ts'

/** Null if another process still holds the lock after `ms`. @throws RankzeroError LEDGER. */
export async function waitForLock(path: string, ms: number): Promise<LockDb | null> {
  const until = monotonicMs() + ms
  for (;;) {
    const lock = tryLock(path)
    if (lock !== null || monotonicMs() >= until) return lock
    await sleep(LOCK_POLL_MS)
  }
}
