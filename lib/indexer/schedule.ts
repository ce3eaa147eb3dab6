/**
 * When an aggregator indexes its ledger: in a worker thread after every full pass of entries or a few
 * minutes, and directly at the end of the run. No failure here affects the run. The indexer itself is loaded
 * only when needed.
 */
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { monotonicMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { openDerived } from '../derived/index.ts'
import { snapshotHeader } from '../derived/snapshots.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import {
  FINAL_PASS_MS,
  FINAL_PASSES_MAX,
  INDEX_CATCH_UP_AFTER_MS,
  INDEX_WORKER_AFTER_MS,
  PASS_BYTES,
  PASS_ENTRIES,
  SHORT_RUN_FINAL_BYTES,
  TABLES_AGE_MS,
} from './limits.ts'
import type { PassSize } from './part.ts'
import { reaches, scaled } from './pass-size.ts'
import { removeDerived } from './staging.ts'

export interface ScheduleOptions {
  ledger: Ledger
  /** The position of the ledger's last entry. */
  pos: number
  /** The aggregator's term. */
  term: number
  report: (line: string) => void
  size?: PassSize
  workerAfterMs?: number
  /** Others see the run only by its uploads, so it gets its first tables early. */
  isShared?: boolean
}

export class IndexSchedule {
  readonly #options: ScheduleOptions
  readonly #size: PassSize
  readonly #workerAt: number
  readonly #stopping = new AbortController()
  #pos: number
  /** Of the state at the end of the last pass. */
  #scale: number
  /** What has been appended since the last pass became due. */
  #tail: PassSize = { entries: 0, bytes: 0 }
  /** The position that the next worker indexes up to; null if none is due. */
  #due: number | null = null
  #worker: Promise<void> | null = null
  /** Appended since the last worker started. */
  #unindexedBytes = 0
  /** When the tables are renewed, if anything has been logged by then. */
  #staleAt: number
  #hasWarned = false
  #isDiskFull = false

  constructor(options: ScheduleOptions) {
    this.#options = options
    this.#size = options.size ?? { entries: PASS_ENTRIES, bytes: PASS_BYTES }
    this.#pos = options.pos
    this.#scale = storedScale(options.ledger)
    if (options.pos > 0) this.#grow(backlogOf(options.ledger, options.pos))
    const afterMs = this.#due === null ? INDEX_WORKER_AFTER_MS : INDEX_CATCH_UP_AFTER_MS
    this.#workerAt = monotonicMs() + (options.workerAfterMs ?? afterMs)
    this.#staleAt = options.isShared === true ? this.#workerAt : monotonicMs() + TABLES_AGE_MS
  }

  appended(entry: Entry): void {
    this.#pos = entry.pos
    const bytes = entry.type === 'batch' ? entry.data.length : 0
    this.#unindexedBytes += bytes
    this.#grow({ entries: 1, bytes })
    // The tables still have the discarded steps.
    if (entry.type === 'note' && entry.kind === 'cut')
      this.#staleAt = Math.min(this.#staleAt, monotonicMs() + INDEX_WORKER_AFTER_MS)
  }

  /** Starts a worker if a pass is due. Returns the running worker, which never rejects. */
  tick(): Promise<void> | null {
    if (this.#unindexedBytes > 0 && monotonicMs() >= this.#staleAt) this.#due = this.#pos
    const [upTo, { signal }] = [this.#due, this.#stopping]
    if (upTo === null || signal.aborted || monotonicMs() < this.#workerAt) return this.#worker
    if (this.#worker !== null) return this.#worker
    const { ledger, term } = this.#options
    this.#due = null
    this.#unindexedBytes = 0
    this.#staleAt = monotonicMs() + TABLES_AGE_MS
    this.#worker = import('./worker.ts')
      .then(({ indexInWorker }) => indexInWorker(ledger, { upTo, term, size: this.#size }, signal))
      .finally(() => {
        this.#worker = null
        this.#scale = storedScale(ledger)
      })
      .catch((error) => {
        if (!signal.aborted) this.#warn(error)
      })
    return this.#worker
  }

  /** Ends a running worker and starts no other. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#worker
  }

  /** Indexes the rest, unless that would noticeably delay the exit. `ms` is what remains of the timeout. */
  async finish(ms: number): Promise<void> {
    await this.stop()
    if (this.#isDiskFull || ms < FINAL_PASS_MS) return
    const { ledger, term, report } = this.#options
    const [upTo, size] = [this.#pos, this.#size]
    const backlogMax = scaled(size, FINAL_PASSES_MAX * Math.min(this.#scale, ms / FINAL_PASS_MS))
    if (monotonicMs() < this.#workerAt) backlogMax.bytes = SHORT_RUN_FINAL_BYTES
    try {
      // The first check spares loading the indexer and reading the backlog.
      const indexer = this.#unindexedBytes > backlogMax.bytes ? null : await import('./index.ts')
      const options = { upTo, term, size, backlogMax, bundleFiles: null }
      const covered = await whenFetched(() => indexer?.indexLedger(ledger, options) ?? 0)
      if (covered >= upTo) return
      report(`too much is left to index at exit; for fast reads and all Parquet files, ${this.#remedy()}`)
    } catch (error) {
      this.#warn(error)
    }
  }

  /** Writes run.parquet at the end of the run. The worker does so after each pass. */
  async describe(status: RunStatus): Promise<void> {
    if (this.#isDiskFull) return
    try {
      const { writeRunTable } = await import('./run-table.ts')
      writeRunTable(dirname(this.#options.ledger.path), status)
    } catch (error) {
      this.#warn(error)
    }
  }

  /** The ledger cannot be written for lack of space. It gets all that the derived files occupy. */
  async releaseSpace(): Promise<void> {
    if (this.#isDiskFull) return
    this.#isDiskFull = true
    await this.stop()
    try {
      if (!removeDerived(dirname(this.#options.ledger.path))) return
      this.#options.report(`deleted the derived files to make space for the ledger; later, ${this.#remedy()}`)
    } catch (error) {
      this.#warn(error)
    }
  }

  #grow({ entries, bytes }: PassSize): void {
    this.#tail.entries += entries
    this.#tail.bytes += bytes
    if (!reaches(this.#tail, this.#size) || !reaches(this.#tail, scaled(this.#size, this.#scale))) return
    this.#tail = { entries: 0, bytes: 0 }
    this.#due = this.#pos
  }

  #warn(error: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#options.report(
      `cannot index the run: ${messageOf(error)}. No data is lost, but reading and ` +
        `recovery are slower; to retry, ${this.#remedy()}`,
    )
  }

  #remedy(): string {
    return `run rankzero sync ${dirname(this.#options.ledger.path)}`
  }
}

const storedScale = (ledger: Ledger): number => openDerived(ledger)?.manifest.passScale ?? 1

/** What earlier aggregators left unindexed. Its bytes are known only if that is the whole ledger. */
function backlogOf(ledger: Ledger, pos: number): PassSize {
  const covered = openDerived(ledger)?.manifest.pos ?? 0
  if (covered > 0 && snapshotHeader(ledger, covered) !== null) return { entries: pos - covered, bytes: 0 }
  return { entries: pos, bytes: statSync(ledger.path, { throwIfNoEntry: false })?.size ?? 0 }
}
