/**
 * Decides which of a parent's values come before the fork step. Pure.
 *
 * Steps alone are not enough: an epoch counter stays below the fork step long after it, and a token counter
 * passes it early. Such series are cut at the moment when the training logged the fork step.
 *
 * `resume()` takes its step to be on the slowest axis that has come that far (state/axes.ts). A fork cannot:
 * its own steps continue at the fork step, so a fork at step 5 must not inherit 5 epochs.
 */
import { AXIS_RATIO } from '../state/limits.ts'
import type { Member, Role } from '../state/model.ts'

/** `slow`: for example epochs. `fast`: for example tokens. */
export type Axis = 'step' | 'slow' | 'fast'

/** The highest step of a series, and the highest one that it had when the training logged its last step. */
export interface Extent {
  top: number
  topInTraining: number
}

export const timeOf = (member: Member, time: number): number => time + member.clock.offset

export class Cutoff {
  readonly #step: number
  readonly #mainRoles: readonly Role[]
  /** Per process, its first record of the reference metric at or after the fork step. */
  readonly #seqs = new Map<Member, number>()
  #time = Infinity
  #top = -1
  #endTime = -Infinity

  /** `mainRoles`: those of the training. */
  constructor(step: number, mainRoles: readonly Role[]) {
    this.#mainRoles = mainRoles
    this.#step = step
  }

  /** Takes a point of the reference metric, which stands for the training's step counter. */
  observe(member: Member, seq: number, step: number, time: number): void {
    this.#top = Math.max(this.#top, step)
    this.#endTime = Math.max(this.#endTime, timeOf(member, time))
    if (step < this.#step) return
    this.#seqs.set(member, Math.min(this.#seqs.get(member) ?? Infinity, seq))
    this.#time = Math.min(this.#time, timeOf(member, time))
  }

  /** Adds a value to the extent of its series. Call it after every `observe`. */
  extend(extent: Extent, member: Member, step: number, time: number): void {
    extent.top = Math.max(extent.top, step)
    if (timeOf(member, time) <= this.#endTime) extent.topInTraining = Math.max(extent.topInTraining, step)
  }

  axisOf({ top, topInTraining }: Extent): Axis {
    if (topInTraining > AXIS_RATIO * (this.#top + 1)) return 'fast'
    return AXIS_RATIO * top < this.#top ? 'slow' : 'step'
  }

  keeps(axis: Axis, member: Member, seq: number, step: number, time: number): boolean {
    // A role that joined later, such as an evaluation job, logs at the step of a checkpoint at any time.
    const { role } = member.rank!
    if (axis === 'step' || (role.generation > 0 && !this.#mainRoles.includes(role))) return step < this.#step
    const first = this.#seqs.get(member)
    const isEarlier = first === undefined ? timeOf(member, time) < this.#time : seq < first
    return isEarlier && (axis === 'fast' || step < this.#step)
  }
}
