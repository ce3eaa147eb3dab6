/** Tracks which versions the store has as abandoned. A restarted aggregator marks them all again. */
import type { State } from '../../state/index.ts'
import { abandonedVersions, mayHaveAbandoned } from '../../state/rewinds/abandoned.ts'

export class AbandonedVersions {
  readonly #state: State
  /** The numbers of cuts and of commits at the last update. */
  #seen = '0 0'
  /** Null until the first update. */
  #marked: string | null = null

  constructor(state: State) {
    this.#state = state
  }

  get isStale(): boolean {
    return this.#seen !== this.#progress
  }

  /** Calls `mark` with all abandoned versions of the run if they have changed, until it succeeds. */
  update(mark: (ids: string[]) => void): void {
    const { timeline, savedSteps } = this.#state
    if (!this.isStale) return
    if (this.#marked !== null || mayHaveAbandoned(timeline)) {
      const ids = abandonedVersions(timeline, savedSteps)
      if (ids.join() !== this.#marked) mark(ids)
      this.#marked = ids.join()
    }
    this.#seen = this.#progress
  }

  get #progress(): string {
    const { timeline, savedSteps } = this.#state
    return `${timeline.cutCount} ${savedSteps.commitCount}`
  }
}
