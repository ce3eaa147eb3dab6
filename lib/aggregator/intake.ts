import { messageOf, RankzeroError } from '../base/errors.ts'
import type { OpenRanks } from '../agent/core-exit.ts'
import { CLOCK_UNKNOWN_MS } from '../agent/limits.ts'
import { CREDIT_BYTES, SMALL_FRAME_BYTES } from './limits.ts'
import type { Origin } from '../record/index.ts'
import { NODE_LOST_MS } from '../session/limits.ts'
import type { State } from '../state/index.ts'
import { isOver, type Member } from '../state/model.ts'
import { drainFacts, isNextJob } from '../state/session-facts.ts'
import {
  decodeBatch,
  decodeFrame,
  MixedReleases,
  type Bodies,
  type End,
  type EndRequest,
  type Frame,
  type FrameType,
  type Hello,
  type Skip,
} from '../wire/index.ts'
import type { Answers } from './artifacts/answers.ts'
import type { Committer } from './commit.ts'
import { admit } from './core-admit.ts'
import type { MatchQueues } from './matching/match-queues.ts'
import { Agents } from './status/core-agents.ts'
import { Apart } from './selection/core-apart.ts'
import type { Diagnosis } from './status/diagnosis.ts'
import type { Forking } from './storage/forking.ts'
import type { NodeFiles } from './artifacts/node-files.ts'
import type { Stops } from './stops.ts'

/** What the intake needs to know of the run it serves. */
export interface Served {
  run: string
  /** Run directory. */
  dir: string
  meeting: string
  ledger: string
  term: number
  /** ms since the epoch. */
  startedAt: number
  key: () => string
  /** One pod has this run to itself (core-apart.ts). */
  apart?: boolean
  /**
   * False once the session drains: nothing new is taken then, as how the run ended is being told. Who knows
   * more keeps it; the next head of the run, which `sync` starts, takes it.
   */
  open: () => boolean
  /** How late it is by the relay that brings the run. */
  tell?: (time: number) => void
  /** For the beat: the session's state. */
  state: () => string
  /** Absent for a relay's copy of a run, which gets a fork's history from the topic. */
  forking?: Forking | undefined
  /** Absent for a relay's copy of a run, whose calls are matched already. */
  matching?: MatchQueues | undefined
  /** Absent if diagnosis is turned off. */
  diagnosis?: Diagnosis | undefined
  files?: NodeFiles
  answers?: Answers
  stops?: Stops
  /** A trainer waits at its exit for the end of the run. */
  requestEnd?: (endAfter: EndRequest) => void
  onMixedReleases?: (warning: string) => void
}

export type Reply = <T extends FrameType>(type: T, body: Bodies[T]) => void

/**
 * Frames in, drafts to the committer and replies out. Answers only after the commit: an ACK means durable.
 *
 * `reserved` runs ahead of the state by what is queued for the next commit, so that a batch and its successor
 * may share one transaction. It never runs behind.
 */
export class Intake {
  private readonly served: Served
  private readonly state: State
  private readonly committer: Committer
  private readonly report: (line: string) => void
  private readonly apart: Apart | null
  private readonly reserved = new Map<string, number>()
  private readonly ending = new Set<string>()
  readonly agents = new Agents((instance, now) => this.isActive(instance, now))
  /** Batches and skips that were durable already. */
  duplicates = 0
  /** Frames that no peer of ours would send. */
  malformed = 0

  constructor(served: Served, state: State, committer: Committer, report: (line: string) => void) {
    this.served = served
    this.state = state
    this.committer = committer
    this.report = report
    this.apart = served.apart === true ? new Apart(state.members().map(({ origin }) => origin)) : null
  }

  /** Never throws: a frame that cannot be read is counted, answered with REFUSE and dropped. */
  take(bytes: Uint8Array, now: number, reply: Reply): void {
    let frame: Frame
    try {
      frame = decodeFrame(bytes)
      this.dispatch(frame, now, reply)
    } catch (error) {
      if (++this.malformed === 1) this.report(`dropped a frame: ${messageOf(error)}`)
      if (error instanceof MixedReleases) this.served.onMixedReleases?.(error.warning)
      const known = error instanceof RankzeroError ? error : null
      reply('REFUSE', {
        code: known?.code ?? 'DAMAGED',
        message: messageOf(error),
        remedy: known?.remedy ?? '',
      })
    }
  }

  private dispatch(frame: Frame, now: number, reply: Reply): void {
    if (frame.type === 'HELLO') return this.hello(frame.body, now, reply)
    if (frame.term !== this.served.term) {
      const message = `term ${frame.term} does not match the aggregator's term ${this.served.term}`
      return reply('REFUSE', { code: 'PROTOCOL', message, remedy: 'send HELLO again' })
    }
    if (frame.type === 'BATCH') this.batch(frame.body, now, reply)
    else if (frame.type === 'FILE') void this.served.files?.take(frame.body).then((got) => reply('FILE', got))
    else if (frame.type !== 'BEAT' && this.served.forking?.isCopying === true) {
      this.served.forking.hold(SMALL_FRAME_BYTES, () => this.dispatch(frame, now, reply))
    } else if (frame.type === 'SKIP') this.skip(frame.body, now, reply)
    else if (frame.type === 'END') this.end(frame.body, now, reply)
    else if (frame.type === 'BEAT' && 'instances' in frame.body) {
      const { instances, agent, offset, denied, sentAt, time, endAfter, probes } = frame.body
      const files = agent === undefined ? {} : this.served.files?.onHeartbeat(agent, frame.body)
      if (time !== undefined) this.served.tell?.(time)
      // A relay speaks for whom it has seen until it sees his end.
      this.state.heard(instances, time === undefined ? now : Infinity, sentAt)
      const known = this.agents.get(agent ?? '')
      if (known !== undefined) {
        known.offsetMs = offset ?? known.offsetMs
        known.denied = denied ?? known.denied
      }
      if (endAfter !== undefined) this.served.requestEnd?.(endAfter)
      const open = endAfter === undefined ? {} : { openRanks: this.openRanks(agent) }
      const conflicts = instances.map(({ instance }) => instance)
        .filter((instance) => this.state.roster.get(instance)?.state === 'rank-conflict')
      const rejected = conflicts.length === 0 ? {} : { conflicts }
      const replies = probes && this.served.diagnosis?.observe(probes, now, offset ?? 0)
      const probed = replies && { probes: replies }
      const { questions, isStoring = false } = frame.body
      const beat = { sentAt, now, state: this.served.state() }
      const answers = questions
        && this.served.answers?.ask(questions, isStoring, (late) => reply('BEAT', { ...beat, answers: late }))
      if (frame.body.marked !== undefined) this.served.stops?.confirm(frame.body.marked)
      const told = { ...this.served.stops?.marksFor(instances), ...answers && { answers } }
      reply('BEAT', { ...beat, ...open, ...rejected, ...probed, ...files, ...told })
    }
  }

  /** What keeps the run open; null: it is about to end. */
  private openRanks(agent = ''): OpenRanks | null {
    if (!this.served.open()) return null
    const facts = drainFacts(this.state)
    if (facts !== null) return facts.joinedRanks < facts.worldSize ? 'missing' : null
    const meeting = this.agents.get(agent)?.meeting ?? this.served.meeting
    const isOwnJob = this.state.roster.recent.map((one) => one.unpack()).some(({ origin, ended }) =>
      ended === null && origin.role !== 'agent' && origin.meeting === meeting)
    return isOwnJob ? 'running' : 'other-jobs'
  }

  private hello(hello: Hello, now: number, reply: Reply): void {
    const { served } = this
    const isOtherJob = hello.meeting !== served.meeting
    if (isOtherJob && hello.run !== served.run) {
      const message = `rendezvous ID ${hello.meeting} does not belong to run ${served.run}`
      return reply('REFUSE', {
        code: 'PROTOCOL',
        message,
        remedy: 'start the agent with the rendezvous ID of its run',
      })
    }
    if (hello.decision !== undefined) {
      // A draining run has made its last decisions itself.
      if (served.open()) this.committer.push({ type: 'note', at: now, ...hello.decision })
      return this.committer.barrier(() => this.welcome(hello, now, new Map(), reply))
    }
    // Only a question: what our clock says, or whether we are the head.
    if (hello.instances.length === 0) return this.welcome(hello, now, new Map(), reply)
    // A refusal is final. Without an answer, the agent waits for our exit and starts the next aggregator.
    const isNewcomer = ({ origin }: Hello['instances'][number]): boolean =>
      origin.role !== 'agent' && this.state.roster.get(origin.instance) === undefined
    if (isOtherJob && !served.open() && hello.instances.some(isNewcomer)) return
    const { host, offset, blur } = hello
    if (this.agents.sweep(now)) this.releaseSettled()
    this.agents.add(hello, now)
    const refused = new Map<string, string>()
    const told = hello.instances.map(({ origin }) => origin)
    const origins = this.apart?.take(told) ?? told
    served.matching?.announced(origins, now)
    for (const [i, { first, ledger, layouts, rank, legacy, ...clocks }] of hello.instances.entries()) {
      const origin = origins[i]!
      const why = this.whyNot(origin)
      if (why !== null) {
        refused.set(origin.instance, why)
        continue
      }
      // Of another node's spool: what the agent knows is its own clock.
      const clock = clocks.offset !== undefined ? { offset: clocks.offset, blur: clocks.blur }
        : origin.node === host ? { offset, blur } : { blur: CLOCK_UNKNOWN_MS }
      const known = { ledgerBefore: ledger, ...clock, layouts, rank, legacy }
      for (const note of this.state.join(origin, first, now, known)) this.committer.push(note)
    }
    this.committer.barrier(() => this.welcome(hello, now, refused, reply))
  }

  private isActive(instance: string, now: number): boolean {
    const member = this.state.roster.get(instance)
    if (member === undefined || member.hasEnded) return false
    return now - Math.max(member.soft?.at ?? 0, member.unpack().joinedAt) < NODE_LOST_MS
  }

  /** The processes of a lost node send no END, which would have removed their entries. */
  private releaseSettled(): void {
    const { roster } = this.state
    for (const [instance, seq] of this.reserved) {
      if (seq <= (roster.get(instance)?.unpack().acked ?? Infinity)) this.reserved.delete(instance)
    }
    for (const instance of this.ending) if (roster.get(instance) === undefined) this.ending.delete(instance)
  }

  private welcome(hello: Hello, now: number, refused: ReadonlyMap<string, string>, reply: Reply): void {
    const { served } = this
    reply('WELCOME', {
      run: served.run,
      ledger: served.ledger,
      term: served.term,
      key: served.key(),
      dir: served.dir,
      sentAt: hello.sentAt,
      now,
      startedAt: served.startedAt,
      ...served.apart === true ? { apart: true as const } : {},
      credit: CREDIT_BYTES, ...served.files?.welcome(hello),
      instances: hello.instances.map(({ origin: { instance } }) =>
        this.state.roster.get(instance) !== undefined && !refused.has(instance)
          ? { instance, acked: this.state.acked(instance), accepted: true }
          : { instance, acked: 0, accepted: false, why: refused.get(instance) ?? 'unknown reason' },
      ),
    })
  }

  /** Why an instance is not of this run; null when it is, or may be. */
  private whyNot(origin: Origin): string | null {
    const { state, served: { run, open, state: phase } } = this
    // Also one that was to be ours, and went to another head meanwhile: what that one has is no longer there.
    if (origin.run !== null && origin.run !== run) return `it belongs to run ${origin.run}, not ${run}`
    const known = state.roster.get(origin.instance)
    // Of whom all is here may ask for its last answer again.
    const mayCome = known === undefined ? open() : isOver(known) || this.takes(known)
    if (!mayCome) return `run ${run} is ${phase()}`
    if (known !== undefined || origin.run === run) return null
    return isNextJob(state, origin) ? `it belongs to a later job than run ${run}` : null
  }

  private batch(blob: Uint8Array, now: number, reply: Reply): void {
    // Copied: the frame's buffer belongs to the socket once this call returns. Decoded before it is stored: a
    // blob that replay could not read must never become durable.
    const data = Uint8Array.prototype.slice.call(blob)
    const decoded = decodeBatch(data)
    const { instance, firstSeq, lastSeq } = decoded
    const { forking, matching } = this.served
    if (this.served.open()) forking?.inspect(decoded)
    if (forking?.isCopying === true) return forking.hold(data.length, () => this.batch(data, now, reply))
    if (!this.place(instance, firstSeq, lastSeq, reply)) return
    const acknowledge = (): void => reply('ACK', { instance, seq: this.state.acked(instance) })
    const member = this.state.roster.get(instance)
    if (matching && member) return matching.batch(member, data, decoded, now, acknowledge)
    this.committer.push({ type: 'batch', instance, firstSeq, lastSeq, data, at: now }, acknowledge, decoded)
  }

  private skip(skip: Skip, now: number, reply: Reply): void {
    if (!this.place(skip.instance, skip.from, skip.to, reply)) return
    this.served.matching?.release(this.state.roster.get(skip.instance), now)
    this.committer.push({ type: 'note', kind: 'skip', body: skip, at: now }, () =>
      reply('ACK', { instance: skip.instance, seq: this.state.acked(skip.instance) }),
    )
  }

  private end(end: End, now: number, reply: Reply): void {
    const { instance } = end
    const known = this.state.roster.get(instance)
    if (known === undefined) return
    // A supervisor's exit status depends on its mark, and its agent may send no further heartbeat.
    const stops = known.rank === null && this.served.stops?.marksFor([end])
    if (stops) reply('BEAT', { sentAt: 0, now, state: this.served.state(), ...stops })
    const done = (): void => reply('ACK', { instance, seq: this.state.acked(instance), ended: true })
    const isBetter = known.unpack().ended?.estimated === true && end.estimated !== true
    if ((this.ending.has(instance) || isOver(known)) && !isBetter) return this.committer.barrier(done)
    if (!this.takes(known)) return
    if (end.seq > this.cursor(instance)) return reply('ACK', { instance, seq: this.state.acked(instance) })
    if (this.served.matching?.holdEnd(known, end, now, done) === true) return
    this.ending.add(instance)
    this.committer.push({ type: 'note', kind: 'ended', body: end, at: now }, () => {
      // From here on, the state has the answer.
      if (isOver(known)) this.ending.delete(instance)
      if (this.cursor(instance) === known.unpack().acked) this.reserved.delete(instance)
      done()
    })
  }

  /** True when these seqs come next; then they are reserved. Else the sender is told where to go on. */
  private place(instance: string, first: number, last: number, reply: Reply): boolean {
    const known = this.state.roster.get(instance)
    const verdict = known ? admit(this.cursor(instance), first, last) : 'unknown'
    if (known && verdict === 'take') {
      if (!this.takes(known)) return false
      this.reserved.set(instance, last)
      return true
    }
    if (verdict === 'duplicate') this.duplicates++
    if (verdict !== 'unknown') reply('ACK', { instance, seq: this.state.acked(instance) })
    return false
  }

  /** Samples of a node have no part in how a run ended. */
  private takes(member: Member): boolean {
    return this.served.open() || member.unpack().origin.role === 'agent'
  }

  private cursor(instance: string): number {
    return Math.max(this.reserved.get(instance) ?? 0, this.state.acked(instance))
  }
}
