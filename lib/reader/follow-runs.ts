/** `session.follow()` for all runs of a session. They overlap, so their events are interleaved. */
import { once } from 'node:events'
import { basename } from 'node:path'
import { PassThrough } from 'node:stream'
import { RankzeroError } from '../base/errors.ts'
import { runDirsIn } from '../launch/launcher-api/run-list.ts'
import type { SessionEvent } from '../launch/launcher-api/session-types.ts'
import type { FollowOptions } from '../query/follow/events.ts'
import { followRun } from './follow.ts'

/** @param list The descriptor of a session's `RunList`. */
export async function* followRuns(
  list: number,
  { metrics, cursor, signal: given }: FollowOptions,
  warn: (what: string) => void,
): AsyncGenerator<SessionEvent, void> {
  if (cursor !== undefined) {
    const remedy = "omit it, or pass it to follow() of a reader of the event's run"
    throw new RankzeroError('USAGE', 'a cursor belongs to one run, so it cannot continue all runs', remedy)
  }
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(given ? [given] : [])])
  const events = new PassThrough({ objectMode: true }).setMaxListeners(0)
  const fail = (error: Error): void => void events.destroy(error)
  const copy = async (dir: string): Promise<void> => {
    const run = basename(dir)
    try {
      for await (const event of followRun({ run, dir }, { metrics, signal }, warn)) {
        if (!events.write({ ...event, run })) await once(events, 'drain', { signal })
      }
    } catch (error) {
      // The supervisor removes a run that stayed empty, and a user may delete a trial.
      if (!(error instanceof RankzeroError && error.code === 'NO_SUCH_RUN')) throw error
    }
  }
  const copyAll = async (): Promise<void> => {
    const copies: Promise<void>[] = []
    for await (const dir of runDirsIn(list, signal)) copies.push(copy(dir).catch(fail))
    await Promise.all(copies)
    events.end()
  }
  copyAll().catch(fail)
  try {
    yield* events
  } catch (error) {
    given?.throwIfAborted()
    throw error
  } finally {
    stop.abort()
  }
}
