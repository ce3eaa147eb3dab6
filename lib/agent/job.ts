/**
 * Agent, one job on one node: a shift for each run that its ranks have begun (rank/job.ts).
 *
 * In: options, TERM. Out: delivered or spooled records of all runs.
 * Invariants: one agent per node and run, by a kernel lock: `sync` may have an agent of its own at work on a
 * run that was left behind; a run's shift does not know of the others.
 */
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { jobRunsPath, readJobRuns } from '../journal/job-runs.ts'
import { shmDir } from '../journal/index.ts'
import { elect, type Election } from '../lock/index.ts'
import { Arrivals } from './arrivals.ts'
import { Notes } from './notes.ts'
import { removeEndedProbes } from './probes/probes.ts'
import { pendingOf, Shift, type AgentOptions } from './shift.ts'

/** The lock directory may be shared by nodes (a home directory): each has its own agent. */
export const agentLockName = (meeting: string, node: string): string => `agent-${meeting}-${node}`

export class JobAgent {
  readonly #options: AgentOptions
  readonly #now: () => number
  readonly #notes = new Notes()
  readonly #arrivals: Arrivals
  readonly #shifts = new Map<string, Shift>()
  readonly #over: Promise<void>
  #done: () => void = () => {}
  #fail: (error: unknown) => void = () => {}
  #told = false

  /** Holds the lock of the job's first run. */
  constructor(options: AgentOptions, now: () => number) {
    const { meeting, env } = options
    this.#options = options
    this.#now = now
    const directories = [shmDir(env), ...pendingOf(options)]
    this.#arrivals = new Arrivals({ directories, job: meeting, now })
    this.#over = new Promise((resolve, reject) => {
      this.#done = resolve
      this.#fail = reject
    })
  }

  /** Works until there is nothing left to do here. */
  async work(): Promise<void> {
    this.#start(this.#options.meeting, null)
    for (const meeting of this.#spooled()) this.#take(meeting)
    this.#arrivals.onWaiting = (meeting) => this.#take(meeting)
    try {
      await this.#over
    } finally {
      this.#arrivals.onWaiting = () => {}
      removeEndedProbes(shmDir(this.#options.env), this.#options.meeting, this.#options.node)
      // The supervisor removes it when COMMAND is over.
      if (!this.#arrivals.supervised) rmSync(this.#begun, { force: true })
    }
  }

  term(): void {
    this.#told = true
    for (const shift of this.#shifts.values()) shift.term()
  }

  commandOver(): void {
    for (const shift of this.#shifts.values()) shift.commandOver()
  }

  /** Whether a journal came while the lock was being given back. */
  somethingNew(): boolean {
    const isNew = !this.#told && this.#arrivals.look(this.#notes)
    this.#arrivals.close()
    return isNew
  }

  get #begun(): string {
    return jobRunsPath(this.#options.env, this.#options.meeting)
  }

  /** Later runs of which an agent before us has left something on disk, and no journal. */
  #spooled(): string[] {
    const { meeting } = this.#options
    const begun = new Set(readJobRuns(this.#begun).map((one) => one.meeting))
    return [...begun].filter((one) => one !== '' && one !== meeting
      && pendingOf(this.#options).some((pending) => existsSync(join(pending, one))))
  }

  /** Unless another agent is at work on that run: it may leave what it has not seen, so we ask again. */
  #take(meeting: string): void {
    if (this.#told || this.#shifts.has(meeting)) return
    const { lockDir, node } = this.#options
    const isOurs = meeting === this.#options.meeting
    const office = isOurs ? null : elect(lockDir, agentLockName(meeting, node))
    if (isOurs || office !== null) this.#start(meeting, office)
  }

  #start(meeting: string, office: Election | null): void {
    const run = meeting === this.#options.meeting ? this.#options.run : null
    const isJobLogging = (): boolean => [...this.#shifts.values()].some((one) => one.isLogging)
    const shift = new Shift({ ...this.#options, meeting, run }, this.#arrivals, this.#now, isJobLogging)
    this.#shifts.set(meeting, shift)
    shift.work().finally(() => {
      office?.release()
      this.#shifts.delete(meeting)
    }).then(() => {
      if (this.#shifts.size === 0) this.#done()
    }, this.#fail)
  }
}
