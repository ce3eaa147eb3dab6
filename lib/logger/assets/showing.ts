/**
 * More than numbers: pictures, charts, sounds and tables of a run, as files that any tool opens.
 *
 * In: what libraries of Node have for them. Out: what to keep, and how to call it. Invariant: the same bytes
 * and names for the same content, on every rank and in Python (media.py), so that equal ones are one.
 */
import { Buffer } from 'node:buffer'
import { closeSync, readSync } from 'node:fs'
import { extname } from 'node:path'
import { openPlain } from '../../base/files.ts'
import { SOUND_RATE } from '../limits.ts'
import { extensionsOf, FIRST_BYTES, kindOf, type Family } from '../../record/file-kinds.ts'
import { pngOf, type Warn } from './png.ts'
import { csvOf } from './tabular.ts'
import type { AudioSource, Canvas, ImageSource, Pixels, TableSource, Tensor } from '../types.ts'
import { isTensor } from '../values/tensors.ts'
import { withHome } from '../../base/home.ts'

export interface Shown {
  /** A path, or bytes. */
  source: string | Uint8Array
  /** As assets have it. */
  type: string
  /** With the dot. */
  extension: string
}

/** @throws Error in words, as all here. */
export function imageOf(data: ImageSource, warn: Warn): Shown {
  const source = typeof data === 'string' ? textOf(data)
    : data instanceof Uint8Array ? data : drawn(data, warn)
  return { source, type: 'image', extension: extensionOf(source, 'image') }
}

/** Markup that is no SVG is a page that one can move; all else is a picture. */
export function figureOf(figure: ImageSource, warn: Warn): Shown {
  const page = typeof figure === 'string' && isMarkup(figure) ? figure : null
  return page === null || kindOf(page) !== null ? imageOf(figure, warn)
    : { source: Buffer.from(page), type: 'html', extension: '.html' }
}

export function audioOf(data: AudioSource, rate: number = SOUND_RATE, channels = 1): Shown {
  const source = typeof data === 'string' || data instanceof Uint8Array ? data : wavOf(data, rate, channels)
  return { source, type: 'audio', extension: extensionOf(source, 'audio') }
}

export function videoOf(source: string | Uint8Array): Shown {
  if (typeof source !== 'string' && !(source instanceof Uint8Array)) {
    throw new Error('expected the path or bytes of an MP4, WebM or GIF file; encode the frames first')
  }
  return { source, type: 'video', extension: extensionOf(source, 'video') }
}

export function tableOf(data: TableSource, columns?: readonly string[]): Shown {
  return { source: csvOf(data, columns), type: 'table', extension: '.csv' }
}

const isMarkup = (text: string): boolean => /^\s*</.test(text)

/** Markup and `data:` links hold their content; all else is a path. */
function textOf(text: string): string | Buffer {
  if (isMarkup(text)) return Buffer.from(text)
  const link = /^data:[^,]*?(;base64)?,/.exec(text)
  if (link === null) return text
  const body = text.slice(link[0].length)
  return link[1] === undefined ? Buffer.from(decodeURIComponent(body)) : Buffer.from(body, 'base64')
}

function drawn(data: Exclude<ImageSource, string | Uint8Array>, warn: Warn): Buffer {
  if (isTensor(data)) return pngOf(pixelsOfTensor(data), warn)
  const { getContext, then } = (data ?? {}) as { getContext?: unknown; then?: unknown }
  const pixels = typeof getContext === 'function' ? pixelsOf(data as Canvas) : data as Pixels | null
  if (typeof pixels?.data?.length === 'number') return pngOf(pixels, warn)
  const hint = then === undefined ? '' : ': it is a promise, so await it first'
  throw new Error(`expected a path, bytes or { data, width, height }${hint}`)
}

function pixelsOfTensor(tensor: Tensor): Pixels {
  const [height, width, channels = 1, ...more] = tensor.shape
  if (height === undefined || width === undefined || more.length > 0) {
    throw new Error(`expected a tensor of shape [height, width, channels], got [${tensor.shape.join(', ')}]`)
  }
  return { data: tensor.dataSync() as ArrayLike<number>, width, height, channels }
}

function pixelsOf(canvas: Canvas): Pixels {
  const context = canvas.getContext('2d') as { getImageData(...of: number[]): Pixels }
  return context.getImageData(0, 0, canvas.width, canvas.height)
}

/** Of a file by its first bytes; one that says nothing keeps its own. */
function extensionOf(source: string | Uint8Array, family: Family): string {
  const first = typeof source === 'string' ? beginOf(source)
    : Buffer.from(source.buffer, source.byteOffset, Math.min(source.length, FIRST_BYTES))
  const kind = kindOf(first.toString('latin1'), family)
  if (kind !== null) return kind.extension
  if (typeof source === 'string') return extname(source)
  throw new Error(`the bytes are not in a supported format (${extensionsOf(family).join(', ')})`)
}

/** Empty when it cannot be read: whoever copies it says why. */
function beginOf(path: string): Buffer {
  const first = Buffer.alloc(FIRST_BYTES)
  try {
    const file = openPlain(withHome(path))
    try {
      return first.subarray(0, readSync(file, first, 0, FIRST_BYTES, 0))
    } finally {
      closeSync(file)
    }
  } catch {
    return Buffer.alloc(0)
  }
}

/** Samples from -1 to 1, those of the channels in turn; whole numbers of 16 bits are as they are. */
function wavOf(data: Exclude<AudioSource, string | Uint8Array>, rate: number, channels: number): Buffer {
  if (typeof data?.length !== 'number') throw new Error('expected a path, bytes or an array of samples')
  const isRight = [rate, channels].every((one) => Number.isInteger(one) && one > 0) && channels < 2 ** 16
  if (!isRight || data.length % channels !== 0) {
    throw new Error(`invalid audio: ${data.length} samples, ${channels} channels, sample rate ${rate}`)
  }
  const out = Buffer.alloc(44 + 2 * data.length)
  out.write('RIFF\0\0\0\0WAVEfmt ', 'latin1')
  out.writeUInt32LE(out.length - 8, 4)
  out.writeUInt32LE(16, 16)
  // Samples as whole numbers.
  out.writeUInt16LE(1, 20)
  out.writeUInt16LE(channels, 22)
  out.writeUInt32LE(rate, 24)
  out.writeUInt32LE(2 * channels * rate, 28)
  out.writeUInt16LE(2 * channels, 32)
  out.writeUInt16LE(16, 34)
  out.write('data', 36, 'latin1')
  out.writeUInt32LE(2 * data.length, 40)
  const [scale, lowest] = scaleOf(data)
  for (let i = 0, at = 44; i < data.length; i++, at += 2) {
    const sample = data[i]!
    if (typeof sample !== 'number') throw new Error(`sample ${i} is a ${typeof sample}, not a number`)
    out.writeInt16LE(halfEven(Math.max(lowest, Math.min(32_767, scale * (sample || 0)))), at)
  }
  return out
}

/** Floats up to this are clipped to 1. Larger samples are on the scale of integers. */
const OVERSHOOT_MAX = 16

/** The factor that gives samples of 16 bits, and the lowest of these. */
function scaleOf(data: ArrayLike<number>): [scale: number, lowest: number] {
  if (data instanceof Int16Array) return [1, -32_768]
  if (data instanceof Int8Array) return [256, -32_768]
  let peak = 0
  for (let i = 0; i < data.length; i++) {
    if (Number.isFinite(data[i])) peak = Math.max(peak, Math.abs(data[i]!))
  }
  if (peak <= OVERSHOOT_MAX) return [32_767, -32_767]
  return [peak <= 2 ** 15 ? 1 : data instanceof Int32Array ? 2 ** -16 : 32_767 / peak, -32_768]
}

/** As Python rounds. */
function halfEven(value: number): number {
  const near = Math.round(value)
  return near - value === 0.5 && near % 2 !== 0 ? near - 1 : near
}
