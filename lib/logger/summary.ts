/**
 * The best value of each metric of which define() said what is best, as this process logged it.
 *
 * In: the values of each call that has such a metric. Out: a snapshot. Invariant: the others cost log()
 * nothing; that is why last values are not kept here, as they are in Python, where the journal has them.
 */
import { wallMs } from '../base/clock.ts'
import { globToRegExp, type Best } from '../record/index.ts'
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
  readonly values = new Map<string, number>()
  lastState: RunState | null = null
  readonly #history = new Map<string, Improvement[]>()
  readonly #said = new Map<string, { pattern: RegExp; best: Best }>()
  /** Those of them with a `*`. */
  readonly #globs = new Set<string>()

  define(glob: string, best: Best): void {
    if (this.#said.get(glob)?.best === best) return
    const pattern = globToRegExp(glob)
    this.#said.set(glob, { pattern, best })
    if (glob.includes('*')) this.#globs.add(glob)
    const names = this.#globs.has(glob)
      ? [...this.#history.keys()].filter((one) => pattern.test(one)) : [glob]
    for (const name of names) {
      this.#history.delete(name)
      this.values.delete(name)
    }
  }

  /** Those of a call's metrics that have one; null: none has, as in most calls. */
  among(names: readonly string[]): readonly Tracked[] | null {
    if (this.#said.size === 0) return null
    const found = names.flatMap((name, at): Tracked[] => {
      const best = this.#of(name)
      return best === null ? [] : [{ at, name, best }]
    })
    return found.length === 0 ? null : found
  }

  /** `values` begin at `from`. What is not finite is no best. */
  take(tracked: readonly Tracked[], values: ArrayLike<number>, from: number, step: number): void {
    for (const { at, name, best } of tracked) {
      const value = values[from + at]!
      const known = this.values.get(name)
      const isBetter = known === undefined || (best === 'max' ? value > known : value < known)
      if (!isBetter || !Number.isFinite(value)) continue
      this.values.set(name, value)
      const history = this.#history.get(name) ?? []
      this.#history.set(name, history)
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
    const patterns = globs.map(globToRegExp)
    this.#keep((name, one) => one.step <= step || !patterns.some((pattern) => pattern.test(name)))
  }

  #keep(isKept: (name: string, one: Improvement) => boolean): void {
    for (const [name, history] of this.#history) {
      history.length = history.findLastIndex((one) => isKept(name, one)) + 1
      const last = history.at(-1)
      if (last === undefined) this.values.delete(name)
      else this.values.set(name, last.value)
    }
  }

  /** By its own name first, then by the longest pattern; as lib/state/declared.ts has it. */
  #of(name: string): Best | null {
    const fitting = this.#said.has(name) ? [name] : [...this.#globs]
      .filter((glob) => this.#said.get(glob)?.pattern.test(name))
      .sort((a, b) => b.length - a.length || (a < b ? -1 : 1))
    return fitting.length === 0 ? null : this.#said.get(fitting[0]!)!.best
  }
}

/** Of the older half, only the last best before each state can still matter to `rewindTo`. */
function thin(history: Improvement[]): void {
  const older = history.splice(0, history.length >> 1)
  const kept = older.filter((one, i) => one.after !== older[i + 1]?.after)
  history.unshift(...kept.slice(-BESTS_KEPT_MAX / 4))
}
