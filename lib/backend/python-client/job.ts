import type { Provenance } from '../../record/provenance.ts'
import type { RunStatus } from '../../record/run-status.ts'

/** What is known of the job whose Python is to run a tracker's client. */
export class Job {
  provenance: Provenance = {}
  /** Ranks may still report more. */
  isRunning = false
  /** The number of clients that are being imported or logging in. */
  startingClients = 0

  update({ provenance, status }: RunStatus): void {
    this.provenance = provenance ?? {}
    this.isRunning = status === null
  }
}
