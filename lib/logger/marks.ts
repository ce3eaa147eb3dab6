/** Chooses the marks of a process's calls without a step (record/call-mark.ts). In Node, the tick is 0. */
import { markOf, Placement } from '../record/call-mark.ts'
import type { Asset } from '../record/index.ts'

// Constants of this module are folded into log(); imported ones are loaded each time.
const [COUNTED, PINNED] = [markOf(Placement.counted), markOf(Placement.pinned)]
const NO_STEP = -1

/** The field of a JSON record that holds its mark. It is absent if the record has none. */
export interface Marked {
  call?: number
}

export class Marks {
  /**
   * The job has other ranks, this is a child, or it has loaded a state. Otherwise only metrics are marked,
   * for later children.
   */
  marksMedia = false
  /** The last step that the script has passed. */
  namedStep = NO_STEP
  /** The step of the last marked call. */
  #markedStep = NO_STEP

  /** For a log() call without a step that has got `step`. */
  ofValues(step: number): number {
    this.#markedStep = step
    return step === this.namedStep ? PINNED : COUNTED
  }

  /** For a histogram, a confusion matrix or a file without a step that has got `step`. */
  ofMedia(step: number): Marked {
    if (!this.marksMedia) return {}
    const isAttached = step === this.#markedStep && step !== this.namedStep
    return { call: isAttached ? markOf(Placement.attached) : this.ofValues(step) }
  }

  /** For an asset whose call passed no step. */
  withAssetMark(asset: Asset): Asset & Marked {
    return asset.step === null ? asset : { ...asset, ...this.ofMedia(asset.step) }
  }

  /** For a record that only refers to the current `step`. It has a mark if a marked call has counted it. */
  ofCurrent(step: number): Marked {
    const isCounted = this.marksMedia && this.#markedStep !== NO_STEP && step !== this.namedStep
    return isCounted ? { call: markOf(Placement.attached) } : {}
  }

  /** Training has gone back, so later calls share no step with earlier ones. */
  forget(): void {
    this.namedStep = this.#markedStep = NO_STEP
  }
}

/** The mark of the part at `index` of a counts record whose first part has the mark `first`. */
export const ofPart = (first: Marked, index: number): Marked =>
  index === 0 || first.call === undefined ? first : { call: markOf(Placement.continued) }
