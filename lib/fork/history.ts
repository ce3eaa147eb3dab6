/**
 * Reads the history that a fork inherits from its parent's ledger, as chunks of entries for its own.
 *
 * The points of the parent's rows are copied in their original order, because that order tells how step axes
 * relate when the fork is rewound or forked in turn. A row closes only when it is complete, so trackers get
 * no corrections.
 */
import type { EntryDraft, Ledger } from '../ledger/index.ts'
import { HistoryReader, type History } from '../query/history.ts'
import { decoded } from '../query/reading.ts'
import { steppedOf } from '../query/rewind/scan.ts'
import { Kind, type Asset } from '../record/index.ts'
import type { State } from '../state/index.ts'
import { shapeOf } from '../state/shaped-groups.ts'
import { isSplit, type CallShape, type Family, type Member, type Metric } from '../state/model.ts'
import { passOf } from '../state/rewinds/passes.ts'
import { jsonOf } from '../state/payload.ts'
import type { Batch, JoinedBody } from '../state/types.ts'
import { Copies } from './core-copies.ts'
import { isMerged, KeptPoints, type Part } from './kept-points.ts'
import { rewindToFork, type ForkPoint, type Point } from './point.ts'
import { selectNamed } from '../state/rows/surviving.ts'

export interface InheritOptions {
  /** The ID of the fork. */
  run: string
  fork: ForkPoint
  /** Time of the new entries, ms since the epoch. */
  clock: () => number
  /** Called for each asset before the chunk that names it. */
  onAsset: (asset: Asset) => void
  warn?: (line: string) => void
}

export interface Chunk {
  drafts: EntryDraft[]
  /** After them, the rows of a family of the fork are complete below this step. */
  completeBelow: (family: Family) => number
}

/** `ledger` must not grow while it is read. Yields undefined where the caller may yield to the event loop. */
export function* inheritedChunks(ledger: Ledger, options: InheritOptions): Generator<Chunk | void> {
  const reader = new HistoryReader(ledger)
  const history = yield* reader.advance()
  const point = yield* rewindToFork(ledger, reader.state, options.fork)
  for (const line of point.warnings) options.warn?.(line)
  const kept = new KeptPoints(history, point)
  yield* kept.read(ledger)
  yield* new Copier(reader.state, history, point, kept, options).copy(ledger)
}

type Group = Batch['groups'][number]
type Payload = Batch['payloads'][number]

const STARTS_PASS = Buffer.from(JSON.stringify({ startsPass: true }))

class Copier {
  readonly #state: State
  readonly #history: History
  readonly #point: Point
  readonly #kept: KeptPoints
  readonly #options: InheritOptions
  readonly #joins = new Map<string, JoinedBody>()
  readonly #copies: Copies
  readonly #lastSeqs = new Map<Member, number>()
  readonly #passes = new Map<Member, number>()
  /** The processes whose latest values were cut off, so that their states are not of the fork's history. */
  readonly #beyond = new Set<Member>()

  constructor(state: State, history: History, point: Point, kept: KeptPoints, options: InheritOptions) {
    this.#state = state
    this.#history = history
    this.#point = point
    this.#kept = kept
    this.#options = options
    const { run, step } = options.fork
    this.#copies = new Copies(options.run, { run, step }, this.#joins)
  }

  *copy(ledger: Ledger): Generator<Chunk | void> {
    for (const entry of ledger.entries()) {
      yield
      if (entry.type === 'note') {
        const body = entry.body as JoinedBody
        const isNew = entry.kind === 'joined' && !this.#joins.has(body.origin.instance)
        if (isNew) this.#joins.set(body.origin.instance, body)
        continue
      }
      const member = this.#history.members.get(entry.instance)
      const batch = member !== undefined && isMerged(member) ? decoded(entry.data) : null
      if (batch !== null) yield* this.#copyBatch(member!, batch)
    }
    yield this.#take()
  }

  *#copyBatch(member: Member, batch: Batch): Generator<Chunk> {
    // A rule of `merge=` applies to other ranks from where it stands among their records.
    const hasRule = batch.payloads.some(({ kind, body }) => kind === Kind.define && 'merge' in jsonOf(body))
    if (hasRule) yield this.#take()
    const records = batch.payloads.map((one) => ({
      seq: one.seq,
      copy: () => this.#copyPayload(member, one),
    }))
    for (const group of batch.groups) {
      const shape = shapeOf(member, batch, group)
      for (let i = 0; shape !== null && i < group.count; i++) {
        records.push({ seq: group.seqs[i]!, copy: () => this.#copyValues(member, shape, group, i) })
      }
    }
    const last = this.#lastSeqs.get(member) ?? 0
    this.#lastSeqs.set(member, Math.max(last, batch.lastSeq))
    for (const { seq, copy } of records.sort((a, b) => a.seq - b.seq)) {
      if (seq > last) copy()
      if (this.#copies.isFull) yield this.#take()
    }
    if (hasRule) yield this.#take()
  }

  #copyPayload(member: Member, payload: Payload): void {
    const { seq, kind, time, body } = payload
    const item = steppedOf(this.#state, member, payload)
    if (item !== null) {
      const isCounted =
        selectNamed(this.#history.timeline, item.name, item.step, [{ member, seq }]).length > 0
      if (!isCounted || item.step > this.#point.lastNamedOf(member.launch!.role)) return
      if (item.asset !== undefined) this.#options.onAsset(item.asset)
    } else if (kind === Kind.checkpoint) {
      // A process that logs nothing has only the time to show where its state belongs.
      const isSilent = member.unpack().firstLoggedAt === Infinity
      if (this.#beyond.has(member) || (isSilent && this.#kept.isOver(member, time))) return
    } else if (kind === Kind.facts) {
      // It shows where the evaluation of a state ended.
      if (this.#beyond.has(member) || jsonOf(body)['isTraining'] !== true) return
    } else if (kind !== Kind.define) return
    this.#copies.payload(member, kind, time, body)
  }

  #copyValues(member: Member, shape: CallShape, group: Group, i: number): void {
    const [seq, step, time] = [group.seqs[i]!, group.steps[i]!, group.times[i]!]
    const pass = passOf(member, seq)
    const parts = this.#kept.partsOf(shape)
    const inHistory = parts.filter(({ family }) => step <= this.#kept.limitOf(family, member, pass))
    if (inHistory.length === 0 && !shape.isAutomatic) this.#beyond.add(member)
    const taken = inHistory.filter((part) => this.#kept.take(part, member, seq, step))
    if (taken.length === 0) return
    if (!shape.isAutomatic && pass > 0) this.#beyond.delete(member)
    const metrics = taken.length === parts.length ? shape.metrics : metricsOf(taken)
    const columns = isSplit(shape) ? new Map(shape.metrics.map((one, at) => [one, at])) : shape.column
    const row = Float64Array.from(metrics, (metric) => group.values[i + group.count * columns.get(metric)!]!)
    this.#markPass(member, seq, time)
    const layout = this.#copies.layout(member, metrics, time)
    this.#copies.values(member, layout, step, group.weights?.[i] ?? NaN, time, row)
  }

  /** Without the mark, a rate would span the time of the discarded steps. */
  #markPass(member: Member, seq: number, time: number): void {
    const { rates } = this.#state
    if (rates.all.size === 0) return
    const pass = rates.passOf(member, seq)
    if (pass !== (this.#passes.get(member) ?? pass))
      this.#copies.payload(member, Kind.facts, time, STARTS_PASS)
    this.#passes.set(member, pass)
  }

  #take(): Chunk {
    const { metrics } = this.#history
    const original = ({ name, role }: Metric): Metric => metrics.get(name, role)!
    return {
      drafts: this.#copies.take(this.#options.clock()),
      completeBelow: (family) => this.#kept.completeBelow(family.metrics.map(original)),
    }
  }
}

const metricsOf = (parts: readonly Part[]): Metric[] => parts.flatMap(({ metrics }) => metrics)
