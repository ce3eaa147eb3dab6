/** Reads the metrics of artifact versions (docs/contributing/merging.md#metrics-of-a-version). */
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import { correctedTime, type Moment, type Save } from '../../state/metadata/saved-steps.ts'
import type { Family } from '../../state/model.ts'
import { isAutomatic } from '../../state/rewinds/axes.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { ARTIFACT_METRICS_MAX } from '../limits.ts'
import {
  counterOfStep,
  countersOf,
  passAt,
  SLACK,
  Trace,
  trainingOf,
  type Counter,
  type Standing,
} from './core-counters.ts'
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

/** Each takes a read of the ledger, and a job with ever new names has as many as metrics. */
const LATEST_STEPS_MAX = 32
/** A shorter pause before a save shows no training. */
const TRAINING_MS_MIN = 1000

/** The step of a family's value, or -1, and whether a later one may replace it. Null: it has none. */
type Latest = { step: number; mayFollow: boolean } | null

/** Where the training metrics stood at a save, and their first record after it. */
interface Training extends Pick<Standing, 'trace' | 'position'> {
  resumed: Moment | undefined
}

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
  #offCounter(name: string, by: Moment, step: number): Map<Family, Latest> {
    const { families } = this.#state.inside().metrics
    const ofRole = families.values().filter(({ role }) => role === by.member.launch?.role)
    const counters = this.#withLateEvaluations(countersOf(ofRole, by), by)
    const [only, second] = counters
    const isPlain = only !== undefined && only.top <= SLACK * (step + 1) && step <= only.top + 1
    if (only === undefined || (second === undefined && isPlain)) return new Map()
    const standings = counters.map((counter) => {
      const trace = new Trace(counter.families, by)
      return { counter, trace, position: this.#positionAt(trace, by, step) }
    })
    const nearest = counterOfStep(standings, step)
    const own = nearest && !this.#countsVersions(name, by, step, nearest) ? nearest : undefined
    const others = standings.filter((one) => one !== own && (own !== undefined || one.position >= 0))
    const fastest = standings.findLast(({ counter }) => !counter.isAutomatic)
    if (others.length === 0 || fastest === undefined) return new Map()
    const none = new Map(others.flatMap(({ counter }) => counter.families.map((family) => [family, null])))
    // A version that is logged after a later step has other weights than the latest values.
    if (own !== undefined && own.trace.floor(own.position - (own === fastest ? 1 : 0)) > step) return none
    const trace = trainingOf(fastest.counter, by)
    const position = this.#positionAt(trace, by, fastest.position)
    const next = trace.ceiling(position + 1)
    const resumed = next === Infinity ? undefined : this.#at(next).firstOf(trace, by)
    const training = { trace, position, resumed }
    if (own === undefined && this.#maySaveFirst(name, by, training)) return none
    return new Map(others.flatMap((one) => this.#latest(one, by, training)))
  }

  /** An evaluation of versions that were saved long ago lags like a slower counter, but has their steps. */
  #withLateEvaluations(counters: Counter[], by: Moment): Counter[] {
    const fastest = counters.findLast((one) => !one.isAutomatic)
    if (fastest === undefined) return counters
    const { saves } = this.#state.savedSteps
    const late = counters.filter((counter) => {
      const { top } = counter
      const save = saves.get(top)?.find((one) => one.by?.member.launch === by.member.launch)?.by
      // The first epoch has the number of an initial checkpoint.
      if (save === undefined || counter.isAutomatic || top <= 1 || counter === fastest) return false
      const before = new Trace(counter.families, by).floor(top - 1)
      if (before >= 0 && !saves.has(before)) return false
      const position = this.#positionAt(new Trace(fastest.families, save), save, top)
      return position >= 0 && position <= SLACK * (top + 1)
    })
    const families = [fastest, ...late].flatMap((one) => one.families)
    return counters.flatMap((one) => (late.includes(one) ? [] : one === fastest ? { ...one, families } : one))
  }

  #savesOf(name: string, { member }: Moment): { at: number; by: Moment }[] {
    return [...this.#state.savedSteps.saves].flatMap(([at, all]) =>
      all.flatMap((one) => (one.name === name && one.by?.member === member ? { at, by: one.by } : [])),
    )
  }

  /** A script that logs once per save may have trained since its latest values, and log after saving. */
  #maySaveFirst(name: string, by: Moment, { trace, position, resumed }: Training): boolean {
    const saves = this.#savesOf(name, by)
    if (position < 0 || trace.length > SLACK * (saves.length + 1)) return false
    const [first, last] = [trace.ceiling(0), position].map((step) => this.#at(step).firstOf(trace, by))
    if (first && saves[0] && compare(saves[0].by, first) < 0) return true
    if (last === undefined || resumed === undefined) return false
    const [before, after] = [
      correctedTime(by) - correctedTime(last),
      correctedTime(resumed) - correctedTime(by),
    ]
    return before > Math.max(TRAINING_MS_MIN, SLACK * after)
  }

  /** Whether the steps of a name's versions count something that no metric does, such as epochs. */
  #countsVersions(name: string, by: Moment, step: number, { trace, position }: Standing): boolean {
    if (position <= SLACK * (step + 1)) return false
    const saves = this.#savesOf(name, by)
    const neighbor = saves.findLast(({ at }) => at < step) ?? saves.find(({ at }) => at > step)
    if (neighbor === undefined) return false
    // Training went on between the two, and had passed both steps before the first.
    const other = this.#positionAt(new Trace(trace.families, neighbor.by), neighbor.by, position)
    return other !== position && Math.min(other, position) > Math.max(step, neighbor.at)
  }

  /**
   * The step of each family's last value before training went on. A validation that follows the save is of
   * its weights, unlike the one before.
   */
  #latest({ counter, trace, position }: Standing, by: Moment, training: Training): [Family, Latest][] {
    const { resumed } = training
    const isTraining = new Set(training.trace.families)
    const next = trace.ceiling(position + 1)
    const steps = counter.families.map((family) => {
      const own = new Trace([family], by)
      if (isTraining.has(family)) return [family, own.floor(training.position)] as const
      if (isAutomatic(family)) return [family, own.floor(position)] as const
      const isInTime = (step: number): boolean => {
        const record = own.floor(step) === step ? this.#at(step).firstOf(own, by) : undefined
        return record !== undefined && (resumed === undefined || compare(record, resumed) < 0)
      }
      const near = [next, position].filter((step) => step >= 0 && step < Infinity)
      return [family, near.find(isInTime) ?? own.floor(position - 1)] as const
    })
    const newest = new Set(steps.map(([, step]) => step).sort((a, b) => b - a))
    const read = new Set(newest.values().take(LATEST_STEPS_MAX))
    return steps.map(([family, step]) => {
      const mayFollow = resumed === undefined && !isTraining.has(family)
      return [family, read.has(step) ? { step, mayFollow } : null]
    })
  }

  #positionAt(trace: Trace, moment: Moment, guess: number): number {
    return trace.lastStep((step) => {
      const record = this.#at(step).firstOf(trace, moment)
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
