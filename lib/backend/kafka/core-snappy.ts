/** The snappy-java framing that brokers and Java producers use. The client library reads only raw blocks. */

const MAGIC = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0]
/** The magic bytes, a version and the oldest compatible version. */
const HEADER_BYTES = 16

/** Returns the decompressed blocks of `data`, which is either framed or a single raw block. */
export function decompressSnappy(data: Uint8Array, raw: (block: Uint8Array) => Uint8Array): Uint8Array[] {
  if (!MAGIC.every((byte, at) => data[at] === byte)) return [raw(data)]
  const view = new DataView(data.buffer, data.byteOffset, data.length)
  const blocks: Uint8Array[] = []
  for (let at = HEADER_BYTES; at < data.length;) {
    const end = at + 4 + view.getUint32(at)
    if (end > data.length) throw new Error('a block is truncated')
    blocks.push(raw(data.subarray(at + 4, end)))
    at = end
  }
  return blocks
}
