/**
 * Gets the files that this node's ranks log to where the run is stored, if the aggregator is on another node.
 *
 * With a bucket, a subprocess uploads them, and only the file lists of versions go to the aggregator. Without
 * one, media and assets go to the aggregator, unless it sees the same disk.
 */
import type { Storer, UploadOrder } from '../../artifact/storer.ts'
import { writeVersionNews } from '../../artifact/version-news.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { monotonicMs } from '../../base/clock.ts'
import { UPLOAD_STALL_MS } from '../../base/limits.ts'
import { printable } from '../../base/printable.ts'
import type { UploadReport } from '../../journal/uploads.ts'
import type { Bodies } from '../../wire/index.ts'
import type { Feed } from '../feed.ts'
import { FILE_NAMES_SHOWN, FILE_RESEND_MS, UPLOADS_AT_ONCE } from '../limits.ts'
import { Transfers } from './transfers.ts'

type Parcel = UploadOrder['files'][number]

interface Uplink {
  readonly core: { readonly live: boolean }
  readonly takesFiles: boolean
  sendFile(body: Bodies['FILE']): void
  beatNow(now: number): void
}

export interface CourierOptions {
  /** Parent of the run directories. */
  dir: string
  uplink: () => Uplink
  storer: Storer | null
  report: UploadReport
  /** For the stderr of this node. */
  warn: (line: string) => void
}

export class Courier {
  readonly #options: CourierOptions
  readonly #hasBucket: boolean
  readonly #transfers: Transfers
  #uploader: Storer | undefined
  /** Until it is known where the aggregator is. */
  #arrived: [Feed, Parcel][] = []
  readonly #sending = new Map<Parcel, Feed>()
  readonly #uploads: Parcel[] = []
  /** Infinity during an upload. */
  #uploadAt = 0
  #fault = ''
  #signs = 0
  #hasGivenUp = false
  #isBusy = false
  #hadWork = false
  /** The digest of the last news of versions; undefined until a rank here logs one. */
  #news: string | undefined
  progressAt = -Infinity

  constructor(options: CourierOptions) {
    this.#options = options
    this.#hasBucket = isBucketDir(options.dir)
    this.#transfers = new Transfers(options.dir, (body) => options.uplink().sendFile(body))
  }

  /** The ranks here have ended, and their files are still moving. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** For each heartbeat. */
  get beat(): { uploading?: number; versions?: string } {
    return {
      ...(this.#isBusy && { uploading: this.#signs }),
      ...(this.#news !== undefined && { versions: this.#news }),
    }
  }

  add(feed: Feed, parcel: Parcel): void {
    this.#arrived.push([feed, parcel])
  }

  answered(body: Bodies['FILE']): void {
    this.#transfers.answered(body, monotonicMs())
  }

  heard({ run, stamp, text }: { run: string; stamp: string; text: string }): void {
    this.#news = stamp
    writeVersionNews(this.#options.dir, run, text)
  }

  /** Whether the end of this worker is to wait, because the run might end without its files. */
  isAwaited(feed: Feed, now: number): boolean {
    if (this.#options.uplink().takesFiles && this.#arrived.some(([one]) => one === feed)) return true
    // The next attempt of a failed rank waits for this end.
    const since =
      feed.departure?.exit === 0 ? this.progressAt : feed.progressAt + FILE_RESEND_MS - UPLOAD_STALL_MS
    return now - since < UPLOAD_STALL_MS && [...this.#sending.values()].includes(feed)
  }

  /** @param isStoring Files of versions are being read, which precedes their upload. */
  tick(now: number, isLogging: boolean, isStoring: boolean): void {
    const { uplink, storer, report } = this.#options
    if (uplink().core.live) {
      for (const [feed, parcel] of this.#arrived.splice(0))
        if (uplink().takesFiles) this.#route(feed, parcel, now)
      this.#transfers.tick(now)
    }
    if (now >= this.#uploadAt && this.#uploads.length > 0) void this.#upload()
    const signs =
      this.#transfers.signs + (this.#uploader?.signs ?? 0) + (this.#hasBucket ? (storer?.signs ?? 0) : 0)
    const count = this.#sending.size + this.#uploads.length
    const hasWork = count > 0 || (isStoring && this.#hasBucket)
    if (hasWork && (signs !== this.#signs || isLogging || !this.#hadWork))
      [this.progressAt, this.#hasGivenUp] = [now, false]
    ;[this.#signs, this.#hadWork] = [signs, hasWork]
    const wasBusy = this.#isBusy
    this.#isBusy = hasWork && !isLogging && now - this.progressAt < UPLOAD_STALL_MS
    if (count > 0 && !isLogging && !this.#isBusy) this.#giveUp()
    if (this.#isBusy) report.show(() => this.#left(), now - this.progressAt)
    else report.clear()
    if (wasBusy !== this.#isBusy && uplink().takesFiles) uplink().beatNow(now)
  }

  close(): void {
    this.#giveUp()
    this.#uploader?.close()
    this.#options.report.clear()
  }

  #route(feed: Feed, parcel: Parcel, now: number): void {
    const { name, isList } = parcel
    this.progressAt = now
    if (this.#hasBucket) this.#uploads.push(parcel)
    if (this.#hasBucket && !isList) return
    if (this.#hasBucket) this.#news ??= ''
    this.#sending.set(parcel, feed)
    const done = (problem: string): void => {
      this.#sending.delete(parcel)
      if (problem === '') return
      const remedy = `Copy ${this.#options.dir}/.assets to the head node, and run rankzero sync there`
      this.#options.warn(
        printable(`${isList ? 'artifact ' : ''}${name} stays on this node: ${problem}. ${remedy}`),
      )
    }
    this.#transfers.add({ ...parcel, isQuestion: isList && !this.#hasBucket, done })
  }

  async #upload(): Promise<void> {
    const files = this.#uploads.slice(0, UPLOADS_AT_ONCE)
    this.#uploadAt = Infinity
    this.#uploader ??= this.#options.storer?.another()
    this.#fault =
      (await this.#uploader?.upload({ parent: this.#options.dir, files })) ?? 'rankzero cannot be started'
    this.#uploadAt = this.#fault === '' ? 0 : monotonicMs() + FILE_RESEND_MS
    const sent = this.#uploads.splice(0, files.length)
    if (this.#fault !== '') this.#uploads.push(...sent)
  }

  #left(): string {
    const names = [...new Set([...this.#sending.keys(), ...this.#uploads].map(({ name }) => name))]
    const more = names.length > FILE_NAMES_SHOWN ? ` and ${names.length - FILE_NAMES_SHOWN} more` : ''
    return printable(names.slice(0, FILE_NAMES_SHOWN).join(', ') + more)
  }

  #giveUp(): void {
    if (this.#hasGivenUp || this.#left() === '') return
    this.#hasGivenUp = true
    const remedy = this.#hasBucket
      ? 'Run rankzero sync on this node'
      : `Copy ${this.#options.dir}/.assets to the head node`
    this.#options.warn(
      `not uploaded from this node: ${this.#left()}${this.#fault && ` (${this.#fault})`}. ${remedy}`,
    )
  }
}
