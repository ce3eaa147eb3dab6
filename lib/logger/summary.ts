/**
 * The best value of each metric of which define() said what is best, as this process logged it.
 *
 * In: the values of each call that has such a metric. Out: a snapshot. Invariant: the others cost log()
 * nothing; that is why last values are not kept here, as they are in Python, where the journal has them.
 */
import { globToRegExp, type Best } from '../record/index.ts'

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

/** The best value of each metric that define() named, by itself or by a pattern, from then on. */
export class Bests {
  readonly values = new Map<string, number>()
  readonly #said = new Map<string, { pattern: RegExp; best: Best }>()

  define(glob: string, best: Best): void {
    if (this.#said.get(glob)?.best === best) return
    const pattern = globToRegExp(glob)
    this.#said.set(glob, { pattern, best })
    for (const name of this.values.keys()) if (pattern.test(name)) this.values.delete(name)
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
  take(tracked: readonly Tracked[], values: ArrayLike<number>, from: number): void {
    for (const { at, name, best } of tracked) {
      const value = values[from + at]!
      const known = this.values.get(name)
      const isBetter = known === undefined || (best === 'max' ? value > known : value < known)
      if (isBetter && Number.isFinite(value)) this.values.set(name, value)
    }
  }

  /** By its own name first, then by the longest pattern; as lib/state/declared.ts has it. */
  #of(name: string): Best | null {
    const fitting = [...this.#said].filter(([, { pattern }]) => pattern.test(name)).map(([glob]) => glob)
      .sort((a, b) => Number(b === name) - Number(a === name) || b.length - a.length || (a < b ? -1 : 1))
    return fitting.length === 0 ? null : this.#said.get(fitting[0]!)!.best
  }
}
