/** Reads the elements of a TensorProto (tensorflow/core/framework/tensor.proto). Pure. */
import { Malformed, type Message } from '../backend/core-proto-read.ts'
import { PROTO_FIELDS_MAX } from '../backend/limits.ts'

const [DTYPE, CONTENT, STRINGS] = [1, 4, 8]

interface NumericType {
  /** The repeated field that holds the elements, unless they are in `tensor_content`. */
  field: number
  encoding: 'varint' | 'float' | 'double'
  bytes: number
  read: (content: Buffer, at: number) => number
  /** For types that are stored as their bits. */
  fromBits?: (bits: number) => number
}

function float16(bits: number): number {
  const [sign, exponent, fraction] = [bits & 0x8000 ? -1 : 1, (bits >> 10) & 31, bits & 1023]
  if (exponent === 31) return fraction === 0 ? sign * Infinity : NaN
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25))
}

const bfloat16 = (bits: number): number => new Float32Array(Uint32Array.of(bits << 16).buffer)[0]!

const integer = (field: number, bytes: number, isSigned: boolean): NumericType => ({
  field,
  encoding: 'varint',
  bytes,
  read: (content, at) => {
    if (bytes === 8) return Number(isSigned ? content.readBigInt64LE(at) : content.readBigUInt64LE(at))
    return isSigned ? content.readIntLE(at, bytes) : content.readUIntLE(at, bytes)
  },
})

/** By the number of the DataType. */
const TYPES: Readonly<Record<number, NumericType>> = {
  1: { field: 5, encoding: 'float', bytes: 4, read: (content, at) => content.readFloatLE(at) },
  2: { field: 6, encoding: 'double', bytes: 8, read: (content, at) => content.readDoubleLE(at) },
  3: integer(7, 4, true),
  4: integer(7, 1, false),
  5: integer(7, 2, true),
  6: integer(7, 1, true),
  9: integer(10, 8, true),
  10: integer(11, 1, false),
  14: { ...integer(13, 2, false), fromBits: bfloat16 },
  17: integer(7, 2, false),
  19: { ...integer(13, 2, false), fromBits: float16 },
  22: integer(16, 4, false),
}

/** In row-major order. Empty if the tensor is not numeric. */
export function numbersOf(tensor: Message): number[] {
  const type = TYPES[tensor.number(DTYPE)]
  if (type === undefined) return []
  const content = tensor.bytes(CONTENT)
  const length = Math.floor(content.length / type.bytes)
  if (length > PROTO_FIELDS_MAX) throw new Malformed('a tensor has too many elements')
  const numbers =
    length > 0
      ? Array.from({ length }, (_, i) => type.read(content, i * type.bytes))
      : tensor.numbers(type.field, type.encoding)
  return type.fromBits === undefined ? numbers : numbers.map(type.fromBits)
}

export const stringsOf = (tensor: Message): Buffer[] => tensor.allBytes(STRINGS)
