/** `sync` builds the derived files of an old run, and repairs those that are damaged or incomplete. */
import { existsSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { readStatus } from '../../ledger/run-directory.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { count, progress, say } from '../../base/terminal.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import { indexLedger, isIndexed } from '../../indexer/index.ts'
import { writeRunTable } from '../../indexer/run-table.ts'
import { REPLAY_LOG_AFTER_MS, REPLAY_LOG_INTERVAL_MS } from '../../launch/limits.ts'
import { isBucketView } from '../../ledger/bucket-head.ts'
import { isHeld, type Ledger } from '../../ledger/index.ts'
import { elect, type Election } from '../../lock/index.ts'
import { fencePath } from '../../lock/meeting.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { SYNC_AGAIN_MS, SYNC_AGGREGATOR_EXIT_MS } from '../limits.ts'
import { whyIncomplete } from '../../query/copy.ts'
import { openAsItIs } from '../../query/index.ts'

const BAR_COLUMNS = 20

/** Whether guests have data for a run in a bucket. An outage is reported by the sync that follows. */
export async function hasInbox(dir: string): Promise<boolean> {
  if (!isBucketRun(dir)) return false
  const { sendLeftovers, withStore } = await import('../../bucket/index.ts')
  return withStore(dirname(dir), (store) => sendLeftovers(store, basename(dir))).catch(() => true)
}

/** Uploads what this machine has of a run's lost versions. Whether that has completed any. */
export async function recoverVersions(dir: string): Promise<boolean> {
  if (!isBucketRun(dir)) return false
  const { completeUploads, withStore } = await import('../../bucket/index.ts')
  try {
    const done = await withStore(dirname(dir), (store) => completeUploads(store, basename(dir)))
    for (const id of done) say(`completed the upload of ${id}`)
    return done.length > 0
  } catch (error) {
    say(`cannot look for lost artifact versions: ${messageOf(error)}; run rankzero sync again`)
    return false
  }
}

/** `reindex`, also for a run in a bucket. False if its files could not be uploaded. */
export async function reindexAndUpload(found: FoundRun, lockDir: string): Promise<boolean> {
  const { run, dir } = found
  if (!isBucketRun(dir)) return reindex(found, lockDir).then(() => true)
  try {
    if (isBucketView(dir) && readStatus(dir)?.state !== 'ended') return true
    const { publishEnded, restoreLedger } = await import('../../bucket/index.ts')
    await restoreLedger(dir)
    await reindex(found, lockDir)
    await publishEnded(dir)
    return true
  } catch (error) {
    say(`cannot upload the Parquet files of run ${run}: ${messageOf(error)}; run rankzero sync again`)
    return false
  }
}

/**
 * Only warns if it fails, because no data depends on it. It does not take the aggregator's lock, so the run
 * can be resumed meanwhile; the new term then stops the indexer.
 */
export async function reindex({ run, dir }: FoundRun, lockDir: string): Promise<void> {
  if (!existsSync(ledgerPath(dir)) || whyIncomplete(dir, readStatus(dir)) !== null) return
  const bar = new ProgressBar(run)
  let ledger: Ledger | undefined
  try {
    if (!(await untilUnlocked(dir))) {
      return say(`run ${run} was not indexed, because its aggregator is still running; sync it again later`)
    }
    ledger = openAsItIs(dir)
    const [term, total] = [ledger.term(), lastPosition(ledger)]
    if (isIndexed(ledger, total)) return writeRunTable(dir)
    const lock = await lockIndex({ run, dir }, lockDir)
    try {
      const onProgress = (done: number): void => bar.show(done, total)
      const covered = await indexLedger(ledger, { term, checksums: true, flush: true, onProgress })
      if (covered < total) {
        bar.clear()
        return say(`run ${run} was not fully indexed, because it was resumed; sync it again after it ends`)
      }
    } finally {
      lock.release()
    }
    bar.finish(total)
    writeRunTable(dir)
  } catch (error) {
    bar.clear()
    say(
      `cannot index run ${run}: ${messageOf(error)}. No data is lost, but reading it is slower; ` +
        'fix the cause and run rankzero sync again',
    )
  } finally {
    ledger?.close()
  }
}

/** Waits for another sync of this directory, so that the files are complete when either one returns. */
async function lockIndex({ run, dir }: FoundRun, lockDir: string): Promise<Election> {
  // By directory, since copies of a run have the same ledger ID.
  const { dev, ino } = statSync(dir, { bigint: true })
  const name = `index-${dev}-${ino}`
  let lock = elect(lockDir, name)
  if (lock === null) say(`waiting for another rankzero sync that is indexing run ${run}`)
  for (; lock === null; lock = elect(lockDir, name)) await sleep(SYNC_AGAIN_MS)
  return lock
}

/** An aggregator releases its lock just after its final status. */
export async function untilUnlocked(dir: string): Promise<boolean> {
  const until = monotonicMs() + SYNC_AGGREGATOR_EXIT_MS
  while (isHeld(fencePath(dir))) {
    if (monotonicMs() > until || readStatus(dir)?.state !== 'ended') return false
    await sleep(END_POLL_MS)
  }
  return true
}

/** By binary search, since positions have no gaps. */
export function lastPosition(ledger: Ledger): number {
  const exists = (pos: number): boolean => {
    const [entry] = ledger.entries(pos, 1)
    return entry !== undefined
  }
  // Earlier entries may be only in a bucket.
  let low = Number(ledger.meta()['base'] ?? 0)
  let high = low + 2
  for (let stride = 2; exists(high); high += stride *= 2) low = high
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2)
    if (exists(middle)) low = middle
    else high = middle
  }
  return low
}

/** A bar on a terminal, and an occasional line in a log. A quick build shows neither. */
export class ProgressBar {
  readonly #run: string
  readonly #verb: string
  readonly #stream: NodeJS.WriteStream
  readonly #line: ReturnType<typeof progress>
  #logAt: number
  #hasLogged = false

  constructor(run: string, stream: NodeJS.WriteStream = process.stderr, afterMs?: number, verb = 'indexing') {
    this.#verb = verb
    this.#run = run
    this.#stream = stream
    this.#line = progress(stream, afterMs)
    this.#logAt = monotonicMs() + (afterMs ?? REPLAY_LOG_AFTER_MS)
  }

  show(done: number, total: number): void {
    const part = done / Math.max(total, done, 1)
    const amount = `${Math.floor(100 * part)}% of ${count(total)} entries`
    if (this.#stream.isTTY) {
      const bar = '#'.repeat(Math.floor(BAR_COLUMNS * part)).padEnd(BAR_COLUMNS, '-')
      return this.#line.show(`rankzero: ${this.#verb} [${bar}] ${amount}: ${this.#run}`)
    }
    if (monotonicMs() < this.#logAt) return
    this.#logAt = monotonicMs() + REPLAY_LOG_INTERVAL_MS
    this.#hasLogged = true
    this.#stream.write(`rankzero: ${this.#verb} run ${printable(this.#run)}: ${amount}\n`)
  }

  finish(total: number): void {
    this.clear()
    this.#logAt = 0
    if (this.#hasLogged) this.show(total, total)
  }

  clear(): void {
    this.#line.clear()
  }
}
