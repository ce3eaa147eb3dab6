/** What files of trackers need of Protocol Buffers (protobuf.dev/programming-guides/encoding). Pure. */

/** A field, by its number; those of a message one after another are the message. */
type Field = Uint8Array

const [VARINT, FIXED_64, BYTES, FIXED_32] = [0, 1, 2, 5] as const

// V8 allocates outside its heap for each new `DataView`, which costs more than the rest of a field.
const scratch = new DataView(new ArrayBuffer(8))
const [SCRATCH_32, SCRATCH_64] = [new Uint8Array(scratch.buffer, 0, 4), new Uint8Array(scratch.buffer)]

/** Bytes of a whole number from 0 to 2^53-1. */
function sizeOf(value: number): number {
  let size = 1
  for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) size++
  return size
}

/** Writes it, and returns where it ends. */
function put(out: Uint8Array, at: number, value: number): number {
  let rest = value
  for (; rest >= 128; rest = Math.floor(rest / 128)) out[at++] = rest % 128 + 128
  out[at] = rest
  return at + 1
}

function tagged(field: number, type: number, value: Uint8Array): Field {
  const tag = field * 8 + type
  const out = new Uint8Array(sizeOf(tag) + value.length)
  out.set(value, put(out, 0, tag))
  return out
}

export function whole(field: number, value: number): Field {
  const tag = field * 8 + VARINT
  const out = new Uint8Array(sizeOf(tag) + sizeOf(value))
  put(out, put(out, 0, tag), value)
  return out
}

export function double(field: number, value: number): Field {
  scratch.setFloat64(0, value, true)
  return tagged(field, FIXED_64, SCRATCH_64)
}

/** Several, packed. */
export const doubles = (field: number, values: readonly number[]): Field =>
  bytes(field, new Uint8Array(Float64Array.from(values).buffer))

export function float(field: number, value: number): Field {
  scratch.setFloat32(0, value, true)
  return tagged(field, FIXED_32, SCRATCH_32)
}

/** A field with room for `length` bytes, and where they begin. */
function roomFor(field: number, length: number): [out: Buffer, at: number] {
  const tag = field * 8 + BYTES
  const out = Buffer.allocUnsafe(sizeOf(tag) + sizeOf(length) + length)
  return [out, put(out, put(out, 0, tag), length)]
}

export function bytes(field: number, value: Uint8Array): Field {
  const [out, at] = roomFor(field, value.length)
  out.set(value, at)
  return out
}

export function text(field: number, value: string): Field {
  const [out, at] = roomFor(field, Buffer.byteLength(value))
  out.write(value, at)
  return out
}

export function message(field: number, ...fields: readonly Field[]): Field {
  const [out, begin] = roomFor(field, fields.reduce((sum, { length }) => sum + length, 0))
  let at = begin
  for (const one of fields) {
    out.set(one, at)
    at += one.length
  }
  return out
}

export function fixed64(field: number, value: bigint): Field {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigUInt64LE(value)
  return tagged(field, FIXED_64, bytes)
}

/** An `int64`. A negative one is sent as its two's complement, which always takes ten bytes. */
export function int64(field: number, value: number): Field {
  if (value >= 0) return whole(field, value)
  const bits = BigInt.asUintN(64, BigInt(value))
  const byteAt = (i: number): number => Number(bits >> BigInt(7 * i) & 127n) + (i < 9 ? 128 : 0)
  return tagged(field, VARINT, Uint8Array.from({ length: 10 }, (_, i) => byteAt(i)))
}

export const sint32 = (field: number, value: number): Field =>
  whole(field, value < 0 ? -2 * value - 1 : 2 * value)

/** A packed list of unsigned integers. */
export function wholes(field: number, values: readonly number[]): Field {
  const [out, begin] = roomFor(field, values.reduce((sum, value) => sum + sizeOf(value), 0))
  values.reduce((at, value) => put(out, at, value), begin)
  return out
}
