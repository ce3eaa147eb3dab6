/** One rank of a generated program: it writes the records that a client would. */
import { nextStep, Steps, take } from '../../lib/logger/steps.ts'
import { nextStepAt } from '../../lib/query/next-step.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import { formatState, parseState, type RunState } from '../../lib/record/run-state.ts'
import { State } from '../../lib/state/index.ts'
import { OPTIONS, type Cluster, type Worker } from '../matching/cluster.ts'
import { finish } from '../state/desk.ts'

export const HISTOGRAM = 'weights'

export class Process {
  readonly worker: Worker
  readonly #cluster: Cluster
  readonly #hasOptimizer: boolean
  readonly #steps = new Steps()
  #step: number
  #saves = 0
  #updates = 0
  #awaitsUpdate = false
  /** The loaded state, until the next call of `log()`. */
  #loaded: RunState | null = null

  /** @param firstStep Where calls without a step continue. */
  constructor(cluster: Cluster, worker: Worker, hasOptimizer: boolean, firstStep: number) {
    this.#cluster = cluster
    this.worker = worker
    this.#hasOptimizer = hasOptimizer
    this.#step = firstStep
  }

  /** Returns the seq of the record. */
  log(names: readonly string[], value: number, given: number | null): number {
    if (given === null && this.#loaded !== null) this.#lookUp(this.#loaded)
    this.#loaded = null
    const spans = this.#steps.spansOf(names)
    if (given !== null) take(spans, given)
    const step = (this.#step = given ?? nextStep(spans, this.#step))
    const [time, mark] = [Date.now(), given === null ? markOf(Placement.counted) : 0]
    if (names[0] === HISTOGRAM) {
      const histogram = { min: value, max: value, sum: value, squares: value * value, counts: [1] }
      this.worker.say(Kind.counts, { name: HISTOGRAM, step, histogram, ...(mark && { call: mark }) }, time)
    } else {
      const values = Object.fromEntries(names.map((name) => [name, value]))
      this.worker.log(values, step, { time, ...(mark && { mark }) })
    }
    return this.worker.seq
  }

  update(): void {
    this.#updates++
    if (this.#hasOptimizer && this.#awaitsUpdate) this.#say(Kind.facts, { isTraining: true })
    this.#awaitsUpdate = false
  }

  save(): string {
    const { instance, meeting } = this.worker.origin
    const who = { instance: instance.slice(0, 16), job: meeting.slice(0, 8), run: null, role: 'default' }
    const step = Math.max(0, this.#steps.firstFree(this.#step))
    const state = formatState({
      ...who,
      ordinal: this.#saves++,
      time: Date.now(),
      step,
      optimizerSteps: null,
    })
    this.#say(Kind.checkpoint, {
      state,
      ...(this.#hasOptimizer && { updates: this.#updates, awaits: 'update' }),
    })
    this.#awaitsUpdate = true
    return state
  }

  load(state: string): void {
    this.#loaded = parseState(state)
    this.#step = this.#loaded?.step ?? 0
    this.#steps.rewind(this.#step)
    this.#say(Kind.resume, { state, awaits: this.#hasOptimizer ? 'update' : 'value', followsLineage: true })
    this.#awaitsUpdate = true
  }

  /** As the Python client, which asks `rankzero state-step` if an optimizer has stepped since the load. */
  #lookUp(saved: RunState): void {
    const { worker } = this
    if (!this.#hasOptimizer || this.#awaitsUpdate || worker.origin.rank > 0) return
    const { ledger } = this.#cluster.send(worker).wait(100)
    const state = new State(OPTIONS)
    for (const entry of ledger.list) state.apply(entry)
    this.#step = finish(nextStepAt(ledger, state, saved, 0))?.step ?? this.#step
  }

  #say(kind: Exclude<Kind, typeof Kind.values>, body: object): void {
    this.worker.say(kind, body, Date.now())
  }
}
