/** The interface between the supervisor and the features that it runs beside COMMAND. */
import type { Told } from './finish.ts'
import type { JobSetup } from './options.ts'
import type { RunName } from './run-name.ts'
import type { Runs } from './runs.ts'
import type { Peers } from './selection/peers.ts'

export interface JobContext extends JobSetup {
  readonly runs: Runs
  /** Null unless the job may have undeclared nodes. */
  readonly peers: Peers | null
  readonly name: RunName
}

/** A run whose end the supervisor has waited for. Its `status` shows whether it came in time. */
export interface EndedRun extends Told {
  meeting: string
  isFirst: boolean
  /** It has stayed empty because the script logged elsewhere, and is about to be removed. */
  isUnused: boolean
}

/** Every member is optional. The supervisor calls each one on all parts, in the order of `Parts`. */
export interface JobPart {
  /** Called at regular intervals, until `close`. */
  poll?(): void
  /** The runs are still open, so what the part notes now is in their final status. */
  commandExited?(code: number): Promise<void> | void
  /** Called for each run that this node hosts, in the order in which they began. */
  runEnded?(run: EndedRun): Promise<void> | void
  /** @param until The end of the exit timeout. */
  afterEnd?(until: number): Promise<void>
  /** The supervisor exits, whether or not its runs have ended. */
  close?(): void
}
