/** Creates the optional parts of an aggregator, and passes its events to all of them. */
import { isGuestDir } from '../base/bucket-dir.ts'
import { monotonicMs } from '../base/clock.ts'
import { printable } from '../base/printable.ts'
import { IndexSchedule } from '../indexer/schedule.ts'
import { noticesPath, type Notice } from '../journal/notices.ts'
import { UploadReport, uploadsPath } from '../journal/uploads.ts'
import type { Entry } from '../ledger/index.ts'
import { gapsOf } from '../query/status/gaps.ts'
import { findingsOf } from '../query/status/status.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Batch } from '../wire/index.ts'
import { Announcer } from './status/announcer.ts'
import { Answers } from './artifacts/answers.ts'
import { cometWriters } from './comet-writers.ts'
import { Diagnosis, withoutDiagnosis } from './status/diagnosis.ts'
import { displacedDirectory } from './storage/displaced.ts'
import { Forking } from './storage/forking.ts'
import { MatchQueues } from './matching/match-queues.ts'
import { overwriteCounter, rewinder, summarizer, type LedgerTask } from './storage/ledger-tasks.ts'
import { differentNames, overruledMetadata, redactions, refusedKey } from './status/metadata-notices.ts'
import type { AggregatorOptions } from './options.ts'
import type { Part } from './part.ts'
import type { PartsContext } from './parts-context.ts'
import { RowChecks, rowWarningNotices, unmatchedNotice } from './status/row-checks.ts'
import { Stops } from './stops.ts'
import { rateNotices, rateWriter } from './storage/rates.ts'
import { Storage } from './storage/storage.ts'
import { TrackerUploads } from './storage/tracker-uploads.ts'
import { Versions } from './artifacts/versions.ts'

export class Parts {
  // The parts that the intake or the status also use directly.
  readonly forking: Forking | undefined
  readonly matching: MatchQueues | undefined
  readonly diagnosis: Diagnosis | undefined
  readonly rewinder: LedgerTask
  readonly rates: LedgerTask | undefined
  readonly versions: Versions
  readonly answers: Answers
  readonly stops: Stops
  readonly uploads: TrackerUploads
  /** IDs of the findings and notices that a trainer has to print at exit. */
  findingsAtExit: string[] = []
  readonly #context: PartsContext
  readonly #all: Part[]
  #announcer: Announcer | undefined

  constructor(options: AggregatorOptions, context: PartsContext) {
    const { run, dir, state, clock, committer, report, uploader } = context
    const { diagnosis = true, onHang = 'report', endMs } = options
    // `sync` and a relay have no job to abort.
    const hasJob = !options.closing && options.time == null
    const onNan = hasJob ? (options.onNan ?? 'report') : 'report'
    const history: Notice[] = []
    const uploaded = (): number => Math.max(0, context.files.progressAt)
    this.#context = context
    this.versions = new Versions({ ...context, endMs, isSync: options.closing, uploaded })
    this.answers = new Answers(context, this.versions)
    this.stops = new Stops(context, hasJob)
    const mayExtend = options.hasExitTimeout !== true
    this.uploads = new TrackerUploads(
      context,
      mayExtend ? reportOf(options, context.meeting, 'trackers') : null,
    )
    this.rewinder = rewinder(context, history)
    // The job that holds the run derives them from a guest's entries.
    if (!isGuestDir(dir)) this.rates = rateWriter(context)
    // A relay's copy of a run gets a fork's history, and matched calls, from the topic.
    if (options.time == null) {
      this.forking = new Forking({ run, dir, state, clock }, committer, report, history)
      this.matching = new MatchQueues(context)
    }
    if (diagnosis) this.diagnosis = new Diagnosis({ ...context, onHang, onNan })
    const { afterEnd: lastPass, ...index } = isGuestDir(dir)
      ? { afterEnd: async () => {} }
      : indexing(options, context)
    context.files.onStored = () => this.versions.retry()
    this.#all = [
      options.closing ? {} : displacedDirectory(context, (one) => this.#announcer?.tell([one], clock())),
      this.matching ?? {},
      // Rewinds are resolved and rates derived before the last rows close, which is earlier than `finish`.
      { tick: (isEnding) => this.rewinder.tick(isEnding), close: () => this.rewinder.close() },
      { tick: (isEnding) => this.rates?.tick(isEnding), close: () => this.rates?.close() },
      this.rates === undefined ? {} : rateNotices(state),
      this.diagnosis ?? withoutDiagnosis(onNan, hasJob ? onHang : 'report'),
      { notices: history },
      { notices: (options.warnings ?? []).map((line, i) => ({ id: `config:${i}`, line })) },
      newGaps(context),
      overwriteCounter(context),
      new RowChecks(context, (firstMember) => this.matching?.reports(firstMember) ?? []),
      rowWarningNotices(state, uploader ? run : dir),
      unmatchedNotice(state, uploader ? run : dir),
      differentNames(state),
      overruledMetadata(state, context.session),
      refusedKey(run, context.session),
      redactions(),
      mixedReleases(context),
      cometWriters(context),
      summarizer(context),
      this.versions,
      this.answers,
      this.stops,
      this.uploads,
      context.files,
      index,
      uploader
        ? new Storage(options, context, uploader, reportOf(options, context.meeting, 'run'), lastPass)
        : { afterEnd: lastPass },
      this.#announcing(options),
    ]
  }

  get notices(): Notice[] {
    const { outboxes, uploader } = this.#context
    return [outboxes, uploader, ...this.#all].flatMap((one) => one?.notices ?? [])
  }

  get isBusy(): boolean {
    return this.#all.some((part) => part.isBusy)
  }

  /** Prints the backends' problems without waiting for the next status. */
  announceDelivery(): void {
    const { outboxes, uploader, clock } = this.#context
    this.#announcer?.tell([...outboxes.notices, ...(uploader?.notices ?? [])], clock())
  }

  /** For parts that need the sockets, which are opened later. */
  add(...parts: Part[]): void {
    this.#all.push(...parts)
  }

  async start(): Promise<void> {
    for (const part of this.#all) await part.start?.()
  }

  poll(now: number): void {
    for (const part of this.#all) if (!this.#context.lifetime.isFenced) part.poll?.(now)
  }

  async flush(): Promise<void> {
    for (const part of this.#all) await part.flush?.()
  }

  delaysEnd(now: number): boolean {
    return this.#all.some((part) => part.delaysEnd?.(now))
  }

  beforeDrain(): void {
    for (const part of this.#all) part.beforeDrain?.()
  }

  applied(entry: Entry, batch?: Batch): void {
    for (const part of this.#all) part.applied?.(entry, batch)
  }

  tick(isEnding: boolean): void {
    for (const part of this.#all) part.tick?.(isEnding)
  }

  statusWritten(status: RunStatus): void {
    for (const part of this.#all) part.statusWritten?.(status)
  }

  diskFull(): void {
    for (const part of this.#all) part.diskFull?.()
  }

  async finish(): Promise<void> {
    for (const part of this.#all) await part.finish?.()
  }

  async beforeEnd(): Promise<void> {
    for (const part of this.#all) await part.beforeEnd?.()
  }

  async afterEnd(ms: number): Promise<void> {
    const until = monotonicMs() + ms
    for (const part of this.#all) await part.afterEnd?.(until - monotonicMs())
  }

  close(): void {
    for (const part of this.#all) part.close?.()
  }

  #announcing({ shmDir, closing, supervised }: AggregatorOptions): Part {
    if (shmDir === undefined || closing) return {}
    const { meeting, state, clock } = this.#context
    const known: string[] = []
    this.#announcer = new Announcer(noticesPath(shmDir, meeting), findingsOf(state))
    return {
      statusWritten: ({ findings = [], notices = [] }) => {
        this.#announcer?.look(findings, clock())
        this.#announcer?.tell(notices, clock())
      },
      afterEnd: () => {
        const late = this.notices.map(({ id }) => id).filter((id) => !known.includes(id))
        if (!supervised) this.findingsAtExit.push(...late)
        return Promise.resolve()
      },
      beforeEnd: () => {
        known.push(...this.notices.map(({ id }) => id))
        const left = this.#announcer?.close(findingsOf(state), this.notices) ?? []
        this.#announcer = undefined
        // A supervisor finds out by itself what is left to print.
        if (!supervised) this.findingsAtExit = left
      },
    }
  }
}

/** Null if no process of a job waits for this aggregator. */
export function reportOf(
  { shmDir, closing, job, hasExitTimeout }: AggregatorOptions,
  meeting: string,
  name: string,
): UploadReport | null {
  if (shmDir === undefined || closing) return null
  return new UploadReport(uploadsPath(shmDir, job ?? meeting), `${name}-${meeting}`, hasExitTimeout !== true)
}

function newGaps({ state }: PartsContext): Part {
  const earlier = gapsOf(state)
  return {
    get notices() {
      return gapsOf(state).flatMap((line, i) =>
        earlier.includes(line) ? [] : { id: `gap:${i}`, line: printable(line) },
      )
    },
  }
}

function mixedReleases({ lifetime }: PartsContext): Part {
  const notices: Notice[] = []
  lifetime.once('mixedReleases', (line) => notices.push({ id: 'mixed-releases', line }))
  return { notices }
}

function indexing(
  { closing }: AggregatorOptions,
  context: PartsContext,
): Omit<Part, 'afterEnd'> & { afterEnd: (ms: number) => Promise<void> } {
  const { committer, state, term, report, status, uploader } = context
  const schedule = new IndexSchedule({
    ledger: committer.ledger,
    pos: state.pos,
    term,
    report,
    isShared: uploader !== null,
  })
  return {
    applied: (entry) => schedule.appended(entry),
    tick: () => {
      // `sync` does its own indexing, with a progress bar.
      if (!closing) void schedule.tick()
    },
    diskFull: () => void schedule.releaseSpace(),
    // Now, so that no tick can publish the end of the run before the final pass is written.
    beforeEnd: () => schedule.stop(),
    afterEnd: (ms) => schedule.finish(ms).then(() => schedule.describe(status())),
    close: () => void schedule.stop(),
  }
}
