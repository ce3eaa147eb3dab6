/** Decodes the numeric columns that parquet.ts writes. A file of its own, so that readers load no writer. */
import { deltaBinaryUnpack } from 'hyparquet/src/delta.js'

/** A number stands for delta-encoded integers, and is the first of them. */
export type Coding = 'f32' | 'f64' | 'i64' | number

/** Where the non-null values of a numeric column are. */
export type Chunk = [offset: number, bytes: number, crc: number, count: number, coding: Coding]

/** `data` must start at a multiple of 8 bytes in its buffer. Little-endian machines only, as for journals. */
export function decodeChunk(data: Uint8Array, [, , , count, coding]: Chunk): Float32Array | Float64Array {
  const { buffer, byteOffset } = data
  if (coding === 'f32') return new Float32Array(buffer, byteOffset, count)
  if (coding === 'f64') return new Float64Array(buffer, byteOffset, count)
  if (coding === 'i64') return Float64Array.from(new BigInt64Array(buffer, byteOffset, count), Number)
  // Decoding modulo 2^32 avoids BigInt, and keeps the distances from the first value.
  const wrapped = new Int32Array(count)
  deltaBinaryUnpack({ view: new DataView(buffer, byteOffset, data.length), offset: 0 }, count, wrapped)
  const values = new Float64Array(count)
  for (let i = 0, first = wrapped[0]!; i < count; i++) values[i] = coding + ((wrapped[i]! - first) | 0)
  return values
}
