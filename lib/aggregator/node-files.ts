/** The aggregator's side of the files that other nodes log (agent/files/courier.ts). */
import { dirname } from 'node:path'
import { isThere } from '../artifact/index.ts'
import { writeVersionNews } from '../artifact/version-news.ts'
import type { StreamAsset } from '../backend/port.ts'
import { isGuestDir } from '../base/bucket-dir.ts'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { UPLOAD_STALL_MS } from '../base/limits.ts'
import type { UploadReport } from '../journal/uploads.ts'
import { NotFetched } from '../ledger/fetcher.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { sha256 } from '../rank/sha256.ts'
import { contentOfAsset } from '../record/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Bodies } from '../wire/index.ts'
import { FileReceiver } from './file-receiver.ts'
import type { Part } from './part.ts'

export class NodeFiles implements Part {
  /** When another node last made progress (ms, monotonic). */
  progressAt = -Infinity
  onStored = (): void => {}
  readonly #dir: string
  readonly #report: UploadReport | null
  readonly #receiver: FileReceiver
  /** The nodes whose ranks have ended, and that are still sending files. */
  readonly #busy = new Map<string, number>()
  #status: Pick<RunStatus, 'run' | 'artifacts'> | null = null
  #news: { run: string; stamp: string; text: string } | undefined
  #written = ''
  #isEnding = false

  constructor(dir: string, report: UploadReport | null) {
    this.#dir = dir
    this.#report = report
    this.#receiver = new FileReceiver(dirname(dir))
  }

  get isBusy(): boolean {
    return this.#busy.size > 0 && monotonicMs() - this.progressAt < UPLOAD_STALL_MS
  }

  async take(piece: Bodies['FILE']): Promise<Bodies['FILE']> {
    // The frame's buffer belongs to the socket.
    const answer = await this.#receiver.take({ ...piece, data: piece.data && Buffer.from(piece.data) })
    if (piece.data !== undefined) this.progressAt = monotonicMs()
    if (answer.isStored === true) this.onStored()
    return answer
  }

  heard(agent: string, uploading: number | undefined): void {
    if (uploading !== this.#busy.get(agent)) this.progressAt = monotonicMs()
    if (uploading === undefined) this.#busy.delete(agent)
    else this.#busy.set(agent, uploading)
  }

  /** Undefined if the agent has the newest. */
  newsSince(stamp: string): { run: string; stamp: string; text: string } | undefined {
    if (this.#status === null) return undefined
    const text = this.#news?.text ?? JSON.stringify(this.#status)
    this.#news ??= { run: this.#status.run, stamp: sha256(text), text }
    return this.#news.stamp === stamp ? undefined : this.#news
  }

  /** Whether a tracker should wait for the content, which travels behind its record. */
  isOnItsWay(asset: StreamAsset): boolean {
    const content = contentOfAsset(asset)
    if (content === null || isThere(dirname(this.#dir), content)) return false
    try {
      sourceOfRun(this.#dir).media([content])
    } catch (error) {
      if (wallMs() - asset.time < UPLOAD_STALL_MS || error instanceof NotFetched) return true
    }
    if (this.#isEnding) return this.isBusy
    return Math.min(Math.abs(wallMs() - asset.time), monotonicMs() - this.progressAt) < UPLOAD_STALL_MS
  }

  tick(isEnding: boolean): void {
    this.#isEnding = isEnding
    if (this.isBusy) this.#report?.show(() => '', monotonicMs() - this.progressAt)
    else this.#report?.clear()
  }

  statusWritten({ run, artifacts }: RunStatus): void {
    if (artifacts === undefined) return
    ;[this.#status, this.#news] = [{ run, artifacts }, undefined]
    const news = isGuestDir(this.#dir) ? this.newsSince(this.#written) : undefined
    try {
      if (news !== undefined) writeVersionNews(dirname(this.#dir), run, news.text)
      this.#written = news?.stamp ?? this.#written
    } catch {
      // The disk is full, which the ledger reports.
    }
  }

  close(): void {
    this.#report?.clear()
    this.#receiver.close()
  }
}
