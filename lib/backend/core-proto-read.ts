/** Decodes Protocol Buffers messages by field number, without a schema. Pure. */
import { PROTO_FIELDS_MAX } from './limits.ts'

/** The bytes are not a valid message, or do not hold what their format requires. */
export class Malformed extends Error {}

const [VARINT, FIXED_64, BYTES, FIXED_32] = [0, 1, 2, 5]
/** Seven bytes hold 49 bits, which a double adds exactly. */
const EXACT_VARINT_BYTES = 7
const VARINT_BYTES_MAX = 10

class Cursor {
  at: number
  readonly #data: Buffer
  readonly #end: number

  constructor(data: Buffer, start: number, end: number) {
    this.#data = data
    this.at = start
    this.#end = end
  }

  get isAtEnd(): boolean {
    return this.at >= this.#end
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

  /** Moves past `length` bytes, and returns where they begin. */
  skip(length: number): number {
    if (length < 0 || this.at + length > this.#end) throw new Malformed('a field has no end')
    this.at += length
    return this.at - length
  }

  /** The messages that rankzero reads use the fixed-width types only for floats and doubles. */
  number(wireType: number): number {
    if (wireType === VARINT) return this.varint()
    if (wireType === FIXED_64) return this.#data.readDoubleLE(this.skip(8))
    if (wireType === FIXED_32) return this.#data.readFloatLE(this.skip(4))
    throw new Malformed(`unknown wire type ${wireType}`)
  }
}

/** The end of a field that is a number. */
const NO_END = -1
const STRIDE = 3

/** Absent fields have their default values. Every method can throw `Malformed`. */
export class Message {
  readonly #data: Buffer
  /**
   * Three numbers per field: its number, then its value and NO_END, or its start and end in the data. An
   * import reads millions of messages, for which a map and a buffer per field would cost most of the time.
   */
  readonly #fields: number[] = []
  readonly #maxFields: number

  /** @param maxFields Also applies to each nested message. */
  constructor(data: Buffer, start = 0, end = data.length, maxFields = PROTO_FIELDS_MAX) {
    this.#data = data
    this.#maxFields = maxFields
    const cursor = new Cursor(data, start, end)
    for (let count = 0; !cursor.isAtEnd; count++) {
      if (count === maxFields) throw new Malformed('a message has too many fields')
      const tag = cursor.varint()
      const field = Math.floor(tag / 8)
      if (tag % 8 === BYTES) this.#fields.push(field, cursor.skip(cursor.varint()), cursor.at)
      else this.#fields.push(field, cursor.number(tag % 8), NO_END)
    }
  }

  /** The number of the first field, or 0 if the message is empty. */
  get firstField(): number {
    return this.#fields[0] ?? 0
  }

  has(field: number): boolean {
    return this.#last(field) >= 0
  }

  /** An integer, a boolean, an enum, a float or a double. */
  number(field: number): number {
    const at = this.#last(field)
    return at >= 0 && this.#fields[at + 2] === NO_END ? this.#fields[at + 1]! : 0
  }

  bytes(field: number): Buffer {
    const at = this.#last(field)
    return this.#data.subarray(this.#start(at), this.#end(at))
  }

  text(field: number): string {
    const at = this.#last(field)
    return this.#data.toString('utf8', this.#start(at), this.#end(at))
  }

  message(field: number): Message {
    return this.#messageAt(this.#last(field))
  }

  allBytes(field: number): Buffer[] {
    return this.#ranges(field).map((at) => this.#data.subarray(this.#start(at), this.#end(at)))
  }

  texts(field: number): string[] {
    return this.allBytes(field).map(String)
  }

  /** Lazy, so that those before a malformed one are still read. */
  messages(field: number): Iterable<Message> {
    const places = this.#ranges(field)
    return places.length === 1 ? [this.#messageAt(places[0]!)] : this.#messagesAt(places)
  }

  *#messagesAt(places: readonly number[]): Generator<Message> {
    for (const at of places) yield this.#messageAt(at)
  }

  /** A repeated numeric field, packed or not. */
  numbers(field: number, type: 'varint' | 'float' | 'double'): number[] {
    const wireType = { varint: VARINT, float: FIXED_32, double: FIXED_64 }[type]
    const numbers: number[] = []
    for (let at = 0; at < this.#fields.length; at += STRIDE) {
      if (this.#fields[at] !== field) continue
      if (!this.#isRange(at)) numbers.push(this.#fields[at + 1]!)
      for (const cursor = new Cursor(this.#data, this.#start(at), this.#end(at)); !cursor.isAtEnd;) {
        const count = numbers.push(cursor.number(wireType))
        if (count > PROTO_FIELDS_MAX) throw new Malformed('a field has too many elements')
      }
    }
    return numbers
  }

  /** Negative if the field is absent. */
  #last(field: number): number {
    let at = this.#fields.length - STRIDE
    while (at >= 0 && this.#fields[at] !== field) at -= STRIDE
    return at
  }

  #ranges(field: number): number[] {
    const places: number[] = []
    for (let at = 0; at < this.#fields.length; at += STRIDE) {
      if (this.#fields[at] === field && this.#isRange(at)) places.push(at)
    }
    return places
  }

  #isRange(at: number): boolean {
    return at >= 0 && this.#fields[at + 2] !== NO_END
  }

  #start(at: number): number {
    return this.#isRange(at) ? this.#fields[at + 1]! : 0
  }

  #end(at: number): number {
    return this.#isRange(at) ? this.#fields[at + 2]! : 0
  }

  #messageAt(at: number): Message {
    return new Message(this.#data, this.#start(at), this.#end(at), this.#maxFields)
  }
}
