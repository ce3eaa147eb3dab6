/**
 * Agent, edge of the uplink: carries out what core-uplink.ts decides, with a socket, the feeds and two
 * clocks.
 *
 * In: frames from the head, where it is, the feeds. Out: frames; callbacks when an instance is welcomed or
 * done.
 * Invariant: effects are carried out in order and at once; a unit counts as sent when the socket took it.
 */
import { randomBytes } from 'node:crypto'
import { slackOf } from '../../base/cadence.ts'
import { monotonicMs, wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { dismissWatcher } from '../../daemon/spawn.ts'
import { hostName } from '../../base/platform.ts'
import type { FileSender } from '../files/file-sender.ts'
import { CALM_FLIGHT_BYTES, QUIET_INTERVAL_MS } from '../limits.ts'
import type { Departure, InstanceId } from '../../record/index.ts'
import { connectDealer, type Dealer } from '../../transport/index.ts'
import {
  decodeFrame, encodeFrame, MixedReleases, PROTOCOL_VERSION, type Bodies, type EndRequest, type FrameType,
  type Welcome,
} from '../../wire/index.ts'
import { ClockOffset, Trips, type Offset } from './core-clock.ts'
import type { OpenRanks } from '../core-exit.ts'
import { heartbeatMs, worldSizeOf } from '../core-pace.ts'
import type { Target } from '../discovery/core-seek.ts'
import { UplinkCore, type UplinkEffect, type UplinkEvent } from './core-uplink.ts'
import { isChild } from '../core-call-order.ts'
import type { Feed } from '../feed.ts'
import { isStandby, markConflict } from '../../journal/index.ts'
import type { Notes } from '../notes.ts'
import type { Probes } from '../probes/probes.ts'
import type { Questions } from '../questions.ts'
import type { Seeker } from '../discovery/seek.ts'
import { bytesOf } from '../unit.ts'
import { markStop } from '../../journal/stop-marks.ts'

export interface UplinkOptions {
  meeting: string
  run: string | null
  seeker: Seeker
  feeds: ReadonlyMap<InstanceId, Feed>
  notes: Notes
  /** For the stderr of this node. */
  warn: (line: string) => void
  probes: Probes
  questions: Questions
  isStoring: (now: number) => boolean
  fileSender: Pick<FileSender, 'heartbeatFields' | 'onReply' | 'onMissingFiles'>
  welcomed(body: Welcome): void
  /** The END is durable at the head. */
  done(feed: Feed): void
  /** Credit came back: more may be sent. */
  freed(): void
}

interface Last { seq: number; departure: Departure; at: number }

export class Uplink {
  readonly core = new UplinkCore(Math.random)
  readonly #options: UplinkOptions
  readonly #agent = randomBytes(16).toString('hex')
  readonly #lasts = new Map<InstanceId, Last>()
  readonly #clock = new ClockOffset()
  #dealer: Dealer | null = null
  /** Where the connection goes, or is to go next. */
  #target: Target | null = null
  #beatAt = 0
  #marked: InstanceId[] = []
  #probesReadAt = -Infinity
  /** The present connection was welcomed. */
  #served = false
  readonly #hellos = new Trips()
  readonly #beats = new Trips()
  /** The aggregator's last answer to `requestEnd`; null: none yet, or the run is about to end. */
  openRanks: OpenRanks | null = null
  /** Whether the aggregator that welcomed us last is on this node. */
  isLocal = false
  /** Whether it is on another node. Before the first welcome, both are false. */
  isRemote = false

  constructor(options: UplinkOptions) {
    this.#options = options
  }

  /** Time passes. `isQuiet`: see scan-schedule.ts. */
  tick(now: number, isQuiet: boolean): void {
    const feeds = [...this.#options.feeds.values()]
    this.core.slack = slackOf(worldSizeOf(feeds))
    this.#do({ type: 'tick' })
    const intervalMs = Math.max(heartbeatMs(feeds), isQuiet ? QUIET_INTERVAL_MS : 0)
    if (this.core.live && now - this.#beatAt >= intervalMs) this.#beat(now)
  }

  /** A trainer waits at its exit: asks the aggregator to end the run as soon as these ranks have ended. */
  requestEnd(endAfter: EndRequest, now: number): void {
    if (this.core.live) this.#beat(now, endAfter)
  }

  beatNow(now: number): void {
    if (this.core.live) this.#beat(now)
  }

  /** Not while records wait for the socket. The sender repeats what gets no answer. */
  sendFile(body: Bodies['FILE']): void {
    if (this.core.live && this.#dealer?.full === false) this.#send('FILE', body)
  }

  /**
   * Sends what the probes have left to say. Called before an END, which may end the run: frames arrive in
   * order. False if not everything could be sent.
   */
  flushProbes(now: number): boolean {
    this.#readProbes(now)
    while (this.#options.probes.hasNews) if (!this.#beat(now)) return false
    return true
  }

  /** Looks for the head while there is no connection. */
  seek(now: number): void {
    const { seeker } = this.#options
    seeker.look(now, this.core.live)
    if (this.core.live || this.#dealer !== null) return
    this.#target = seeker.next()
    this.#do({ type: 'head', at: this.#target?.mark ?? null })
  }

  found(feed: Feed, dead: boolean): void {
    this.openRanks = null
    const { instance, origin: { role, rank, pool, elastic, parent = '' } } = feed
    // A child waits for the predecessors of its parent, but not for the end of that parent or of a sibling.
    const { startedAt } = (isChild(feed) && this.#options.feeds.get(parent) || feed).origin
    // A pool process, elastic worker or standby journal succeeds nobody, so it waits for no earlier one.
    const hasRank = role === 'worker' && !pool && !elastic && !isStandby(feed.reader?.path ?? '')
    this.#do({ type: 'found', instance, rank: hasRank ? rank : -1, startedAt, dead })
  }

  dead(instance: InstanceId): void {
    this.#do({ type: 'dead', instance })
  }

  /** Nothing follows `seq` any more; `at`: when its owner was found gone. */
  complete(instance: InstanceId, seq: number, departure: Departure, at: number): void {
    if (this.#lasts.has(instance)) return
    this.#lasts.set(instance, { seq, departure, at })
    this.#do({ type: 'complete', instance, last: seq })
  }

  /**
   * Sends the next unit of this feed, and tells its bytes; 'none': it has none now, 'full': socket or credit
   * have no room.
   */
  offer(feed: Feed, now: number): number | 'none' | 'full' {
    const { instance } = feed
    if (!this.#dealer || this.#dealer.full) return 'full'
    if (this.core.flying(instance) >= CALM_FLIGHT_BYTES && feed.canWait()) return 'full'
    const unit = feed.unit(this.core.cursor(instance), now)
    if (unit === null) return 'none'
    if (!feed.contents.areDurable(() => this.#options.freed())) return 'full'
    const bytes = bytesOf(unit)
    if (!this.core.mayFly(bytes)) return 'full'
    const taken = unit.type === 'BATCH'
      ? this.#send('BATCH', unit.body)
      : this.#send('SKIP', { instance, ...unit.body })
    if (!taken) return 'full'
    this.#do({ type: 'sent', instance, first: unit.first, last: unit.last, bytes })
    return bytes
  }

  close(): void {
    this.#dealer?.close()
    this.#dealer = null
  }

  #do(event: UplinkEvent): void {
    for (const effect of this.core.handle(event, monotonicMs())) {
      try {
        this.#carry(effect)
      } catch (error) {
        // A file that cannot be written concerns its instance; the effects after it concern others.
        const of = 'instance' in effect ? `${effect.instance} ` : ''
        this.#options.notes.once(`${of}${effect.do}: ${messageOf(error)}`)
      }
    }
  }

  #carry(effect: UplinkEffect): void {
    const { feeds, notes } = this.#options
    switch (effect.do) {
      case 'connect':
        this.#options.probes.rewind()
        return this.#connect()
      case 'close': return this.close()
      case 'hello': return this.#hello(effect.instances)
      case 'end': return this.#end(effect.instance)
      case 'rewind': return feeds.get(effect.instance)?.rewind()
      case 'acked': return feeds.get(effect.instance)?.acked(effect.seq, this.core.ledger, monotonicMs())
      case 'done': {
        const feed = feeds.get(effect.instance)
        this.#lasts.delete(effect.instance)
        return feed && this.#options.done(feed)
      }
      case 'welcomed':
        dismissWatcher()
        return this.#options.welcomed(effect.body)
      case 'refused':
        // A run that drains has no use for system metrics, which is as it should be.
        if (feeds.get(effect.instance ?? '')?.origin.role === 'agent') return
        return notes.once(`the aggregator rejected ${effect.instance ?? 'this agent'}: ${effect.message}; ` +
          (effect.remedy || 'its data remains on this node'))
      case 'lost': return this.#lost(effect.why)
    }
  }

  /** Of the many places that are tried in vain, each is told once. */
  #lost(why: string): void {
    const { notes, seeker } = this.#options
    if (this.#served) notes.say(`lost the connection to the aggregator: ${why}`)
    else notes.once(`cannot reach the aggregator: ${why}`)
    this.#served = false
    if (this.#target !== null) seeker.failed(this.#target)
    // The next look names the next place; until then there is none to try.
    this.#do({ type: 'head', at: null })
  }

  #connect(): void {
    const target = this.#target
    if (!target) return
    const { host, port } = target
    const down = (why: string): void => this.#do({ type: 'down', why: `${host}:${port} ${why}` })
    try {
      const keys = this.#options.seeker.keysOf(target)
      // A frame or the end of an earlier socket may still be on its way to us.
      const current = (): boolean => this.#dealer === dealer
      const dealer: Dealer = connectDealer({
        host, port, keys, hasOwnHeartbeat: true,
        onUp: () => {
          if (!current()) return
          this.#clock.reset()
          this.#hellos.clear()
          this.#beats.clear()
          this.#do({ type: 'up', far: target.secretFile !== null })
        },
        onFrame: (frame) => { if (current()) this.#hear(frame) },
        onDown: (why) => { if (current()) down(why) },
      })
      this.#dealer = dealer
    } catch (error) {
      const why = messageOf(error)
      queueMicrotask(() => down(why))
    }
  }

  #hear(bytes: Buffer): void {
    try {
      const { type, term, body } = decodeFrame(bytes)
      if (type === 'WELCOME') this.#welcome(body, term)
      else if (type === 'ACK') this.#do({ type: 'ack', term, body })
      else if (type === 'FILE') this.#options.fileSender.onReply(body)
      else if (type === 'BEAT') {
        const trip = this.#beats.answer(body.sentAt, monotonicMs())
        if ('now' in body && trip !== null) this.#clock.sample(body.sentAt, body.now, trip)
        if ('now' in body && body.openRanks !== undefined) this.openRanks = body.openRanks
        if ('now' in body && body.missing !== undefined) this.#options.fileSender.onMissingFiles(body.missing)
        if ('now' in body) this.#markConflicts(body.conflicts)
        if ('now' in body && body.probes !== undefined) this.#options.probes.replied(body.probes)
        if ('now' in body && body.answers !== undefined) this.#options.questions.onAnswers(body.answers)
        if ('now' in body && body.stops !== undefined) this.#markStops(body.stops)
        this.#do({ type: 'beat', term })
      } else if (type === 'REFUSE') this.#do({ type: 'refuse', body })
      else if (type === 'REDIRECT') {
        this.#options.seeker.redirected(body)
        this.#do({ type: 'down', why: `redirected to the aggregator at ${body.host}:${body.port}` })
      } else throw new Error(`unexpected frame type ${type} for an agent`)
      this.#options.freed()
    } catch (error) {
      if (error instanceof MixedReleases) {
        // Its REFUSE is in its own protocol version.
        this.#options.warn(error.warning)
        this.#do({ type: 'refuse', body: error })
      } else this.#options.notes.once(`dropped a frame from the aggregator: ${messageOf(error)}`)
    }
  }

  #welcome(body: Welcome, term: number): void {
    // That of another run of this meeting would make its ledger and term ours.
    const trip = this.#hellos.answer(body.sentAt, monotonicMs())
    if (trip === null) return
    this.#clock.sample(body.sentAt, body.now, trip)
    if (this.#target !== null) this.#options.seeker.won(this.#target)
    this.#served = true
    this.isLocal = this.#target?.secretFile === null
    this.isRemote = !this.isLocal
    this.#do({ type: 'welcome', term, body, trip })
  }

  #send<T extends FrameType>(type: T, body: Bodies[T]): boolean {
    return this.#dealer?.send(encodeFrame(type, this.core.term, body)) ?? false
  }

  #hello(instances: readonly { instance: InstanceId; ledger: string | null }[]): void {
    const { run, meeting, feeds } = this.#options
    const sentAt = this.#hellos.ask(wallMs(), monotonicMs())
    this.#send('HELLO', {
      agent: this.#agent, host: hostName(), pid: process.pid, run, meeting, protocol: PROTOCOL_VERSION,
      sentAt, ...this.#offset,
      instances: instances.flatMap(({ instance, ledger }) => {
        const feed = feeds.get(instance)
        if (!feed) return []
        const { first, next, shelf, layouts } = feed
        const { job, ...own } = feed.origin
        // A peer belongs to the head's job. If it has found no head, `job` shows that the run is its node's.
        const origin = own.meeting === meeting ? feed.origin
          : { ...own, meeting, ...(job === meeting && { job }) }
        const known = first === 1 || layouts.length === 0 ? {} : { layouts }
        const { logged } = feed.counters()
        return [{ origin, first, next, logged, ledger: ledger ?? shelf.ledger, ...known }]
      }),
    })
  }

  #end(instance: InstanceId): void {
    const feed = this.#options.feeds.get(instance)
    const last = this.#lasts.get(instance)
    if (!feed || !last) return
    // The run may end with this process, and must know its questions by then.
    this.#options.questions.read(feed)
    if (this.#options.questions.pending.length > 0) this.#beat(monotonicMs())
    // After a reconnect, the END is repeated before the next heartbeat is due.
    if (this.#options.probes.hasNews) this.flushProbes(monotonicMs())
    const counters = feed.counters()
    const { seq, departure, at } = last
    const estimated = feed.isPart(seq) ? { estimated: true } : {}
    this.#send('END', { instance, ...counters, seq, departure, at, ...estimated })
  }

  /** The trainer sees the mark and warns on its own stderr. */
  #markConflicts(instances: readonly InstanceId[] = []): void {
    for (const instance of instances) {
      const reader = this.#options.feeds.get(instance)?.reader
      if (reader) markConflict(reader.path)
    }
  }

  #markStops(stops: readonly [InstanceId, number][]): void {
    const before = this.#marked
    this.#marked = stops.flatMap(([instance, mark]) => {
      const feed = this.#options.feeds.get(instance)
      const isAwaited = feed?.dead === false || feed?.origin.role === 'supervisor'
      return isAwaited && feed.reader && markStop(feed.reader.path, mark) ? instance : []
    })
    // At once, because the ranks may exit before the next heartbeat.
    if (this.#marked.some((instance) => !before.includes(instance))) this.beatNow(this.#beatAt)
  }

  /** Once per round, however many processes end in it. */
  #readProbes(now: number): void {
    if (now !== this.#probesReadAt) this.#options.probes.read()
    this.#probesReadAt = now
  }

  /** False if the socket did not take it. */
  #beat(now: number, endAfter?: EndRequest): boolean {
    this.#beatAt = now
    this.#readProbes(now)
    const probes = this.#options.probes.observations()
    const instances = [...this.#options.feeds.values()].map((feed) => {
      const { seq, logged, lost } = feed.counters()
      const backlog = Math.max(0, seq - this.core.acked(feed.instance))
      return { instance: feed.instance, alive: !feed.dead, logged, lost, backlog }
    })
    const { denied } = this.#options.seeker
    const offset = this.#offset?.offset
    const told = { ...offset === undefined ? {} : { offset }, ...denied > 0 ? { denied } : {} }
    const agent = Object.keys(told).length > 0 || this.isRemote ? { agent: this.#agent } : {}
    const sentAt = this.#beats.ask(wallMs(), monotonicMs())
    const more = { ...endAfter && { endAfter }, ...probes.length > 0 && { probes } }
    if (this.isRemote) Object.assign(more, this.#options.fileSender.heartbeatFields)
    if (this.#marked.length > 0) Object.assign(more, { marked: this.#marked })
    const questions = this.#options.questions.pending
    if (questions.length > 0) Object.assign(more, { questions, isStoring: this.#options.isStoring(now) })
    const isSent = this.#send('BEAT', { sentAt, ...agent, ...told, ...more, instances })
    if (!isSent) this.#options.probes.rewind()
    return isSent
  }

  /** Our own node has one clock. */
  get #offset(): Offset | null {
    return this.#target?.secretFile == null ? null : this.#clock.value
  }
}
