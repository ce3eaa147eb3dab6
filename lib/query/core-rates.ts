/** Turns the rows of a count into its total and its rate (docs/reference/logging.md#rates). Pure. */
import type { Launch, Member } from '../state/model.ts'

/** The last record of a process in a row. `time` is by its own clock, in ms. */
export interface Reading {
  member: Member
  pass: number
  time: number
  value: number
}

/** Where a process's next interval begins. */
interface Start extends Pick<Reading, 'pass' | 'time'> {
  step: number
  total: number
  /** Its place on the job's time, in ms. A process enters at the time that the job has reached. */
  elapsed: number
}

interface Interval {
  ms: number
  count: number
}

/** The time in which the ranks together would count the row, each at its own speed. */
function msOf(intervals: readonly Interval[]): number {
  const [{ ms: first }] = intervals as [Interval]
  if (intervals.every(({ ms }) => ms === first)) return first
  const sum = (part: (one: Interval) => number): number => intervals.reduce((all, one) => all + part(one), 0)
  const ms = sum(({ count }) => Math.abs(count)) / sum((one) => Math.abs(one.count) / one.ms)
  return Number.isFinite(ms) ? ms : sum((one) => one.ms) / intervals.length
}

export class RunningTotal {
  total = 0
  /** The step of the last row; -1 before the first. */
  step = -1
  readonly #starts = new Map<Member, Start>()
  #launch: Launch | null = null
  #elapsed = 0
  /** Of the last row that has a rate. */
  #timedStep = -1
  #timedTotal = 0
  readonly #own = { count: 0, seconds: 0 }

  /** The count per second of the job's time, over all timed rows that a fork has not inherited. */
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
    const before = this.#elapsed
    let latest: Start | null = null
    let intervals: Interval[] = []
    const entering: Start[] = []
    for (const { member, pass, time, value } of readings) {
      const start = this.#starts.get(member)
      // Within one tick of the clock, the interval goes on, so that its count is not lost.
      if (start?.pass === pass && start.time === time) continue
      const next = { pass, time, step, total, elapsed: 0 }
      this.#starts.set(member, next)
      if (start?.pass !== pass || time < start.time) {
        entering.push(next)
        continue
      }
      next.elapsed = start.elapsed + time - start.time
      this.#elapsed = Math.max(this.#elapsed, next.elapsed)
      if (start.step < (latest?.step ?? -1)) continue
      // A rank that has skipped rows only times the row if no other one can.
      if (start.step !== latest?.step) [latest, intervals] = [start, []]
      intervals.push({ ms: time - start.time, count: value })
    }
    for (const one of entering) one.elapsed = this.#elapsed
    if (latest === null) return null
    if (readings.some(({ member }) => !member.isInherited)) {
      this.#own.count += total - (this.#timedStep > latest.step ? this.#timedTotal : latest.total)
      this.#own.seconds += (this.#elapsed - before) / 1000
    }
    this.#timedStep = step
    this.#timedTotal = total
    return (total - latest.total) / (msOf(intervals) / 1000)
  }
}
