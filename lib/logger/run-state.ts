/** `stateDict()` and `loadStateDict()` of one process. The aggregator decides what a state rewinds. */
import { wallMs } from '../base/clock.ts'
import {
  formatState,
  STATE_INSTANCE_CHARS,
  STATE_JOB_CHARS,
  type Continuation,
  type RunState,
} from '../record/run-state.ts'

export interface StateFacts {
  instance: string
  meeting: string
  role: string
  /** Null while it is not known. */
  run: () => string | null
  /** Of a run that this process continues. */
  continuation: Continuation | undefined
  isFork: boolean
}

export class States {
  readonly #facts: StateFacts
  readonly #job: string
  readonly #startedAt = Math.floor(wallMs())
  #taken = 0

  constructor(facts: StateFacts) {
    this.#facts = facts
    this.#job = facts.meeting.slice(0, STATE_JOB_CHARS)
  }

  /** `step`: where calls without a step would continue. */
  next(step: number | null): string {
    const { instance, role, run } = this.#facts
    return formatState({
      instance: instance.slice(0, STATE_INSTANCE_CHARS),
      ordinal: this.#taken++,
      time: Math.floor(wallMs()),
      step,
      optimizerSteps: null,
      job: this.#job,
      run: run(),
      role,
    })
  }

  /** Whether calls without a step continue from it. A fork is taken to load a state of its parent. */
  isOwn({ role, run, job, time }: RunState): boolean {
    const { continuation, isFork } = this.#facts
    if (role !== this.#facts.role) return false
    const since = continuation?.jobs[job] ?? (job === this.#job ? this.#startedAt : Infinity)
    return isFork || time >= since || (run !== null && run === this.#facts.run())
  }
}
