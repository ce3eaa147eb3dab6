/**
 * The supervisor's part in `--stop-signal` and `session.requestStop()`.
 *
 * A request goes to the aggregator, which tells the ranks and supervisors of all nodes. In case that fails,
 * the supervisor marks the journals of its own node a little later. The ranks' collective does the rest.
 */
import { monotonicMs } from '../../base/clock.ts'
import { isRunning } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { listJournals, openReader, shmDir, type JournalReader } from '../../journal/index.ts'
import { jobRunsPath, readJobRuns } from '../../journal/job-runs.ts'
import { isStoppable, markStop } from '../../journal/stop-marks.ts'
import { StopMark } from '../../record/stop.ts'
import { STOP_ANSWER_MS, STOP_LOCALLY_MS, STOP_POLL_MS } from '../limits.ts'
import type { Runs } from '../runs.ts'

export interface StopOptions {
  env: NodeJS.ProcessEnv
  /** The rendezvous ID of the job's first run, and the supervisor's mark in the job's log. */
  job: string
  mark: string
  runs: Pick<Runs, 'note' | 'stopMarks'>
  signal: 'TERM' | 'USR1' | null
  /** Sends SIGTERM to the command and its programs. */
  terminate: () => void
}

export class StopRequest {
  readonly #options: StopOptions
  #timer: NodeJS.Timeout | undefined
  #hasHadSignal = false
  #isStopping = false

  constructor(options: StopOptions) {
    this.#options = options
  }

  /** The ranks were asked to stop after a signal, which another node may have got. */
  get isPreempted(): boolean {
    const { signal, runs } = this.#options
    return this.#isStopping || (signal !== null && runs.stopMarks().includes(StopMark.requested))
  }

  /** Notices a signal on another node. */
  poll(): void {
    if (!this.#isStopping && this.isPreempted) this.#preempt()
  }

  /** Holds until `close()`, so it also reaches workers that are still starting. */
  request(): void {
    if (this.#timer !== undefined) return
    this.#options.runs.note({ type: 'stop-request' })
    this.#startTimer(() => this.#markRanks())
  }

  /** Calls `forward`, now or within seconds, unless this is the first stop signal and a rank can take it. */
  intercept(signal: NodeJS.Signals, forward: () => void): void {
    const { runs, signal: wanted } = this.#options
    if (signal !== `SIG${wanted}` || this.#hasHadSignal) return forward()
    this.#hasHadSignal = true
    if (this.#isStopping) return
    const isTakenHere = this.#liveRanks().some(({ path }) => isStoppable(path))
    runs.note({ type: 'stop-request', signal })
    if (isTakenHere) return this.#preempt()
    this.#startTimer((waitedMs) => {
      if (this.isPreempted) return this.#preempt()
      const isRefused = runs.stopMarks(true).every((mark) => mark === StopMark.refused)
      if (!isRefused && waitedMs < STOP_ANSWER_MS) return
      const has = isRefused ? 'has' : 'is known to have'
      say(`forwarding ${signal}, because no live rank ${has} called should_stop()`)
      this.close()
      forward()
    })
  }

  close(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #preempt(): void {
    const stopping = this.#liveRanks().filter(({ path }) => isStoppable(path))
    const before = this.#inits().length
    let handled = 0
    this.#isStopping = true
    say(`the job has received SIG${this.#options.signal}, and stops at its next should_stop()`)
    this.#startTimer((waitedMs) => {
      const later = this.#inits().slice(before)
      if (waitedMs >= STOP_LOCALLY_MS || later.length > 0) this.#markRanks()
      // A process may also save after the end of its run.
      const maySave = stopping.some(({ pid, procStart }) => isRunning(pid, procStart) && !later.includes(pid))
      if (later.length === handled || maySave) return
      say('another launch has begun after the signal, so the command gets SIGTERM')
      handled = later.length
      this.#options.terminate()
    })
  }

  #startTimer(act: (waitedMs: number) => void): void {
    const since = monotonicMs()
    this.close()
    this.#timer = setInterval(() => act(monotonicMs() - since), STOP_POLL_MS).unref()
  }

  #markRanks(): void {
    for (const { path } of this.#liveRanks()) markStop(path, StopMark.requested)
  }

  /** The PID of each `init()` that has begun a run on this node. */
  #inits(): number[] {
    const { env, job, mark } = this.#options
    return readJobRuns(jobRunsPath(env, job), mark).flatMap(({ exit, pid }) => (exit == null ? pid : []))
  }

  /** Those whose journals are in shared memory. A disk might hang. */
  #liveRanks(): { path: string; pid: number; procStart: number }[] {
    return listJournals(shmDir(this.#options.env)).flatMap((path) => {
      let reader: JournalReader | undefined
      try {
        reader = openReader(path)
        const { role, meeting, job = meeting, pid, procStart } = reader.origin
        const isOurs = role === 'worker' && job === this.#options.job
        return isOurs && reader.ownerAlive() && !reader.isClosing() ? { path, pid, procStart } : []
      } catch {
        return [] // It has just been delivered.
      } finally {
        reader?.close()
      }
    })
  }
}
