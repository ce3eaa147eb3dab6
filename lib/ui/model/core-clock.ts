/** At which step a run was, and when: so that what has only a time stands below the same cursor. Pure. */

export class StepClock {
  readonly #times: number[] = []
  readonly #steps: number[] = []

  /**
   * Only the steps that lead up to the newest one count, because a restart may log some steps again.
   *
   * @param steps Ascending.
   * @param times When each step was logged, in ms since the epoch.
   */
  constructor(steps: readonly number[] = [], times: readonly number[] = []) {
    const newest = times.lastIndexOf(times.reduce((a, b) => Math.max(a, b), -Infinity))
    for (let at = newest; at >= 0; at--) {
      if (steps[at] === this.#steps.at(-1) || times[at]! > (this.#times.at(-1) ?? Infinity)) continue
      this.#steps.push(steps[at]!)
      this.#times.push(times[at]!)
    }
    this.#steps.reverse()
    this.#times.reverse()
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
