/** Which step each process had logged at any time, including steps that a rewind has superseded. Pure. */

interface Track {
  steps: number[]
  times: number[]
  /** The places in order of time; null after a change. */
  order: number[] | null
}

export interface Reached {
  step: number
  /** `about`: estimated. `before`: the process had logged nothing yet, and this is its first step. */
  stepIs?: 'about' | 'before'
}

export class Progress<Process> {
  /** Only some steps were added, so those between them are interpolated. */
  isSampled = false
  readonly #tracks = new Map<Process, Track>()

  /** The steps of one process must be added in the order in which it logged them, or ascending. */
  add(process: Process, step: number, time: number): void {
    const track = this.#tracks.get(process) ?? { steps: [], times: [], order: null }
    this.#tracks.set(process, track)
    track.steps.push(step)
    track.times.push(time)
    track.order = null
  }

  dropFrom(step: number): void {
    for (const track of this.#tracks.values()) {
      if (!track.steps.some((one) => one >= step)) continue
      track.times = track.times.filter((_, at) => (track.steps[at] ?? step) < step)
      track.steps = track.steps.filter((one) => one < step)
      track.order = null
    }
  }

  /** Null if the process has logged no step. */
  reachedBy(process: Process, time: number): Reached | null {
    const track = this.#tracks.get(process)
    if (track === undefined || track.steps.length === 0) return null
    const { steps, times } = track
    const order = (track.order ??= [...times.keys()].sort((a, b) => (times[a] ?? 0) - (times[b] ?? 0)))
    const pointAt = (place: number): { step: number; time: number } => ({
      step: steps[order[place] ?? -1] ?? NaN,
      time: times[order[place] ?? -1] ?? NaN,
    })
    const later = firstWhere(order.length, (place) => pointAt(place).time > time)
    const [last, next] = [pointAt(later - 1), pointAt(later)]
    if (later === 0) return { step: next.step, stepIs: this.isSampled ? 'about' : 'before' }
    if (!this.isSampled) return { step: last.step }
    const share = (time - last.time) / (next.time - last.time)
    const step = next.step > last.step ? last.step + share * (next.step - last.step) : last.step
    return { step: Math.floor(step), stepIs: 'about' }
  }
}

/** The first place below `length` from which on `holds` is true; `length` if there is none. */
export function firstWhere(length: number, holds: (place: number) => boolean): number {
  let [low, high] = [0, length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (holds(middle)) high = middle
    else low = middle + 1
  }
  return low
}
