/** At which step a run was, and when: so that what has only a time stands below the same cursor. Pure. */

/** Steps are told apart well enough by this many places, whatever their number. */
const PLACES_MAX = 8192

export class StepClock {
  #times: number[] = []
  #steps: number[] = []

  get isSet(): boolean {
    return this.#steps.length > 0
  }

  /** `at`: ms since the epoch. A step that was there, or comes late, tells nothing new: false. */
  add(step: number, at: number): boolean {
    if (step <= (this.#steps.at(-1) ?? -1) || at < (this.#times.at(-1) ?? 0)) return false
    this.#steps.push(step)
    this.#times.push(at)
    if (this.#steps.length <= PLACES_MAX) return true
    const isKept = (_: number, at: number): boolean => at % 2 === 0
    this.#steps = this.#steps.filter(isKept)
    this.#times = this.#times.filter(isKept)
    return true
  }

  /** Forgets the steps from `step` on if it was logged after a higher one, as after a rewind. */
  goBack(step: number, at: number): void {
    if (step >= (this.#steps.at(-1) ?? -1) || at <= this.#times.at(-1)!) return
    this.#steps.length = this.#times.length = this.#steps.findLastIndex((one) => one < step) + 1
  }

  /** Between two steps there are parts of one. */
  stepAt(time: number): number {
    return between(this.#times, this.#steps, time)
  }

  timeAt(step: number): number {
    return between(this.#steps, this.#times, step)
  }
}

/** Both ascend. Outside of `from` it is the nearest of `to`. */
function between(from: readonly number[], to: readonly number[], wanted: number): number {
  let [low, high] = [0, from.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (from[middle]! <= wanted) low = middle + 1
    else high = middle
  }
  if (low === 0) return to[0] ?? 0
  if (low === from.length) return to[low - 1]!
  const part = (wanted - from[low - 1]!) / (from[low]! - from[low - 1]!)
  return to[low - 1]! + part * (to[low]! - to[low - 1]!)
}
