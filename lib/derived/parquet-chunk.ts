/** Decodes the numeric columns that parquet.ts writes. A file of its own, so that readers load no writer. */
import { gunzipSync } from 'node:zlib'

export type Coding = 'f32' | 'f64' | 'i64' | 'i64.gz'

/** Where the non-null values of a numeric column are. */
export type Chunk = [offset: number, bytes: number, crc: number, count: number, coding: Coding]

/** `data` must start at a multiple of 8 bytes in its buffer. Little-endian machines only, as for journals. */
export function decodeChunk(data: Uint8Array, [, , , count, coding]: Chunk): Float32Array | Float64Array {
  const { buffer, byteOffset } = data
  if (coding === 'f32') return new Float32Array(buffer, byteOffset, count)
  if (coding === 'f64') return new Float64Array(buffer, byteOffset, count)
  return integersOf(coding === 'i64' ? data : gunzipSync(data, { maxOutputLength: 8 * count + 1 }), count)
}

function integersOf({ buffer, byteOffset, length }: Uint8Array, count: number): Float64Array {
  const view = new DataView(buffer, byteOffset, length)
  const values = new Float64Array(count)
  for (let i = 0; i < count; i++) {
    values[i] = view.getInt32(8 * i + 4, true) * 2 ** 32 + view.getUint32(8 * i, true)
  }
  return values
}
