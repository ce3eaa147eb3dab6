/** Decodes Protocol Buffers messages by field number, without a schema. Pure. */
import { PROTO_FIELDS_MAX } from './limits.ts'

/** The bytes are not a valid message, or do not hold what their format requires. */
export class Malformed extends Error {}

const EMPTY = Buffer.alloc(0)
const [VARINT, FIXED_64, BYTES, FIXED_32] = [0, 1, 2, 5]
/** Seven bytes hold 49 bits, which a double adds exactly. */
const EXACT_VARINT_BYTES = 7
const VARINT_BYTES_MAX = 10

class Cursor {
  at = 0
  readonly #data: Buffer

  constructor(data: Buffer) {
    this.#data = data
  }

  get isAtEnd(): boolean {
    return this.at >= this.#data.length
  }

  /** As a signed 64-bit integer, rounded beyond 2^53. */
  varint(): number {
    const start = this.at
    for (let value = 0, unit = 1; this.at - start < VARINT_BYTES_MAX && !this.isAtEnd; unit *= 128) {
      const byte = this.#data[this.at++]!
      value += (byte & 127) * unit
      if (byte >= 128) continue
      if (this.at - start <= EXACT_VARINT_BYTES) return value
      const bits = this.#data.subarray(start, this.at).reduceRight((n, b) => (n << 7n) | BigInt(b & 127), 0n)
      return Number(BigInt.asIntN(64, bits))
    }
    throw new Malformed('an integer has no end')
  }

  take(length: number): Buffer {
    if (length < 0 || this.at + length > this.#data.length) throw new Malformed('a field has no end')
    return this.#data.subarray(this.at, (this.at += length))
  }
}

/** Absent fields have their default values. Every method can throw `Malformed`. */
export class Message {
  readonly #fields = new Map<number, (number | Buffer)[]>()

  constructor(data: Buffer) {
    const cursor = new Cursor(data)
    for (let count = 0; !cursor.isAtEnd; count++) {
      if (count === PROTO_FIELDS_MAX) throw new Malformed('a message has too many fields')
      const tag = cursor.varint()
      const [field, value] = [Math.floor(tag / 8), readField(cursor, tag % 8)]
      const known = this.#fields.get(field)
      if (known === undefined) this.#fields.set(field, [value])
      else known.push(value)
    }
  }

  has(field: number): boolean {
    return this.#fields.has(field)
  }

  /** An integer, a boolean, an enum, a float or a double. */
  number(field: number): number {
    const value = this.#fields.get(field)?.at(-1)
    return typeof value === 'number' ? value : 0
  }

  bytes(field: number): Buffer {
    const value = this.#fields.get(field)?.at(-1)
    return typeof value === 'object' ? value : EMPTY
  }

  text(field: number): string {
    return this.bytes(field).toString()
  }

  message(field: number): Message {
    return new Message(this.bytes(field))
  }

  allBytes(field: number): Buffer[] {
    return (this.#fields.get(field) ?? []).filter((value) => typeof value === 'object')
  }

  texts(field: number): string[] {
    return this.allBytes(field).map(String)
  }

  *messages(field: number): Generator<Message> {
    for (const bytes of this.allBytes(field)) yield new Message(bytes)
  }

  /** A repeated numeric field, packed or not. */
  numbers(field: number, type: 'varint' | 'float' | 'double'): number[] {
    const wireType = { varint: VARINT, float: FIXED_32, double: FIXED_64 }[type]
    const numbers: number[] = []
    for (const value of this.#fields.get(field) ?? []) {
      if (typeof value === 'number') numbers.push(value)
      else {
        for (const cursor = new Cursor(value); !cursor.isAtEnd;) {
          const count = numbers.push(readField(cursor, wireType) as number)
          if (count > PROTO_FIELDS_MAX) throw new Malformed('a field has too many elements')
        }
      }
    }
    return numbers
  }
}

/** The messages that rankzero reads use the fixed-width types only for floats and doubles. */
function readField(cursor: Cursor, wireType: number): number | Buffer {
  if (wireType === VARINT) return cursor.varint()
  if (wireType === FIXED_64) return cursor.take(8).readDoubleLE()
  if (wireType === FIXED_32) return cursor.take(4).readFloatLE()
  if (wireType === BYTES) return cursor.take(cursor.varint())
  throw new Malformed(`unknown wire type ${wireType}`)
}
