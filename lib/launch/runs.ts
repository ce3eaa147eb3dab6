/**
 * The supervisor's part in each run of its job: a journal of its own in each (events.ts), which says what
 * became of the ranks, names the run, and ends when nobody can come to it any more.
 */
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs, pollEvery, wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { QUIET_AFTER_MS } from '../base/limits.ts'
import { isAlive } from '../base/platform.ts'
import { readJobLog, readJobRuns, sizeOfJobLog, type JobLine } from '../journal/job-runs.ts'
import { JOB_RUNS_LOOK_MS, WATCH_INTERVAL_MS } from './limits.ts'
import { retriableBases } from '../rank/index.ts'
import type { SupervisorEvent } from '../record/index.ts'
import { isDiverted, runsOf, type RunOfJob } from './core-runs.ts'
import type { EventLog, RunLog } from './events.ts'
import { say } from '../base/terminal.ts'

type RunPlace = Pick<RunOfJob, 'meeting' | 'runId' | 'isLocal' | 'isGuest'>

export interface RunsOptions {
  /** Meeting id of the first run. */
  job: string
  /** Where loggers say what they have begun. */
  path: string
  /** Parent of the run directories. */
  dir: string
  /** Its supervisor has no journal: nothing is said in any run. */
  first: RunLog | null
  /** The first run has the history of earlier jobs. */
  isResumed?: boolean
  /** So may the later ones. */
  hasStages?: boolean
  /** `supervisorMark()`: what others have begun is no business of ours. */
  launch: string
  /** Called with the run that the script logs to in place of the resumed one. */
  onWithdrawn?: (run: string) => void
  /** @throws RankzeroError JOURNAL when no place takes a journal. */
  open: (run: RunPlace) => EventLog
  /** Called at each look, before any run ends. */
  onLook?: () => void
}

/** A run after the first, or beside it. */
export interface LaterRun {
  meeting: string
  log: EventLog
  isGuest: boolean
  seenAt: number
  /** Run id, once the head has told it. */
  run: string | null
  over: boolean
}

export class Runs {
  readonly later = new Map<string, LaterRun>()
  readonly #options: RunsOptions
  readonly #stopPolling: () => void
  readonly #begunAt = monotonicMs()
  #log = { size: 0, grownAt: monotonicMs(), events: [] as JobLine[] }
  #known: RunOfJob[] = []
  #retriable = { events: 0, bases: new Set<string>() }
  readonly #followed = new Set<string>()
  #firstOver = false
  #started: [SupervisorEvent, at: number] | null = null
  /** What has happened before any rank began a run. */
  readonly #early: [SupervisorEvent, at: number][] = []
  /** The script did not continue the run that the supervisor resumed. */
  isWithdrawn = false
  /** Called with the directory of each later run, once it has an ID. */
  onNamed: ((dir: string) => void) | undefined

  constructor(options: RunsOptions) {
    this.#options = options
    const isQuiet = (): boolean => monotonicMs() - this.#log.grownAt >= QUIET_AFTER_MS
    this.#stopPolling = pollEvery(() => isQuiet() ? WATCH_INTERVAL_MS : JOB_RUNS_LOOK_MS, () => this.look())
  }

  /** Who has begun what since. */
  look(hasFailed = false): void {
    const { path, launch, job, first } = this.#options
    const now = monotonicMs()
    const pids = this.#known.flatMap((run) => this.later.get(run.meeting)?.over === false ? run.pids : [])
    const exited = new Set(pids.filter((pid) => !isAlive(pid)))
    const size = sizeOfJobLog(path)
    // A log that could not be read looks empty.
    if (size !== this.#log.size || this.#log.events.length === 0) {
      this.#log = { size, grownAt: now, events: readJobLog(path, launch) }
    }
    const { events } = this.#log
    this.#options.onLook?.()
    const lines = events.filter((line) => 'meeting' in line)
    const diverted = isDiverted(lines, job)
    if (diverted && this.#options.isResumed === true && !this.#firstOver) {
      first?.note({ type: 'withdrawn' })
      first?.end(0)
      this.isWithdrawn = this.#firstOver = true
    }
    this.#known = runsOf(lines, {
      job, hasFailed, isAlive: (pid) => isAlive(pid),
      hadExited: (pid) => exited.has(pid), isRetriable: (base) => this.#retriableIn(events).has(base),
      ageOf: (meeting) => now - (this.later.get(meeting)?.seenAt ?? this.#begunAt),
    })
    for (const known of this.#known) {
      const { meeting, over } = known
      if (meeting === job) {
        if (!this.#firstOver) this.#noteFollowed(known, first)
        if (over && !this.#firstOver) first?.end(0)
        this.#firstOver ||= over
        continue
      }
      const isStage = this.#options.hasStages === true && !this.later.has(meeting)
      const isResumed = isStage || (diverted && this.later.size === 0)
      const run = this.later.get(meeting) ?? this.#begin(known, now)
      // How its earlier jobs ended counts only up to this event.
      if (isResumed && this.#started !== null) run?.log.note(...this.#started)
      if (run === null || run.over) continue
      this.#noteFollowed(known, run.log)
      if (!over) continue
      run.log.end(0)
      run.over = true
    }
    this.name()
  }

  /** Whether a process on this node has called `init()`. */
  get hasLogger(): boolean {
    return readJobRuns(this.#options.path, this.#options.launch).length > 0
  }

  started(event: SupervisorEvent): void {
    this.#started = [event, wallMs()]
    this.#options.first?.note(...this.#started)
    this.#early.splice(0, Infinity, this.#started)
  }

  /** Gives a job that has failed without any rank a run of its own, in place of the resumed one. */
  beginForFailure(resumed: string): void {
    const meeting = randomBytes(16).toString('hex')
    const run = this.#begin({ meeting, runId: null, isLocal: true, isGuest: false }, monotonicMs())
    for (const [event, at] of this.#early) if (event.type !== 'withdrawn') run?.log.note(event, at)
    run?.log.note({ type: 'in-place-of', run: resumed })
    this.isWithdrawn = run !== null
  }

  note(event: SupervisorEvent, at?: number): void {
    if (this.#known.length === 0) this.#early.push([event, at ?? wallMs()])
    if (['signal', 'stop-request'].includes(event.type) && this.#open().length > 0) this.look()
    const settled = this.#known.filter(({ isSettled }) => isSettled && event.type === 'signal')
      .map(({ meeting }) => this.later.get(meeting)?.log ?? this.#options.first)
    for (const log of this.#open()) if (!settled.includes(log)) log.note(event, at)
  }

  /** A worker is gone: that is said in the run that it was in. */
  left(pid: number, event: Extract<SupervisorEvent, { type: 'worker-exit' }>): void {
    // It may have begun or ended a run since the last look.
    if (event.exit !== 0 && !event.stopped) this.look(true)
    const { first } = this.#options
    const last = this.#known.findLast(({ pids }) => pids.includes(pid))?.meeting
    const log = this.later.get(last ?? '')?.log ?? (this.#firstOver ? null : first)
    if (log === null) return this.note(event)
    if (this.#known.length === 0) this.#early.push([event, wallMs()])
    log.note(event)
  }

  /** The `StopMark` of each open run, and unless `isOpenOnly`, of the first and the last. */
  stopMarks(isOpenOnly = false): number[] {
    const ended = isOpenOnly ? [] : [this.#options.first, [...this.later.values()].at(-1)?.log]
    return [...this.#open(), ...ended].flatMap((log) => log?.stopMark() ?? [])
  }

  /** Wall clock of the agent's last sign of life in the newest, 0 before the first; null: no journal. */
  beat(): number | null {
    const newest = [...this.later.values()].at(-1)?.log ?? this.#options.first
    return newest?.beat() ?? null
  }

  /** COMMAND is over, and so is each run. */
  end(event: SupervisorEvent, code: number): void {
    this.#stopPolling()
    this.look(code !== 0)
    for (const log of this.#open()) {
      log.note(event)
      log.end(code)
    }
    this.#firstOver = true
    for (const run of this.later.values()) run.over = true
  }

  /** When nobody needs to know any more what was begun. */
  close(): void {
    this.#stopPolling()
    rmSync(this.#options.path, { force: true })
  }

  /** The runs that a new name came for, on stderr. */
  name(): void {
    for (const one of this.later.values()) {
      if (one.run !== null) continue
      one.run = one.log.runId()
      if (one.run === null) continue
      say(`run ${one.run} ${join(this.#options.dir, one.run)}`)
      this.onNamed?.(join(this.#options.dir, one.run))
      if (this.isWithdrawn && one === this.later.values().next().value) this.#options.onWithdrawn?.(one.run)
    }
  }

  #noteFollowed({ meeting, isFollowed }: RunOfJob, log: RunLog | null): void {
    if (!isFollowed || this.#followed.has(meeting)) return
    this.#followed.add(meeting)
    log?.note({ type: 'followed' })
  }

  #retriableIn(events: readonly JobLine[]): Set<string> {
    if (events.length !== this.#retriable.events) {
      this.#retriable = { events: events.length, bases: retriableBases(events) }
    }
    return this.#retriable.bases
  }

  #open(): RunLog[] {
    const { first } = this.#options
    const later = [...this.later.values()].filter(({ over }) => !over).map(({ log }) => log)
    return first === null || this.#firstOver ? later : [first, ...later]
  }

  #begin(known: RunPlace, now: number): LaterRun | null {
    if (this.#options.first === null) return null
    try {
      const [log, { meeting, isGuest }] = [this.#options.open(known), known]
      const run = { meeting, log, isGuest, seenAt: now, run: null, over: false }
      this.later.set(meeting, run)
      return run
    } catch (error) {
      say(`cannot record the exit statuses of a later run: ${messageOf(error)}`)
      return null
    }
  }
}
