/**
 * The requests that bring a run file to W&B, from a position on. follower.ts decides when they are made.
 *
 * Invariants: the file only grows. Lines are on disk, with the position after them, before they are sent, and
 * are sent at the same offsets until the server confirms them. That is what the wandb package does when it
 * retries, so each line is stored once, whatever was killed.
 */
import { createHash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { present } from '../../../base/assert.ts'
import { monotonicMs } from '../../../base/clock.ts'
import type { RunStatus } from '../../../record/run-status.ts'
import { missingText } from '../../core-missing-files.ts'
import type { BackendPlace } from '../../port.ts'
import { runPathOf } from '../core-facts.ts'
import { LOG_HEAD } from '../core-log.ts'
import { WANDB_FILES_AT_ONCE, WANDB_READ_BYTES, WANDB_SEND_MS } from '../limits.ts'
import type { RunFile } from '../run-file.ts'
import { creationError } from '../refusal.ts'
import { BackgroundLog, takeOver, versionOf } from './background.ts'
import { filesOf, fitted, pointsOf, split, STREAMS, type Stream } from './core-chunks.ts'
import { History, type Line } from './core-history.ts'
import { objectText, readRecord, type FileRecord } from './core-read.ts'
import type { Rewind } from './core-release.ts'
import { alertsAfter, isAsset, metadataFilesOf, missingTag, variablesOf } from './core-run-info.ts'
import { StopButton } from './core-service.ts'
import { writePosition, type Position } from './position.ts'
import { Rewinder } from './rewinder.ts'
import { CallError, DeletedError, type RunPath, type UploadTarget, type WandbServer } from './server.ts'

export interface Route {
  place: BackendPlace
  file: RunFile
  server: WandbServer
}

export interface Ending {
  status: string
  exitcode: number
}

/** What a request carries beside the next lines and the names of uploaded files. */
export interface News {
  /** Sent only if it has changed. */
  summary: ReadonlyMap<string, string> | null
  isPreempting: boolean
  /** The request is made even without lines or a summary. */
  isDue: boolean
}

/** Its methods must be called one at a time, except `uploadFiles`. They throw what has failed. */
export class Sender {
  readonly position: Position
  readonly history: History
  readonly #route: Route
  readonly #dir: string
  readonly stopButton: StopButton
  readonly rewinder: Rewinder
  /** When the server last confirmed a `file_stream` request (monotonic ms). */
  sentAt = -Infinity
  /** The alerts that the server has refused in this process. */
  refusedAlerts = { count: 0, message: '' }
  #isSaved = false
  /** What the run lacked at its end. */
  #missing: string | null = null
  /** Set once this process has given up the run. */
  #log: BackgroundLog | null = null
  /** What an earlier process has uploaded in the background. Read once the server has accepted our login. */
  #inherited: Set<string> | undefined

  constructor(route: Route, position: Position) {
    this.#route = route
    this.#dir = route.place['dir'] ?? ''
    this.position = position
    this.history = new History(position.history)
    this.rewinder = new Rewinder(route.server)
    this.stopButton = new StopButton(position.path === null && !position.mayHaveLines)
  }

  /** More lines may be waiting. */
  get hasMore(): boolean {
    return this.position.queue.length > 0 || this.position.at < this.#route.file.size
  }

  get #path(): RunPath {
    return present(this.position.path, 'the run is created first')
  }

  async save(): Promise<void> {
    if (this.#log !== null) throw new Error('the run has ended')
    if (this.#isSaved) return
    this.#isSaved = true
    try {
      await writePosition(this.#dir, { ...this.position, history: this.history.save() })
    } catch (error) {
      this.#isSaved = false
      throw error
    }
  }

  /** Creates the run, or sends what has changed of its name, config and axes. */
  async tellRun(status: RunStatus): Promise<void> {
    const { place, server } = this.#route
    const { position } = this
    const all = variablesOf(status, place, this.history.axes)
    const tags = [...(all['tags'] ?? []), ...(this.#missing === null ? [] : [missingTag(this.#missing)])]
    const variables = this.#changed({ ...all, ...((tags.length > 0 || 'tags' in position.told) && { tags }) })
    if (position.path === null || variables.length > 0) {
      const path = position.path ?? { ...runPathOf(status, place), ...(position.id && { run: position.id }) }
      // The same request would create a run again whose project was deleted.
      if (position.path !== null && monotonicMs() - this.sentAt > WANDB_SEND_MS) await server.mustExist(path)
      position.path = await server.upsert(path, Object.fromEntries(variables)).catch((error: unknown) => {
        const isCreation = position.path === null && !(error instanceof DeletedError)
        throw isCreation ? creationError(error, path.entity) : error
      })
      for (const [name, value] of variables) position.told[name] = JSON.stringify(value)
      this.#isSaved = false
    }
    for (const [name, content] of this.#changed(metadataFilesOf(status, position.path.run))) {
      await writeFile(join(this.#dir, 'files', name), content)
      position.files.push(name)
      position.told[name] = JSON.stringify(content)
      this.#isSaved = false
    }
  }

  /** The run on the server has the tag of `tellMissingFiles`. */
  get hasMissingTag(): boolean {
    return this.position.told['tags']?.includes(`"${missingTag('')}`) === true
  }

  /** Tags the run with what it lacks now, because its final status alone would suggest nothing. */
  async tellMissingFiles(status: RunStatus): Promise<void> {
    const { assets, versions } = status.backends.find(({ name }) => name === 'wandb') ?? {}
    const pending = this.position.files.filter(isAsset).length
    this.#missing = missingText({ assets: { ...assets, pending }, versions })
    if (this.#missing !== null || this.hasMissingTag) await this.tellRun(status)
  }

  #changed<Value>(values: Record<string, Value>): [string, Value][] {
    return Object.entries(values).filter(
      ([name, value]) => JSON.stringify(value) !== this.position.told[name],
    )
  }

  /** Prepares the next lines, unless some are waiting already. */
  async read(): Promise<void> {
    if (this.position.queue.length > 0) return
    const { position } = this
    const { file, place } = this.#route
    const lines: Record<Stream, Line[]> = { history: [], events: [], console: [] }
    const { at } = position
    for (const { data, end } of await file.read(at, WANDB_READ_BYTES)) {
      const record = readRecord(data, Number(place['at']))
      const rewind = record.is === 'frontier' ? record.frontier.rewind : undefined
      if (rewind !== undefined && this.history.needsRewind(rewind)) {
        // The lines before it are sent first.
        if (position.at !== at) break
        await this.#rewind(rewind)
      }
      if (end <= position.repeatsTo) for (const line of this.history.repeat(record)) lines.history.push(line)
      else if ('lines' in record) for (const text of record.lines) lines[record.is].push({ text, points: 0 })
      else for (const line of this.#take(record)) lines.history.push(line)
      position.at = end
      this.#isSaved = false
      if (!this.history.beginsRepeat()) continue
      Object.assign(position, { at: LOG_HEAD.length, repeatsTo: end })
      break
    }
    const parts = STREAMS.map((stream) => {
      const first = position.offsets[stream]
      position.offsets[stream] += lines[stream].length
      const found = lines[stream].splice(0, Math.max(0, position.found[stream] - first))
      position.points += pointsOf(found)
      return { stream, offset: first + found.length, lines: lines[stream] }
    })
    position.queue = fitted(parts.filter((part) => part.lines.length > 0))
  }

  /** After a crash, the request is repeated before any further line, and so changes nothing. */
  async #rewind(rewind: Rewind): Promise<void> {
    const { position } = this
    await this.save()
    const left = await this.rewinder.rewind(this.#path, rewind.step, position.offsets.history)
    this.history.rewound(rewind, left !== null)
    if (left !== null) {
      position.offsets.history = position.found.history = left
      // The server may derive the summary and the state of a rewound run anew.
      position.summary = ''
      position.ended = null
    }
    this.#isSaved = false
    await this.save()
  }

  /** Returns the history lines that the record completes. */
  #take(record: FileRecord): Line[] {
    const { position, history } = this
    if (record.is === 'history') return history.take(record.items, position.isUploaded)
    if (record.is === 'frontier') {
      // A release before format 2 made other lines of these records, so the found ones cannot stand for ours.
      if (record.frontier.written === undefined && position.offsets.history < position.found.history) {
        position.offsets.history = position.found.history
        history.continueAfter(position.foundStep)
      }
      return history.release(record.frontier)
    }
    if (record.is === 'axis') history.define(record.name, record.axis)
    if (record.is === 'closing') position.isUploaded = false
    if (record.is === 'file') {
      position.files.push(record.name)
      if (isAsset(record.name)) position.assets++
    }
    return []
  }

  /** Makes at most one request, with the next lines and all news. */
  async send({ summary: values, isPreempting, isDue }: News): Promise<void> {
    const { position } = this
    const { mayHaveLines } = position
    const [chunk = []] = position.queue
    // On the server, a line can overwrite the summary, so that comes with the last line, or after it.
    const text = values && position.queue.length <= 1 ? objectText(values) : null
    const standing = chunk.length > 0 ? '' : position.summary
    const digest = text === null ? standing : createHash('sha256').update(text).digest('hex')
    const summary = digest === standing ? null : text
    if (chunk.length === 0 && summary === null && !isPreempting && !isDue) return
    // Any request but the last one shows the run as running, so its end must be announced again.
    if (chunk.length > 0 || position.ended !== null) {
      if (!mayHaveLines || position.ended !== null) this.#isSaved = false
      position.mayHaveLines ||= chunk.length > 0
      position.ended = null
      await this.save()
    }
    const hasUploaded = position.uploaded.length > 0
    try {
      await this.#stream({ ...filesOf(chunk, summary), ...(isPreempting && { preempting: true }) })
    } catch (error) {
      const { outcome, status } = CallError.from(error)
      if (outcome.is === 'unsure' || chunk.length === 0) throw error
      // With a summary, it is not known yet which part is too large.
      const smaller = status === 413 && summary === null ? split(chunk) : null
      if (smaller !== null) position.queue.splice(0, 1, ...smaller)
      position.mayHaveLines = mayHaveLines
      if (!mayHaveLines || smaller !== null) this.#isSaved = false
      await this.save()
      if (smaller === null) throw error
      return
    }
    // The next save records this. Until then, a restart repeats the request, which changes nothing.
    position.summary = digest
    if (chunk.length > 0) {
      position.queue.shift()
      position.points += pointsOf(chunk.flatMap(({ lines }) => lines))
      this.#isSaved = false
    } else if (hasUploaded) await this.save()
  }

  async announceEnd({ status, exitcode }: Ending): Promise<void> {
    await this.#stream({ ...(status === 'preempted' && { preempting: true }), complete: true, exitcode })
    this.position.ended = status
    this.#isSaved = false
    if (this.#log === null) await this.save()
  }

  async #stream(body: object): Promise<void> {
    const { position } = this
    const uploaded = [...position.uploaded]
    const all = { ...body, ...(uploaded.length > 0 && { uploaded }) }
    const { stopped } = await this.#route.server.stream(this.#path, all)
    this.sentAt = monotonicMs()
    this.stopButton.see(stopped)
    this.#inherited ??= takeOver(this.#dir)
    position.uploaded.splice(0, uploaded.length)
    if (uploaded.length > 0) this.#isSaved = false
  }

  /** A refused alert is not repeated: a server without alerts would keep the run pending for good. */
  async sendAlerts(status: RunStatus): Promise<void> {
    const { position } = this
    for (const alert of alertsAfter(status, position.alert ?? 0)) {
      const message = await this.#route.server.alert(this.#path, alert).then(
        (isAccepted) => (isAccepted ? '' : 'the server gave no reason'),
        (error: unknown) => {
          const failure = CallError.from(error)
          if (failure.outcome.is !== 'refused' && !(failure.isLasting && failure.status === 200)) throw error
          return failure.message
        },
      )
      if (message !== '') this.refusedAlerts = { count: this.refusedAlerts.count + 1, message }
      position.alert = alert.number
      this.#isSaved = false
      await this.save()
    }
  }

  /** From now on, only files and the end can be sent, and the position stays as it is on disk. */
  detach(): BackgroundLog {
    this.#inherited ??= takeOver(this.#dir)
    return (this.#log = new BackgroundLog(this.#dir))
  }

  /** Tries each waiting file once. A refused file stays pending, and does not hold up the others. */
  async uploadFiles(): Promise<void> {
    const { position } = this
    const waiting = [...position.files]
    let refusal: CallError | null = null
    for (let from = 0; from < waiting.length; from += WANDB_FILES_AT_ONCE) {
      const names = waiting.slice(from, from + WANDB_FILES_AT_ONCE)
      for (const target of await this.#route.server.uploadTargets(this.#path, [...new Set(names)])) {
        try {
          await this.#upload(target)
        } catch (error) {
          const failure = CallError.from(error)
          // A file that cannot be read says nothing about the server.
          if (failure === error && !failure.isLasting) throw error
          refusal ??= failure
          continue
        }
        // An entry that was added meanwhile stays: it may be a newer file.
        for (const name of names) {
          if (name === target.name) position.files.splice(position.files.indexOf(name), 1)
        }
        position.uploaded.push(target.name)
        this.#isSaved = false
      }
    }
    if (refusal !== null) throw refusal
  }

  async #upload(target: UploadTarget): Promise<void> {
    const { name } = target
    const version = versionOf(this.#dir, name)
    const inherited = (this.#inherited ??= takeOver(this.#dir))
    if (!inherited.has(version)) {
      // The file may return to a content that the server then no longer has.
      for (const one of inherited) if (one.startsWith(`[${JSON.stringify(name)},`)) inherited.delete(one)
      await this.#route.server.upload(target, join(this.#dir, 'files', name))
    }
    this.#log?.add(version)
  }
}
