/** Keeps the end of a run waiting while its files move to a tracker, even beyond the default exit timeout. */
import { existsSync, rmSync } from 'node:fs'
import { monotonicMs } from '../../base/clock.ts'
import type { Uploads } from '../../delivery/uploads.ts'
import type { UploadReport } from '../../journal/uploads.ts'
import { yieldPath } from '../../ledger/run-paths.ts'
import { FINAL_STATUS_MS, TRACKER_STALL_MS, UPLOAD_RETRY_MS } from '../limits.ts'
import type { Part } from '../part.ts'
import type { PartsContext } from '../parts-context.ts'
import { fileList } from './file-list.ts'

export class TrackerUploads implements Part {
  /** When it last kept the run waiting (ms, monotonic). */
  waitedAt = -Infinity
  readonly #context: PartsContext
  /** Null if no exit waits longer than its timeout. */
  readonly #report: UploadReport | null
  #isInterrupted = false
  #mark: string | null = null
  #progressAt = 0
  #pendingAt = -Infinity
  #retriedAt = -Infinity

  constructor(context: PartsContext, report: UploadReport | null) {
    this.#context = context
    this.#report = report
    rmSync(yieldPath(context.dir), { force: true })
  }

  /** Returns whether that has ended a wait. */
  interrupt(): boolean {
    this.#isInterrupted ||= this.waitedAt > -Infinity
    return this.#isInterrupted
  }

  /** Call it often while the last data is delivered. It also tells the exiting processes. */
  keepsWaiting(status: string): boolean {
    if (this.#report === null) return false
    const now = monotonicMs()
    const { outboxes, files } = this.#context
    const trackers = outboxes.uploads.filter((one) => one.backend.isStorage !== true && hasAnswered(one))
    const pending = trackers.filter((one) => this.#isAwaited(one, status === 'failed'))
    if (pending.length > 0) this.#pendingAt = now
    if (now - this.#pendingAt >= FINAL_STATUS_MS) return false

    const mark = trackers.map((one) => one.mark).join()
    const hasMoved = mark !== this.#mark || pending.some(({ backend }) => backend.isStarting?.())
    this.#progressAt = hasMoved ? now : Math.max(this.#progressAt, files.progressAt)
    this.#mark = mark
    if (now - this.#progressAt >= TRACKER_STALL_MS || this.#mustStop(this.#report)) return false

    // A report lasts some seconds, which leaves time for the final status after a stall.
    this.#report.show(() => pending.map((one) => this.#lineOf(one)).join('; '), 0)
    if (now - this.#retriedAt >= UPLOAD_RETRY_MS) {
      this.#retriedAt = now
      for (const one of pending) one.retry()
    }
    this.waitedAt = now
    return true
  }

  close(): void {
    this.#report?.clear()
  }

  /** A failed job should restart soon, and needs only its newest versions for that. */
  #isAwaited(uploads: Uploads, hasFailed: boolean): boolean {
    const backlog = uploads.isUnderWay('versions') ? uploads.backlog() : []
    if (!hasFailed) return backlog.length > 0 || (uploads.pendingAssets > 0 && uploads.isUnderWay('assets'))
    const newest = new Map(this.#context.state.artifacts.complete.map((one) => [one.name, one]))
    return backlog.some((one) => newest.get(one.name) === one)
  }

  /** The run's next job takes over the uploads. */
  #mustStop(report: UploadReport): boolean {
    const { status, dir } = this.#context
    this.#isInterrupted ||= report.isInterrupted || existsSync(yieldPath(dir))
    return this.#isInterrupted || status().stopped?.signal != null
  }

  #lineOf(uploads: Uploads): string {
    const { backend, bytes } = uploads
    const files = fileList(uploads, this.#context.status)
    return `${files} to ${backend.name} (${Math.round(bytes / 1e6)} MB so far)`
  }
}

function hasAnswered({ backend }: Uploads): boolean {
  const { made = 0, failed = 0 } = backend.use?.().calls ?? {}
  return made > failed
}
