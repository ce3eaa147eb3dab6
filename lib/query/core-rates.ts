/** Turns the rows of a count into its total and its rate (docs/reference/logging.md#rates). Pure. */
import type { Launch, Member } from '../state/model.ts'

/** The last record of a process in a row. `time` is by its own clock, in ms. */
export interface Reading {
  member: Member
  pass: number
  time: number
}

/** Where a process's next interval begins. */
interface Start extends Omit<Reading, 'member'> {
  step: number
  total: number
}

export class RunningTotal {
  total = 0
  /** The step of the last row; -1 before the first. */
  step = -1
  readonly #starts = new Map<Member, Start>()
  #launch: Launch | null = null
  readonly #own = { count: 0, seconds: 0 }

  /** The count per second over all timed rows that a fork has not inherited. */
  get overall(): number | null {
    const overall = this.#own.count / this.#own.seconds
    return Number.isFinite(overall) ? overall : null
  }

  /**
   * Adds the next row, and returns its rate. Only times of one process and pass are subtracted, so no
   * interval spans a restart or a rewind, or compares two clocks. Null: no process has an interval that ends
   * here.
   */
  add(step: number, count: number, readings: readonly Reading[]): number | null {
    const total = (this.total += count)
    this.step = step
    const launch =
      readings.find(({ member }) => member.launch?.kind !== 'pool')?.member.launch ?? this.#launch
    // Without a rewind, rows of an earlier launch can follow those that a later one has logged again.
    if (launch !== this.#launch) this.#starts.clear()
    this.#launch = launch
    let latest: Start | null = null
    let [ms, intervals] = [0, 0]
    for (const { member, pass, time } of readings) {
      const start = this.#starts.get(member)
      // Within one tick of the clock, the interval goes on, so that its count is not lost.
      if (start?.pass === pass && start.time === time) continue
      this.#starts.set(member, { pass, time, step, total })
      if (start?.pass !== pass || time < start.time || start.step < (latest?.step ?? -1)) continue
      // A rank that has skipped rows only times the row if no other one can.
      if (start.step !== latest?.step) [latest, ms, intervals] = [start, 0, 0]
      ms += time - start.time
      intervals++
    }
    if (latest === null) return null
    const [counted, seconds] = [total - latest.total, ms / intervals / 1000]
    if (readings.some(({ member }) => !member.isInherited)) {
      this.#own.count += counted
      this.#own.seconds += seconds
    }
    return counted / seconds
  }
}
