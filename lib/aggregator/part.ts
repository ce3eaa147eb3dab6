/** The interface between the aggregator and the features that it runs beside intake and delivery. */
import type { Notice } from '../journal/notices.ts'
import type { Entry } from '../ledger/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Batch } from '../wire/index.ts'

/** Every member is optional. The aggregator calls each one on all parts, in the order of `Parts`. */
export interface Part {
  /** Lines for the job's stderr. */
  readonly notices?: readonly Notice[]
  /** It waits for something that adds no entry to the ledger, so ticks must stay frequent. */
  readonly isBusy?: boolean
  /** The session is live, and agents can connect. */
  start?(): Promise<void>
  /** Called before each tick, also while the ledger cannot be written. */
  poll?(now: number): void
  /** An entry is durable, and has been applied to the state. */
  applied?(entry: Entry, batch?: Batch): void
  /**
   * Called at least about once a second, except while the ledger cannot be written or a fork is copied.
   *
   * @param isEnding The run has begun to drain, so `finish` is about to be called or has been.
   */
  tick?(isEnding: boolean): void
  statusWritten?(status: RunStatus): void
  /** The ledger needs disk space. */
  diskFull?(): void
  /** The process is about to exit, although the run goes on. */
  flush?(): Promise<void>
  /** All known processes have ended. True if the part expects more. */
  delaysEnd?(now: number): boolean
  /** The run is about to end, unless a part leaves it to a successor now. */
  beforeDrain?(): void
  /** All rows are closed. What the part commits now is in the final status. */
  finish?(): Promise<void>
  /** Backends have the final status, and the end of the run is about to be committed. */
  beforeEnd?(): Promise<void> | void
  /** @param ms What remains of the exit timeout for this part and the later ones. */
  afterEnd?(ms: number): Promise<void>
  /** The process exits, whether or not the run has ended. */
  close?(): void
}
