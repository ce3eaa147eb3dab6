/**
 * When the agent scans its node for new journals, deaths and questions.
 *
 * A scan costs a dozen system calls per rank, and a job only logs for days. So a quiet job is scanned less
 * often, and one `stat` of the shared-memory directory tells when a process adds a file.
 */
import { statSync } from 'node:fs'
import { QUIET_AFTER_MS } from '../base/limits.ts'
import { QUIET_INTERVAL_MS, SCAN_INTERVAL_MS } from './limits.ts'

export class ScanSchedule {
  /** Nothing but logging has happened for QUIET_AFTER_MS, as of the last `isDue`. */
  isQuiet = false
  /** A process has added or removed a file since the `isDue` before the last. */
  hasChanged = false
  readonly #shm: string
  #modifiedAt = NaN
  #busyAt = Infinity

  /** @param shm The shared-memory directory. */
  constructor(shm: string) {
    this.#shm = shm
  }

  /**
   * Call it in every round.
   *
   * @param scannedAt When the last scan was.
   * @param isBusy Something other than logging is going on.
   */
  isDue(now: number, scannedAt: number, isBusy: boolean): boolean {
    const before = this.#modifiedAt
    this.#modifiedAt = modifiedAt(this.#shm)
    this.hasChanged = this.#modifiedAt !== before
    if (isBusy || this.hasChanged) this.#busyAt = now
    this.isQuiet = now - this.#busyAt >= QUIET_AFTER_MS
    return now - scannedAt >= (this.isQuiet ? QUIET_INTERVAL_MS : SCAN_INTERVAL_MS)
  }
}

/** NaN differs from itself, so a directory that cannot be read is never quiet. */
function modifiedAt(directory: string): number {
  try {
    return statSync(directory, { throwIfNoEntry: false })?.mtimeMs ?? NaN
  } catch {
    return NaN
  }
}
