/** Follows a run file while it grows, and decides when sender.ts makes its requests. */
import { Mutex } from 'async-mutex'
import { present } from '../../../base/assert.ts'
import { monotonicMs, sleep, wallMs } from '../../../base/clock.ts'
import { plural } from '../../../base/terminal.ts'
import { sha256 } from '../../../rank/sha256.ts'
import type { CallsStatus, RunStatus } from '../../../record/run-status.ts'
import type { Frontier, Outcome, Receipt } from '../../port.ts'
import { axesOf, exitCodeOf, runPathOf, secondsOf } from '../core-facts.ts'
import { frontierRecord, metricRecord } from '../core-records.ts'
import { summaryOf } from '../core-summary.ts'
import { WANDB_HEARTBEAT_MS, WANDB_LEAVE_MS, WANDB_LOOK_MS, WANDB_SEND_MS } from '../limits.ts'
import { unsupportedText } from '../login.ts'
import type { BackgroundLog } from './background.ts'
import { Failures } from './failures.ts'
import { releaseText } from './core-release.ts'
import { isAsset } from './core-run-info.ts'
import { firstPosition, recoveredPosition, type Position } from './position.ts'
import { Sender, type Route } from './sender.ts'
import { CallError, DeletedError, type RunPath } from './server.ts'

export interface FollowerOptions extends Route {
  /** Null: it is lost, so the server is asked. */
  position: Position | null
  /** The server has no line of the run, and has refused a request for its form. */
  refused: (message: string) => void
}

const IN_BACKGROUND =
  'files are still uploading in the background: run rankzero sync on this node to wait for them'
const STALE_STOP = 'W&B marks the run as stopped from an earlier request, which this job ignores'

export class Follower {
  /** Uploads that continue after `leave`. Never rejects. */
  background: Promise<void> | undefined
  readonly #options: FollowerOptions
  readonly #createdAt = wallMs()
  #sender: Sender | null
  #latest: RunStatus | null = null
  /** Each is retried at its own pace, so that a refused file or config does not delay the charts. */
  readonly #failures = {
    lines: new Failures(),
    summary: new Failures(),
    config: new Failures(),
    alerts: new Failures(),
    files: new Failures(),
  }
  readonly #unsupported = unsupportedText(process.env)
  readonly #serial = new Mutex()
  #timer: NodeJS.Timeout | undefined
  #uploads: Promise<void> | null = null
  #ending: Promise<Outcome> | null = null
  #phase: 'waiting' | 'running' | 'ending' | 'closed' = 'waiting'
  #isInRound = false
  #isReleased = false
  #marked = ''
  readonly #markedAxes = new Map<string, string>()
  #fault: string | null = null
  #hasToldPreemption = false
  #hasRecreated = false

  constructor(options: FollowerOptions) {
    this.#options = options
    this.#sender = options.position && new Sender(options, options.position)
  }

  get #status(): RunStatus {
    return present(this.#latest, 'a backend receives the status first')
  }

  get #failure(): CallError | null {
    return Object.values(this.#failures).find(({ last }) => last !== null)?.last ?? null
  }

  get #isQuiet(): boolean {
    return monotonicMs() - (this.#sender?.sentAt ?? -Infinity) >= WANDB_HEARTBEAT_MS
  }

  /** It is announced at once, because the scheduler may kill the job before its end. */
  get #isPreempting(): boolean {
    const { by, at = 0 } = this.#status.stopped ?? {}
    return by !== undefined && at >= this.#createdAt && !this.#hasToldPreemption
  }

  get fault(): string {
    return this.#fault ?? this.#failure?.message ?? ''
  }

  /** A fault that is worth a line on the job's stderr; '' for a short outage. */
  get problem(): string {
    const { lines, ...others } = this.#failures
    const hasWorked = (this.#sender?.sentAt ?? -Infinity) > -Infinity
    const problems = [lines.problem(hasWorked), ...Object.values(others).map((one) => one.problem(true))]
    return problems.find(Boolean) ?? ''
  }

  get warning(): string {
    const { count = 0, message = '' } = this.#sender?.refusedAlerts ?? {}
    const refusal = this.#sender?.rewinder.refusal ?? ''
    return [
      count === 0 ? '' : `W&B refused ${plural(count, 'alert')}: ${message}`,
      refusal === ''
        ? ''
        : `W&B refused to rewind the run (${refusal}), so it keeps the abandoned values too`,
    ]
      .filter(Boolean)
      .join('; ')
  }

  get notice(): string {
    const isStale = this.#phase === 'running' && this.#sender?.stopButton.isStale === true
    return [this.#unsupported, isStale ? STALE_STOP : ''].filter(Boolean).join('; ')
  }

  get sentBytes(): number {
    return this.#options.server.sentBytes
  }

  get calls(): CallsStatus | null {
    return this.#options.server.calls
  }

  get link(): string | null {
    const path = this.#sender?.position.path ?? null
    return path && this.#options.server.pageOf(path)
  }

  get history(): Sender['history'] | undefined {
    return this.#sender?.history
  }

  /** The server has confirmed the whole file and the run's end. */
  get isComplete(): boolean {
    if (this.#sender === null) return false
    const { at, ended, files, queue } = this.#sender.position
    const isRead = at === this.#options.file.size && this.#sender.history.isEmpty
    return isRead && ended !== null && files.length + queue.length === 0
  }

  receipt(of: 'points' | 'assets'): Receipt | null {
    const total = this.#options.file.total(of)
    if (total === null) return null
    if (this.#sender === null) return { pending: Infinity }
    const { position, history } = this.#sender
    if (of === 'assets') return { pending: total - position.assets + position.files.filter(isAsset).length }
    const { downsampled } = history
    return {
      pending: this.isComplete ? 0 : total - position.points - downsampled.points,
      ...(downsampled.points > 0 && { downsampled }),
    }
  }

  takeStopRequest(): boolean {
    return this.#phase === 'running' && this.#sender?.stopButton.take() === true
  }

  status(status: RunStatus): void {
    this.#latest = status
    if (this.#isPreempting) this.#schedule(0)
  }

  passed(frontier: Frontier): void {
    if (this.#latest === null || this.#phase === 'closed') return
    const marking = this.#mark(frontier)
    // The end of a run repeats its frontier while it waits for an artifact.
    if (this.#isReleased || this.#phase === 'ending') return
    this.#isReleased = frontier.step === Infinity
    // A heartbeat would show a run as running again for which `sync` only has an artifact.
    if (this.#isReleased && this.#sender?.position.ended != null) return
    // The project is part of a run's address, and `init()` names it after the launcher has opened the run.
    const { metrics, params, assets, counts, provenance } = this.#latest
    if (metrics.length + params.length > 0 || (assets ?? counts ?? provenance?.command) !== undefined) {
      this.#phase = 'running'
    }
    void marking.then(() => this.#schedule(0))
  }

  /** To be asked again until it is done. The outbox paces the retries from here on. */
  async end(status: string): Promise<Outcome> {
    if (this.#phase !== 'closed') this.#phase = 'ending'
    const afterMs = this.#failures.lines.retry.askedMs(monotonicMs())
    if (this.#ending === null && afterMs > 0) return { is: 'later', message: this.fault, afterMs }
    this.#ending ??= this.#finish(status)
    const outcome = await Promise.race([this.#ending, sleep(WANDB_LOOK_MS)])
    if (outcome === undefined) return { is: 'wait', afterMs: WANDB_LOOK_MS / 10 }
    this.#ending = null
    return outcome
  }

  /** Creates the run if necessary. */
  path(): Promise<RunPath | Outcome> {
    return this.#inTurn(async ({ position }) => present(position.path, 'the run is created first')).catch(
      (error: unknown) => outcomeAtEnd(CallError.from(error), false),
    )
  }

  /** Corrects the tag of a run that has ended without some of its files. */
  async updateMissingFiles(): Promise<Outcome> {
    if (this.#sender?.hasMissingTag !== true) return { is: 'done' }
    return this.#inTurn(async (sender) => {
      await sender.tellMissingFiles(this.#status)
      await sender.save()
      return null
    })
      .catch((error: unknown) => CallError.from(error))
      .then((failure) => outcomeAtEnd(failure, false))
  }

  /** Something is undelivered, but W&B should not show the run as crashed. */
  async leave(status: string): Promise<void> {
    const { lines, files } = this.#failures
    // A server that only limits the rate is well, and may take the end after a moment.
    if (this.#latest === null || (lines.last !== null && lines.last.status !== 429)) return
    const wasAsked = this.#phase === 'ending'
    this.#phase = 'ending'
    if (!wasAsked && lines.last === null) await Promise.race([this.#sendRest(status), sleep(WANDB_LEAVE_MS)])
    const pauseMs = lines.retry.askedMs(monotonicMs())
    if (pauseMs > WANDB_LEAVE_MS) return this.close()
    const announcing = this.#inTurn(async (sender) => {
      if (pauseMs > 0) await sleep(pauseMs + 1)
      if (sender.position.ended !== status) await this.#announceEnd(sender, status)
      await sender.save()
      this.#stop()
    })
    // The run stays pending whether or not this succeeds.
    await Promise.race([announcing.catch(() => {}), sleep(WANDB_LEAVE_MS + pauseMs)])
    const sender = this.#sender
    const hasFiles = sender !== null && sender.position.path !== null && sender.position.files.length > 0
    try {
      if (hasFiles && (this.#uploads !== null || files.last === null)) {
        this.background = this.#uploadInBackground(sender, sender.detach(), status)
        this.#fault = IN_BACKGROUND
      }
    } finally {
      this.close()
    }
  }

  close(): void {
    this.#stop()
    if (this.background === undefined) this.#options.server.close()
  }

  #stop(): void {
    // Requests that are aborted now are no fault of the server.
    this.#fault ??= this.fault
    this.#phase = 'closed'
    clearTimeout(this.#timer)
  }

  /** Ends at the first failure, which includes an upload that stalls, or when another process takes over. */
  async #uploadInBackground(sender: Sender, log: BackgroundLog, status: string): Promise<void> {
    const { server } = this.#options
    const watch = setInterval(() => log.isTakenOver && server.close(), WANDB_LOOK_MS)
    try {
      await this.#serial.waitForUnlock()
      if (sender.position.ended !== status) await this.#announceEnd(sender, status)
      await this.#uploads
      await this.#uploadFiles(sender)
      if (sender.position.uploaded.length > 0 && !log.isTakenOver) await this.#announceEnd(sender, status)
    } catch {
      // The files are still pending in the ledger, so `rankzero sync` retries and reports them.
    }
    await this.#uploads
    clearInterval(watch)
    server.close()
    log.close()
  }

  /** Writes the frontier and new axes into the file, so that the lines depend on the file alone. */
  async #mark(frontier: Frontier): Promise<Outcome> {
    const axes = [...axesOf(this.#status)].filter(([name, axis]) => this.#markedAxes.get(name) !== axis)
    const text = releaseText(frontier, this.#status, this.#options.file.written)
    if (text === this.#marked && axes.length === 0) return { is: 'done' }
    const records = [...axes.map(([name, axis]) => metricRecord(name, axis)), frontierRecord(text)]
    const outcome = await this.#options.file.tell(records)
    if (outcome.is !== 'done') return outcome
    this.#marked = text
    for (const [name, axis] of axes) this.#markedAxes.set(name, axis)
    return outcome
  }

  #schedule(ms: number): void {
    clearTimeout(this.#timer)
    if (this.#phase === 'running') this.#timer = setTimeout(() => void this.#round(), ms).unref()
  }

  /** Runs `work` after all earlier work, with the run created on the server. */
  #inTurn<Result>(work: (sender: Sender) => Promise<Result>): Promise<Result> {
    const { server, place } = this.#options
    return this.#serial.runExclusive(async () => {
      if (this.#phase === 'closed') throw new Error('delivery has stopped')
      const sender = (this.#sender ??= new Sender(
        this.#options,
        recoveredPosition(await server.storedLines(runPathOf(this.#status, place))),
      ))
      if (sender.position.path === null) {
        await sender.save()
        await sender.tellRun(this.#status)
      }
      return work(sender)
    })
  }

  /** What is new while the job runs. */
  async #round(): Promise<void> {
    const { lines } = this.#failures
    const pauseMs = lines.retry.pauseMs(monotonicMs())
    if (this.#isInRound || this.#phase !== 'running') return
    if (pauseMs > 0) return this.#schedule(pauseMs)
    this.#isInRound = true
    try {
      const hasMore = await this.#inTurn((sender) => this.#sendNews(sender))
      lines.succeeded(monotonicMs())
      this.#schedule(hasMore ? 0 : WANDB_SEND_MS)
    } catch (error) {
      this.#failed(error)
      this.#schedule(0)
    }
    this.#isInRound = false
  }

  async #sendNews(sender: Sender): Promise<boolean> {
    const isDue = this.#isQuiet || sender.position.uploaded.length > 0
    await this.#sendLines(sender, this.#status, isDue)
    await this.#sendFacts(sender, this.#status)
    if (this.#failures.files.retry.mayCall(monotonicMs())) void this.#uploadFiles(sender)
    return sender.hasMore
  }

  /** One request for the next lines and the summary. If it is refused, neither holds up the other. */
  async #sendLines(sender: Sender, status: RunStatus, isDue: boolean): Promise<void> {
    await sender.read()
    const summary = summaryOf(sender.history.newest, status, secondsOf(status))
    const news = { summary: null, isDue, isPreempting: this.#phase === 'running' && this.#isPreempting }
    const isTogether =
      this.#failures.summary.last === null &&
      (await sender.send({ ...news, summary }).then(
        () => true,
        (error: unknown) => {
          if (CallError.from(error).outcome.is !== 'refused') throw error
          return false
        },
      ))
    if (!isTogether) await sender.send(news)
    this.#hasToldPreemption ||= news.isPreempting
    if (isTogether || sender.position.queue.length > 0) return
    await this.#try(this.#failures.summary, () => sender.send({ summary, isDue: false, isPreempting: false }))
  }

  /** The config and the alerts. Never rejects. */
  async #sendFacts(sender: Sender, status: RunStatus): Promise<void> {
    await this.#try(this.#failures.config, () => sender.tellRun(status))
    await this.#try(this.#failures.alerts, () => sender.sendAlerts(status))
  }

  /** Unless it has to pause, which at the end of the run only the server can demand. */
  async #try(failures: Failures, work: () => Promise<void>): Promise<void> {
    if (this.#phase === 'ending') failures.retry.restart(monotonicMs())
    if (!failures.retry.mayCall(monotonicMs())) return
    try {
      await work()
      failures.succeeded(monotonicMs())
    } catch (error) {
      failures.failed(CallError.from(error), monotonicMs())
    }
  }

  /** Beside the lines, so that a checkpoint holds up no chart. Never rejects. */
  #uploadFiles(sender: Sender): Promise<void> {
    const { files } = this.#failures
    this.#uploads ??= sender
      .uploadFiles()
      .then(
        () => files.succeeded(monotonicMs()),
        (error: unknown) => files.failed(CallError.from(error), monotonicMs()),
      )
      .finally(() => {
        this.#uploads = null
      })
    return this.#uploads
  }

  async #announceEnd(sender: Sender, status: string): Promise<void> {
    await sender.announceEnd({ status, exitcode: exitCodeOf(status, this.#status) })
    await sender
      .tellMissingFiles({ ...this.#status, status })
      .catch((error: unknown) => this.#failures.config.failed(CallError.from(error), monotonicMs()))
  }

  async #finish(status: string): Promise<Outcome> {
    const marked = await this.#mark({ step: Infinity, ahead: [] })
    return marked.is === 'done' ? this.#sendRest(status) : marked
  }

  /** Never rejects. A refused file or config does not withhold the end. */
  async #sendRest(status: string): Promise<Outcome> {
    try {
      const final = { ...this.#status, status }
      const sender = await this.#inTurn(async (one) => one)
      do {
        await this.#inTurn(() => this.#sendLines(sender, final, false))
        this.#failures.lines.succeeded(monotonicMs())
      } while (sender.hasMore)
      await this.#inTurn(() => this.#sendFacts(sender, final))
      // Uploads that are under way do not include the last files.
      await this.#awaitUploads(this.#uploads)
      if (this.#phase !== 'closed') await this.#awaitUploads(this.#uploadFiles(sender))
      const { position } = sender
      await this.#inTurn(async () => {
        if (position.ended !== status || position.uploaded.length > 0) await this.#announceEnd(sender, status)
        await sender.save()
      })
    } catch (error) {
      const hasRecreated = this.#hasRecreated
      this.#failed(error)
      if (hasRecreated !== this.#hasRecreated) return this.#sendRest(status)
    }
    return outcomeAtEnd(this.#failure, this.#options.server.isSilent)
  }

  /** With heartbeats, since W&B takes a silent run for crashed. One that has ended must stay so. */
  async #awaitUploads(uploads: Promise<void> | null): Promise<void> {
    let triedAt = -Infinity
    const timer = setInterval(() => {
      if (!this.#isQuiet || monotonicMs() - triedAt < WANDB_HEARTBEAT_MS) return
      triedAt = monotonicMs()
      // The announcement of the end meets the same fault, if it lasts.
      this.#inTurn((sender) =>
        sender.send({ summary: null, isPreempting: false, isDue: sender.position.ended === null }),
      ).catch(() => {})
    }, WANDB_LOOK_MS)
    await uploads
    clearInterval(timer)
  }

  /** Starts over from the first record, under an ID that follows from the old one. */
  #recreate(): void {
    const { path, id, alert } = this.#sender?.position ?? {}
    const next = sha256(path?.run ?? id ?? this.#options.place['id'] ?? '').slice(0, 8)
    this.#sender = new Sender(this.#options, { ...firstPosition(), id: next, ...(alert && { alert }) })
    this.#hasRecreated = true
  }

  #failed(error: unknown): void {
    const failure = CallError.from(error)
    this.#failures.lines.failed(failure, monotonicMs())
    if (this.#phase === 'closed') return
    if (failure instanceof DeletedError && this.#options.server.recreates && !this.#hasRecreated)
      this.#recreate()
    if (failure.isMalformed && this.#sender?.position.mayHaveLines === false) {
      this.#options.refused(failure.message)
    }
  }
}

/** The outbox would take `refused` for final, and `unsure` would restart its backoff. */
function outcomeAtEnd(failure: CallError | null, isSilent: boolean): Outcome {
  if (failure === null) return { is: 'done' }
  const { outcome } = failure
  return outcome.is === 'refused' || isSilent
    ? { ...outcome, is: 'later', stuck: true }
    : { ...outcome, is: 'later' }
}
