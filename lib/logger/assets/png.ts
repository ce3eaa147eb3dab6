/**
 * Pixels as PNG: the same bytes for the same picture on every rank, here and in Python (png.py).
 *
 * In: numbers, row by row. Out: a file. Invariant: zlib finds no matches but runs of one byte (Z_RLE). What
 * else it finds differs from one version of zlib to the next; runs are most of it after the filter.
 */
import { Buffer } from 'node:buffer'
import { constants, deflateSync } from 'node:zlib'
import { crc32 } from '../../base/crc32.ts'
import type { Pixels } from '../types.ts'

const SIGNATURE = Buffer.from('\x89PNG\r\n\x1a\n', 'latin1')
/** Grey, RGB, RGBA. */
const COLOUR_TYPES: Readonly<Record<number, number>> = { 1: 0, 3: 2, 4: 6 }
/** Of a line: each byte is what it has more than that of the pixel to its left. */
const FILTER_SUB = 1
/** Floats with a larger maximum are taken as 0..255. A heat map with a smaller one would be nearly black. */
const BYTE_RANGE_FROM = 16
/** Floats with this minimum or a lower one are taken as -1..1. A higher one is 0..1 with an overshoot. */
const SIGNED_RANGE_FROM = -0.25

export type Warn = (line: string) => void
type Kind = 'bool' | 'int' | 'uint16' | 'float'

/** @throws Error in words. */
export function pngOf(pixels: Pixels, warn: Warn): Buffer {
  const { data, width, height, channels = data.length / (width * height) } = pixels
  const type = COLOUR_TYPES[channels]
  const isWhole = [width, height].every((size) => Number.isInteger(size) && size > 0)
  if (!isWhole || type === undefined || data.length !== width * height * channels) {
    throw new Error('an image needs a width, a height, 1, 3 or 4 channels, and data of matching length: '
      + `got ${data.length} numbers for ${width} × ${height} × ${channels}`)
  }
  const bytes = bytesOf(data, warn)
  const row = width * channels
  const lines = Buffer.alloc((row + 1) * height)
  for (let y = 0, to = 0; y < height; y++) {
    lines[to++] = FILTER_SUB
    for (let x = 0, at = y * row; x < row; x++, at++) {
      lines[to++] = x < channels ? bytes[at]! : bytes[at]! - bytes[at - channels]!
    }
  }
  const head = Buffer.alloc(13)
  head.writeUInt32BE(width, 0)
  head.writeUInt32BE(height, 4)
  head.set([8, type], 8)
  const zipped = deflateSync(lines, { strategy: constants.Z_RLE })
  const chunks = [chunk('IHDR', head), chunk('IDAT', zipped), chunk('IEND', Buffer.alloc(0))]
  return Buffer.concat([SIGNATURE, ...chunks])
}

function chunk(kind: string, body: Buffer): Buffer {
  const out = Buffer.alloc(body.length + 12)
  out.writeUInt32BE(body.length, 0)
  out.write(kind, 4, 'latin1')
  out.set(body, 8)
  out.writeUInt32BE(crc32(out, 0, 4, body.length + 8), body.length + 8)
  return out
}

/** The same mapping as in lib/python/rankzero/_media/pixels.py. */
function bytesOf(data: ArrayLike<number>, warn: Warn): ArrayLike<number> {
  if (data instanceof Uint8Array || data instanceof Uint8ClampedArray) return data
  const numbers = Float64Array.from(data, numberOf)
  let [least, most] = [Infinity, -Infinity]
  for (const value of numbers) {
    if (!Number.isFinite(value)) continue
    if (value < least) least = value
    if (value > most) most = value
  }
  if (!numbers.every(Number.isFinite)) {
    warn('image: NaN or infinite values: NaN and -inf are drawn black, and +inf white. Training continues.')
  }
  const [low, high] = rangeOf(kindOf(data, numbers), least, most)
  const span = high - low || 1
  // This kind of array rounds halves to the even number, as Python does, and stores NaN as 0.
  return Uint8ClampedArray.from(numbers, (value) => (value - low) / span * 255)
}

function kindOf(data: ArrayLike<unknown>, numbers: Float64Array): Kind {
  if (data instanceof Uint16Array) return 'uint16'
  if (Array.isArray(data) && data.every((value) => typeof value === 'boolean')) return 'bool'
  const isFloat = ArrayBuffer.isView(data) && data.constructor.name.startsWith('Float')
  return isFloat || !numbers.every(Number.isInteger) ? 'float' : 'int'
}

/** The values of black and white. */
function rangeOf(kind: Kind, low: number, high: number): [number, number] {
  if (kind === 'bool' || (kind === 'float' && low >= 0 && high <= 1)) return [0, 1]
  if (low >= 0 && high <= 255 && (kind !== 'float' || high > BYTE_RANGE_FROM)) return [0, 255]
  // Cameras and scanners store 10, 12 or 14 bits in it.
  if (kind === 'uint16') return [0, [1023, 4095, 16_383].find((top) => high <= top) ?? 65_535]
  return kind === 'float' && low >= -1 && low <= SIGNED_RANGE_FROM && high <= 1 ? [-1, 1] : [low, high]
}

function numberOf(value: unknown): number {
  if (typeof value !== 'number' && typeof value !== 'bigint' && typeof value !== 'boolean') {
    throw new Error(`expected a number, got ${value === null ? 'null' : typeof value}`)
  }
  return Number(value)
}
