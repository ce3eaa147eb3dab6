/** Uploads a run to its bucket. At the end: its head, its tables, then its files while bytes move. */
import { existsSync } from 'node:fs'
import { present } from '../../base/assert.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { UPLOAD_STALL_MS } from '../../base/limits.ts'
import { printable } from '../../base/printable.ts'
import type { LedgerUploader } from '../../bucket/index.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import { storageOf, type Uploads } from '../../delivery/uploads.ts'
import type { Notice } from '../../journal/notices.ts'
import { retryNote, stalledMs, type UploadReport } from '../../journal/uploads.ts'
import type { Entry } from '../../ledger/index.ts'
import { yieldPath } from '../../ledger/run-paths.ts'
import type { Batch } from '../../wire/index.ts'
import { fileList } from './file-list.ts'
import { admitGuests } from './guests.ts'
import { BACKLOG_MS, BACKLOG_VERSIONS, CACHE_TRIM_MS, TABLES_MS, UPLOAD_RETRY_MS } from '../limits.ts'
import type { AggregatorOptions } from '../options.ts'
import type { Part } from '../part.ts'
import type { PartsContext } from '../parts-context.ts'
import type { OpenRun } from '../start.ts'

export class Storage implements Part {
  readonly notices: Notice[] = []
  readonly #options: AggregatorOptions
  readonly #context: PartsContext
  readonly #uploader: LedgerUploader
  readonly #uploads: Uploads
  readonly #report: UploadReport | null
  readonly #index: (ms: number) => Promise<void>
  #uploaded = 0
  /** Changes whenever a version gets its number or leaves the backlog. */
  #stage = ''
  #retriesVersion = false
  #isInterrupted = false
  #progressAt = monotonicMs()
  #trimmedAt = -Infinity
  /** When the uploads last kept up with the checkpoints. */
  #keptUpAt = monotonicMs()
  #eventsSeen: number

  /** @param index The last pass of the indexer. */
  constructor(
    options: AggregatorOptions,
    context: PartsContext,
    uploader: LedgerUploader,
    report: UploadReport | null,
    index: (ms: number) => Promise<void>,
  ) {
    this.#options = options
    this.#context = context
    this.#uploader = uploader
    this.#report = report
    this.#index = index
    this.#eventsSeen = context.state.events.length
    this.#uploads = present(storageOf(context.outboxes), 'a run in a bucket has that backend')
  }

  async start(): Promise<void> {
    const { committer, state, session, status, lifetime, report, clock, openedAt } = this.#context
    // Only beside this job's own processes: guests alone would look like a job that has ended.
    const admit = (entries: readonly Entry[]): boolean =>
      !session.closing &&
      (this.#options.closing || state.roster.someoneLives(openedAt)) &&
      admitGuests(state, committer, entries, clock())
    const changed = (): void => void lifetime.emit('deliveryChanged')
    await this.#uploader.follow({ ledger: committer.ledger, status, changed, report, admit })
  }

  async flush(): Promise<void> {
    await this.#uploader.flush()
  }

  applied(entry: Entry, batch?: Batch): void {
    this.#uploader.applied(entry, batch)
  }

  tick(isEnding: boolean): void {
    const [now, { files }] = [monotonicMs(), this.#context]
    const hasProgressed = this.#uploads.bytes !== this.#uploaded
    if (isEnding) this.#watchVersions(now)
    this.#uploaded = this.#uploads.bytes
    this.#watchBacklog(now, hasProgressed)
    this.#progressAt = hasProgressed || !isEnding ? now : Math.max(this.#progressAt, files.progressAt)
    if (isEnding) this.#report?.show(() => this.#line(), this.#stalledMs())
    if (!hasProgressed || now - this.#trimmedAt < CACHE_TRIM_MS) return
    this.#trimmedAt = now
    import('../../bucket/cache.ts').then(({ trimCache }) => trimCache(this.#uploader.store)).catch(() => {})
  }

  async afterEnd(ms: number): Promise<void> {
    const { outboxes, committer, dir, status } = this.#context
    const { closing, hasExitTimeout } = this.#options
    const deadline = monotonicMs() + ms
    this.#isInterrupted = (status().stopped?.signal ?? 'SIGTERM') !== 'SIGTERM'
    const hasDeadline = hasExitTimeout === true || this.#isInterrupted
    const left = (): number => Math.max(deadline - monotonicMs(), TABLES_MS)
    await this.#uploader.flush(ms)
    await this.#index(left())
    await this.#uploader.finish(left())
    // The next job of this machine continues the uploads.
    const mayWait = (): boolean => !(hasDeadline && monotonicMs() >= deadline) && !existsSync(yieldPath(dir))
    if (!closing) await this.#uploadFiles(mayWait)
    outboxes.close()
    await committer.settled()
    const missing = this.#missing()
    if (missing !== '')
      this.notices.push({ id: 'bucket:missing', line: `not uploaded, and still pending: ${missing}` })
    await this.#uploader.leave(() => {
      this.#progressAt = monotonicMs()
      return mayWait()
    })
  }

  close(): void {
    this.#report?.clear()
  }

  async #uploadFiles(mayWait: () => boolean): Promise<void> {
    const { outboxes, session, committer } = this.#context
    const upload = (): boolean => outboxes.upload(session.last.status ?? '')
    for (let retriedAt = monotonicMs(); ; await sleep(END_POLL_MS)) {
      // A version that has just got its number joins the backlog only when its note is applied.
      const isDone = upload() && (await committer.settled().then(upload))
      if (isDone || !mayWait()) return
      this.tick(true)
      if (this.#stalledMs() >= UPLOAD_STALL_MS) return
      if (monotonicMs() - retriedAt < UPLOAD_RETRY_MS) continue
      retriedAt = monotonicMs()
      this.#uploads.retry()
    }
  }

  #stalledMs(): number {
    return stalledMs(monotonicMs() - this.#progressAt, this.#retriesVersion)
  }

  #watchVersions(now: number): void {
    const [{ files, state }, { numbers }] = [this.#context, this.#uploader]
    const backlog = this.#uploads.backlog().length
    const isPending = numbers.isBusy ? !numbers.isRejected : backlog > 0
    this.#retriesVersion = (isPending || files.isBusy) && !this.#isInterrupted
    // These steps move no bytes, but the requests that follow them need time, even after a long outage.
    const stage = [
      state.artifacts.complete.length,
      numbers.isBusy,
      backlog,
      !isPending && files.isBusy,
    ].join()
    if (stage !== this.#stage) this.#progressAt = now
    this.#stage = stage
  }

  #watchBacklog(now: number, hasProgressed: boolean): void {
    const [{ state, lifetime }, id] = [this.#context, 'bucket:backlog']
    this.#uploads.isEnding ||= state.events
      .slice(this.#eventsSeen)
      .some(({ event }) => event['type'] === 'signal' || event['type'] === 'stop-request')
    this.#eventsSeen = state.events.length
    const backlog = this.#uploads.backlog()
    const name = backlog.at(-1)?.name
    if (backlog.filter((one) => one.name === name).length < BACKLOG_VERSIONS) this.#keptUpAt = now
    if (!hasProgressed || now - this.#keptUpAt < BACKLOG_MS || this.notices.some((one) => one.id === id))
      return
    const line =
      `${name} is saved faster than it uploads. The newest version goes first, but those that wait take ` +
      'disk space and are lost with this machine. Save less often'
    this.notices.push({ id, line: printable(line) })
    lifetime.emit('deliveryChanged')
  }

  #line(): string {
    const missing = this.#missing()
    const note = retryNote(monotonicMs() - this.#progressAt, this.#retriesVersion)
    return missing && `${missing} (${Math.round(this.#uploaded / 1e6)} MB so far)${note}`
  }

  #missing(): string {
    const unnumbered = this.#uploader.numbers.overdue(true).map(({ name }) => name)
    return fileList(this.#uploads, this.#context.status, unnumbered)
  }
}

/** Call it before the outboxes read where they stand. */
export function prepareUploads({ election, state, committer, openedAt: at }: OpenRun): void {
  if (election.uploader === null) return
  if (election.ledger === null) committer.ledger.setMeta('numberedBy', election.uploader.store.url)
  // The files of these backends stayed on the last machine, so this one writes them from the start.
  if (committer.ledger.meta()['restored'] !== 'true') return
  for (const backend of [...state.standings.keys()].filter((name) => /^(tensorboard|jsonl)\b/.test(name))) {
    committer.push({ type: 'note', kind: 'outbox', body: { backend, is: 'reset' }, at })
  }
  if (committer.flush()) committer.ledger.setMeta('restored', 'false')
}
