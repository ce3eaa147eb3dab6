/**
 * Passes batches to the committer once their calls are matched, and keeps the frames of a process in order
 * while its first batch waits for a lower rank, or to see whether training follows a load.
 *
 * A short wait happens in memory, unacknowledged. After that, a frame is stored in a `waiting` note and
 * acknowledged, so that no journal fills up, and no process or node has to stay for a slower one.
 */
import { present } from '../../base/assert.ts'
import { flushMsOf } from '../../base/cadence.ts'
import type { Entry } from '../../ledger/index.ts'
import { Kind, type Origin } from '../../record/index.ts'
import type { State } from '../../state/index.ts'
import { roleOf } from '../../state/membership/roles.ts'
import type { Member } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import type { EndedBody, RowReport, WaitingBody } from '../../state/types.ts'
import { decodeBatch, encodeBatch, type Batch } from '../../wire/index.ts'
import type { Committer } from '../commit.ts'
import {
  MATCH_POLL_MS,
  MATCH_SHORT_MS,
  MATCH_UNSTORED_BYTES,
  MATCH_UNSTORED_MS,
  MATCH_WAITING_BYTES_MAX,
  SMALL_FRAME_BYTES,
} from '../limits.ts'
import type { Part } from '../part.ts'
import { Matcher, type Matching } from './core-matcher.ts'
import { unequalCalls } from './core-unequal.ts'

interface Frame {
  data: Uint8Array
  /** The first seq that is not stored as an ordinary entry. */
  firstSeq: number
  lastSeq: number
  points: number
  at: number
  /** Of its last record that something waits for; 0 if it has none. */
  awaitedSeq: number
  /** Null once the frame is in a `waiting` note. */
  acknowledge: (() => void) | null
}

interface Queue {
  member: Member
  frames: Frame[]
  /** The frames with a record that something waits for. The calls before them wait only briefly. */
  urgent: Frame[]
  /** The process for whose next call it waits. */
  leader: Member | undefined
  /** Of the first frame. The others are decoded again in their turn. */
  matching: Matching | null
  end: EndedBody | null
  /** Its end record has arrived. */
  isComplete: boolean
  /** When all its calls have to be decided. */
  decideAt: number
  /** When its wait is over. */
  retryAt: number
  /** Of the frames that are only in memory. They are the last ones. */
  unstored: number
  unstoredBytes: number
}

export interface QueueOptions {
  state: State
  committer: Committer
  clock: () => number
}

/** These notes can end a wait. */
const MEMBERSHIP_NOTES = new Set(['ended', 'launch', 'heir', 'conflict', 'joined'])

export class MatchQueues implements Part {
  readonly #state: State
  readonly #committer: Committer
  readonly #clock: () => number
  readonly #matcher: Matcher
  /** In the order in which they began to wait. */
  readonly #queues = new Map<Member, Queue>()
  /** By the process for whose next call they wait. */
  readonly #waiters = new Map<Member, Set<Queue>>()
  readonly #bytesMax: number
  #bytes = 0
  #archives = 0
  #kindCount = 0
  #mustRetryAll = false
  #timer: NodeJS.Timeout | undefined

  /** @param bytesMax Of all waiting frames. */
  constructor({ state, committer, clock }: QueueOptions, bytesMax = MATCH_WAITING_BYTES_MAX) {
    this.#bytesMax = bytesMax
    this.#state = state
    this.#committer = committer
    this.#clock = clock
    this.#matcher = new Matcher(state)
    for (const member of state.roster.recent) this.#restore(member)
    if (this.#queues.size > 0) this.#timer = setTimeout(this.#poll, MATCH_POLL_MS)
  }

  /** @param acknowledge Called once the batch is durable. */
  batch(member: Member, data: Uint8Array, batch: Batch, now: number, acknowledge: () => void): void {
    const matching = this.#matcher.see(member, batch)
    const { instance, firstSeq, lastSeq } = batch
    if (matching === null && !this.#queues.has(member))
      return this.#committer.push(
        { type: 'batch', instance, firstSeq, lastSeq, data, at: now },
        acknowledge,
        batch,
      )
    const queue = this.#enqueue(member, data, batch, now, acknowledge)
    if (queue.frames.length === 1) queue.matching = matching
    // A later batch can end the wait of the first, by showing more of the process.
    this.#advance(queue, now)
    // A process waits at its end until its last record is acknowledged.
    if (queue.isComplete || queue.unstoredBytes >= MATCH_UNSTORED_BYTES) this.#store(queue, now)
    for (const [oldest] of this.#bytes > this.#bytesMax ? this.#queues : [])
      if (this.#bytes > 0.75 * this.#bytesMax) this.release(oldest, now)
  }

  /** Keeps the end of a process behind its waiting frames. False if it has none. */
  holdEnd(member: Member, end: EndedBody, now: number, acknowledge: () => void): boolean {
    const queue = this.#queues.get(member)
    if (queue === undefined) return false
    this.#store(queue, now)
    const body: WaitingBody = { instance: member.instance, lastSeq: end.seq, points: 0, frame: end }
    if (queue.end !== null) this.#committer.barrier(acknowledge)
    else this.#committer.push({ type: 'note', kind: 'waiting', body, at: now }, acknowledge)
    this.#addEnd(queue, end, now)
    return true
  }

  /** Decides the waiting calls of a process now. */
  release(member: Member | undefined, now: number): void {
    const queue = member && this.#queues.get(member)
    if (queue === undefined) return
    queue.decideAt = -Infinity
    this.#advance(queue, now)
  }

  /** Call it before an agent's processes join, and before it is told how far they are acknowledged. */
  announced(origins: readonly Origin[], now: number): void {
    for (const origin of this.#queues.size === 0 ? [] : origins) {
      const known = this.#state.roster.get(origin.instance)
      const queue = known && this.#queues.get(known)
      if (queue !== undefined) this.#store(queue, now)
      if (known !== undefined || origin.role !== 'worker' || origin.shared === true) continue
      // A successor must find its rank vacant.
      for (const life of this.#state.roster.roles.get(roleOf(origin))?.ranks.get(origin.rank)?.lives ?? [])
        if (this.#queues.get(life)?.end) this.release(life, now)
    }
  }

  /** For the processes with an index from `firstMember` on. */
  reports(firstMember: number): RowReport[] {
    return unequalCalls(this.#matcher, firstMember)
  }

  applied(entry: Entry): void {
    if (entry.type === 'note' && MEMBERSHIP_NOTES.has(entry.kind)) this.#mustRetryAll = true
  }

  /** Nobody is left to wait for. */
  delaysEnd(now: number): boolean {
    const members = [...this.#queues.keys()]
    for (const member of members.sort((a, b) => (a.rank?.rank ?? 0) - (b.rank?.rank ?? 0)))
      this.release(member, now)
    return members.length > 0
  }

  tick(): void {
    const archives = this.#state.archives.all.length
    if (archives !== this.#archives) this.#matcher.sweep()
    this.#archives = archives
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#queues.clear()
  }

  #restore(member: Member): void {
    const now = this.#clock()
    const { acked, waiting = [] } = member.unpack()
    for (const { pos } of waiting) {
      const [entry] = this.#committer.ledger.entries(pos, 1)
      // A damaged note leaves a gap, which the audit reports.
      if (entry?.type !== 'note' || entry.kind !== 'waiting') continue
      const { frame } = entry.body as WaitingBody
      if (typeof frame !== 'string') {
        this.#addEnd(this.#queueOf(member), frame, now)
        continue
      }
      const data = Buffer.from(frame, 'base64')
      const batch = decodeBatch(data)
      const firstSeq = Math.max(batch.firstSeq, acked + 1)
      this.#matcher.see(member, batch, firstSeq)
      this.#enqueue(member, data, { ...batch, firstSeq }, now, null)
    }
  }

  #queueOf(member: Member): Queue {
    let queue = this.#queues.get(member)
    if (queue === undefined) {
      queue = newQueue(member)
      this.#queues.set(member, queue)
    }
    return queue
  }

  #enqueue(
    member: Member,
    data: Uint8Array,
    batch: Batch,
    at: number,
    acknowledge: Frame['acknowledge'],
  ): Queue {
    const queue = this.#queueOf(member)
    const { firstSeq, lastSeq, points, payloads } = batch
    const awaitedSeq = payloads.findLast(isAwaited)?.seq ?? 0
    const frame = { data, firstSeq, lastSeq, points, at, awaitedSeq, acknowledge }
    queue.frames.push(frame)
    if (awaitedSeq >= firstSeq) queue.urgent.push(frame)
    queue.isComplete ||= payloads.some(({ kind }) => kind === Kind.end)
    this.#bytes += data.length + SMALL_FRAME_BYTES
    if (acknowledge === null) return queue
    queue.unstoredBytes += data.length
    queue.unstored++
    return queue
  }

  #addEnd(queue: Queue, end: EndedBody, now: number): void {
    const { exit, signal, error } = end.departure
    queue.end ??= end
    queue.isComplete = true
    queue.retryAt = -Infinity
    // The status must show a failure at once.
    if ((exit ?? 0) !== 0 || signal !== null || error !== undefined)
      queue.decideAt = Math.min(queue.decideAt, now + transitMs(queue.member) + MATCH_SHORT_MS)
  }

  readonly #poll = (): void => {
    const now = this.#clock()
    const mustRetry = this.#mustRetryAll || this.#kindCount !== this.#matcher.kindCount
    this.#mustRetryAll = false
    this.#kindCount = this.#matcher.kindCount
    for (const queue of this.#queues.values()) {
      if (mustRetry || now >= Math.min(queue.retryAt, decideAt(queue))) this.#advance(queue, now)
      const oldest = queue.frames[queue.frames.length - queue.unstored]
      if (oldest && now >= oldest.at + transitMs(queue.member) + MATCH_UNSTORED_MS) this.#store(queue, now)
      // Its agent has forgotten it, so it would count as lost.
      if (queue.end !== null) this.#state.heard([{ ...queue.end, alive: false, backlog: 0 }], now)
    }
    this.#timer = this.#queues.size === 0 ? undefined : setTimeout(this.#poll, MATCH_POLL_MS)
  }

  /** Also advances the queues that have waited for this one. */
  #advance(first: Queue, now: number): void {
    const due = [first]
    for (const queue of due) {
      if (this.#queues.get(queue.member) !== queue || !this.#match(queue, now)) continue
      const waiters = this.#waiters.get(queue.member)
      this.#waiters.delete(queue.member)
      for (const waiter of waiters ?? []) due.push(waiter)
    }
  }

  /** Commits the frames whose calls can be decided. Returns whether any call was. */
  #match(queue: Queue, now: number): boolean {
    const { member, frames } = queue
    let hasMoved = false
    if (queue.leader !== undefined) this.#waiters.get(queue.leader)?.delete(queue)
    for (let frame = frames[0]; frame !== undefined; frame = frames[0]) {
      const matching = (queue.matching ??= this.#matcher.begin(decodeBatch(frame.data), frame.firstSeq))
      const [before, since] = [matching.next, frame.at + transitMs(member)]
      const [waitedMs, { isComplete }] = [now >= decideAt(queue) ? Infinity : now - since, queue]
      const wait = this.#matcher.advance(member, matching, { waitedMs, ageMs: now - since, isComplete })
      hasMoved ||= matching.next > before
      if (wait !== null) {
        queue.retryAt = since + wait.ms
        queue.leader = wait.leader?.member
        if (queue.leader !== undefined) this.#waitersOf(queue.leader).add(queue)
        this.#timer ??= setTimeout(this.#poll, MATCH_POLL_MS)
        if (frame.acknowledge === null) this.#commitDecided(queue, frame, now)
        return hasMoved
      }
      this.#commit(queue, frame, frame.lastSeq, now)
      this.#dequeue(queue, frame)
    }
    if (queue.end !== null) this.#committer.push({ type: 'note', kind: 'ended', body: queue.end, at: now })
    queue.end = null
    this.#queues.delete(member)
    return hasMoved
  }

  #dequeue(queue: Queue, frame: Frame): void {
    this.#bytes -= frame.data.length + SMALL_FRAME_BYTES
    queue.frames.shift()
    queue.matching = null
    if (frame.acknowledge === null) return
    queue.unstoredBytes -= frame.data.length
    queue.unstored--
  }

  #waitersOf(leader: Member): Set<Queue> {
    const waiters = this.#waiters.get(leader) ?? new Set()
    this.#waiters.set(leader, waiters)
    return waiters
  }

  /** Makes the waiting frames durable. */
  #store(queue: Queue, now: number): void {
    const { member, frames } = queue
    for (const frame of frames.slice(frames.length - queue.unstored)) {
      const { data, lastSeq, points, acknowledge } = frame
      const body: WaitingBody = {
        instance: member.instance,
        lastSeq,
        points,
        frame: Buffer.from(data).toString('base64'),
      }
      this.#committer.push(
        { type: 'note', kind: 'waiting', body, at: now },
        present(acknowledge, 'it is in memory'),
      )
      frame.acknowledge = null
    }
    queue.unstoredBytes = 0
    queue.unstored = 0
    if (frames[0] !== undefined) this.#commitDecided(queue, frames[0], now)
  }

  /** The rows of the calls before the waiting one must not close without them. */
  #commitDecided(queue: Queue, frame: Frame, now: number): void {
    const waiting = queue.matching?.calls[queue.matching.next]
    if (waiting !== undefined && waiting.seq > frame.firstSeq)
      this.#commit(queue, frame, waiting.seq - 1, now)
  }

  #commit({ matching, urgent }: Queue, frame: Frame, lastSeq: number, now: number): void {
    const { batch, isChanged } = present(matching, 'the first frame is being matched')
    const { firstSeq } = frame
    const isAsSent = !isChanged && firstSeq === batch.firstSeq && lastSeq === batch.lastSeq
    const data = isAsSent ? frame.data : encodeBatch(batch, firstSeq, lastSeq)
    const draft = { type: 'batch' as const, instance: batch.instance, firstSeq, lastSeq, data, at: now }
    this.#committer.push(draft, frame.acknowledge ?? undefined, isAsSent ? batch : decodeBatch(data))
    frame.firstSeq = lastSeq + 1
    if (urgent[0] === frame && frame.awaitedSeq <= lastSeq) urgent.shift()
  }
}

const newQueue = (member: Member): Queue => ({
  member,
  frames: [],
  urgent: [],
  leader: undefined,
  matching: null,
  end: null,
  isComplete: false,
  decideAt: Infinity,
  retryAt: -Infinity,
  unstored: 0,
  unstoredBytes: 0,
})

const decideAt = (queue: Queue): number =>
  Math.min(queue.decideAt, (queue.urgent[0]?.at ?? Infinity) + transitMs(queue.member) + MATCH_SHORT_MS)

/** By so much the batches of two nodes can be apart in a large job (ms). */
const transitMs = (member: Member): number => 1.5 * flushMsOf(member.unpack().origin.worldSize)

/** Training may wait for a version, the step of a state or its own values, and a person for an alert. */
const isAwaited = ({ kind, body }: Batch['payloads'][number]): boolean =>
  kind === Kind.artifact ||
  kind === Kind.resume ||
  kind === Kind.event ||
  (kind === Kind.facts && Object.keys(jsonOf(body)).some((key) => key === 'alert' || key === 'isReading'))
