/** The aggregator's side of the files that other nodes log (agent/files/file-sender.ts). */
import { dirname } from 'node:path'
import { isThere } from '../../artifact/index.ts'
import type { StreamAsset } from '../../backend/port.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { monotonicMs, wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { UPLOAD_STALL_MS } from '../../base/limits.ts'
import { hostName } from '../../base/platform.ts'
import type { UploadReport } from '../../journal/uploads.ts'
import { NotFetched } from '../../ledger/fetcher.ts'
import { sourceOfRun } from '../../ledger/source.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { MissingFiles, PendingFile } from '../../wire/bodies.ts'
import type { Bodies, Hello, Welcome } from '../../wire/index.ts'
import { FileReceiver } from './file-receiver.ts'
import { MISSING_FILES_AT_ONCE } from '../limits.ts'
import { absentAssets, missingFrom, sendersOnNode, unstoredCalls, type LoggedRun } from './missing-files.ts'
import type { Part } from '../part.ts'

type Heartbeat = Extract<Bodies['BEAT'], { instances: unknown }>

interface Run extends LoggedRun {
  /** Changes whenever this node uploads. */
  uploaded: () => number
  log: (line: string) => void
}

export class NodeFiles implements Part {
  onStored = (): void => {}
  /** The last progress of a file that comes here, or of a node whose ranks have ended. */
  #awaitedAt = -Infinity
  /** The last such progress, or heartbeat of a busy node. Each node decides when its uploads have stalled. */
  #heardAt = -Infinity
  #countChangedAt = -Infinity
  /** The progress counter of each agent, and under '' that of this process. */
  readonly #progressCounts = new Map<string, number>()
  /** By agent; null while the ledger is being read. */
  readonly #missing = new Map<string, PendingFile[] | null>()
  #unreceived: RunStatus['unreceived']
  readonly #run: Run
  readonly #dir: string
  readonly #report: UploadReport | null
  readonly #receiver: FileReceiver
  /** The nodes whose ranks have ended, and that are still sending files. */
  readonly #busy = new Map<string, number>()
  #isEnding = false

  constructor(run: Run, report: UploadReport | null) {
    this.#run = run
    this.#dir = run.dir
    this.#report = report
    this.#receiver = new FileReceiver(dirname(run.dir))
  }

  /** When the files of any node last made progress (ms, monotonic). */
  get progressAt(): number {
    return Math.max(this.#awaitedAt, this.#countChangedAt)
  }

  get isBusy(): boolean {
    return this.#busy.size > 0 && monotonicMs() - this.#heardAt < UPLOAD_STALL_MS
  }

  async take(piece: Bodies['FILE']): Promise<Bodies['FILE']> {
    // The frame's buffer belongs to the socket.
    const answer = await this.#receiver.take({ ...piece, data: piece.data && Buffer.from(piece.data) })
    if (piece.data !== undefined) this.#heardAt = this.#awaitedAt = monotonicMs()
    if (answer.isStored === true) this.onStored()
    return answer
  }

  welcome({ instances }: Hello): Pick<Welcome, 'hasFiles' | 'unstored'> {
    const { state } = this.#run
    const { runMetadata, artifacts } = state
    const known = instances.map(({ origin }) => origin.instance).filter((one) => state.acked(one) > 0)
    const unstored = known.length > 0 ? unstoredCalls(state, known) : []
    const hasFiles = runMetadata.assetCount + artifacts.complete.length > 0 || artifacts.waiting().length > 0
    return { ...(hasFiles && { hasFiles }), ...(unstored.length > 0 && { unstored }) }
  }

  /** Returns its part of the answer. */
  onHeartbeat(agent: string, heartbeat: Heartbeat): { missing?: MissingFiles } {
    const { uploading, moved = 0, missingFrom: from } = heartbeat
    this.#count(agent, moved)
    if (uploading !== undefined || this.#busy.has(agent)) this.#heardAt = monotonicMs()
    if (uploading !== undefined && uploading !== this.#busy.get(agent)) this.#awaitedAt = this.#heardAt
    if (uploading === undefined) this.#busy.delete(agent)
    else this.#busy.set(agent, uploading)
    if (from === undefined) return {}
    if (!this.#missing.has(agent)) void this.#search(agent, heartbeat)
    const files = this.#missing.get(agent)?.slice(from, from + MISSING_FILES_AT_ONCE)
    if (files?.length === 0) this.#missing.set(agent, [])
    return files === undefined ? {} : { missing: { from, files } }
  }

  /** Whether a tracker should wait for the content, which travels behind its record. */
  isInTransit(asset: StreamAsset): boolean {
    const content = contentOfAsset(asset)
    if (content === null || isThere(dirname(this.#dir), content)) return false
    try {
      sourceOfRun(this.#dir).media([content])
    } catch (error) {
      if (wallMs() - asset.time < UPLOAD_STALL_MS || error instanceof NotFetched) return true
    }
    if (this.#isEnding) return this.isBusy
    return Math.min(Math.abs(wallMs() - asset.time), monotonicMs() - this.#heardAt) < UPLOAD_STALL_MS
  }

  tick(isEnding: boolean): void {
    this.#isEnding = isEnding
    this.#count('', this.#run.uploaded())
    if (this.isBusy) this.#report?.show(() => '', monotonicMs() - this.#heardAt)
    else this.#report?.clear()
  }

  /** In a bucket, its backend reports the files that never arrive. */
  async beforeEnd(): Promise<void> {
    const [{ dir, state, log }, here] = [this.#run, hostName()]
    if (state.term > 1) this.#receiver.sweep()
    if (isBucketDir(dirname(dir)) || state.runMetadata.assetCount === 0) return
    if (state.roster.recent.every((one) => one.unpack().origin.node === here)) return
    try {
      const absent = (await absentAssets(this.#run)).map(({ name, host, sha256 }) => ({ name, host, sha256 }))
      if (absent.length > 0)
        this.#unreceived = { count: absent.length, newest: absent.slice(-MISSING_FILES_AT_ONCE) }
    } catch (error) {
      log(`cannot check the run for missing files: ${messageOf(error)}`)
    }
  }

  describe(status: RunStatus): RunStatus {
    return this.#unreceived === undefined ? status : { ...status, unreceived: this.#unreceived }
  }

  close(): void {
    this.#report?.clear()
    this.#receiver.close()
  }

  #count(sender: string, moved: number): void {
    if (moved === (this.#progressCounts.get(sender) ?? 0)) return
    this.#progressCounts.set(sender, moved)
    this.#countChangedAt = monotonicMs()
  }

  async #search(agent: string, { instances }: Heartbeat): Promise<void> {
    const known = instances.flatMap(({ instance }) => this.#run.state.roster.get(instance) ?? [])
    const senders = sendersOnNode(this.#run.state, known[0])
    // The first agent of a node gets its answer at once.
    this.#missing.set(agent, senders.length === 0 ? [] : null)
    try {
      if (senders.length > 0) this.#missing.set(agent, await missingFrom(this.#run, senders))
    } catch (error) {
      // The next heartbeat asks again.
      if (error instanceof NotFetched) return void this.#missing.delete(agent)
      this.#missing.set(agent, [])
      this.#run.log(`cannot request the files that a restarted agent left unsent: ${messageOf(error)}`)
    }
  }
}
