/**
 * The best value of each metric of which define() said what is best, as this process logged it.
 *
 * In: the values of each call that has such a metric. Out: a snapshot. Invariant: the others cost log()
 * nothing; that is why last values are not kept here, as they are in Python, where the journal has them.
 */
import { wallMs } from '../base/clock.ts'
import { GlobMap, globMatcher } from '../record/glob.ts'
import { type Best } from '../record/index.ts'
import type { RunState } from '../record/run-state.ts'
import { BESTS_KEPT_MAX } from './limits.ts'

/** Results of the run. `run.summary['test/acc'] = 0.93` stores any JSON-serializable value. */
export interface Summary {
  /** Best value that this process has logged for each metric that has a `best` in `run.define()`. */
  best: Record<string, number>
  [key: string]: unknown
}

/** A snapshot of `values` that passes each assignment to `assign`. Reading `best` always gives the bests. */
export function assignable(values: Summary, assign: (key: string, value: unknown) => void): Summary {
  return new Proxy(values, {
    set(target, key, value) {
      if (typeof key === 'string') assign(key, value)
      return key === 'best' || Reflect.set(target, key, value)
    },
  })
}

/** A metric of a call that has a best: its place in the call. */
export interface Tracked {
  at: number
  name: string
  best: Best
}

/** A value that was the best when it was logged. `after`: the last state that the process had taken. */
interface Improvement {
  value: number
  step: number
  time: number
  after: RunState | null
}

/** The best value of each metric that define() named, by itself or by a pattern, from then on. */
export class Bests {
  lastState: RunState | null = null
  readonly #history = new Map<string, { best: Best; improvements: Improvement[] }>()
  readonly #said = new GlobMap<Best>()

  /** A value that was best in the other direction does not count. */
  get values(): Map<string, number> {
    const values = new Map<string, number>()
    for (const [name, { best, improvements }] of this.#history) {
      const last = improvements.at(-1)
      if (last !== undefined && this.#said.find(name) === best) values.set(name, last.value)
    }
    return values
  }

  define(glob: string, best: Best): void {
    this.#said.set(glob, best)
  }

  /** Those of a call's metrics that have one; null: none has, as in most calls. */
  among(names: readonly string[]): readonly Tracked[] | null {
    if (this.#said.size === 0) return null
    const found = names.flatMap((name, at): Tracked[] => {
      const best = this.#said.find(name)
      return best === undefined ? [] : [{ at, name, best }]
    })
    return found.length === 0 ? null : found
  }

  /** `values` begin at `from`. What is not finite is no best. */
  take(tracked: readonly Tracked[], values: ArrayLike<number>, from: number, step: number): void {
    for (const { at, name, best } of tracked) {
      const value = values[from + at]!
      let entry = this.#history.get(name)
      if (entry?.best !== best) this.#history.set(name, entry = { best, improvements: [] })
      const [history, known] = [entry.improvements, entry.improvements.at(-1)?.value]
      const isBetter = known === undefined || (best === 'max' ? value > known : value < known)
      if (!isBetter || !Number.isFinite(value)) continue
      if (history.push({ value, step, time: wallMs(), after: this.lastState }) > BESTS_KEPT_MAX) thin(history)
    }
  }

  /** Values of a step before another rank's state also stay, unless this process has saved since. */
  rewindTo({ instance, ordinal, time, step }: RunState): void {
    const isOwn = this.lastState?.instance === instance
    this.#keep((_, one) => isOwn ? (one.after?.ordinal ?? -1) < ordinal
      : one.time < time + 1 || ((one.after?.time ?? 0) < time && one.step < (step ?? 0)))
  }

  rewindAfter(step: number, globs: readonly string[] = ['*']): void {
    const matches = globMatcher(globs)
    this.#keep((name, one) => one.step <= step || !matches(name))
  }

  #keep(isKept: (name: string, one: Improvement) => boolean): void {
    for (const [name, { improvements }] of this.#history) {
      improvements.length = improvements.findLastIndex((one) => isKept(name, one)) + 1
    }
  }
}

/** Of the older half, only the last best before each state can still matter to `rewindTo`. */
function thin(history: Improvement[]): void {
  const older = history.splice(0, history.length >> 1)
  const kept = older.filter((one, i) => one.after !== older[i + 1]?.after)
  history.unshift(...kept.slice(-BESTS_KEPT_MAX / 4))
}
