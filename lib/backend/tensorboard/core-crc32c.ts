/** CRC-32C (Castagnoli), the checksum of event files; ours is another (base/crc32.ts). Pure. */
const POLYNOMIAL = 0x82f63b78

const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1) !== 0 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
  return crc >>> 0
})

export function crc32c(data: Uint8Array, end = data.length): number {
  let crc = ~0
  for (let at = 0; at < end; at++) crc = TABLE[(crc ^ data[at]!) & 255]! ^ (crc >>> 8)
  return ~crc >>> 0
}
