/** Reads the metrics of artifact versions (docs/contributing/merging.md#metrics-of-a-version). */
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import type { Moment, Save } from '../../state/metadata/saved-steps.ts'
import type { Family } from '../../state/model.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { ARTIFACT_METRICS_MAX } from '../limits.ts'
import { counterOfStep, countersOf, passAt, SLACK, Trace, type Standing } from './core-counters.ts'
import { compare } from './core-step-metrics.ts'
import { StepMetrics } from './step-metrics.ts'

export interface Values {
  /** Including NaN and infinities. */
  metrics: Record<string, number>
  /** Each tells whether a row has closed that may change the values. */
  awaited: (() => boolean)[]
}

export const finiteOnly = (metrics: Record<string, number>): Record<string, number> =>
  Object.fromEntries(Object.entries(metrics).filter(([, value]) => Number.isFinite(value)))

/** Steps that stay in memory. The search for a version reads about this many. */
const STEPS_KEPT = 64

/** It keeps what it has read, so use it only while the state does not change. */
export class VersionValues {
  readonly #ledger: Ledger
  readonly #state: State
  readonly #steps = new Map<number, StepMetrics>()

  constructor(ledger: Ledger, state: State) {
    this.#ledger = ledger
    this.#state = state
  }

  /** `save` is one of the state's saves, or one that is being committed. */
  of(save: Save, step: number): Values {
    const { by } = save
    const others = by?.member.launch ? this.#offCounter(save.name, by, step) : new Map<Family, null>()
    const values: Values = { metrics: {}, awaited: [] }
    const add = (at: number, isWanted: Parameters<StepMetrics['of']>[1]): void => {
      const { metrics, unsealed } = this.#at(at).of(save, isWanted)
      Object.assign(values.metrics, metrics)
      for (const { family } of unsealed) values.awaited.push(() => family.sealed.has(at))
    }
    add(step, ({ family }) => !others.has(family))
    for (const [at, families] of Map.groupBy(others.keys(), (family) => others.get(family)?.step ?? -1)) {
      const own = new Set(families)
      if (at < 0 || by === undefined) continue
      add(at, ({ family }, { member, seq }) => own.has(family) && passOf(member, seq) === passAt(member, by))
    }
    for (const [{ sealed }, latest] of others) {
      const { top } = sealed
      if (latest?.mayFollow && top <= latest.step) values.awaited.push(() => sealed.top > top)
    }
    return {
      ...values,
      metrics: Object.fromEntries(Object.entries(values.metrics).slice(0, ARTIFACT_METRICS_MAX)),
    }
  }

  /** The families whose counter the step is not on, each with the step of its value; null if it has none. */
  #offCounter(
    name: string,
    by: Moment,
    step: number,
  ): Map<Family, { step: number; mayFollow: boolean } | null> {
    const { families } = this.#state.inside().metrics
    const counters = countersOf(
      families.values().filter(({ role }) => role === by.member.launch?.role),
      by,
    )
    const [only, second] = counters
    const isPlain = only === undefined || (only.top <= SLACK * (step + 1) && step <= only.top + 1)
    if (second === undefined && isPlain) return new Map()
    const standings = counters.map((counter) => {
      const trace = new Trace(counter.families, by)
      return { counter, trace, position: this.#positionAt(trace, by, step) }
    })
    const nearest = counterOfStep(standings, step)
    const own = nearest && !this.#countsVersions(name, by, step, nearest) ? nearest : undefined
    // A version that is logged long after its step has other weights than the latest values.
    const isLate = own !== undefined && own.trace.floor(own.position - 1) > step
    const fastest = standings.at(-1)
    const others = standings.filter((one) => one !== own && (own !== undefined || one.position >= 0))
    return new Map(
      others.flatMap((one) =>
        one.counter.families.map((family) => {
          const slower = one === fastest ? undefined : fastest
          return [family, isLate ? null : this.#latest(family, one, by, slower)] as const
        }),
      ),
    )
  }

  /** Whether the steps of a name's versions count something that no metric does, such as epochs. */
  #countsVersions(name: string, by: Moment, step: number, { trace, position }: Standing): boolean {
    if (position <= SLACK * (step + 1)) return false
    const saves = [...this.#state.savedSteps.saves].flatMap(([at, all]) =>
      all.flatMap((one) => (one.name === name && one.by?.member === by.member ? { at, by: one.by } : [])),
    )
    const neighbor = saves.findLast(({ at }) => at < step) ?? saves.find(({ at }) => at > step)
    if (neighbor === undefined) return false
    // Training went on between the two, and had passed both steps before the first.
    const other = this.#positionAt(new Trace(trace.families, neighbor.by), neighbor.by, position)
    return other !== position && Math.min(other, position) > Math.max(step, neighbor.at)
  }

  /** A validation that follows the save before training goes on is of its weights, unlike the last one. */
  #latest(
    family: Family,
    { position }: Standing,
    by: Moment,
    fastest: Standing | undefined,
  ): { step: number; mayFollow: boolean } {
    const trace = new Trace([family], by)
    const step = this.#positionAt(trace, by, position)
    if (fastest === undefined) return { step, mayFollow: false }
    const isCurrent = (at: number): boolean => {
      const record = at < 0 || at === Infinity ? undefined : this.#at(at).firstOf(trace, by)
      return (
        record !== undefined &&
        this.#positionAt(fastest.trace, record, fastest.position, by) === fastest.position
      )
    }
    if (isCurrent(step)) return { step, mayFollow: false }
    const next = trace.ceiling(step + 1)
    return isCurrent(next) ? { step: next, mayFollow: false } : { step, mayFollow: next === Infinity }
  }

  /** @param save Selects the pass. */
  #positionAt(trace: Trace, moment: Moment, guess: number, save = moment): number {
    return trace.lastStep((step) => {
      const record = this.#at(step).firstOf(trace, save)
      return record !== undefined && compare(record, moment) < 0
    }, guess)
  }

  #at(step: number): StepMetrics {
    if (this.#steps.size >= STEPS_KEPT) this.#steps.clear()
    const found = this.#steps.get(step) ?? new StepMetrics(this.#ledger, this.#state, step)
    this.#steps.set(step, found)
    return found
  }
}
