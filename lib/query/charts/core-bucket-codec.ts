/**
 * Buckets as bytes, without loss. Pure.
 *
 * Each field is stored as a column of the narrowest type that holds it, which takes about a third of the
 * space of doubles. The header has the number of buckets, then a base value and a type for each field.
 */
import { AT, lengthOf, STRIDE, type Buckets } from './core-buckets.ts'

/** By type. Type 0 has no data, because every value equals the base. */
const ARRAYS = [null, Uint8Array, Uint16Array, Uint32Array, Float32Array, Float64Array] as const
const [FLOAT32, FLOAT64] = [4, 5]
/** Integers of these fields are stored as the distance from an earlier field. */
const RELATIVE_TO = new Map<number, number>([
  [AT.lastStep, AT.firstStep],
  [AT.lowStep, AT.firstStep],
  [AT.highStep, AT.firstStep],
  [AT.lastTime, AT.firstTime],
])

const padded = (bytes: number): number => 8 * Math.ceil(bytes / 8)
const TYPES_AT = 8 * (1 + STRIDE)
const HEADER_BYTES = padded(TYPES_AT + STRIDE)
const bytesOf = (type: number, length: number): number =>
  padded(length * (ARRAYS[type]?.BYTES_PER_ELEMENT ?? 0))

/** The result's length is a multiple of 8. */
export function encodeBuckets(buckets: Buckets): Uint8Array {
  const length = lengthOf(buckets)
  const columns = Array.from({ length: STRIDE }, (_, field) => narrowest(buckets, field))
  const bytes = new Uint8Array(columns.reduce((sum, { type }) => sum + bytesOf(type, length), HEADER_BYTES))
  const header = new Float64Array(bytes.buffer, 0, 1 + STRIDE)
  header[0] = length
  let offset = HEADER_BYTES
  columns.forEach(({ type, base }, field) => {
    header[1 + field] = base
    bytes[TYPES_AT + field] = type
    if (type === 0) return
    const column = new ARRAYS[type]!(bytes.buffer, offset, length)
    const other = RELATIVE_TO.get(field)
    for (let i = 0, at = 0; i < length; i++, at += STRIDE) {
      const value = buckets[at + field]!
      column[i] = type >= FLOAT32 ? value : value - (other === undefined ? 0 : buckets[at + other]!) - base
    }
    offset += bytesOf(type, length)
  })
  return bytes
}

/** `bytes` must start at a multiple of 8 in their buffer. */
export function decodeBuckets(bytes: Uint8Array): Buckets {
  const buffer = bytes.buffer as ArrayBuffer
  const header = new Float64Array(buffer, bytes.byteOffset, 1 + STRIDE)
  const length = header[0]!
  const buckets = new Float64Array(length * STRIDE)
  const doubles = new Float64Array(length)
  let offset = bytes.byteOffset + HEADER_BYTES
  for (let field = 0; field < STRIDE; field++) {
    const type = bytes[TYPES_AT + field]!
    const base = header[1 + field]!
    if (type === 0) doubles.fill(base)
    else doubles.set(new ARRAYS[type]!(buffer, offset, length))
    const isInteger = type > 0 && type < FLOAT32
    const other = RELATIVE_TO.get(field)
    for (let i = 0, at = 0; i < length; i++, at += STRIDE) {
      const value = doubles[i]!
      buckets[at + field] = isInteger
        ? value + base + (other === undefined ? 0 : buckets[at + other]!)
        : value
    }
    offset += bytesOf(type, length)
  }
  return buckets
}

function narrowest(buckets: Buckets, field: number): { type: number; base: number } {
  const other = RELATIVE_TO.get(field)
  const first = buckets[field]!
  let [isConstant, isInteger, isFloat32] = [true, true, true]
  let [min, max] = [Infinity, -Infinity]
  for (let at = 0; at < buckets.length; at += STRIDE) {
    const value = buckets[at + field]!
    const from = other === undefined ? 0 : buckets[at + other]!
    const distance = value - from
    isConstant &&= Object.is(value, first)
    isFloat32 &&= Object.is(Math.fround(value), value)
    isInteger &&= Number.isSafeInteger(distance) && Object.is(distance + from, value)
    if (distance < min) min = distance
    if (distance > max) max = distance
  }
  if (isConstant) return { type: 0, base: first }
  const span = isInteger ? max - min : Infinity
  if (span < 2 ** 32) return { type: span < 2 ** 8 ? 1 : span < 2 ** 16 ? 2 : 3, base: min }
  return { type: isFloat32 ? FLOAT32 : FLOAT64, base: 0 }
}
