/** Reads the new rows of a count from the ledger, and makes the entries that store its total and its rate. */
import { createHash } from 'node:crypto'
import { present, valueAt } from '../base/assert.ts'
import type { EntryDraft, Ledger } from '../ledger/index.ts'
import { Kind, type Origin } from '../record/index.ts'
import { rateNameOf, totalNameOf, type RateProgress } from '../record/rates.ts'
import type { State } from '../state/index.ts'
import { firstOf, type Metric } from '../state/model.ts'
import { valueOf } from '../state/rows/mesh.ts'
import { topOf, type Rate, type Rates } from '../state/rows/rates.ts'
import { newSample, reduce } from '../state/rows/reduce.ts'
import type { JoinedBody } from '../state/types.ts'
import { BatchBuilder } from '../wire/index.ts'
import { countedIn, orderOf, winnersOf, type Order } from './core-order.ts'
import { RunningTotal, type Reading } from './core-rates.ts'
import { Collector } from './core-records.ts'
import { withMerged } from './core-repeats.ts'
import { columnsOf, ranksOf, sampleOf } from './core-rows.ts'
import { RATE_BATCH_ROWS, SUMMARY_BYTES_MAX, SUMMARY_SLICE_ROWS } from './limits.ts'
import { collect } from './reading.ts'

/** Layout IDs. A row that cannot be timed has only a total. */
const [TOTAL, TOTAL_AND_RATE] = [1, 2]

interface CountRow {
  step: number
  count: number
  /** That of its lowest rank, as for any row. */
  time: number
  readings: Reading[]
}

export class RateReader {
  readonly #ledger: Ledger
  readonly #state: State
  readonly #rate: Rate
  #running = new RunningTotal()
  /** No entry up to `pos` has a step of the count above `top`. */
  #marks: { pos: number; top: number }[] = []

  constructor(ledger: Ledger, state: State, rate: Rate) {
    this.#ledger = ledger
    this.#state = state
    this.#rate = rate
  }

  /** The next entries to append. It yields often; the state may move on meanwhile. */
  *read(clock: () => number): Generator<void, EntryDraft[]> {
    const [{ pos, rates, isEnding }, rate] = [this.#state, this.#rate]
    const { next: from, writer, count } = rate
    let next = rates.dueBelow(rate, isEnding)
    if (next === null) return []
    const origin = writer === null ? this.#newOrigin() : null
    const instance = present(writer ?? origin, 'a rate has a writer or gets one').instance
    const batch = new DerivedBatch(instance, writer?.unpack().acked ?? 0, clock())
    if (rate.last >= Math.min(from, next)) batch.payload(Kind.resume, { step: Math.min(from, next) - 1 })
    // It is replaced only by a complete reading. After a change, all earlier rows are read again.
    const running = this.#running.step < Math.min(from, next) ? this.#running : new RunningTotal()
    this.#running = new RunningTotal()
    for (const row of this.#rows(running.step + 1, next, pos)) {
      if (row === undefined) yield
      else if (batch.rows === RATE_BATCH_ROWS) {
        next = row.step
        break
      } else {
        const perSecond = running.add(row.step, row.count, row.readings)
        if (row.step >= from) batch.row(row.step, row.time, running.total, perSecond)
      }
    }
    this.#running = running
    const progress: RateProgress = { pos, next, last: running.step, overall: running.overall }
    batch.payload(Kind.facts, { rate: progress })
    const at = clock()
    return origin === null ? [batch.entry(at)] : [joinedNote(origin, count, at), batch.entry(at)]
  }

  /** Yields undefined where the caller may pause. */
  *#rows(from: number, to: number, pos: number): Generator<CountRow | void> {
    const { members, metrics, timeline } = this.#state.inside()
    const { count } = this.#rate
    const within = { first: this.#firstPos(from), last: pos }
    let sample = newSample(64)
    for (let lowest = from; lowest < to;) {
      const collector = new Collector([count], members, { from: lowest, to, bytesMax: SUMMARY_BYTES_MAX })
      yield* collect(this.#ledger, { members, pos }, collector, within)
      const all = orderOf(collector.of(count.family))
      const order = withMerged(winnersOf(all, countedIn(all, count.family, timeline)), count, { metrics })
      const [columns, ranks] = [columnsOf(order.records, count), ranksOf(order.records)]
      for (const [row, step] of order.steps.entries()) {
        if (row % SUMMARY_SLICE_ROWS === 0) yield
        sample = sampleOf(sample, order, columns, ranks, row)
        const value = valueOf(sample, reduce(sample), metrics.viewOf(count))
        const readings = readingsAt(order, row, sample.values, this.#state.rates)
        const { time } = present(readings[0], 'a row has a record')
        if (value !== null) yield { step, count: value, time, readings }
      }
      lowest = collector.upTo
    }
  }

  /** The first ledger position that may hold the step or a later one. */
  #firstPos(step: number): number {
    const { pos, roster } = this.#state
    const passed = this.#marks.findLastIndex(({ top }) => top < step)
    const first = (this.#marks[passed]?.pos ?? 0) + 1
    this.#marks = this.#marks.slice(Math.max(0, passed))
    const top = topOf(this.#rate.count.family)
    if (this.#marks.at(-1)?.top === top) this.#marks.pop()
    // A held batch is in the ledger, but not yet in the family.
    if (roster.recent.every((member) => member.unpack().held.length === 0)) this.#marks.push({ pos, top })
    return first
  }

  #newOrigin(): Origin {
    const { name, role, family } = this.#rate.count
    const [launch] = family.shapes.flatMap(({ launches }) => [...launches.keys()])
    const { meeting, run, node, dir, startedAt, jobRole } = firstOf(
      present(launch, 'a count with rows has a launch'),
    ).unpack().origin
    const instance = createHash('sha256').update(`${this.#ledger.id}\0${role}\0${name}`).digest('hex')
    return {
      instance: instance.slice(0, 32),
      derivedFrom: name,
      meeting,
      run,
      node,
      dir,
      startedAt,
      ...(jobRole !== undefined && { jobRole }),
      role: 'worker',
      rank: 0,
      worldSize: 1,
      localRank: 0,
      rewindRules: 4,
      propagatesNonfinite: true,
      bootId: 'derived',
      pidns: 0,
      pid: 0,
      procStart: 0,
      cli: '',
    }
  }
}

function readingsAt(
  { records, starts, of, at }: Order,
  row: number,
  values: Float64Array,
  rates: Rates,
): Reading[] {
  const readings: Reading[] = []
  for (let entry = valueAt(starts, row); entry < valueAt(starts, row + 1); entry++) {
    const { member, seqs, times } = present(records[valueAt(of, entry)], 'an entry has its records')
    const i = valueAt(at, entry)
    const [pass, value] = [rates.passOf(member, valueAt(seqs, i)), valueAt(values, readings.length)]
    readings.push({ member, pass, time: valueAt(times, i), value })
  }
  return readings
}

function joinedNote(origin: Origin, { name }: Metric, at: number): EntryDraft {
  const layouts = [
    { id: TOTAL, names: [totalNameOf(name)] },
    { id: TOTAL_AND_RATE, names: [totalNameOf(name), rateNameOf(name)] },
  ]
  const body: JoinedBody = { origin, first: 1, ledgerBefore: null, offset: 0, layouts, launches: true }
  return { type: 'note', kind: 'joined', at, body }
}

class DerivedBatch {
  rows = 0
  readonly #builder: BatchBuilder
  readonly #now: number
  #seq: number

  constructor(instance: string, lastSeq: number, now: number) {
    this.#builder = new BatchBuilder(instance)
    this.#seq = lastSeq
    this.#now = now
  }

  payload(kind: Kind, body: object): void {
    this.#builder.payload(++this.#seq, kind, this.#now, Buffer.from(JSON.stringify(body)))
  }

  row(step: number, time: number, total: number, perSecond: number | null): void {
    const values = perSecond === null ? Float64Array.of(total) : Float64Array.of(total, perSecond)
    const layout = perSecond === null ? TOTAL : TOTAL_AND_RATE
    this.#builder.values(++this.#seq, layout, step, NaN, time, values, 0, values.length)
    this.rows++
  }

  entry(at: number): EntryDraft {
    const { instance, firstSeq, lastSeq } = this.#builder
    return { type: 'batch', at, instance, firstSeq, lastSeq, data: this.#builder.finish() }
  }
}
