/**
 * `stateDict()` and `loadStateDict()` of one process. The aggregator decides what a state rewinds.
 * _logger/run_state.py is a port, and test/scenario/state-steps.json has the cases of both.
 */
import { join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import {
  formatState,
  STATE_INSTANCE_CHARS,
  STATE_JOB_CHARS,
  type Continuation,
  type RunState,
} from '../record/run-state.ts'
import { ask } from './selection/attach.ts'
import { readStatusAside } from './status-file.ts'

/** Each lookup takes a process, and only the lowest rank that logs decides the steps. */
const LOOKUP_RANKS = 8

export interface StateFacts {
  instance: string
  meeting: string
  role: string
  rank: number
  worldSize: number
  /** Null while it is not known. */
  run: () => string | null
  /** Parent of the run directories. */
  dir: string
  /** Of a run that this process continues. */
  continuation: Continuation | undefined
  /** The parent of a new fork, and the state that it starts at. */
  fork: { dir: string; state: string | undefined } | null
  warn: (line: string) => void
}

export class States {
  readonly #facts: StateFacts
  readonly #instance: string
  readonly #job: string
  readonly #startedAt = Math.floor(wallMs())
  /** Stands for its own states without a step. */
  #silent: RunState | null = null
  last: RunState | null = null

  constructor(facts: StateFacts) {
    this.#facts = facts
    this.#instance = facts.instance.slice(0, STATE_INSTANCE_CHARS)
    this.#job = facts.meeting.slice(0, STATE_JOB_CHARS)
  }

  get hasPeers(): boolean {
    return this.#facts.worldSize > 1
  }

  /**
   * A rank that has logged nothing cannot say where the others continue.
   * @param step Where its own calls without a step would continue, unless `loaded` has yet to say.
   * @param hasCounted It has made calls without a step.
   */
  next(step: number, hasLogged: boolean, hasCounted: boolean, loaded: RunState | null): string {
    const { role, run, rank } = this.#facts
    this.last = {
      instance: this.#instance,
      ordinal: (this.last?.ordinal ?? -1) + 1,
      time: Math.floor(wallMs()),
      step: hasLogged || !this.hasPeers ? step : null,
      optimizerSteps: null,
      job: this.#job,
      run: run(),
      role,
      ...(hasLogged && hasCounted && rank > 0 && { rank }),
    }
    if (!hasLogged) this.#silent = loaded ?? { ...this.last, step }
    return formatState(this.last)
  }

  /** Whether it is a state of this role in this run or in an ancestor. */
  isOwn(state: RunState): boolean {
    return state.role === this.#facts.role && (this.#isOfRun(state) || this.#isOfParent(state))
  }

  /** The state whose step applies. */
  resolve(state: RunState): RunState {
    return state.step === null && state.instance === this.#instance ? (this.#silent ?? state) : state
  }

  /** Whether this process has to ask the ledger where it continues. */
  needsLedger(state: RunState): boolean {
    return state.step === null || this.#facts.rank < Math.min(state.rank ?? 0, LOOKUP_RANKS)
  }

  /** Asks the ledger if it must, and warns of a guess. `otherwise`: if neither has a step. */
  stepOf(state: RunState, otherwise: number): number {
    if (state.step !== null && !this.needsLedger(state)) return state.step
    const { fork, dir, run, rank, warn } = this.#facts
    const runDir = fork !== null && !this.#isOfRun(state) ? fork.dir : join(dir, run() ?? state.run ?? '')
    const words = ['state-step', `--run-dir=${runDir}`, `--state=${formatState(state)}`, `--rank=${rank}`]
    let answer: { step?: number; why?: string }
    try {
      answer = ask(process.env, words)
    } catch (error) {
      answer = { why: messageOf(error) }
    }
    if (state.step !== null) return answer.step ?? state.step
    const { step = Math.max(otherwise, 0), why } = answer
    if (why !== undefined) {
      warn(
        `the loaded state is of a rank that had logged nothing, and its step is not known: ${why}. Calls ` +
          `without a step continue at ${step}. Pass a step to log(), or save the state of a rank that logs`,
      )
    }
    return step
  }

  #isOfRun(state: RunState): boolean {
    const { continuation, run } = this.#facts
    return isOf(state, run(), { [this.#job]: this.#startedAt, ...continuation?.jobs })
  }

  /** The parent's status also lists the jobs of its own ancestors. */
  #isOfParent(state: RunState): boolean {
    const { fork, role } = this.#facts
    if (fork === null) return false
    if (formatState(state) === fork.state) return true
    try {
      const { run = null, continuations } = readStatusAside(fork.dir) ?? {}
      return isOf(state, run, continuations?.find((one) => one.role === role)?.jobs ?? {})
    } catch {
      return false
    }
  }
}

const isOf = (state: RunState, run: string | null, jobs: Continuation['jobs']): boolean =>
  state.run !== null && state.run === run ? true : state.time >= (jobs[state.job] ?? Infinity)
