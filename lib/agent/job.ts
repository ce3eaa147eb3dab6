/**
 * Agent, one job on one node: a shift for each run that its ranks have begun (rank/job.ts).
 *
 * In: options, TERM. Out: delivered or spooled records of all runs.
 * Invariants: one agent per node and run, by a kernel lock: `sync` may have an agent of its own at work on a
 * run that was left behind; a run's shift does not know of the others.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { jobRunsPath, readJobLog, readJobRuns, releaseJobLog, type NodeLine } from '../journal/job-runs.ts'
import { shmDir } from '../journal/index.ts'
import { logPublisher } from '../journal/node-logs.ts'
import { elect, type Election } from '../lock/index.ts'
import { peerMeeting } from '../rank/index.ts'
import { Arrivals } from './arrivals.ts'
import { ENDED_RUNS_AT_ONCE } from './limits.ts'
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
  readonly #publishLog: () => void
  #done: () => void = () => {}
  #fail: (error: unknown) => void = () => {}
  #told = false
  #hasPeerShift = false
  /** When a run was last delivered. */
  #progressAt = -Infinity

  /** Holds the lock of the job's first run. */
  constructor(options: AgentOptions, now: () => number) {
    const { meeting, env } = options
    this.#options = options
    this.#now = now
    const directories = [shmDir(env), ...pendingOf(options)]
    this.#arrivals = new Arrivals({ directories, job: meeting, everyNode: options.everyNode, now })
    const steps = env['RANKZERO_STEPS'] ?? ''
    this.#publishLog = steps.startsWith('/') ? logPublisher(this.#begun, steps) : () => {}
    this.#over = new Promise((resolve, reject) => {
      this.#done = resolve
      this.#fail = reject
    })
  }

  /** Works until there is nothing left to do here. */
  async work(): Promise<void> {
    const notes = new Notes()
    this.#arrivals.look(notes)
    this.#start(this.#options.meeting, null, notes)
    for (const meeting of this.#spooled()) this.#take(meeting)
    this.#arrivals.onWaiting = (meeting) => {
      if (this.#hasRoom() || this.#arrivals.isLogging(meeting)) this.#take(meeting)
    }
    try {
      await this.#over
    } finally {
      this.#arrivals.onWaiting = () => {}
      removeEndedProbes(shmDir(this.#options.env), this.#options.meeting, this.#options.node)
      // The supervisor removes it when COMMAND is over.
      const isRemote = Boolean(this.#options.env['RANKZERO_SUPERVISOR']) && !this.#arrivals.wasSupervised
      if (!this.#arrivals.supervised) releaseJobLog(this.#begun, isRemote)
    }
  }

  term(): void {
    // Those that wait for their turn must reach the disk too.
    for (const meeting of this.#arrivals.waiting()) this.#take(meeting)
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
    return [...begun, peerMeeting(meeting)].filter((one) => one !== '' && one !== meeting
      && pendingOf(this.#options).some((pending) => existsSync(join(pending, one))))
  }

  /** A sweep can end runs faster than they are stored. All at once, none of them would meet its timeouts. */
  #hasRoom(): boolean {
    return [...this.#shifts.values()].filter((shift) => shift.isCatchingUp).length < ENDED_RUNS_AT_ONCE
  }

  /** Each run of a script may have its own directory, unless `rankzero run` or `sync` has named it. */
  #dirOf(meeting: string): string {
    const { dir, env, everyNode, former, run } = this.#options
    const isOpened = run !== null && meeting === this.#options.meeting
    const isNamed = isOpened || everyNode || former || env['RANKZERO_MEETING'] || this.#arrivals.supervised
    return isNamed ? dir : this.#arrivals.dirOf(meeting) ?? dir
  }

  /** Unless another agent is at work on that run: it may leave what it has not seen, so we ask again. */
  #take(meeting: string): void {
    if (this.#told || this.#shifts.has(meeting)) return
    const { lockDir, node } = this.#options
    const isOurs = meeting === this.#options.meeting
    // Beside the head's agent, that of a peer delivers to the same later runs.
    const isBeside = !isOurs && this.#hasPeerShift
      && readJobLog<NodeLine>(this.#begun).some((line) => 'run' in line && line.isSameHost)
    this.#hasPeerShift ||= meeting === peerMeeting(this.#options.meeting)
    const name = agentLockName(meeting, isBeside ? this.#options.meeting : node)
    const office = isOurs ? null : elect(lockDir, name)
    if (isOurs || office !== null) this.#start(meeting, office)
  }

  #start(meeting: string, office: Election | null, notes = new Notes()): void {
    const run = meeting === this.#options.meeting ? this.#options.run : null
    const options = { ...this.#options, meeting, run, dir: this.#dirOf(meeting) }
    const shift = new Shift(options, this.#arrivals, this.#now, {
      id: this.#options.meeting,
      isLogging: () => [...this.#shifts.values()].some((one) => one.isLogging),
      progressAt: () => this.#progressAt, publishLog: this.#publishLog,
    }, notes)
    this.#shifts.set(meeting, shift)
    shift.work().finally(() => {
      office?.release()
      this.#shifts.delete(meeting)
    }).then(() => {
      this.#progressAt = Math.max(this.#progressAt, shift.deliveredAt)
      for (const next of this.#arrivals.waiting()) this.#arrivals.onWaiting(next)
      if (this.#shifts.size === 0) this.#done()
    }, this.#fail)
  }
}
