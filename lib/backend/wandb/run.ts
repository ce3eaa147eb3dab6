import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs } from '../../base/clock.ts'
import { WANDB_LOOK_MS, WANDB_PROVENANCE_MS, WANDB_SEND_MS, WANDB_TELL_MS } from './limits.ts'
import type { Provenance } from '../../record/provenance.ts'
import type { CallsStatus, RunStatus } from '../../record/run-status.ts'
import { abandonedTails, tailsText } from '../core-abandoned-tails.ts'
import type { BackendPlace, Cursor, Frontier, Outcome, Receipt } from '../port.ts'
import { unpacked } from './core-batches.ts'
import { LOG_HEAD } from './core-log.ts'
import {
  axesOf, endOf, environmentOf, givenProject, givenTags, jobTypeOf, requirementsOf, runFactsOf, runPathOf,
  secondsOf, shownOf,
} from './core-facts.ts'
import { renamingText } from './core-names.ts'
import {
  configRecord, environmentRecord, fileRecord, headerRecord, item, metricRecord, OF_WANDB, runRecord,
  summaryRecord,
} from './core-records.ts'
import { STEP_AXIS } from './core-step.ts'
import { summaryOf, type Newest } from './core-summary.ts'
import { pointsIn } from './live/core-read.ts'
import { Follower } from './live/follower.ts'
import {
  firstPosition, hasLines, positionAfterUpload, positionPath, readPosition, type Position,
} from './live/position.ts'
import { CallError, WandbServer, type RunPath } from './live/server.ts'
import { NO_PROGRAM, programOf, whyOffline, type WandbAccess } from './login.ts'
import { uploadOutcome } from './refusal.ts'
import { rewriteHistory } from './rewrite.ts'
import { RunFile, type Ending } from './run-file.ts'
import { Upload } from './upload.ts'

const REQUIREMENTS = 'requirements.txt'
/** Its presence makes `end` the upload mode of a live run. It holds the warning that says why. */
const SWITCHED = 'upload-at-end.txt'
const ONE_PER_STEP = "the automatic metrics count faster than the script's steps, and live delivery sends "
  + 'one of their values per step; set RANKZERO_WANDB_UPLOAD=end to send all of them'

/**
 * How the run file reaches W&B. `live` becomes `switched` if the server refuses our requests. `end` and
 * `switched` become `continued` if the server has lines already, which `wandb sync` would repeat.
 */
type Delivery =
  /** Our own client sends the file, which is never sorted: while the run goes on, or at its end. */
  | { is: 'live' | 'continued'; follower: Follower }
  /** `wandb sync` uploads the sorted file. `isSynced`: it has uploaded the file as it is. */
  | { is: 'end' | 'switched'; isSynced: boolean }

/** The run as W&B has it: its file, what is told of it meanwhile, and the way by which it is delivered. */
export class WandbRun {
  readonly file: RunFile
  private readonly place: BackendPlace
  private readonly dir: string
  private readonly access: WandbAccess
  private readonly upload: Upload
  private delivery: Delivery
  private picture: RunStatus | null = null
  private provenance: Provenance = {}
  private told = ''
  private readonly toldAxes = new Map<string, string>()
  private toldAt = -Infinity
  private readonly createdAt = monotonicMs()
  private lacksProgram: boolean | null = null
  private readonly offline = whyOffline(process.env)
  private readonly wasWritten: boolean
  /** Why the run is not live any more; ''. */
  private switchWarning: string
  /** The file has all rows that were written to it. A new file in its place would overwrite W&B's lines. */
  private isIntact = false
  /** After the end: what is left to `rankzero sync`, and what to `wandb sync` by hand; ''. */
  private unfinished = ''
  private notUploaded = ''
  /** What the last call of `end` has returned. */
  private ending: Outcome | null = null
  /** Those that `wandb sync` was preceded by. */
  private lookups: CallsStatus | null = null

  constructor(place: BackendPlace, access: WandbAccess) {
    this.place = place
    this.dir = place['dir'] ?? ''
    this.access = access
    this.upload = new Upload(place, access)
    const path = join(this.dir, `run-${place['id']}.wandb`)
    this.file = new RunFile(path, () => this.facts())
    this.wasWritten = existsSync(path)
    const note = join(this.dir, SWITCHED)
    const isSwitched = existsSync(note)
    this.switchWarning = isSwitched ? readFileSync(note, 'utf8') || 'the run is uploaded when it ends' : ''
    const position = readPosition(this.dir)
    if (place['upload'] === 'live' && !isSwitched) {
      this.delivery = this.following('live', position ?? (this.wasWritten ? null : firstPosition()))
    } else if (position !== null) this.delivery = this.following('continued', position)
    else this.delivery = { is: isSwitched ? 'switched' : 'end', isSynced: this.upload.isSynced }
  }

  private get follower(): Follower | null {
    return 'follower' in this.delivery ? this.delivery.follower : null
  }

  /** Null while `wandb sync` delivers the run. */
  get client(): Follower | null {
    return this.follower
  }

  get fault(): string {
    return (this.follower ?? this.upload).fault || this.unfinished
  }

  get calls(): CallsStatus | null {
    return this.follower?.calls ?? this.lookups
  }

  get warning(): string {
    // A wandb script gets no more of them from `wandb sync`.
    const isThinned = (this.follower?.history?.downsampled.points ?? 0) > 0 && !this.picture?.dropIn
    const thinned = isThinned ? ONE_PER_STEP : ''
    const texts = [this.switchWarning, thinned, this.unfinished, this.notUploaded, this.tailsWarning]
    return texts.filter(Boolean).join('; ')
  }

  /** A sorted file has no abandoned rows, and `resume_from` deletes them on the server. */
  private get tailsWarning(): string {
    const { picture, follower } = this
    if (picture === null || follower === null || this.ending === null) return ''
    if (picture.dropIn?.resumeFrom !== undefined) return ''
    const tracker = { name: 'W&B', backend: 'wandb', truths: "The run's summary and the table of runs" }
    return tailsText([...abandonedTails(picture, this.place).keys()], picture.run, tracker)
  }

  get notice(): string {
    const { picture, place } = this
    if (picture === null) return ''
    const renaming = renamingText(givenProject(picture.project, place), givenTags(place, picture.tags),
      picture.group, jobTypeOf(picture))
    return [renaming, this.switchWarning].filter(Boolean).join('; ')
  }

  /** The wandb command is looked for once, as soon as the job's Python is known. */
  get problem(): string {
    if (this.follower !== null) return this.follower.problem
    const made = this.provenance
    if (made.command !== undefined || monotonicMs() - this.createdAt >= WANDB_PROVENANCE_MS) {
      this.lacksProgram ??= this.offline === '' && programOf(made) === null
    }
    return this.lacksProgram === true ? NO_PROGRAM : ''
  }

  /**
   * Where people see the run, or how it gets there. Before the end, `wandb sync` would mark the run as failed
   * and renumber its steps; after an upload, it would repeat them.
   */
  get link(): string | null {
    const { follower, upload, file } = this
    if (follower !== null) return follower.link
    if (upload.page !== '') return upload.page
    return file.hasEnded && !upload.isAtWork() && !upload.hasReachedRun ? upload.command : null
  }

  receipt(of: 'points' | 'assets'): Receipt | null {
    const { delivery } = this
    if (delivery.is === 'live') return delivery.follower.receipt(of)
    // In offline mode, the file is the destination.
    const isDelivered = 'follower' in delivery ? delivery.follower.isComplete
      : delivery.isSynced || this.offline !== ''
    const pending = isDelivered ? 0 : Infinity
    if (of === 'assets') return { pending }
    const sorted = this.file.total('downsampled')
    // Without the file's count, the receipt would forget earlier omissions.
    if (sorted === null && this.wasWritten) return null
    const points = (sorted ?? 0) + (this.follower?.history?.downsampled.points ?? 0)
    return { pending, ...points > 0 && { downsampled: { points, names: ['torch/*'] } } }
  }

  async open(stream: string, cursor: Cursor): Promise<Outcome> {
    const outcome = await this.file.open(stream, cursor)
    if (stream === 'rows') this.isIntact = outcome.is === 'done'
    return outcome
  }

  write(stream: string, batch: Uint8Array): Promise<Outcome> {
    this.setSynced(false)
    const isCounted = this.delivery.is === 'live' && stream === 'rows'
    return this.file.write(stream, batch, isCounted ? { points: pointsIn(unpacked(batch).records) } : {})
  }

  addAsset(records: readonly Uint8Array[]): Promise<Outcome> {
    this.setSynced(false)
    return this.file.tell(records, this.delivery.is === 'live' ? { assets: 1 } : {})
  }

  passed(frontier: Frontier): void {
    if (this.delivery.is === 'live' && this.isIntact) this.delivery.follower.passed(frontier)
  }

  /** @param provenance Also what W&B may not see, to find the wandb command. */
  status(picture: RunStatus, provenance: Provenance = {}): void {
    this.provenance = provenance
    const isFirst = this.picture === null
    this.picture = picture
    this.follower?.status(picture)
    // Receipts and the link need the file, also if no stream has anything to add to it.
    if (isFirst && this.wasWritten) void this.file.open('rows', null)
    if (this.follower !== null || !this.file.isGrowing) return
    if (monotonicMs() - this.toldAt < WANDB_TELL_MS) return
    this.toldAt = monotonicMs()
    const shown = shownOf(picture)
    const facts = runFactsOf(picture, this.place)
    const news = JSON.stringify([{ ...facts, config: [...facts.config] }, Buffer.concat(shown).toString()])
    const axes = [...axesOf(picture)].filter(([name, axis]) => this.toldAxes.get(name) !== axis)
    if (news === this.told && axes.length === 0) return
    for (const [name, axis] of axes) this.toldAxes.set(name, axis)
    this.told = news
    void this.file.tell([
      runRecord(facts), configRecord(facts.config), ...axes.map(([name, axis]) => metricRecord(name, axis)),
      summaryRecord(shown),
    ])
  }

  /** To be asked until the server has the run. Only offline mode is done without that. */
  async end(status: string): Promise<Outcome> {
    if (this.picture === null) return { is: 'later', message: "the run's metadata is not available yet" }
    const picture = this.picture = { ...this.picture, status: this.picture.status ?? status }
    const { delivery, follower } = this
    const outcome = await (follower?.end(status) ?? this.endByUpload(picture, status))
    // The other way of delivery has taken over.
    if (this.delivery !== delivery) return this.end(status)
    this.ending = outcome
    return outcome
  }

  /** Where the run is on the server, or why it is not there yet. */
  async path(): Promise<RunPath | Outcome> {
    const { picture, follower, upload, ending } = this
    if (picture === null) return { is: 'wait', afterMs: WANDB_LOOK_MS }
    if (follower !== null) return follower.path()
    const stuck = (why: string): Outcome =>
      ({ is: 'later', stuck: true, message: `artifacts wait ${why} ${upload.command}, then rankzero sync` })
    if (this.offline !== '') return stuck(`because ${this.offline}: go online, run`)
    if (upload.isAtWork()) return { is: 'wait', afterMs: WANDB_LOOK_MS }
    if (upload.hasReachedRun) return runPathOf(picture, this.place)
    if (ending?.is === 'later') return ending
    if (ending === null && this.file.hasEnded) return stuck('for their run: run')
    return { is: 'wait', afterMs: picture.status === null ? WANDB_SEND_MS : WANDB_LOOK_MS }
  }

  /** Something is missing; what is there can be brought by hand. */
  async leave(status: string): Promise<void> {
    const { picture, follower } = this
    if (this.ending?.is === 'done') return
    if (this.offline === '' || follower !== null) {
      this.unfinished = this.upload.fault || 'the upload is not complete: run rankzero sync'
    }
    if (follower === null && picture !== null) await this.file.pause(endingOf(picture, status, new Map()))
    else if (this.isIntact) await follower?.leave(status)
    if (follower?.background !== undefined) this.unfinished = follower.fault
  }

  close(): void {
    this.follower?.close()
    void this.file.close()
  }

  private setSynced(isSynced: boolean): void {
    if ('isSynced' in this.delivery) this.delivery.isSynced = isSynced
  }

  private following(is: 'live' | 'continued', position: Position | null): Delivery {
    const { place, file, picture } = this
    const refused = (message: string): void => this.switchToEnd(message)
    const follower = new Follower({ place, file, server: new WandbServer(this.access), position, refused })
    if (picture !== null) follower.status(picture)
    return { is, follower }
  }

  /** Our requests have never met the real service, so the official upload is the safety net. */
  private switchToEnd(refusal: string): void {
    if (programOf(this.provenance) === null) return
    const warning = `W&B refused live delivery (${refusal}), so wandb sync uploads the run when it ends`
    try {
      // In this order, because a position without the note is recovered from the server.
      rmSync(positionPath(this.dir), { force: true })
      writeFileSync(join(this.dir, SWITCHED), warning)
    } catch {
      return // The next refusal tries again, and its fault is shown meanwhile.
    }
    this.follower?.close()
    this.delivery = { is: 'switched', isSynced: false }
    this.switchWarning = warning
  }

  private async endByUpload(picture: RunStatus, status: string): Promise<Outcome> {
    const { upload } = this
    if (upload.isAtWork()) return { is: 'wait', afterMs: WANDB_LOOK_MS }
    const result = this.file.closedAs === status ? upload.result() : null
    this.setSynced(result?.is === 'done')
    const { entity = '' } = this.place
    if (result !== null) return upload.hasReachedRun ? result : uploadOutcome(result, entity)
    const obstacle = await this.lookForUploadedLines(picture)
    if (obstacle !== null) return obstacle
    const closed = await this.finish(picture, status)
    if (closed.is !== 'done') return closed
    if (this.offline === '') return upload.send(this.provenance)
    this.notUploaded = `the run was not uploaded, because ${this.offline}; upload it with: ${upload.command}`
    return closed
  }

  /**
   * `wandb sync` has no cursor, and appends the whole file to the lines that the server has. So if there are
   * any, our own client continues after them. Null: `wandb sync` repeats nothing.
   */
  private async lookForUploadedLines(picture: RunStatus): Promise<Outcome | null> {
    const server = new WandbServer(this.access)
    try {
      const stored = await server.storedLines(runPathOf(picture, this.place))
      if (!hasLines(stored)) return null
      this.delivery = this.following('continued', positionAfterUpload(stored))
      return { is: 'wait', afterMs: 0 }
    } catch (error) {
      if (!this.upload.hasReachedRun) return null
      const { message, isLasting } = CallError.from(error)
      const why = 'the rest of the run stays pending, because wandb sync could repeat the steps that W&B has'
      return { is: 'later', message: `${why}: ${message}`, ...isLasting && { stuck: true } }
    } finally {
      this.lookups = server.calls
      server.close()
    }
  }

  private facts(): Uint8Array[] | null {
    const { picture } = this
    if (picture === null) return null
    return [
      headerRecord(), runRecord(runFactsOf(picture, this.place)), environmentRecord(environmentOf(picture)),
    ]
  }

  private finish(picture: RunStatus, status: string): Promise<Outcome> {
    let newest: ReadonlyMap<string, Newest> = new Map()
    const packages = requirementsOf(picture)
    return this.file.finish({
      status,
      rewrite: async (read, out) => {
        for (const record of this.facts()!) await out.add(record)
        if (packages !== '') {
          await writeFile(join(this.dir, 'files', REQUIREMENTS), packages)
          await out.add(fileRecord(REQUIREMENTS, OF_WANDB))
        }
        const axes = axesOf(picture)
        for (const [name, axis] of axes) await out.add(metricRecord(name, axis))
        const isWandbScript = picture.dropIn?.name === 'wandb'
        const sorted = await rewriteHistory(read, LOG_HEAD.length, out, { axes, isWandbScript })
        newest = sorted.newest
        return { downsampled: sorted.downsampled }
      },
      last: () => endingOf(picture, status, newest),
    })
  }
}

function endingOf(picture: RunStatus, status: string, newest: ReadonlyMap<string, Newest>): Ending {
  const summary = summaryOf(newest, picture, secondsOf(picture))
  const abandoned = [...newest.keys()].filter((name) => !summary.has(name))
  const items = [...summary].map(([name, json]) => item(name, json))
  return { before: summaryRecord(items, [...abandoned, STEP_AXIS]), exit: endOf(status, picture) }
}
