/**
 * Gets the files that this node's ranks log to where the run is stored, if the aggregator is on another node.
 *
 * With a bucket, a subprocess uploads them, and only the file lists of versions go to the aggregator. Without
 * one, media and assets go to the aggregator, unless it sees the same disk.
 */
import { readFileSync } from 'node:fs'
import { contentPath, isThere } from '../../artifact/index.ts'
import type { Storer } from '../../artifact/storer.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { monotonicMs } from '../../base/clock.ts'
import { UPLOAD_STALL_MS } from '../../base/limits.ts'
import { printable } from '../../base/printable.ts'
import { retryNote, stalledMs, type UploadReport } from '../../journal/uploads.ts'
import { isContent, type PartFile } from '../../record/artifact.ts'
import type { MissingFiles, PendingFile } from '../../wire/bodies.ts'
import type { Bodies, Welcome } from '../../wire/index.ts'
import type { Feed } from '../feed.ts'
import { FILE_NAMES_SHOWN, FILE_RESEND_MS } from '../limits.ts'
import { Transfers } from './transfers.ts'
import { UploadQueue } from './upload-queue.ts'

interface Uplink {
  readonly core: { readonly live: boolean }
  readonly isRemote: boolean
  sendFile(body: Bodies['FILE']): void
  beatNow(now: number): void
}

export interface FileSenderOptions {
  /** Parent of the run directories. */
  dir: string
  uplink: () => Uplink
  storer: Storer | null
  report: UploadReport
  /** For the stderr of this node. */
  warn: (line: string) => void
}

export class FileSender {
  readonly #options: FileSenderOptions
  readonly #hasBucket: boolean
  readonly #transfers: Transfers
  #uploader: Storer | undefined
  /** Until it is known where the aggregator is. The files that an earlier agent left have no feed. */
  #unrouted: [Feed | null, PendingFile][] = []
  readonly #sending = new Map<PendingFile, Feed | null>()
  readonly #uploads = new UploadQueue()
  /** The upload in flight, and the uploader's progress count at its start. */
  #inFlight: { files: PendingFile[]; progressCount: number } | null = null
  /** How far this agent has read the aggregator's list of missing files. */
  #recovery: { term: number; from: number } | 'unasked' | 'done' = 'unasked'
  #uploadAt = 0
  #error: string | null = null
  #progressCount = 0
  #hasGivenUp = false
  #isBusy = false
  #hadWork = false
  progressAt = -Infinity
  /** The job is being stopped, although its ranks may still log. */
  isStopping = false

  constructor(options: FileSenderOptions) {
    this.#options = options
    this.#hasBucket = isBucketDir(options.dir)
    this.#transfers = new Transfers(options.dir, (body) => options.uplink().sendFile(body))
  }

  /** The ranks here have ended, and their files are still moving or being retried. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** For each heartbeat. */
  get heartbeatFields(): { uploading?: number; moved?: number; missingFrom?: number } {
    return {
      ...(this.#progressCount > 0 && { moved: this.#progressCount }),
      ...(typeof this.#recovery === 'object' && { missingFrom: this.#recovery.from }),
      ...(this.#isBusy && { uploading: this.#progressCount }),
    }
  }

  add(feed: Feed, file: PendingFile): void {
    this.#unrouted.push([feed, file])
  }

  /** Asks once for the files that an earlier agent left unsent. Each aggregator has its own list. */
  onWelcome({ term, hasFiles, instances }: Welcome): void {
    const [uplink, recovery] = [this.#options.uplink(), this.#recovery]
    if (recovery === 'done' || !instances.some(({ accepted }) => accepted)) return
    if (recovery !== 'unasked' && recovery.term === term) return
    this.#recovery = uplink.isRemote && hasFiles === true ? { term, from: 0 } : 'done'
    if (this.#recovery === 'done') return
    this.progressAt = monotonicMs()
    uplink.beatNow(this.progressAt)
  }

  onMissingFiles({ from, files }: MissingFiles): void {
    if (typeof this.#recovery !== 'object' || from !== this.#recovery.from) return
    this.#recovery = files.length === 0 ? 'done' : { ...this.#recovery, from: from + files.length }
    for (const file of files) if (this.#has(file)) this.#unrouted.push([null, file])
    this.progressAt = monotonicMs()
    if (files.length > 0) this.#options.uplink().beatNow(this.progressAt)
  }

  onReply(body: Bodies['FILE']): void {
    this.#transfers.onReply(body, monotonicMs())
  }

  /** Whether the end of this worker is to wait, because the run might end without its files. */
  isAwaited(feed: Feed, now: number): boolean {
    const isOwn = (one: Feed | null): boolean => one === feed || one === null
    if (this.#options.uplink().isRemote && this.#unrouted.some(([one]) => isOwn(one))) return true
    // The next attempt of a failed rank waits for this end.
    const since =
      feed.departure?.exit === 0 ? this.progressAt : feed.progressAt + FILE_RESEND_MS - UPLOAD_STALL_MS
    if (now - since >= UPLOAD_STALL_MS) return false
    return typeof this.#recovery === 'object' || [...this.#sending.values()].some(isOwn)
  }

  /** @param isStoring Files of versions are being read, which precedes their upload. */
  tick(now: number, isLogging: boolean, isStoring: boolean): void {
    const { uplink, storer, report } = this.#options
    if (uplink().core.live) {
      for (const [feed, file] of this.#unrouted.splice(0)) if (uplink().isRemote) this.#route(feed, file, now)
      this.#transfers.tick(now)
    }
    const isUrgent = this.isStopping || !isLogging
    if (isUrgent) this.#preempt()
    if (this.#inFlight === null && now >= this.#uploadAt && this.#uploads.files.size > 0)
      void this.#upload(this.#uploads.next(isUrgent))
    const progressCount =
      this.#transfers.progressCount +
      (this.#uploader?.signs ?? 0) +
      (this.#hasBucket ? (storer?.signs ?? 0) : 0)
    const count = this.#sending.size + this.#uploads.files.size
    const hasWork = count > 0 || (isStoring && this.#hasBucket)
    if (hasWork && (progressCount !== this.#progressCount || isLogging || !this.#hadWork)) {
      this.progressAt = now
      this.#hasGivenUp = false
    }
    this.#progressCount = progressCount
    this.#hadWork = hasWork
    const wasBusy = this.#isBusy
    const [idleMs, retries] = [now - this.progressAt, !isLogging && this.#retriesVersion()]
    const stalled = stalledMs(idleMs, retries)
    this.#isBusy = hasWork && !isLogging && stalled < UPLOAD_STALL_MS
    if (count > 0 && !isLogging && !this.#isBusy) this.#giveUp()
    if (this.#isBusy) report.show(() => this.#pendingNames() + retryNote(idleMs, retries), stalled)
    else report.clear()
    if (wasBusy !== this.#isBusy && uplink().isRemote) uplink().beatNow(now)
  }

  close(): void {
    this.#giveUp()
    this.#uploader?.close()
    this.#options.report.clear()
  }

  #retriesVersion(): boolean {
    return this.#uploader?.isRejected !== true && [...this.#uploads.files].some(({ isList }) => isList)
  }

  /** The aggregator may also request files that were uploaded, and have left the cache since. */
  #has(file: PendingFile): boolean {
    const { dir } = this.#options
    if (!file.isList) return isThere(dir, file)
    try {
      const files = JSON.parse(readFileSync(contentPath(dir, file), 'utf8')) as PartFile[]
      return files.every((one) => one.uri !== undefined || (isContent(one) && isThere(dir, one)))
    } catch {
      // If the version lacks this part, the aggregator reports it.
      return false
    }
  }

  #route(feed: Feed | null, file: PendingFile, now: number): void {
    const { name, isList } = file
    this.progressAt = now
    if (this.#hasBucket) this.#uploads.files.add(file)
    if (this.#hasBucket && !isList) return
    this.#sending.set(file, feed)
    const done = (error: string | null): void => {
      this.#sending.delete(file)
      if (error === null) return
      const remedy = `Copy ${this.#options.dir}/.assets to the head node, and run rankzero sync there`
      this.#options.warn(
        printable(`${isList ? 'artifact ' : ''}${name} stays on this node: ${error}. ${remedy}`),
      )
    }
    this.#transfers.add({ ...file, isCheckOnly: isList && !this.#hasBucket, done })
  }

  /** Interrupts the upload of an older version, which stays in the queue. */
  #preempt(): void {
    if (this.#inFlight === null) return
    const isOutage = this.#error !== null && this.#uploader?.signs === this.#inFlight.progressCount
    if (isOutage || !this.#uploads.preempt(this.#inFlight.files)) return
    this.#uploader?.close()
    this.#uploader = undefined
    this.#inFlight = null
  }

  async #upload(files: PendingFile[]): Promise<void> {
    this.#uploader ??= this.#options.storer?.another()
    this.#inFlight = { files, progressCount: this.#uploader?.signs ?? 0 }
    const message =
      (await this.#uploader?.upload({ parent: this.#options.dir, files })) ?? 'rankzero cannot be started'
    if (this.#inFlight?.files !== files) return
    this.#error = message || null
    this.#inFlight = null
    this.#uploadAt = this.#error === null ? 0 : monotonicMs() + FILE_RESEND_MS
    this.#uploads.settle(files, this.#error === null)
  }

  #pendingNames(): string {
    const names = [...new Set([...this.#sending.keys(), ...this.#uploads.files].map(({ name }) => name))]
    const more = names.length > FILE_NAMES_SHOWN ? ` and ${names.length - FILE_NAMES_SHOWN} more` : ''
    return printable(names.slice(0, FILE_NAMES_SHOWN).join(', ') + more)
  }

  #giveUp(): void {
    if (this.#hasGivenUp || this.#pendingNames() === '') return
    this.#hasGivenUp = true
    const remedy = this.#hasBucket
      ? 'Run rankzero sync on this node'
      : `Copy ${this.#options.dir}/.assets to the head node`
    const cause = this.#error === null ? '' : ` (${this.#error})`
    this.#options.warn(`not uploaded from this node: ${this.#pendingNames()}${cause}. ${remedy}`)
  }
}
