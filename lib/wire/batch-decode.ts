/**
 * Room wire, batches, reading: a blob of batch-build.ts back into columns.
 *
 * In: bytes from a peer, a spool or a ledger. Out: the batch, or DAMAGED.
 * Invariants: the crc is checked first; nothing outside the blob is read; at most BATCH_POINTS_MAX points
 * and BATCH_RECORDS_MAX records are allocated, whatever the bytes say; every seq from first to last comes
 * exactly once.
 * It does not know metric names: layout records are payloads like others.
 */
import { BATCH_POINTS_MAX, BATCH_RECORDS_MAX, FRAME_BYTES_MAX } from './limits.ts'
import { Placement, placementOf } from '../record/call-mark.ts'
import { Kind, type InstanceId } from '../record/index.ts'
import { crc32 } from '../base/crc32.ts'
import {
  bad, BATCH_MAGIC, BATCH_VERSION, Coding, Column, CRC_BYTES, HEAD_FIXED_BYTES, INSTANCE_AT, MARKED, Reader,
  WEIGHTED,
} from './batch-format.ts'

export interface BatchHead {
  instance: InstanceId
  firstSeq: number
  lastSeq: number
  points: number
}

/** The records of one layout, in seq order. */
export interface Group {
  layout: number
  /** Records. */
  count: number
  seqs: Float64Array
  steps: Float64Array
  times: Float64Array
  /** NaN where a record had none; null when none had. */
  weights: Float64Array | null
  /** Of calls without a step (record/call-mark.ts), 0 for the others; null when all had a step. */
  marks: Float64Array | null
  /** Names of the layout. */
  width: number
  /** Column by column: value `c` of record `i` is at `c * count + i`. One array, as a thousand cost more. */
  values: Float64Array
}

export interface BatchPayload {
  seq: number
  kind: Kind
  time: number
  /** UTF-8 JSON; a view into the blob. */
  body: Uint8Array
}

/** A group whose values are still in the blob: `values` is empty. */
export interface GroupOutline extends Group {
  /** Writes the values of one column to `out`, from `to` on. */
  read(column: number, out: Float64Array, to: number): void
}

export interface Batch extends BatchHead {
  groups: Group[]
  /** The records that belong to no row. `points` includes theirs. */
  unmatched: Group[]
  /** In seq order. */
  payloads: BatchPayload[]
}

export interface BatchOutline extends Batch {
  groups: GroupOutline[]
  unmatched: GroupOutline[]
}

interface Parts extends BatchHead {
  records: number
  groups: number
  payloads: number
}

export function peekBatch(blob: Uint8Array): BatchHead {
  const { instance, firstSeq, lastSeq, points } = readHead(open(blob))
  return { instance, firstSeq, lastSeq, points }
}

export const decodeBatch = (blob: Uint8Array): Batch => readBatch(blob, readValues)

/** As `decodeBatch`, for who wants few of its columns, or none: each is decoded when it is asked for. */
export const outlineBatch = (blob: Uint8Array): BatchOutline => readBatch(blob, passValues)

function readBatch<G extends Group>(
  blob: Uint8Array, finish: Finish<G>,
): Batch & { groups: G[]; unmatched: G[] } {
  const reader = open(blob)
  const head = readHead(reader)
  const seen = new Uint8Array(head.records)
  const bases = { step: 0, time: 0 }
  const groups: G[] = []
  const unmatched: G[] = []
  let points = 0
  let records = head.payloads
  for (let i = 0; i < head.groups; i++) {
    const group = readGroup(reader, head, bases, seen, head.points - points, finish)
    points += group.width * group.count
    records += group.count
    if (placementOf(group.marks?.[0] ?? 0) === Placement.unmatched) unmatched.push(group)
    else groups.push(group)
  }
  const payloads = head.payloads === 0 ? [] : readPayloads(reader, head, bases.time, seen)
  if (reader.at !== reader.end) throw bad(`${reader.end - reader.at} trailing bytes`)
  if (points !== head.points) throw bad(`it contains ${points} points but declares ${head.points}`)
  // Seqs are unique (`mark`), so the count tells whether any is missing.
  if (records !== head.records) throw bad(`it contains ${records} records but declares ${head.records}`)
  const { instance, firstSeq, lastSeq } = head
  return { instance, firstSeq, lastSeq, points, groups, unmatched, payloads }
}

const DIGITS = [...'0123456789abcdef'].map((digit) => digit.charCodeAt(0))

const codes = Array.from({ length: 2 * (HEAD_FIXED_BYTES - INSTANCE_AT) }, () => 0)

function instanceOf(bytes: Uint8Array): InstanceId {
  for (let at = INSTANCE_AT, i = 0; at < HEAD_FIXED_BYTES; at++) {
    codes[i++] = DIGITS[bytes[at]! >> 4]!
    codes[i++] = DIGITS[bytes[at]! & 15]!
  }
  return String.fromCharCode(...codes)
}

function open(blob: Uint8Array): Reader {
  const end = blob.length - CRC_BYTES
  if (end < HEAD_FIXED_BYTES || blob.length > FRAME_BYTES_MAX) throw bad(`its size is ${blob.length} bytes`)
  const reader = new Reader(blob, 0, end)
  if (reader.view.getUint32(end, true) !== crc32(blob, 0, 0, end)) throw bad('CRC mismatch')
  return reader
}

function readHead(reader: Reader): Parts {
  const { view, bytes } = reader
  if (view.getUint16(0, true) !== BATCH_MAGIC || bytes[2] !== BATCH_VERSION || bytes[3] !== 0) {
    throw bad(`it does not start with a version ${BATCH_VERSION} batch header`)
  }
  const instance = instanceOf(bytes)
  reader.at = HEAD_FIXED_BYTES
  const firstSeq = reader.varint(Number.MAX_SAFE_INTEGER - BATCH_RECORDS_MAX, 'firstSeq')
  const records = reader.varint(BATCH_RECORDS_MAX, 'the number of records')
  const points = reader.varint(BATCH_POINTS_MAX, 'the number of points')
  const groups = reader.varint(records, 'the number of groups')
  const payloads = reader.varint(records, 'the number of payloads')
  if (firstSeq === 0 || records === 0) throw bad('it has no first record')
  return { instance, firstSeq, lastSeq: firstSeq + records - 1, points, records, groups, payloads }
}

/** What there is of a group before its columns. */
type Begun = Omit<Group, 'weights' | 'values'>
type Finish<G> = (reader: Reader, begun: Begun, weighted: boolean) => G

function readGroup<G extends Group>(
  reader: Reader, head: Parts, bases: { step: number; time: number }, seen: Uint8Array, pointsLeft: number,
  finish: Finish<G>,
): G {
  const layout = reader.varint(0xffff_ffff, 'a layout')
  const names = reader.varint(pointsLeft, 'the number of columns')
  const count = reader.varint(head.records, 'the number of records in a group')
  if (count === 0 || names * count > pointsLeft) {
    throw bad(`a group has ${names} columns and ${count} records`)
  }
  const mode = reader.u8()
  const seqs = readSeqs(reader, mode & 3, count, head, seen)
  const stepMode = (mode >> 2) & 3
  const steps = reader.sequence(stepMode, count, bases.step)
  const timeMode = (mode >> 4) & 3
  const times = reader.sequence(timeMode, count, bases.time)
  if (stepMode !== Coding.raw) bases.step = steps[0]!
  if (timeMode !== Coding.raw) bases.time = times[0]!
  const marks = (mode & MARKED) === 0 ? null : readMarks(reader, count)
  return finish(reader, { layout, count, width: names, seqs, steps, times, marks }, (mode & WEIGHTED) !== 0)
}

function readMarks(reader: Reader, count: number): Float64Array {
  const marks = reader.sequence(reader.u8(), count, 0)
  if (!marks.every((mark) => Number.isSafeInteger(mark) && mark >= 0)) throw bad('a mark is out of range')
  return marks
}

/** Tags of the columns, the weights behind the values: two bits each. */
const tagOf = ({ bytes }: Reader, tagsAt: number, column: number): number =>
  (bytes[tagsAt + (column >> 2)]! >> (2 * (column & 3))) & 3

function readValues(reader: Reader, begun: Begun, weighted: boolean): Group {
  const { layout, count, width, seqs, steps, times, marks } = begun
  const all = width + (weighted ? 1 : 0)
  const tagsAt = reader.take((all + 3) >> 2)
  const values = new Float64Array(width * count)
  const weights = weighted ? new Float64Array(count) : null
  for (let c = 0; c < width; c++) readColumn(reader, tagOf(reader, tagsAt, c), values, c * count, count)
  if (weights !== null) readColumn(reader, tagOf(reader, tagsAt, width), weights, 0, count)
  return { layout, count, width, seqs, steps, times, weights, marks, values }
}

const NO_VALUES = new Float64Array(0)

function passValues(reader: Reader, begun: Begun, weighted: boolean): GroupOutline {
  const { layout, count, width, seqs, steps, times, marks } = begun
  const tagsAt = reader.take((width + (weighted ? 1 : 0) + 3) >> 2)
  const places = new Uint32Array(width)
  for (let c = 0; c < width; c++) places[c] = reader.take(sizeOf(tagOf(reader, tagsAt, c), count))
  const weights = weighted ? new Float64Array(count) : null
  if (weights !== null) readColumn(reader, tagOf(reader, tagsAt, width), weights, 0, count)
  const read = (column: number, out: Float64Array, to: number): void => {
    reader.at = places[column]!
    readColumn(reader, tagOf(reader, tagsAt, column), out, to, count)
  }
  // A spread of `begun` would cost more than the rest of a small batch.
  return { layout, count, width, seqs, steps, times, weights, marks, values: NO_VALUES, read }
}

/** Ascending within a group, inside the batch, and not in another group. */
function readSeqs(
  reader: Reader, coding: number, count: number, head: Parts, seen: Uint8Array,
): Float64Array {
  if (coding === Coding.raw) throw bad('sequence numbers are not encoded as numbers')
  const seqs = reader.sequence(coding, count, head.firstSeq - 1)
  for (let i = 0, last = head.firstSeq - 1; i < count; i++) {
    const seq = seqs[i]!
    if (seq <= last || seq > head.lastSeq || seen[seq - head.firstSeq] !== 0) {
      throw bad(`sequence number ${seq} is out of order or outside ${head.firstSeq}..${head.lastSeq}`)
    }
    seen[seq - head.firstSeq] = 1
    last = seq
  }
  return seqs
}

/** Bytes of a column. */
const sizeOf = (tag: number, count: number): number =>
  tag === Column.same32 ? 4 : tag === Column.same64 ? 8 : tag === Column.f32 ? 4 * count : 8 * count

/** From so many values on, two copies cost less than a loop, which allocates where TurboFan is off. */
const LONG_COLUMN = 64
const singles = new Float32Array(BATCH_RECORDS_MAX)
const singleBytes = new Uint8Array(singles.buffer)

/** Aligned, as the blob is not; valid until the next call. Little-endian machines only, as for journals. */
function singlesOf(reader: Reader, count: number): Float32Array {
  singleBytes.set(reader.bytes.subarray(reader.take(4 * count), reader.at))
  return singles.subarray(0, count)
}

function readColumn(reader: Reader, tag: number, out: Float64Array, to: number, count: number): void {
  const { view } = reader
  const end = to + count
  // Large jobs send one step per batch, and a call of `fill` costs more than a value.
  if (count === 1) {
    const isSingle = tag === Column.same32 || tag === Column.f32
    out[to] = isSingle ? view.getFloat32(reader.take(4), true) : view.getFloat64(reader.take(8), true)
    return
  }
  switch (tag) {
    case Column.same32: return void out.fill(view.getFloat32(reader.take(4), true), to, end)
    case Column.same64: return void out.fill(view.getFloat64(reader.take(8), true), to, end)
    case Column.f32:
      if (count >= LONG_COLUMN) return out.set(singlesOf(reader, count), to)
      for (let at = reader.take(4 * count); to < end; to++, at += 4) out[to] = view.getFloat32(at, true)
      return
    default:
      for (let at = reader.take(8 * count); to < end; to++, at += 8) out[to] = view.getFloat64(at, true)
  }
}

function readPayloads(reader: Reader, head: Parts, timeBase: number, seen: Uint8Array): BatchPayload[] {
  const n = head.payloads
  const mode = reader.u8()
  if ((mode & ~0x33) !== 0) throw bad(`payload mode ${mode} is unknown`)
  const seqs = readSeqs(reader, mode & 3, n, head, seen)
  const times = reader.sequence(mode >> 4, n, timeBase)
  const kinds = new Uint8Array(n)
  const sizes = new Float64Array(n)
  for (let i = 0; i < n; i++) {
    kinds[i] = reader.u8()
    if (kinds[i] === Kind.pad || kinds[i] === Kind.values) throw bad(`kind ${kinds[i]} is not a payload`)
    sizes[i] = reader.varint(FRAME_BYTES_MAX, 'the size of a payload')
  }
  const list: BatchPayload[] = []
  for (let i = 0; i < n; i++) {
    const at = reader.take(sizes[i]!)
    const body = reader.bytes.subarray(at, reader.at)
    list.push({ seq: seqs[i]!, kind: kinds[i] as Kind, time: times[i]!, body })
  }
  return list
}
