/**
 * Turns the history records of a run file into the lines that W&B takes. Pure.
 *
 * Invariants: `_step` always rises. Every line has its true step, which is also its `_step` until a line
 * comes out of order; from then on it is the declared axis. The lines depend only on the records and their
 * order, so reading the file again gives the same lines. Each point is in one line, still waits here, or is
 * counted as downsampled.
 */
import { firstNames } from '../../../record/omissions.ts'
import type { Omitted } from '../../port.ts'
import { TIMES, WITHDRAWN } from '../core-records.ts'
import {
  addValue,
  hasOnlyAutomatic,
  isAutomatic,
  lineHead,
  merged,
  newStep,
  ownAxisOf,
  STEP_AXIS,
  stepRecordOf,
  StepSync,
  type Step,
  type StepRecord,
  type Value,
} from '../core-step.ts'
import type { Newest } from '../core-summary.ts'
import { WANDB_HELD_VALUES_MAX } from '../limits.ts'
import type { Release, Rewind } from './core-release.ts'
import { objectText, type FileRecord, type Item } from './core-read.ts'
import type { HistoryFacts, SavedHistory, SideSeries } from './core-saved-history.ts'

export interface Line {
  text: string
  points: number
}

const byStep = (a: Step, b: Step): number => a.step - b.step

export class History {
  readonly newest: Map<string, Newest>
  readonly #facts: HistoryFacts
  readonly #held: Map<number, Step>
  /** Of automatic metrics that are ahead. A position of format 1 may bring others, which keep their axis. */
  readonly #sides: Map<string, SideSeries>
  readonly #sync: StepSync
  /** Values in `#held` and `#sides`. */
  #size = 0

  constructor({ held, sides, newest, axes, axisValues, ...facts }: SavedHistory) {
    this.#facts = facts
    this.#held = new Map(held.map((one) => [one.step, { ...one, values: new Map(one.values) }]))
    this.#sides = new Map(sides)
    this.newest = new Map(newest)
    this.#sync = new StepSync({ axes, axisValues })
    for (const { values } of held) this.#size += values.length
    for (const [, { queue }] of sides) this.#size += queue.length
  }

  save(): SavedHistory {
    return {
      ...this.#facts,
      ...this.#sync.save(),
      held: Array.from(this.#held.values(), (one) => ({ ...one, values: [...one.values] })),
      sides: [...this.#sides],
      newest: [...this.newest],
    }
  }

  /** The x axis of each series that is not drawn over `_step`. */
  get axes(): Map<string, string> {
    const all = this.#facts.isReordered ? [...this.newest.keys()] : []
    return new Map([
      ...all.filter((name) => !TIMES.includes(name)).map((name) => [name, STEP_AXIS] as const),
      ...this.#sync.axes,
      ...Array.from(this.#sides, ([name, { axis }]) => [name, axis] as const),
    ])
  }

  get downsampled(): Omitted {
    return this.#facts.downsampled
  }

  get isEmpty(): boolean {
    return this.#size === 0
  }

  define(name: string, axis: string): void {
    this.#sync.define(name, axis, this.newest.get(axis))
  }

  /**
   * Takes a record. Returns lines only if too much waits.
   * @param isUploaded `wandb sync` has been given the record, so the server has it unless its step is new.
   */
  take(items: readonly Item[], isUploaded = false): Line[] {
    const [record, facts] = [stepRecordOf(items), this.#facts]
    if (!isUploaded || record.step > facts.last) return this.#hold(record)
    facts.lacksAxis ||= !record.hasAxis
    const step = { ...record, values: new Map(record.values) }
    this.#show(step, lineHead(step, step.step))
    return []
  }

  /** The lines of the steps before the frontier. At Infinity, nothing is left waiting. */
  release({ step: below, ahead, isWandbScript, rewind }: Release): Line[] {
    const facts = this.#facts
    facts.isWandbScript ||= isWandbScript === true
    facts.rewoundAt = Math.max(facts.rewoundAt, rewind?.time ?? 0)
    if (ahead.length > 0 && !facts.isAhead) this.#setAhead()
    // The script's steps may never reach those of the automatic metrics.
    const isDue = (one: Step): boolean => one.step < below || (ahead.length > 0 && hasOnlyAutomatic(one))
    const lines = this.#lines([...this.#held.values()].filter(isDue).sort(byStep), below === Infinity)
    // No line is left to carry the rest of a side series of format 1.
    facts.isReordered ||= below === Infinity && this.#size > 0
    return lines
  }

  /** The server has lines up to this `_step` that are not among those made here. */
  continueAfter(step: number): void {
    this.#facts.last = Math.max(this.#facts.last, step)
  }

  /** The server cuts by `_step`, so it must have nothing but abandoned values after the rewind's step. */
  needsRewind({ step, time }: Rewind): boolean {
    const { isReordered, last, linedAt, rewoundAt } = this.#facts
    return !isReordered && last > step && time > Math.max(linedAt, rewoundAt)
  }

  /** @param isAccepted The server has deleted the lines after the rewind's step. */
  rewound({ step, time }: Rewind, isAccepted: boolean): void {
    this.#facts.rewoundAt = time
    if (!isAccepted) return
    this.#facts.last = step
    this.#sync.forgetAfter(step)
    for (const [name, newest] of this.newest) if (newest.step > step) this.newest.delete(name)
  }

  /**
   * Whether all records so far must now be given to `repeat`: the true step has become the axis, and the
   * lines of an earlier release lack it. Forgets what the repetition brings again.
   */
  beginsRepeat(): boolean {
    const facts = this.#facts
    if (!facts.lacksAxis || !facts.isReordered) return false
    facts.lacksAxis = false
    const waiting = [...this.#held.values()].flatMap(({ values }) => [...values.values()])
    for (const [name, { queue }] of this.#sides) {
      if (this.#isAhead(name)) continue
      for (const value of queue.splice(0)) waiting.push(value)
    }
    for (const { points } of waiting) facts.carried += points
    this.#size -= waiting.length
    this.#held.clear()
    this.#sync.forgetAfter(-1)
    for (const name of this.newest.keys()) if (!this.#isAhead(name)) this.newest.delete(name)
    return true
  }

  /** Takes a record for the second time. Its points are counted already. */
  repeat(record: FileRecord): Line[] {
    if (record.is === 'frontier') return this.release({ step: record.frontier.step, ahead: [] })
    if (record.is !== 'history') return []
    const again = stepRecordOf(record.items)
    again.values = again.values.filter(([name]) => !this.#isAhead(name))
    for (const [, value] of again.values) value.points = 0
    return this.#hold(again)
  }

  #hold(record: StepRecord): Line[] {
    const facts = this.#facts
    facts.takenAt = Math.max(facts.takenAt, Number(record.times[0]) * 1000)
    const held = this.#held.get(record.step) ?? newStep(record)
    const { size } = held.values
    for (const [name, value] of record.values) {
      if (this.#isAhead(name)) this.#enqueue(name, record.step, value)
      else addValue(held, name, value)
    }
    this.#size += held.values.size - size
    if (held.values.size > 0) this.#held.set(record.step, held)
    return this.#size > WANDB_HELD_VALUES_MAX ? this.#relieve(record.step) : []
  }

  #isAhead(name: string): boolean {
    return this.#facts.isAhead && isAutomatic(name)
  }

  #enqueue(name: string, step: number, value: Value): void {
    const side = this.#sides.get(name) ?? { axis: ownAxisOf(name), queue: [] }
    const waiting = side.queue.at(-1)
    if (value.json === WITHDRAWN) this.#facts.carried += value.points
    else if (waiting?.step === step) Object.assign(waiting, merged(waiting, value))
    else {
      side.queue.push({ step, ...value })
      this.#sides.set(name, side)
      this.#size++
    }
  }

  /** In lines of their own, the automatic metrics would push `_step` past the script's steps. */
  #setAhead(): void {
    // A series has one axis, so the values that were sent over `_step` would vanish from its chart.
    if (!this.#facts.isWandbScript && [...this.newest.keys()].some(isAutomatic)) return
    this.#facts.isAhead = true
    for (const { step, values } of [...this.#held.values()].sort(byStep)) {
      for (const [name, value] of values) {
        if (!isAutomatic(name)) continue
        values.delete(name)
        this.#size--
        this.#enqueue(name, step, value)
      }
      if (values.size === 0) this.#held.delete(step)
    }
  }

  #skip(name: string, { points }: Value): void {
    const { points: before, names } = this.#facts.downsampled
    if (points === 0) return
    this.#facts.downsampled = { points: before + points, names: firstNames([...names, name]) }
  }

  /** They have more values than there are lines to carry them. Keeps `count` of each, evenly spaced. */
  #downsampleAhead(count: number): void {
    for (const [name, side] of this.#sides) {
      const { length } = side.queue
      if (length <= count || !this.#isAhead(name)) continue
      side.queue = side.queue.filter((value, at) => {
        const isKept = Math.floor(((at + 1) * count) / length) > Math.floor((at * count) / length)
        if (!isKept) this.#skip(name, value)
        return isKept
      })
      this.#size -= length - count
    }
  }

  /** Frees half of the memory. The step that is arriving and the highest one stay, so they are not split. */
  #relieve(arriving: number): Line[] {
    this.#downsampleAhead(Math.ceil(WANDB_HELD_VALUES_MAX / 2 / Math.max(1, this.#sides.size)))
    let excess = this.#size - WANDB_HELD_VALUES_MAX / 2
    const oldest: Step[] = []
    for (const one of [...this.#held.values()].sort(byStep).slice(0, -1)) {
      if (excess <= 0) break
      if (one.step === arriving) continue
      oldest.push(one)
      excess -= one.values.size
    }
    return this.#lines(oldest, false)
  }

  #lines(steps: readonly Step[], isLast: boolean): Line[] {
    for (const { step, values } of steps) {
      this.#held.delete(step)
      this.#size -= values.size
    }
    const sent = steps.filter((one) => this.#keepNews(one))
    if (sent.length > 0 || isLast) this.#downsampleAhead(sent.length)
    return sent.map((one) => this.#line(one))
  }

  /** Removes the values that would change nothing in W&B. Returns whether the step still needs a line. */
  #keepNews(held: Step): boolean {
    const { step, values } = held
    for (const [name, { json, points }] of values) {
      const known = this.newest.get(name)
      const isSame = known?.step === step && known.json === json
      if (!isSame && (json !== WITHDRAWN || (known !== undefined && known.step >= step))) continue
      values.delete(name)
      this.#facts.carried += points
    }
    if (!this.#facts.isWandbScript || !hasOnlyAutomatic(held)) return values.size > 0
    for (const [name, value] of values) this.#skip(name, value)
    return false
  }

  #line(held: Step): Line {
    const facts = this.#facts
    facts.last = Math.max(held.step, facts.last + 1)
    facts.isReordered ||= facts.last !== held.step
    facts.linedAt = facts.takenAt
    const line = lineHead(held, facts.last)
    let points = facts.carried + this.#show(held, line)
    facts.carried = 0
    for (const [name, { axis, queue }] of this.#sides) {
      if (line.has(name)) line.set(axis, `${held.step}`)
      const value = line.has(name) ? undefined : queue.shift()
      if (value === undefined) continue
      line.set(name, value.json).set(axis, `${value.step}`)
      this.#note(name, value.step, value.json)
      points += value.points
      this.#size--
    }
    return { text: objectText(line), points }
  }

  /** Adds the step's values to its line, and notes them as sent. Returns their points. */
  #show({ step, values }: Step, line: Map<string, string>): number {
    const number = Number(line.get('_step'))
    for (const name of TIMES) this.#note(name, number, line.get(name) ?? '0')
    let points = 0
    for (const [name, value] of values) {
      line.set(name, value.json)
      this.#note(name, step, value.json)
      points += value.points
    }
    this.#sync.complete(step, line)
    return points
  }

  #note(name: string, step: number, json: string): void {
    if (step >= (this.newest.get(name)?.step ?? -1)) this.newest.set(name, { step, json })
  }
}
