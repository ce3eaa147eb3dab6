import { LOGGED_RATIO } from '../../diagnosis/straggler/limits.ts'
import { PACE_MIN, PACE_SLACK, PACE_STEPS } from '../limits.ts'

/** A set of metrics that are logged together (model.ts). Only its identity matters here. */
type Shape = object

/** When one life of a rank first logged each of its newest steps. */
export class Pace {
  /** Highest step since the last declared rewind. */
  top = -1
  /** When it logged `top`. */
  topAt = 0
  private began = -1
  private firstStep = 0
  private firstAt = 0
  /** The last step that it reached at its normal pace, when, and that pace in ms per step. */
  private normalStep = 0
  private normalAt = 0
  private normalMs = 0
  /** The time (ms) by which it has exceeded that pace since then: a CUSUM, which is 0 while all is normal. */
  private surplus = 0
  private readonly records = new Map<Shape, number>()
  private count = 0
  private readonly steps = new Float64Array(PACE_STEPS)
  private readonly times = new Float64Array(PACE_STEPS)

  /** At this step, unless it is under way; the steps after it may come without being looked at. */
  begin(step: number): void {
    if (this.began < 0) this.began = step
  }

  reached(step: number, time: number): void {
    if (step <= this.top) return
    const at = this.count++ % PACE_STEPS
    this.steps[at] = step
    this.times[at] = time
    if (this.count === 1) [this.firstStep, this.firstAt] = [step, time]
    if (this.count === PACE_MIN) this.normalMs = this.usual().stepMs
    if (this.count > PACE_MIN) this.follow(step - this.top, time - this.topAt)
    this.top = step
    this.topAt = time
    if (this.surplus > 0) return
    this.normalStep = step
    this.normalAt = time
  }

  private follow(steps: number, ms: number): void {
    const slack = PACE_SLACK * this.normalMs * steps
    // The cap lets one long pause be forgotten within PACE_STEPS records.
    const surplus = this.surplus + ms - this.normalMs * steps - slack
    this.surplus = Math.max(0, Math.min(surplus, PACE_STEPS * slack))
    if (this.surplus === 0) this.normalMs += (ms / steps - this.normalMs) / PACE_STEPS
  }

  /**
   * The newest steps in which it has been slower than `usualMs` per step, or else all its steps.
   * `slowSince` is the first of them, and null if the times do not show where it became slow.
   */
  slowStretch(usualMs: number, stepMs: number): { slowSince: number | null; steps: number; ms: number } {
    const slowMs = LOGGED_RATIO * usualMs
    const recent = { steps: this.top - this.normalStep, ms: this.topAt - this.normalAt }
    if (this.normalMs <= slowMs && recent.ms > slowMs * recent.steps) {
      return { slowSince: this.normalStep + 1, ...recent }
    }
    const whole = { steps: this.top - this.firstStep, ms: this.topAt - this.firstAt }
    const wasAlwaysSlow = whole.ms / whole.steps > Math.max(slowMs, (1 - PACE_SLACK) * stepMs)
    return { slowSince: wasAlwaysSlow ? this.began : null, ...whole }
  }

  logged(shape: Shape, records: number): void {
    this.records.set(shape, (this.records.get(shape) ?? 0) + records)
  }

  /** Undefined if it has logged nothing since a rewind. */
  commonestShape(): Shape | undefined {
    let [found, most]: [Shape | undefined, number] = [undefined, 0]
    for (const [shape, records] of this.records) if (records > most) [found, most] = [shape, records]
    return found
  }

  /** Infinity if it does not log `shape`. */
  stepsPerRecord(shape: Shape): number {
    return (this.length + 1) / (this.records.get(shape) ?? 0)
  }

  rewind(step: number): void {
    this.top = step - 1
    this.began = -1
    this.count = 0
    this.surplus = 0
    this.records.clear()
  }

  /** From its first step to the newest. */
  get length(): number {
    return this.top - this.began
  }

  /** Enough steps to judge by. */
  get known(): boolean {
    return this.count >= PACE_MIN
  }

  /** Usual time of one step, and between two records, ms. */
  usual(): { stepMs: number; pauseMs: number } {
    const steps: number[] = []
    const pauses: number[] = []
    for (let i = this.count - this.size + 1; i < this.count; i++) {
      const at = i % PACE_STEPS
      const before = (i - 1) % PACE_STEPS
      const pause = this.times[at]! - this.times[before]!
      pauses.push(pause)
      steps.push(pause / (this.steps[at]! - this.steps[before]!))
    }
    return { stepMs: lower(steps), pauseMs: lower(pauses) }
  }

  private get size(): number {
    return Math.min(this.count, PACE_STEPS)
  }
}

/** The lower median. */
function lower(values: readonly number[]): number {
  const sorted = inserted(values)
  return sorted[(sorted.length - 1) >> 1]!
}

/** For few values much faster than the runtime's own sort. */
function inserted(values: readonly number[]): number[] {
  const sorted = [...values]
  for (let i = 1; i < sorted.length; i++) {
    const value = sorted[i]!
    let at = i
    for (; at > 0 && sorted[at - 1]! > value; at--) sorted[at] = sorted[at - 1]!
    sorted[at] = value
  }
  return sorted
}
