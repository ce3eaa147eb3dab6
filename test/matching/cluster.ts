/** The real intake, matcher and state over a ledger in memory, with agents that resend after a kill. */
import { onTestFinished, vi } from 'vitest'
import { Committer } from '../../lib/aggregator/commit.ts'
import { Intake, type Reply } from '../../lib/aggregator/intake.ts'
import { MatchQueues } from '../../lib/aggregator/matching/match-queues.ts'
import { checkCut } from '../../lib/query/rewind/core-check.ts'
import { nextNote, nextRewind } from '../../lib/query/rewind/index.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { Kind, type Departure, type Origin } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { jsonOf } from '../../lib/state/payload.ts'
import type { StateOptions } from '../../lib/state/types.ts'
import { decodeBatch, encodeFrame, type Ack, type Bodies, type FrameType } from '../../lib/wire/index.ts'
import { finish, MemoryLedger } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import type { Call } from './jobs.ts'

export const BYTES_MAX = 2 ** 20
export const OPTIONS = {
  sealAfterMs: 10_000,
  joinTimeoutMs: 30_000,
  openRowsBytesMax: 2 ** 28,
  decode: decodeBatch,
}
const CLEAN: Departure = { exit: 0, signal: null, cause: 'end-record' }

export class Worker extends Sender {
  sent = 0
  acked = 0
  departure: Departure | null = null
  isDone = false

  call({
    values,
    step,
    tick = 0,
    placement = 'counted',
  }: Pick<Call, 'values' | 'step'> & Partial<Call>): this {
    return this.log(values, step, placement === 'named' ? {} : { mark: markOf(Placement[placement], tick) })
  }
}

export class Cluster {
  readonly ledger = new MemoryLedger()
  readonly workers: Worker[] = []
  state!: State
  queues!: MatchQueues
  #intake!: Intake
  #committer!: Committer
  #term = 0
  readonly #options: Partial<StateOptions>

  constructor(worldSize: number, options: Partial<StateOptions> = {}) {
    this.#options = options
    if (!vi.isFakeTimers()) vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
    onTestFinished(() => void vi.useRealTimers())
    this.restart()
    for (let rank = 0; rank < worldSize; rank++) this.add(rank, { worldSize })
  }

  add(rank: number, more: Partial<Origin>): Worker {
    const instance = String(this.workers.length + 1)
      .padStart(16, '0')
      .repeat(2)
    const worker = new Worker(originOf(instance, rank, { startedAt: Date.now(), ...more }))
    this.workers.push(worker)
    this.#hello([worker])
    return worker
  }

  /** Kills the aggregator, and starts another from the ledger. */
  restart(): void {
    // Clearing the timers also resets the clock.
    const now = Date.now()
    vi.clearAllTimers()
    vi.setSystemTime(now)
    const { ledger } = this
    const state = (this.state = new State({ ...OPTIONS, ...this.#options }))
    for (const entry of ledger.list) state.apply(entry)
    const apply: ConstructorParameters<typeof Committer>[1] = (entry, decoded) => {
      state.apply(entry, decoded)
      this.queues.applied(entry)
    }
    const committer = (this.#committer = new Committer(ledger, apply, fail, fail))
    const matching = (this.queues = new MatchQueues({ state, committer, clock: Date.now }, BYTES_MAX))
    const run = { run: 'r', dir: '/', meeting: '0'.repeat(32), ledger: 'l', startedAt: 0, term: ++this.#term }
    const served = { ...run, matching, key: () => 'k', open: () => true, state: () => 'live' }
    this.#intake = new Intake(served, state, committer, fail)
    const live = this.workers.filter(({ isDone }) => !isDone)
    this.#hello(live)
    for (const worker of live) {
      const sent = worker.sent
      worker.sent = worker.acked = state.acked(worker.instance)
      this.send(worker, sent - worker.sent)
      if (worker.departure !== null) this.end(worker, worker.departure)
    }
  }

  send(worker: Worker, records = Infinity): this {
    const last = Math.min(worker.seq, worker.sent + records)
    if (last > worker.sent) this.#say('BATCH', worker.blob(worker.sent + 1, last))
    worker.sent = last
    return this
  }

  end(worker: Worker, departure = CLEAN): this {
    const { instance, seq, logged } = worker
    this.send(worker)
    worker.departure = departure
    this.#say('END', { instance, seq, logged, lost: 0, refused: 0, departure, at: Date.now() })
    return this
  }

  wait(ms: number): this {
    vi.advanceTimersByTime(ms)
    this.#committer.flush()
    return this
  }

  /** Stores the notes of rewinds, and then the state's own decisions. */
  decide(isFinal = false): this {
    for (;;) {
      const { state, ledger } = this
      const note = state.timeline.dueCount > 0 ? finish(nextNote(ledger, state)) : null
      if (note?.kind === 'cut') checkCut(state, nextRewind(state), note.body.cut)
      const at = Date.now()
      const drafts = note
        ? [{ type: 'note' as const, at, ...note }]
        : isFinal
          ? state.drain(at)
          : state.decide(at)
      for (const draft of drafts) this.#committer.push(draft)
      this.#committer.flush()
      if (drafts.length === 0 || (note === null && !isFinal)) return this
    }
  }

  /** Ends all processes, and lets every wait that this can end do so. */
  finish(): this {
    for (const worker of this.workers) if (worker.departure === null) this.end(worker)
    return this.wait(1000)
  }

  /** The stored step of each `log()` call; null if it is in no row. */
  stepsOf({ instance }: Worker): (number | null)[] {
    const steps: [seq: number, step: number | null][] = []
    for (const { groups, unmatched } of this.#batchesOf(instance)) {
      for (const group of groups) group.seqs.forEach((seq, i) => steps.push([seq, group.steps[i]!]))
      for (const group of unmatched) group.seqs.forEach((seq) => steps.push([seq, null]))
    }
    return steps.sort((a, b) => a[0] - b[0]).map(([, step]) => step)
  }

  bodiesOf({ instance }: Worker): Record<string, unknown>[] {
    const payloads = this.#batchesOf(instance).flatMap((batch) => batch.payloads)
    return payloads.filter(({ kind }) => kind !== Kind.layout).map(({ body }) => jsonOf(body))
  }

  #batchesOf(instance: string): ReturnType<typeof decodeBatch>[] {
    return this.ledger.list.flatMap((one) =>
      one.type === 'batch' && one.instance === instance ? decodeBatch(one.data) : [],
    )
  }

  #hello(workers: readonly Worker[]): void {
    const instances = workers.map(({ origin }) => ({ origin, first: 1, next: 1, logged: 0, ledger: null }))
    const agent = { agent: 'ab', host: 'n0', pid: 2, run: null, meeting: '0'.repeat(32), protocol: 1 }
    this.#say('HELLO', { ...agent, sentAt: Date.now(), instances })
    this.#committer.flush()
  }

  #say<T extends FrameType>(type: T, body: Bodies[T]): void {
    this.#intake.take(encodeFrame(type, this.#term, body), Date.now(), this.#reply)
  }

  readonly #reply: Reply = (type, body) => {
    if (type !== 'ACK') return
    const { instance, seq, ended = false } = body as Ack
    const worker = this.workers[Number(instance.slice(16)) - 1]!
    worker.acked = seq
    worker.isDone ||= ended
  }
}

function fail(why: string): void {
  if (why !== '') throw new Error(why)
}
