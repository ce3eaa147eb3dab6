/**
 * The stream of `rankzero columns`: tables as bytes that another language reads without parsing numbers.
 *
 * A frame is the length of its header (4 bytes, little-endian), the header (JSON, padded with spaces until
 * both are a multiple of 8 bytes), then one buffer after the other, each padded to a multiple of 8:
 *
 *   {"length": N, "columns": [{"name": "step", "type": "f64"}, …]}
 *
 * | type   | buffer                                                       |
 * |--------|--------------------------------------------------------------|
 * | `f64`  | N doubles; a null is NaN                                     |
 * | `i32`  | N 32-bit integers; `"bool": true`: 0 and 1 are false and true |
 * | `dict` | N 32-bit places in `"values"`; -1 is null                    |
 * | `utf8` | a JSON array of N texts, of `"bytes"` bytes                  |
 *
 * `"same": true`: all N numbers are equal, and the buffer has one of them.
 * `"like": I`: there is no buffer, since that of column I has the same bytes, as statistics of one rank do.
 * `"nulls": true`: a second buffer follows, N bytes, where 1 is null. Numbers are little-endian. A frame
 * `{"json": …}` has no buffers; the last frame is `{"end": true}`: a stream without it was cut off.
 * With `"stays": true`, the process waits for another request (columns-loop.ts).
 */
import type { Column, Table } from '../../query/tables/core-table.ts'

const utf8 = new TextEncoder()
const PADDING = new Uint8Array(8)

/** Parts to be written in order. They are views into the table: it stays as it is until they are written. */
export function tableFrame({ length, columns }: Table): Uint8Array[] {
  const buffers: Uint8Array[] = []
  const heads = columns.map((column, at) => headOf(column, buffers, columns.slice(0, at)))
  return [headerOf({ length, columns: heads }), ...buffers.flatMap(padded)]
}

export const jsonFrame = (json: unknown): Uint8Array[] => [headerOf({ json })]
export const endFrame = (stays = false): Uint8Array[] => [headerOf({ end: true, ...stays && { stays } })]

function headOf(column: Column, buffers: Uint8Array[], earlier: readonly Column[]): object {
  const { name } = column
  switch (column.type) {
    case 'text': {
      const bytes = utf8.encode(JSON.stringify(column.data))
      buffers.push(bytes)
      return { name, type: 'utf8', bytes: bytes.length }
    }
    case 'dict':
      return { name, type: 'dict', values: column.values, ...addNumbers(column.data, buffers) }
    case 'bool':
      return { name, type: 'i32', bool: true, ...addNumbers(new Int32Array(column.data), buffers) }
    default: {
      const { type, data, nulls } = column
      const like = earlier.findIndex((one) => one.type === type && bytesOf(one.data).equals(bytesOf(data)))
      const head = { name, type, ...like < 0 ? addNumbers(data, buffers) : { like } }
      if (nulls === null) return head
      buffers.push(nulls)
      return { ...head, nulls: true }
    }
  }
}

/**
 * Most columns of a long table, such as `count` or `epoch`, have one value, and the pipe is the slow part.
 */
function addNumbers(numbers: Float64Array | Int32Array, buffers: Uint8Array[]): { same?: true } {
  const size = numbers.BYTES_PER_ELEMENT
  const bytes = bytesOf(numbers)
  const isSame = numbers.length > 1 && bytes.subarray(size).equals(bytes.subarray(0, -size))
  buffers.push(isSame ? bytes.subarray(0, size) : bytes)
  return isSame ? { same: true } : {}
}

const bytesOf = ({ buffer, byteOffset, byteLength }: Float64Array | Int32Array): Buffer =>
  Buffer.from(buffer, byteOffset, byteLength)

function padded(bytes: Uint8Array): Uint8Array[] {
  const rest = bytes.length % 8
  return rest === 0 ? [bytes] : [bytes, PADDING.subarray(rest)]
}

function headerOf(header: object): Uint8Array {
  const json = utf8.encode(JSON.stringify(header))
  const size = Math.ceil((4 + json.length) / 8) * 8 - 4
  const bytes = new Uint8Array(4 + size).fill(0x20)
  new DataView(bytes.buffer).setUint32(0, size, true)
  bytes.set(json, 4)
  return bytes
}
