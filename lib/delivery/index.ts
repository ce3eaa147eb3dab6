/**
 * Room delivery: sends what a run has to its backends. Here, the outboxes, one per backend that rows are sent
 * to: the edge of core-outbox.ts.
 *
 * In: the ledger, that a tick has passed, that the run is over. Out: `outbox` notes, calls of backends.
 * Invariants: each backend reads the rows at its own pace and is called by itself, so none waits for another;
 * reading gives way to others after a slice; nothing is sent that is not decided in the ledger.
 */
import { takesRow, type SeriesRow } from '../backend/core-series.ts'
import {
  versionsFor, type Backend, type StreamAsset, type StreamEntry, type StreamEvent, type StreamRow,
  type Writer,
} from '../backend/index.ts'
import type { StreamPoint } from '../backend/port.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Notice } from '../journal/notices.ts'
import type { Ledger } from '../ledger/index.ts'
import { END_POLL_MS, OUTBOX_HANG_MS, OUTBOX_STALL_MS, SMALL_FILES_MS } from './limits.ts'
import { readAssets } from '../query/streams/asset-reader.ts'
import { readCometPoints } from '../query/streams/comet-point-reader.ts'
import { readCounts } from '../query/streams/counts-stream.ts'
import { readEntries } from '../query/streams/entry-reader.ts'
import { readRowsFor } from '../query/streams/row-reader.ts'
import type { OutboxView } from '../query/status/status.ts'
import { readSystems } from '../query/streams/system-reader.ts'
import { readTexts } from '../query/streams/text-reader.ts'
import { readVersions } from '../query/streams/version-reader.ts'
import type { CompleteVersion } from '../record/artifact.ts'
import type { Row } from '../record/row.ts'
import { asideOf, sideStreamOf, type SideStream } from '../state/accounting/delivered.ts'
import { isAutomaticMetric } from '../state/rewinds/axes.ts'
import { BackendSender, type BackendSenderOptions, type Route } from './backend-sender.ts'
import type { Figures } from './core-downsample.ts'
import { FrontierWatch } from './frontier.ts'
import { leftoversOf, sentTo } from './leftovers.ts'
import { BackendProblems, type Phase } from './problems.ts'
import { readEvents } from './run-events.ts'
import { Uploads } from './uploads.ts'

export interface OutboxesOptions extends BackendSenderOptions {
  ledger: Ledger
  /** Resolves when all that was committed is durable and applied. */
  barrier: () => Promise<void>
  /** There is a new entry in `notices`. */
  noticed?: () => void
  /** The content of this asset is still to come from another node. */
  isOnItsWay: (asset: StreamAsset) => boolean
  /** Other nodes are uploading to the run's storage, or versions wait for their numbers. */
  expectsFiles: () => boolean
  /** Takes the place of the run's row stream. */
  readRows?: typeof readRowsFor
}

interface SideItem { n: number; time: number; name?: string }
type SideFigures<Item> = ((item: Item) => Figures) | undefined
type SideReader<Item> = (ledger: Ledger, from: number) => Generator<Item | 'busy' | 'idle', never>

export class Outboxes {
  /** One for each backend that takes files. */
  readonly uploads: Uploads[]
  /** Those of texts and samples before those of rows, since the backend's end comes with the rows'. */
  private readonly senders: BackendSender<unknown>[] = []
  private readonly frontiers = new Map<string, FrontierWatch>()
  private readonly backends: readonly Backend[]
  private readonly options: OutboxesOptions
  /** What was looked for in vain, by backend. */
  private readonly missing = new Map<string, string>()
  /** Warnings that the diary has, without their numbers. */
  private readonly warned = new Set<string>()
  private readonly problems = new BackendProblems(() => this.options.noticed?.())
  private phase: Phase = 'live'

  constructor(backends: readonly Backend[], options: OutboxesOptions) {
    this.options = options
    this.backends = backends.filter(({ rows, entries, events, assets, versions }) =>
      (rows ?? entries ?? events ?? assets ?? versions) !== undefined)
    this.uploads = this.backends.filter(({ assets, versions }) => (assets ?? versions) !== undefined)
      .map((backend) => new Uploads(backend, options.state, () => this.sendersOf(backend)))
    for (const backend of this.backends) {
      const { name, rows, entries, events, texts, systems, assets } = backend
      backend.useExtras?.(() => this.options.state.comet)
      if (this.isOffline(backend)) continue
      const options = this.optionsOf(backend)
      if (texts !== undefined) {
        this.senders.push(sideSender(name, 'texts', texts, readTexts, options))
      }
      if (systems !== undefined) {
        const figures = systems.pace === undefined ? undefined : () => SAMPLE_FIGURES
        this.senders.push(sideSender(name, 'systems', systems, readSystems, options, { figures }))
      }
      // A resumed run would download old entries only to find no assets in them.
      if (assets !== undefined && backend.isStorage !== true) {
        const isAwaited = options.isOnItsWay
        this.senders.push(sideSender(name, 'assets', assets, readAssets, options, { isAwaited }))
      }
      if (rows !== null) this.senders.push(rowSender(name, rows, options))
      if (entries !== undefined) this.senders.push(entrySender(name, entries, options))
      if (events !== undefined) this.senders.push(eventSender(name, events, options))
      const passed = backend.passed?.bind(backend)
      if (passed === undefined || options.closing) continue
      const { senders } = this
      this.frontiers.set(name, new FrontierWatch({ ...options, backend: name, senders, passed }))
    }
  }

  /** Where no experiment has the name of the key, it does not matter who holds it. */
  private optionsOf({ name, domain }: Backend): OutboxesOptions {
    const demand = (): number =>
      this.senders.reduce((sum, { backend, outbox }) => sum + (backend === name ? outbox.demand : 0), 0)
    return { ...this.options, demand, ...domain === undefined && { held: () => null } }
  }

  private sendersOf({ name }: Backend): BackendSender<unknown>[] {
    return this.senders.filter(({ backend }) => backend === name)
  }

  /** Lines for the job's stderr, oldest first. */
  get notices(): Notice[] {
    return this.problems.notices
  }

  /** Whether there is a tracker or a bucket to send to. One with a frontier rests between its rounds. */
  get needsTicks(): boolean {
    return this.senders.some(({ backend }) => this.frontiers.get(backend)?.isInRound ?? true)
  }

  /** The names of the backends at which somebody has asked, since the last call, to stop the job. */
  takeStopRequests(): string[] {
    return this.backends.filter((backend) => backend.takeStopRequest?.()).map(({ name }) => name)
  }

  /** Resolves when the uploads that have outlasted the run are over. */
  async background(): Promise<void> {
    for (const backend of this.backends) await backend.background?.()
  }

  /** Checks the configuration of all backends in the background. */
  preflight(project: string): void {
    for (const backend of this.backends) {
      if (!this.isOffline(backend)) void this.problems.preflight(backend, project)
    }
  }

  /** Also works before delivery has begun. */
  lookForProblems(): void {
    // While the run key is not confirmed, calls fail for a reason that the supervisor has printed.
    if (this.options.closing || this.options.held?.() != null) return
    for (const one of this.backends) {
      const { name } = one
      this.problems.ask(one)
      const outboxes = this.sendersOf(one).map(({ outbox }) => outbox)
      this.problems.look(name, outboxes, monotonicMs(), this.phase)
    }
  }

  views(): OutboxView[] {
    return this.backends.map((backend) => {
      const { name } = backend
      const own = this.sendersOf(backend)
      const since = own.find(({ isOfRows }) => isOfRows)?.outbox.waitsSince ?? null
      const { fault: beside = '', warning = '', calls = null, link = null, budget } = backend.use?.() ?? {}
      return {
        name, fault: own.find(({ outbox }) => outbox.fault !== '')?.outbox.fault ?? beside,
        sideStreamsEnded: own.every(({ outbox, isOfRows }) => isOfRows || outbox.standing.ended !== null),
        assets: this.assetsOf(backend), missing: this.missing.get(name) ?? null,
        versionBytes: backend.versions?.progress?.().bytes ?? 0, offline: this.isOffline(backend),
        archive: backend.archive?.path() ?? null,
        ageMs: since === null ? null : Math.round(monotonicMs() - since),
        use: own.length > 0 ? budget ?? null : null, warning, calls, link, owner: backend.owner?.(),
      }
    })
  }

  private assetsOf({ name, assets }: Backend): OutboxView['assets'] {
    if (assets === undefined) return null
    const { state } = this.options
    const { bytes, aside } = assets.progress?.() ?? { bytes: 0, aside: 0 }
    const standing = state.standing(sideStreamOf(name, 'assets'))
    const { settled, rejectedItems } = standing
    const counts = state.standings.get(sideStreamOf(name, 'counts'))?.rejectedItems ?? 0
    const pending = state.runMetadata.assetCount - settled + (aside || asideOf(standing))
      + (standing.receipt?.pending ?? 0)
    return { pending, rejected: rejectedItems + counts, bytes }
  }

  private isOffline({ offline }: Backend): boolean {
    return offline === true && !this.options.closing
  }

  /** Of one that is not called, nothing is. */
  isDone(backend: Backend): boolean {
    const own = this.sendersOf(backend)
    return own.length > 0 && own.every(({ outbox }) => outbox.done)
  }

  tick(): void {
    this.lookForRareStreams()
    for (const sender of this.senders) sender.tick()
    if (this.phase === 'live') for (const one of this.frontiers.values()) one.tick(monotonicMs())
    this.lookForProblems()
    for (const backend of this.backends) {
      const { name } = backend
      const { warning = '' } = backend.use?.() ?? {}
      const what = `${name} ${warning.replace(/\d+/g, '')}`
      if (warning === '' || this.warned.has(what)) continue
      this.warned.add(what)
      this.options.report(`backend ${name}: ${warning}`)
    }
  }

  /** Ledger entries read so far by each sender that has not reached its first unsent item yet. */
  catchingUp(): number[] {
    return this.senders.flatMap(({ catchUp }) => catchUp === null || catchUp === 0 ? [] : [catchUp])
  }

  /** Nothing may be sent now, as `held` says. */
  interrupt(why: string): void {
    for (const sender of this.senders) sender.interrupt(why)
  }

  /**
   * No more rows come. Until everything is delivered and each backend knows the status, as long as `maxMs`
   * allows and anything moves, or pauses as it was told to; what is left then is pending, and nothing is sent
   * any more. `keepsWaiting` is asked often, and overrides those limits.
   */
  async finish(status: string, maxMs: number, keepsWaiting = (): boolean => false): Promise<void> {
    this.phase = 'ending'
    // `sync` has the time to keep the order.
    for (const one of this.uploads) one.isEnding = !this.options.closing || one.backend.isStorage === true
    await this.deliverLast(status, maxMs, keepsWaiting)
    this.phase = 'over'
    this.lookForProblems()
    for (const one of this.uploads) this.releaseLastSteps(one)
    for (const sender of this.senders) if (!this.outlastsEnd(sender)) sender.close()
    // What is left begins where the notes of the last calls end.
    await this.options.barrier()
    if (this.backends.some((backend) => !this.isDone(backend) && backend.leave)) this.options.writeStatus()
    for (const backend of this.backends) await this.leave(backend, status)
  }

  /** The files of a run's storage go on after `finish`, except under `sync`, which has no timeout. */
  private outlastsEnd(sender: BackendSender<unknown>): boolean {
    return this.isStorage(sender) && !this.options.closing
  }

  private isStorage({ backend }: BackendSender<unknown>): boolean {
    return this.backends.some(({ name, isStorage }) => isStorage && name === backend)
  }

  /** One round of those uploads. Whether they are done, or need somebody to act. */
  upload(status: string): boolean {
    this.lookForRareStreams()
    const own = this.senders.filter((sender) => this.outlastsEnd(sender))
    for (const sender of own) this.finishOne(sender, status)
    return !this.options.expectsFiles() && own.every((sender) => this.isSettled(sender))
  }

  /** Only runs that have counts, points, assets or versions pay for a sender of them. */
  private lookForRareStreams(): void {
    for (const one of this.uploads) one.backlog()
    const { state } = this.options
    const { runMetadata: { hasCounts, assetCount }, rowlessPoints } = state
    for (const backend of this.backends) {
      if (hasCounts) this.addSender(backend, 'counts', backend.counts, readCounts)
      if (rowlessPoints > 0) this.addSender(backend, 'points', backend.points, readCometPoints, pointFigures)
      if (assetCount > 0) this.addSender(backend, 'assets', backend.assets, readAssets)
      const versions = (): readonly CompleteVersion[] => versionsFor(backend.name, state.artifacts.complete)
      if (versions().length === 0) continue
      this.addSender(backend, 'versions', backend.versions, (_, from) => readVersions(versions, from))
    }
  }

  private addSender<Item extends SideItem>(
    backend: Backend, what: SideStream, writer: Writer<Item> | undefined, read: SideReader<Item>,
    figures?: SideFigures<Item>,
  ): void {
    const stream = sideStreamOf(backend.name, what)
    if (writer === undefined || this.isOffline(backend)) return
    if (this.senders.some((sender) => sender.name === stream)) return
    this.senders.unshift(sideSender(backend.name, what, writer, read, this.optionsOf(backend), { figures }))
  }

  private async deliverLast(status: string, maxMs: number, keepsWaiting: () => boolean): Promise<void> {
    this.lookForRareStreams()
    const begun = monotonicMs()
    for (const backend of this.backends) backend.hurry?.(this.options.closing)
    let [mark, moved, hung] = ['', begun, 0]
    for (let last = begun; ; await sleep(END_POLL_MS)) {
      for (const sender of this.senders) this.finishOne(sender, status)
      for (const one of this.uploads) if (one.isUnderWay('versions')) this.releaseLastSteps(one)
      const now = monotonicMs()
      const awaited = this.senders.filter((one) => now - begun < SMALL_FILES_MS || !this.outlastsEnd(one))
      if (awaited.every((sender) => this.isSettled(sender))) return
      const facts = this.backends.map((backend) => backend.factsSent?.())
      const next = [...this.senders.map((sender) => sender.mark), ...facts].join()
      const isPaused = this.senders.some(({ outbox }) => outbox.isPaused(now))
      // Nobody waits for `sync` so hard that it could not wait for an answer.
      const awaitsAnswer = this.options.closing && this.senders.some(({ isCalling }) => isCalling)
      if (awaitsAnswer || this.backends.some((backend) => backend.isStarting?.())) hung += now - last
      if (next !== mark || isPaused) [moved, hung] = [now, 0]
      mark = next
      last = now
      if (keepsWaiting()) continue
      if (now - begun >= maxMs || now - moved - Math.min(hung, OUTBOX_HANG_MS) >= OUTBOX_STALL_MS) return
    }
  }

  /** It is done, or does not go on before somebody does something; rows then wait with their end for that. */
  private isSettled({ backend, isOfRows, isIdle, outbox }: BackendSender<unknown>): boolean {
    if (outbox.done || outbox.isStuck) return true
    return isOfRows && isIdle
      && this.senders.some((other) => other.backend === backend && other.holdsEnd && other.outbox.isStuck)
  }

  /**
   * What is left goes into an archive, where the backend has one, and its tracker hears that the run is over;
   * an archive that is not needed any more goes.
   */
  private async leave(backend: Backend, status: string): Promise<void> {
    const { name, archive } = backend
    const { ledger, state, report } = this.options
    try {
      if (this.isDone(backend)) {
        archive?.remove()
        if (this.options.closing) await this.verify(backend)
        return
      }
      if (!this.isOffline(backend)) await backend.leave?.(status)
      await archive?.write(leftoversOf(ledger, backend, state), status)
    } catch (error) {
      report(`backend ${name}: ${messageOf(error)}`)
    }
  }

  /** For `sync`: whoever says that all is there has looked. */
  private async verify(backend: Backend): Promise<void> {
    if (backend.verify === undefined) return
    const { name } = backend
    const { ledger, state, report } = this.options
    const missing = await backend.verify(sentTo(ledger, backend, state))
    if (missing === null) return report(`backend ${name}: verified all delivered data`)
    this.missing.set(name, missing)
    report(`backend ${name}: ${missing}`)
  }

  /** Rows are told of the end, and so the backend, when everything else is there. */
  private finishOne(sender: BackendSender<unknown>, status: string): void {
    const { backend, isOfRows } = sender
    const isHeld = isOfRows && this.senders.some((other) => other.backend === backend && other.holdsEnd)
    if (isHeld) sender.flush()
    if (isHeld || (this.isStorage(sender) && this.options.expectsFiles())) sender.tick()
    else sender.finish(status)
  }

  /** The last steps must not wait for a file, which may take long or be missing. */
  private releaseLastSteps({ backend }: Uploads): void {
    const own = this.sendersOf(backend).filter(({ name }) => name !== sideStreamOf(backend.name, 'versions'))
    const isWritten = own.every((one) => this.isSettled(one) || (one.isOfRows && one.isIdle))
    if (isWritten && !this.isDone(backend)) backend.passed?.({ step: Infinity, ahead: [] })
  }

  /** Sends nothing more. What is on its way counts as perhaps stored. */
  close(): void {
    for (const sender of this.senders) sender.close()
    for (const backend of this.backends) backend.close?.()
  }
}

const rowSender = (
  backend: string, writer: Writer<StreamRow>, options: OutboxesOptions,
): BackendSender<unknown> =>
  new BackendSender<StreamRow>({
    backend, name: backend, isOfRows: true, writer,
    read: (from) => (options.readRows ?? readRowsFor)(options.ledger, from, writer.can),
    about: (row: SeriesRow) => {
      const { n, at, of } = row
      const figures = row.isRepeat === true ? null : figuresOf(row)
      return { n, at, points: of.length, isSkipped: !takesRow(writer.can, row), figures }
    },
  }, options) as BackendSender<unknown>

/** For what is no row. Items with `figures` may be thinned, and count as one point each. */
const sideSender = <Item extends SideItem>(
  backend: string, what: SideStream, writer: Writer<Item>, read: SideReader<Item>, options: OutboxesOptions,
  { isAwaited, figures }: Pick<Route<Item>, 'isAwaited'> & { figures?: SideFigures<Item> } = {},
): BackendSender<unknown> => new BackendSender<Item>({
    backend, name: sideStreamOf(backend, what), isOfRows: false, writer, isAwaited,
    about: (item) => ({
      n: item.n, at: item.time, points: figures === undefined ? 0 : 1, isSkipped: false,
      figures: figures?.(item) ?? null, name: item.name,
    }),
    read: (from) => read(options.ledger, from),
  }, options) as BackendSender<unknown>

const entrySender = (
  backend: string, writer: Writer<StreamEntry>, options: OutboxesOptions,
): BackendSender<unknown> => new BackendSender<StreamEntry>({
    backend, name: backend, isOfRows: true, writer,
    // Points as the books have them: of workers.
    about: ({ n, time, origin, ...entry }) => ({
      n, at: time, points: entry.is === 'batch' && origin.role === 'worker' ? entry.points : 0,
      isSkipped: false, figures: null,
    }),
    read: (from) => readEntries(options.ledger, from, writer.can.parts),
  }, options) as BackendSender<unknown>

const eventSender = (
  backend: string, writer: Writer<StreamEvent>, options: OutboxesOptions,
): BackendSender<unknown> => new BackendSender<StreamEvent>({
    backend, name: sideStreamOf(backend, 'events'), isOfRows: true, writer,
    // An event counts as a point does elsewhere.
    about: ({ n, event: { at } }) => ({ n, at, points: 1, isSkipped: false, figures: null }),
    read: (from) => readEvents(options.state.eventLog.events, from),
  }, options) as BackendSender<unknown>

function figuresOf({ row, series, nth, sinceMs }: SeriesRow): Figures {
  const { value, min, max, nan, inf } = row
  const number = (each: Row['value']): number => typeof each === 'number' ? each : NaN
  const figures = { value: number(value), min: number(min), max: number(max), odd: nan + inf > 0 }
  const isAutomatic = isAutomaticMetric(row.metric)
  return { metric: series ?? row.metric, ...figures, nth, sinceMs, isAutomatic }
}

function pointFigures({ series, value: given, nth, sinceMs }: StreamPoint): Figures {
  const value = typeof given === 'number' ? given : NaN
  return { metric: series, value, min: value, max: value, odd: Number.isNaN(value), nth, sinceMs }
}

/** The samples of all nodes are thinned as one series. */
const SAMPLE_FIGURES: Figures = {
  metric: 'sys/*', value: NaN, min: NaN, max: NaN, odd: false, nth: 0, sinceMs: 0, isAutomatic: true,
}
