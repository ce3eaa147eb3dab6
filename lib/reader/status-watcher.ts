/**
 * The status of one run, looked at once or again and again.
 *
 * In: a found run, which metrics are wanted. Out: what `status` shows of it.
 * Invariants: who may read the ledger sees the run, also without `status.json`; a metric that is wanted is
 * there, however many the run has.
 */
import { hasLedger } from '../ledger/bucket-head.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { refreshRun, unlessDamaged } from '../ledger/source.ts'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { SNAPSHOT_METRICS_MIN } from '../state/limits.ts'
import { WATCH_GIVE_UP_MS, WATCH_GIVE_UP_NODES_MS } from './limits.ts'
import type { LedgerStatus } from '../query/status/status-of-ledger.ts'
import { globMatcher } from '../record/glob.ts'
import type { RunStatus } from '../record/run-status.ts'
import { unknown, type ShownStatus } from './live-status.ts'
import type { FoundRun } from './find-run.ts'

/** Whether status.json had no room for some metrics. In a small run, those it lacks have no value yet. */
export const isCut = ({ metricCount, metrics }: RunStatus): boolean =>
  metricCount > Math.max(metrics.length, SNAPSHOT_METRICS_MIN)

export class Viewer {
  readonly #found: FoundRun
  readonly #listsAll: boolean
  readonly #wanted: ((name: string) => boolean) | null
  #ledger: LedgerStatus | null = null
  /** Whether the last picture is a substitute, because status.json or the ledger could not be read. */
  isDegraded = false

  /** `listsAll`: also the processes and failures that `status.json` omits. */
  constructor(found: FoundRun, glob?: string | readonly string[], listsAll = false) {
    this.#listsAll = listsAll
    this.#found = found
    this.#wanted = glob === undefined ? null : globMatcher(glob)
  }

  /**
   * Null: there is none yet, and nothing in the ledger.
   * @param withChanges Whether to read the ledger if the stored status lists no changes of its launches.
   */
  async picture(withChanges = false): Promise<RunStatus | null> {
    refreshRun(this.#found.dir)
    const picture = readStatus(this.#found.dir)
    const lacksChanges = withChanges && lacksHistory(picture) && hasLedger(this.#found.dir)
    if (!this.#needsLedger(picture) && !lacksChanges) return this.#merged(picture, null)
    const { LedgerStatus } = await import('../query/status/status-of-ledger.ts')
    return this.#merged(picture, this.#read(LedgerStatus))
  }

  /** Like `picture`, for a caller that has already loaded the code that reads ledgers. */
  pictureSync(Reader: typeof LedgerStatus): RunStatus | null {
    refreshRun(this.#found.dir)
    const picture = readStatus(this.#found.dir)
    return this.#merged(picture, this.#needsLedger(picture) ? this.#read(Reader) : null)
  }

  #needsLedger(picture: RunStatus | null): boolean {
    if (picture === null) return hasLedger(this.#found.dir)
    return (this.#wanted !== null && isCut(picture)) || (this.#listsAll && picture.omitted !== undefined)
  }

  #merged(picture: RunStatus | null, read: RunStatus | null): RunStatus | null {
    this.isDegraded = picture === null || (read !== null && read.fault !== null)
    if (picture === null || read === null) return this.#chosen(picture ?? read)
    if (read.fault !== null) return this.#chosen(picture)
    const omits = this.#listsAll && picture.omitted !== undefined
    const all = omits && { members: read.members, failed: read.failed, omitted: undefined }
    // What an earlier release has stored about a launch stays as it is.
    const fromLedger = new Map(read.launches?.map((one) => [`${one.role} ${one.launch}`, one]))
    const launches = picture.launches
      ?.map((one) => ({ ...fromLedger.get(`${one.role} ${one.launch}`), ...one }))
    return this.#chosen({ ...picture, metrics: read.metrics, ...launches && { launches }, ...all })
  }

  #read(Reader: typeof LedgerStatus): RunStatus {
    const read = (): RunStatus => {
      const ledger = this.#ledger ?? new Reader(this.#found.dir, this.#listsAll)
      // A read that fails halfway cannot be continued.
      this.#ledger = null
      const status = ledger.read()
      this.#ledger = ledger
      return status
    }
    return unlessDamaged(read, (error) => unknown(this.#found, messageOf(error)))
  }

  #chosen(picture: RunStatus | null): RunStatus | null {
    const wanted = this.#wanted
    if (wanted === null || picture === null) return picture
    const metrics = picture.metrics.filter(({ metric }) => wanted(metric))
    return { ...picture, metrics, metricCount: metrics.length }
  }
}

const lacksHistory = (status: RunStatus | null): boolean =>
  status?.launches?.some(({ changes }) => changes === undefined) === true

/** Whoever follows a run goes on while somebody may still begin, or take up, the work on it. */
export class Patience {
  #since: number | null = null

  isOver({ state, updatedAt }: ShownStatus): boolean {
    if (state === 'ended') return true
    if (state !== 'interrupted' && state !== 'silent') {
      this.#since = null
      return false
    }
    this.#since ??= monotonicMs()
    const waited = monotonicMs() - this.#since
    if (state === 'silent') return waited >= WATCH_GIVE_UP_NODES_MS
    // A run without a picture may have begun just now.
    const isOld = updatedAt > 0 && wallMs() - updatedAt >= WATCH_GIVE_UP_MS
    return isOld || waited >= WATCH_GIVE_UP_MS
  }
}
