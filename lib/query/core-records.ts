/**
 * The records of some metrics, gathered from batches: what an export is made of. Pure.
 *
 * In: batches in ledger order, whose values are still in their bytes, or spans of segments. Out: per life and
 * shape its records, by column, in order of seq.
 * Invariants: only wanted columns are decoded; what it holds stays within `bytesMax`, or within one step when
 * a single step is larger: then it keeps the lowest steps and `upTo` tells where the next reading has to go
 * on.
 */
import type { SpanRecords } from '../derived/segment-reader.ts'
import type { StepRange } from '../derived/segment-schema.ts'
import { shapedGroups } from '../state/shaped-groups.ts'
import type { Members } from '../state/membership/members.ts'
import type { Family, Member, Metric, Packed, Shape } from '../state/model.ts'
import type { RecordColumns } from '../state/split-records.ts'
import type { BatchOutline } from '../wire/index.ts'

/** Step, seq, time, weight, and two places in the order. */
export const RECORD_BYTES = 4 * 8 + 2 * 4
export const VALUE_BYTES = 8
const FIRST_SIZE = 16
/** Memory of the details of an archived process while they are unpacked, and of a typed array as such. */
const [UNPACKED_BYTES, ARRAY_BYTES] = [5000, 200]
const UNPACKED_BYTES_MAX = 32 * 2 ** 20
/** A little unused room is cheaper than doubling an array that is just too small. */
const HEADROOM = 1.05

/** What one life logged in one shape. */
export interface Records {
  member: Member
  /** Place of the life among all lives, by rank and start. */
  life: number
  shape: Shape
  /** Of calls that belong to no row. Only readers of points collect them. */
  isUnmatched?: boolean
  n: number
  steps: Float64Array
  seqs: Float64Array
  times: Float64Array
  /** Null: no record has one. */
  weights: Float64Array | null
  /** By column of the shape; null: not wanted. */
  columns: (Float64Array | null)[]
}

export interface CollectOptions {
  /** Lower steps were had before. */
  from?: number
  /** Only lower steps are wanted. */
  to?: number
  bytesMax?: number
  /** No other step is wanted. */
  only?: ReadonlySet<number>
  /** No step outside these ascending, disjoint ranges is wanted. */
  ranges?: readonly (readonly [first: number, last: number])[]
  /** What part of each process's records will come, where that is known. */
  share?: number
}

export class Collector {
  /** Only steps below it were kept. */
  upTo = Infinity
  private readonly from: number
  private readonly to: number
  private readonly bytesMax: number
  private readonly only: ReadonlySet<number> | null
  private readonly onlySorted: Float64Array | null
  private readonly ranges: { firsts: Float64Array; lasts: Float64Array } | null
  private readonly share: number
  /** Wanted columns of each shape. */
  readonly wanted = new Map<Shape, boolean[]>()
  private readonly byLife = new Map<Shape, Map<Member, Records>>()
  private readonly unmatchedByLife = new Map<Shape, Map<Member, Records>>()
  private readonly lives: Int32Array
  private scratch = new Float64Array(0)
  /** Of all records, with their unused room. */
  private bytes = 0
  /** Those of the spans so far, the memory that their processes take besides records, and the lowest step. */
  private readonly archived =
    { all: new Set<Packed>(), members: new Set<Member>(), bytes: 0, lowest: Infinity }

  constructor(wanted: readonly Metric[], members: Members, options: CollectOptions = {}) {
    const { from = 0, to = Infinity, bytesMax = Infinity, only = null, share = 0 } = options
    this.share = share === 1 ? 1 : share * HEADROOM
    this.from = from
    this.to = to
    this.bytesMax = bytesMax
    this.only = only
    this.onlySorted = only && Float64Array.from(only).sort()
    this.ranges = options.ranges === undefined ? null : {
      firsts: Float64Array.from(options.ranges, ([first]) => first),
      lasts: Float64Array.from(options.ranges, ([, last]) => last),
    }
    this.lives = livesInOrder(members)
    for (const metric of wanted) {
      for (const shape of metric.family.shapes) {
        const columns = this.wanted.get(shape) ?? shape.metrics.map(() => false)
        columns[shape.column.get(metric)!] = true
        this.wanted.set(shape, columns)
      }
    }
  }

  /** Records with a seq ≥ `first`. */
  take(member: Member, batch: BatchOutline, first: number): void {
    for (const [shape, group] of shapedGroups(member, batch, batch.groups)) {
      if (!this.wanted.has(shape)) continue
      if (group.count === 1 && !this.wants(group.steps[0]!)) continue
      const records = this.recordsOf(member, shape, group.count)
      const isWhole = this.wantsAll(0, Number.MAX_VALUE) && group.seqs[0]! >= first
      if (!isWhole || !this.addWhole(records, group)) this.add(records, group, first)
    }
  }

  /** The same for the records of unmatched calls. */
  takeUnmatched(member: Member, batch: BatchOutline, first: number): void {
    for (const [shape, group] of shapedGroups(member, batch, batch.unmatched)) {
      if (!this.wanted.has(shape)) continue
      this.add(this.recordsOf(member, shape, group.count, true), group, first)
    }
  }

  /** Records of a wanted shape from a segment. */
  takeSpan(span: SpanRecords): void {
    if (span.member.archive !== null) this.limitArchives(span, span.member.archive)
    if (span.range[0] >= this.upTo) return
    const records = this.recordsOf(span.member, span.shape, Math.min(span.count, FIRST_SIZE))
    if (!this.wantsAll(...span.range) || !this.addWhole(records, span)) this.add(records, span, 0)
  }

  /** After many short launches, processes outweigh their records. The next reading starts with this one. */
  private limitArchives({ member, shape, range: [first] }: SpanRecords, archive: Packed): void {
    const { archived } = this
    const isNext = !archived.all.has(archive) && first > archived.lowest && first < this.upTo
    if (isNext && this.bytesMax < Infinity && archived.bytes > Math.min(this.bytesMax, UNPACKED_BYTES_MAX)) {
      this.upTo = first
      for (const one of this.all()) keepBelow(one, first)
    }
    if (first >= this.upTo) return
    archived.all.add(archive)
    archived.lowest = Math.min(archived.lowest, Math.max(this.from, first))
    if (this.byLife.get(shape)?.has(member) === true) return
    // A process is unpacked once, however many shapes it has.
    if (!archived.members.has(member)) archived.bytes += UNPACKED_BYTES
    archived.members.add(member)
    archived.bytes += ARRAY_BYTES * this.wanted.get(shape)!.filter(Boolean).length
  }

  wantsShape(shape: Shape): boolean {
    return this.wanted.has(shape)
  }

  /** Whether a wanted step lies in the range. */
  overlaps([first, last]: StepRange): boolean {
    const lowest = Math.max(first, this.from)
    const step = this.onlySorted === null ? this.nextInRanges(lowest) : firstFrom(this.onlySorted, lowest)
    return step <= last && step < this.to && step < this.upTo
  }

  /** Of all lives that logged a family, by rank and start. */
  of(family: Family): Records[] {
    return [this.byLife, this.unmatchedByLife]
      .flatMap((byShape) => family.shapes.flatMap((shape) => [...byShape.get(shape)?.values() ?? []]))
      .filter(({ n }) => n > 0).sort((a, b) => a.life - b.life)
  }

  private wants(step: number): boolean {
    return step >= this.from && step < this.to && step < this.upTo && this.only?.has(step) !== false
      && (this.ranges === null || this.nextInRanges(step) === step)
  }

  /** The lowest step from `step` on that the ranges allow; Infinity if there is none. */
  private nextInRanges(step: number): number {
    if (this.ranges === null) return step
    return Math.max(step, this.ranges.firsts[placeFrom(this.ranges.lasts, step)] ?? Infinity)
  }

  private wantsAll(first: number, last: number): boolean {
    return first >= this.from && last < this.to && this.upTo === Infinity && this.only === null
      && this.ranges === null
  }

  private recordsOf(member: Member, shape: Shape, count: number, isUnmatched = false): Records {
    const byShape = isUnmatched ? this.unmatchedByLife : this.byLife
    let lives = byShape.get(shape)
    if (lives === undefined) byShape.set(shape, lives = new Map<Member, Records>())
    let records = lives.get(member)
    if (records !== undefined) return records
    // Asking an archived process would unpack it.
    const total = member.archive === null && !isUnmatched ? member.unpack().records.get(shape) ?? 0 : 0
    const guess = Math.min(Math.max(Math.min(total, FIRST_SIZE), count), Math.ceil(this.to - this.from))
    const size = Math.ceil(Math.min(this.share * total, Math.max(1, this.to - this.from)))
      || Math.max(1, guess)
    const column = (): Float64Array => new Float64Array(size)
    records = {
      member, life: this.lives[member.index]!, shape, n: 0, steps: column(), seqs: column(), times: column(),
      weights: null, columns: this.wanted.get(shape)!.map((isWanted) => isWanted ? column() : null),
      isUnmatched,
    }
    lives.set(member, records)
    this.bytes += bytesOf(records)
    return records
  }

  /** False when they may not all fit. */
  private addWhole(records: Records, group: RecordColumns): boolean {
    const { n } = records
    const { count } = group
    while (n + count > records.steps.length) {
      this.makeRoom(records)
      if (this.upTo < Infinity) return false
    }
    records.steps.set(group.steps, n)
    records.seqs.set(group.seqs, n)
    records.times.set(group.times, n)
    if (group.weights !== null) weightsOf(records).set(group.weights, n)
    else records.weights?.fill(NaN, n, n + count)
    const { columns } = records
    for (let c = 0; c < columns.length; c++) if (columns[c] !== null) group.read(c, columns[c]!, n)
    records.n = n + count
    return true
  }

  private add(records: Records, group: RecordColumns, first: number): void {
    const { count, seqs, steps, times, weights } = group
    const kept: number[] = []
    for (let i = 0; i < count; i++) {
      const step = steps[i]!
      if (seqs[i]! < first || !this.wants(step)) continue
      if (records.n === records.steps.length) {
        // Values of what has been taken so far have to be there before the upper half of the steps goes.
        this.readColumns(records, group, kept.splice(0))
        this.makeRoom(records)
        if (step >= this.upTo) continue
      }
      const at = records.n++
      records.steps[at] = step
      records.seqs[at] = seqs[i]!
      records.times[at] = times[i]!
      if (weights !== null) weightsOf(records)[at] = weights[i]!
      else if (records.weights !== null) records.weights[at] = NaN
      kept.push(i)
    }
    this.readColumns(records, group, kept)
  }

  /** Values of the last records, which are those of the group at `places`. */
  private readColumns({ n, columns }: Records, group: RecordColumns, places: readonly number[]): void {
    if (places.length === 0) return
    if (this.scratch.length < group.count) this.scratch = new Float64Array(group.count)
    const from = n - places.length
    for (let c = 0; c < columns.length; c++) {
      const column = columns[c]
      if (column === null) continue
      group.read(c, this.scratch, 0)
      for (let i = 0; i < places.length; i++) column![from + i] = this.scratch[places[i]!]!
    }
  }

  /** Twice the room while that is allowed; else the upper half of the steps goes. */
  private makeRoom(records: Records): void {
    if (this.bytes + bytesOf(records) > this.bytesMax && this.cut()) return
    this.resize(records, 2 * records.steps.length)
  }

  private resize(records: Records, size: number): void {
    const resized = (array: Float64Array): Float64Array => {
      const other = new Float64Array(size)
      other.set(array.subarray(0, records.n))
      return other
    }
    this.bytes -= bytesOf(records)
    records.steps = resized(records.steps)
    records.seqs = resized(records.seqs)
    records.times = resized(records.times)
    records.weights &&= resized(records.weights)
    records.columns = records.columns.map((column) => column && resized(column))
    this.bytes += bytesOf(records)
  }

  /** False when all are of one step, which cannot be halved. */
  private cut(): boolean {
    const all = [...this.all()]
    const steps = new Float64Array(all.reduce((sum, { n }) => sum + n, 0))
    let at = 0
    for (const one of all) {
      steps.set(one.steps.subarray(0, one.n), at)
      at += one.n
    }
    steps.sort()
    const bound = steps.subarray(steps.length >> 1).find((step) => step > steps[0]!)
    if (bound === undefined) return false
    this.upTo = bound
    for (const one of all) {
      keepBelow(one, bound)
      // If the room stayed taken, each shape that comes later would halve the steps again.
      this.resize(one, one.n + 1)
    }
    return true
  }

  * all(): Iterable<Records> {
    for (const lives of this.byLife.values()) yield* lives.values()
    for (const lives of this.unmatchedByLife.values()) yield* lives.values()
  }
}

/** The lowest of the ascending steps that is at least `bound`; Infinity if there is none. */
const firstFrom = (steps: Float64Array, bound: number): number => steps[placeFrom(steps, bound)] ?? Infinity

function placeFrom(steps: Float64Array, bound: number): number {
  let [low, high] = [0, steps.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (steps[middle]! < bound) low = middle + 1
    else high = middle
  }
  return low
}

/** The first weight makes a column of them. */
const weightsOf = (records: Records): Float64Array =>
  records.weights ??= new Float64Array(records.steps.length).fill(NaN)

function bytesOf({ steps, columns }: Records): number {
  return steps.length * (RECORD_BYTES + VALUE_BYTES * columns.filter((column) => column !== null).length)
}

function keepBelow(records: Records, bound: number): void {
  const { steps, seqs, times, weights, columns } = records
  const all = [steps, seqs, times, weights, ...columns].filter((column) => column !== null)
  let kept = 0
  for (let i = 0; i < records.n; i++) {
    if (steps[i]! >= bound) continue
    for (const column of all) column[kept] = column[i]!
    kept++
  }
  records.n = kept
}

function livesInOrder(members: Members): Int32Array {
  const places = new Int32Array(members.list.length).fill(-1)
  let place = 0
  for (const seat of members.seats()) for (const life of seat.lives) places[life.index] = place++
  return places
}
