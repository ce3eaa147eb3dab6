/** `follow()` and `export --follow`. It only reads the run directory, so the job never waits for it. */
import { setImmediate, setTimeout } from 'node:timers/promises'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { storeOf } from '../artifact/index.ts'
import { monotonicMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { hasLedger } from '../ledger/bucket-head.ts'
import { inodeOf } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { refreshRun } from '../ledger/source.ts'
import type { FollowOptions, RunEvent } from '../query/follow/events.ts'
import { Follower } from '../query/follow/follower.ts'
import { openToRead } from '../query/index.ts'
import type { FoundRun } from './find-run.ts'
import { FOLLOW_POLL_MS, FOLLOW_STATUS_MS, FOLLOW_TURN_EVENTS } from './limits.ts'
import { lookAt } from './live-status.ts'
import { Patience } from './status-watcher.ts'

/** @param warn Called once for each damage of the ledger. */
export async function* followRun(
  found: FoundRun,
  { metrics, cursor: given, signal }: FollowOptions,
  warn: (what: string) => void,
): AsyncGenerator<RunEvent, void> {
  const warned = new Set<string>()
  const damaged = (what: string): void => {
    if (!warned.has(what)) warn(what)
    warned.add(what)
  }
  const gracePeriod = new Patience()
  const state = (): string => stateOf(found, gracePeriod)
  let [cursor, count] = [given, 0]
  // A resume from a bucket, or the repair of a deleted directory, replaces the ledger's file.
  for (;;) {
    while (!hasLedger(found.dir) && !['ended', 'interrupted'].includes(state())) await pause(signal)
    const [inode, ledger] = [inodeOf(ledgerPath(found.dir)), openToRead(found.dir)]
    try {
      const follower = new Follower(ledger, { metric: metrics, damaged }, cursor)
      for (let checkedAt = -Infinity; inodeOf(ledgerPath(found.dir)) === inode; await pause(signal)) {
        refreshRun(found.dir)
        const isCheckDue = follower.hasEnded || monotonicMs() - checkedAt >= FOLLOW_STATUS_MS
        if (isCheckDue) checkedAt = monotonicMs()
        const events = follower.read(isCheckDue ? state() : 'live')
        let next = events.next()
        for (; next.done !== true; next = events.next()) {
          if (++count % FOLLOW_TURN_EVENTS === 0) await setImmediate()
          signal?.throwIfAborted()
          cursor = next.value.cursor
          yield withPath(found, next.value)
        }
        if (next.value) return
      }
    } finally {
      ledger.close()
    }
  }
}

/** It downloads nothing, because most consumers want only the rows of a run in a bucket. */
function withPath({ dir }: FoundRun, event: RunEvent): RunEvent {
  if (event.type !== 'file' || event.file.sha256 === null) return event
  const path = join(storeOf(dirname(dir)), event.file.sha256)
  return existsSync(path) ? { ...event, file: { ...event.file, path } } : event
}

function stateOf(found: FoundRun, gracePeriod: Patience): string {
  if (!existsSync(found.dir)) {
    throw new RankzeroError('NO_SUCH_RUN', `${found.dir} was deleted or moved`, 'find it with rankzero runs')
  }
  const status = lookAt(found)
  const { state, incomplete } = status
  // The status may be too early to list the process that is about to restart the aggregator.
  if (!gracePeriod.isOver(status)) return 'live'
  // The ledger of an incomplete copy never reaches the end that its status shows.
  return state === 'ended' && incomplete !== undefined ? 'interrupted' : state
}

const pause = (signal: AbortSignal | undefined): Promise<void> =>
  setTimeout(FOLLOW_POLL_MS, undefined, { signal }).catch(() => signal?.throwIfAborted())
