/** The status of a run with all of its metrics, as the dashboard's table shows them. */
import { openToRead } from '../query/index.ts'
import { LedgerStatus } from '../query/status/status-of-ledger.ts'
import type { FoundRun } from '../reader/find-run.ts'
import { lookAt } from '../reader/live-status.ts'
import { Viewer } from '../reader/status-watcher.ts'
import type { RunStatus } from '../record/run-status.ts'

/** A killed aggregator leaves status.json up to a second behind the ledger, from which the charts come. */
export class TableViewer extends Viewer {
  readonly #found: FoundRun
  /** Read once per interruption. */
  #stored: Pick<RunStatus, 'updatedAt' | 'metrics'> | null = null

  constructor(found: FoundRun) {
    super(found, '*')
    this.#found = found
  }

  override async picture(): Promise<RunStatus | null> {
    const status = await super.picture()
    if (status === null || status.state === 'ended') return status
    if (lookAt(this.#found, status).state !== 'interrupted') return status
    if (this.#stored?.updatedAt !== status.updatedAt) {
      this.#stored = { updatedAt: status.updatedAt, metrics: storedMetrics(this.#found.dir, status) }
    }
    return { ...status, metrics: this.#stored.metrics, metricCount: this.#stored.metrics.length }
  }
}

function storedMetrics(dir: string, status: RunStatus): RunStatus['metrics'] {
  // Runs of earlier releases lack this field, and the snapshots that make the read short.
  if (status.ledger === undefined) return status.metrics
  try {
    const ledger = openToRead(dir)
    try {
      const [newer] = ledger.entries(status.ledger.entries + 1)
      if (newer === undefined) return status.metrics
    } finally {
      ledger.close()
    }
    return new LedgerStatus(dir).read().metrics
  } catch {
    // The run's charts report what is wrong with its ledger.
    return status.metrics
  }
}
