/**
 * The cells of a serialized graph (graph.ts) as integers of variable length, about a quarter of their size.
 * Every cell takes at least a byte, so no input expands to more than four times its length. Pure.
 */

/** The low bits of a cell say what the others are: an index into one of three lists, or an integer. */
export const [OBJECT, STRING, DOUBLE, INTEGER, TAG_BITS, TAG_MASK] = [0, 1, 2, 3, 2, 3] as const
/** A node is a kind, a length and that many cells. */
export const NODE_HEAD = 2

const BYTES_MAX = 5
const [BITS, MORE] = [7, 0x80]

const unsigned = (value: number): number => (value << 1) ^ (value >> 31)
const signed = (value: number): number => (value >>> 1) ^ -(value & 1)

/** Most references are to the entry after the highest so far. They are stored as 0, and others plus one. */
export function packCells(cells: Int32Array): Uint8Array {
  let bytes = new Uint8Array(2 * cells.length)
  let used = 0
  const put = (value: number): void => {
    if (used + BYTES_MAX > bytes.length) {
      const larger = new Uint8Array(2 * used + BYTES_MAX)
      larger.set(bytes)
      bytes = larger
    }
    for (value >>>= 0; value >= MORE; value >>>= BITS) bytes[used++] = value | MORE
    bytes[used++] = value
  }
  const next = [0, 0, 0]
  for (let at = 0; at < cells.length;) {
    const end = at + NODE_HEAD + cells[at + 1]!
    put(unsigned(cells[at++]!))
    put(cells[at++]!)
    for (; at < end; at++) {
      const tag = cells[at]! & TAG_MASK
      const index = cells[at]! >> TAG_BITS
      const stored = tag === INTEGER ? unsigned(index) : index === next[tag] ? 0 : index + 1
      if (tag !== INTEGER && index >= next[tag]!) next[tag] = index + 1
      put((stored << TAG_BITS) | tag)
    }
  }
  return bytes.subarray(0, used)
}

/** @throws Error unless the bytes hold whole nodes, of `count` cells in all. */
export function unpackCells(bytes: Uint8Array, count: number): Int32Array {
  if (!(count <= bytes.length)) throw new Error('a node is truncated')
  const cells = new Int32Array(count)
  let read = 0
  const take = (): number => {
    for (let value = 0, shift = 0; read < bytes.length; shift += BITS) {
      const byte = bytes[read++]!
      value |= (byte & ~MORE) << shift
      if (byte < MORE) return value
    }
    throw new Error('a node is truncated')
  }
  const next = [0, 0, 0]
  for (let at = 0; at < count;) {
    cells[at++] = signed(take())
    const length = take()
    if (!(length >= 0 && at + length < count)) throw new Error('a node is truncated')
    cells[at++] = length
    for (const end = at + length; at < end; at++) {
      const value = take()
      const tag = value & TAG_MASK
      const stored = value >>> TAG_BITS
      const index = tag === INTEGER ? signed(stored) : stored === 0 ? next[tag]! : stored - 1
      if (tag !== INTEGER && index >= next[tag]!) next[tag] = index + 1
      cells[at] = (index << TAG_BITS) | tag
    }
  }
  if (read !== bytes.length) throw new Error('the length does not match the contents')
  return cells
}
