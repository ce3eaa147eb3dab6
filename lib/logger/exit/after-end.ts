/**
 * Watches for a crash right after `end()`.
 *
 * JavaScript does not show a `finally` block or a disposer the exception that is passing through it. So
 * `end()` records a success and leaves the journal open for a moment, in which a crash can correct that.
 * The journal closes by a time in its header, because a script that blocks the event loop runs no timer.
 */
import { wallMs } from '../../base/clock.ts'
import type { JournalWriter } from '../../journal/index.ts'
import { CRASH_AFTER_END_MS, CRASH_RECORD_MS } from '../limits.ts'
import { describeUncaught, type Uncaught } from './uncaught.ts'

type OnCrash = (exit: number, uncaught: Uncaught | null) => void

let stopWatching: (() => void) | null = null

/** Closes `journal` soon. If the process fails first, `onCrash` may still write to it. */
export function closeUnlessCrashed(journal: JournalWriter, onCrash: OnCrash): void {
  closeEndedRun()
  const until = wallMs() + CRASH_AFTER_END_MS
  journal.closeAt(until + CRASH_RECORD_MS)
  let uncaught: Uncaught | null = null
  const onUncaught = (error: unknown): void => {
    uncaught = describeUncaught(error)
  }
  const onExit = (exit: number): void => {
    if (exit !== 0 && wallMs() <= until) onCrash(exit, uncaught)
    closeEndedRun()
  }
  const timer = setTimeout(closeEndedRun, CRASH_AFTER_END_MS).unref()
  // Before the listener that waits for delivery.
  process.prependListener('exit', onExit)
  process.on('uncaughtExceptionMonitor', onUncaught)
  stopWatching = () => {
    clearTimeout(timer)
    process.off('exit', onExit)
    process.off('uncaughtExceptionMonitor', onUncaught)
    journal.close()
  }
}

/** Makes the status of the last ended run final, because the script has gone on to something else. */
export function closeEndedRun(): void {
  stopWatching?.()
  stopWatching = null
}
