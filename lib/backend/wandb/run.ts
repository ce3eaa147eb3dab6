import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs, wallMs } from '../../base/clock.ts'
import { WANDB_PROVENANCE_MS, WANDB_TELL_MS } from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { BackendPlace, Outcome } from '../port.ts'
import { LOG_HEAD } from './core-log.ts'
import {
  axesOf, endOf, environmentOf, givenProject, givenTags, requirementsOf, runFactsOf, saidOf, shownOf,
} from './core-facts.ts'
import { renamingText } from './core-names.ts'
import {
  configRecord, environmentRecord, fileRecord, headerRecord, item, metricRecord, OF_WANDB, runRecord,
  summaryRecord,
} from './core-records.ts'
import { NO_PROGRAM, programOf, whyOffline } from './login.ts'
import { rewriteHistory } from './rewrite.ts'
import { RunFile, type Ending } from './run-file.ts'
import type { Upload } from './upload.ts'

const REQUIREMENTS = 'requirements.txt'

/** The run as W&B has it: its file, what is told of it meanwhile, and its end. */
export class WandbRun {
  readonly file: RunFile
  private readonly place: BackendPlace
  private readonly upload: Upload
  private picture: RunStatus | null = null
  private told = ''
  private readonly toldAxes = new Map<string, string>()
  private toldAt = -Infinity
  private readonly createdAt = monotonicMs()
  private lacksProgram: boolean | null = null

  constructor(place: BackendPlace, upload: Upload) {
    this.place = place
    this.upload = upload
    this.file = new RunFile(join(place['dir'] ?? '', `run-${place['id']}.wandb`), () => this.facts())
  }

  get fault(): string {
    return this.upload.fault
  }

  get notice(): string {
    const { picture, place } = this
    if (picture === null) return ''
    return renamingText(givenProject(picture.project, place), givenTags(place, picture.tags))
  }

  /** Looked for once, as soon as the job's Python is known. */
  get problem(): string {
    const made = this.picture?.provenance
    if (made?.command !== undefined || monotonicMs() - this.createdAt >= WANDB_PROVENANCE_MS) {
      this.lacksProgram ??= whyOffline(process.env) === '' && programOf(made ?? {}) === null
    }
    return this.lacksProgram === true ? NO_PROGRAM : ''
  }

  /** Where people see the run, or how it gets there. */
  get link(): string {
    return this.upload.link
  }

  status(picture: RunStatus): void {
    this.picture = picture
    if (!this.file.isGrowing || monotonicMs() - this.toldAt < WANDB_TELL_MS) return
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

  /** The file is closed, and brought to W&B where that is possible: to be asked until it is there. */
  async end(status: string): Promise<Outcome> {
    const closed = await this.finish(status)
    if (closed.is !== 'done') return closed
    return this.upload.send(this.picture?.provenance ?? {})
  }

  /** Something is missing; what is there can be brought by hand. */
  async leave(status: string): Promise<void> {
    const { picture } = this
    if (picture !== null) await this.file.pause(this.ending(picture, status, shownOf(picture)))
  }

  close(): void {
    void this.file.close()
  }

  private facts(): Uint8Array[] | null {
    const { picture } = this
    if (picture === null) return null
    return [
      headerRecord(), runRecord(runFactsOf(picture, this.place)), environmentRecord(environmentOf(picture)),
    ]
  }

  private async finish(status: string): Promise<Outcome> {
    if (this.picture === null) return { is: 'later', message: "the run's metadata is not available yet" }
    const picture = this.picture = { ...this.picture, status: this.picture.status ?? status }
    let newest: ReadonlyMap<string, Uint8Array> = new Map()
    const packages = requirementsOf(picture)
    return this.file.finish({
      status,
      rewrite: async (read, out) => {
        for (const record of this.facts()!) await out.add(record)
        if (packages !== '') {
          await writeFile(join(this.place['dir']!, 'files', REQUIREMENTS), packages)
          await out.add(fileRecord(REQUIREMENTS, OF_WANDB))
        }
        const axes = axesOf(picture)
        for (const [name, axis] of axes) await out.add(metricRecord(name, axis))
        newest = await rewriteHistory(read, LOG_HEAD.length, out, axes)
      },
      last: () => this.ending(picture, status, [...newest.values()]),
    })
  }

  private ending(picture: RunStatus, status: string, newest: readonly Uint8Array[]): Ending {
    const now = wallMs()
    const seconds = Math.max(0, Math.round(((picture.endedAt ?? now) - picture.startedAt) / 1000))
    const runtime = item('_wandb', JSON.stringify({ runtime: seconds }))
    return {
      before: summaryRecord([...newest, ...saidOf(picture), runtime]), exit: endOf(status, picture, seconds),
    }
  }
}
