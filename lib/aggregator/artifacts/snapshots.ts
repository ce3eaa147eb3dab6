/** Removes the leftovers of this run's snapshots, as soon as the ledger shows that nothing needs them. */
import { cleanSnapshots } from '../../artifact/store/snapshot-cleanup.ts'
import { SNAPSHOT_CLEAN_MS } from '../limits.ts'
import type { Artifacts } from '../../state/metadata/artifacts.ts'

export class SnapshotCleaner {
  readonly #parent: string
  readonly #artifacts: Artifacts
  #nextAt = -Infinity
  /** How many processes had ended at the last cleaning. */
  #endedCount = 0

  /** `parent`: of the run directories. */
  constructor(parent: string, artifacts: Artifacts) {
    this.#parent = parent
    this.#artifacts = artifacts
  }

  /** Touches the disk only after a snapshot was stored or a process has ended. */
  tick(now: number): void {
    if (now < this.#nextAt) return
    this.#nextAt = now + SNAPSHOT_CLEAN_MS
    const endedCount = this.#artifacts.endedInstances().length
    if (endedCount !== this.#endedCount || this.#artifacts.storedSnapshots.size > 0) this.#clean()
    this.#endedCount = endedCount
  }

  finish(): void {
    this.#clean(0)
  }

  #clean(digestMs?: number): void {
    const { storedSnapshots } = this.#artifacts
    const gone = new Set(this.#artifacts.endedInstances())
    cleanSnapshots(this.#parent, ({ state, id, instance }) =>
      state === 'result' ? storedSnapshots.has(id) : state === 'unfinished' && gone.has(instance), digestMs)
    storedSnapshots.clear()
  }
}
