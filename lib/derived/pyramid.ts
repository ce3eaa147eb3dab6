/**
 * The files of the min/max/mean pyramid. lib/query/charts/pyramid.ts interprets them.
 *
 * A layer holds the buckets of some ranges of steps, and hides older layers in these ranges. It consists of
 * blocks of buckets, a table of the blocks of each metric, and a directory of the tables by metric ID. Each
 * of these has its own checksum, so reading one metric at one level touches nothing else.
 */
import { crc32 } from '../base/crc32.ts'
import type { ByteRange, DerivedFile } from './files.ts'
import type { SectionKey } from './manifest.ts'

export interface LayerFile extends DerivedFile {
  directory: ByteRange
}

export interface PyramidFiles {
  /** JSON. Null while the run is too short to need a pyramid. */
  index: DerivedFile | null
  /** Oldest first. */
  layers: LayerFile[]
}

/** Raise the version when the files change, or the rules by which points merge into rows. */
export const PYRAMID: SectionKey<PyramidFiles> = { name: 'pyramid', version: 2 }

/** Consecutive buckets of `width` steps, with the steps of their first and last row. */
export interface BlockSpan {
  width: number
  first: number
  last: number
}

export interface MetricTable {
  /** The inclusive ranges of steps for which the layer has all rows. */
  ranges: readonly (readonly [number, number])[]
  blocks: (BlockSpan & ByteRange)[]
}

/** The numbers per entry of a directory, and per block of a table. */
const [RANGE_NUMBERS, BLOCK_NUMBERS] = [3, 6]

/** Returns the verified bytes, starting at a multiple of 8 in their buffer. It throws if they are damaged. */
export type ReadBytes = (range: ByteRange) => Uint8Array

export class Layer {
  readonly read: ReadBytes
  readonly #directory: Uint32Array

  constructor({ directory }: LayerFile, read: ReadBytes) {
    const { buffer, byteOffset, length } = read(directory)
    this.read = read
    this.#directory = new Uint32Array(buffer, byteOffset, length / 4)
  }

  /** Null: the layer has nothing of this metric. */
  table(metric: number): MetricTable | null {
    const [offset = 0, bytes = 0, crc = 0] = this.#directory.subarray(RANGE_NUMBERS * metric)
    if (bytes === 0) return null
    const { buffer, byteOffset } = this.read({ offset, bytes, crc })
    const all = new Float64Array(buffer, byteOffset, bytes / 8)
    const ranges = Array.from({ length: all[0]! }, (_, i) => [all[1 + 2 * i]!, all[2 + 2 * i]!] as const)
    const blocks: MetricTable['blocks'] = []
    for (let at = 1 + 2 * ranges.length; at < all.length; at += BLOCK_NUMBERS) {
      blocks.push({
        width: all[at]!,
        first: all[at + 1]!,
        last: all[at + 2]!,
        offset: all[at + 3]!,
        bytes: all[at + 4]!,
        crc: all[at + 5]!,
      })
    }
    return { ranges, blocks }
  }
}

export class LayerBuilder {
  bytes = 0
  readonly #parts: Uint8Array[] = []
  readonly #directory: Uint32Array

  constructor(metrics: number) {
    this.#directory = new Uint32Array(RANGE_NUMBERS * metrics)
  }

  /** The length of each block's `data` must be a multiple of 8. */
  add(
    metric: number,
    ranges: MetricTable['ranges'],
    blocks: readonly (BlockSpan & { data: Uint8Array })[],
  ): void {
    const entries = blocks.flatMap(({ width, first, last, data }) => {
      const { offset, bytes, crc } = this.#append(data)
      return [width, first, last, offset, bytes, crc]
    })
    const table = Float64Array.from([ranges.length, ...ranges.flat(), ...entries])
    const { offset, bytes, crc } = this.#append(new Uint8Array(table.buffer))
    this.#directory.set([offset, bytes, crc], RANGE_NUMBERS * metric)
  }

  finish(): { data: Uint8Array; directory: ByteRange } {
    const directory = this.#append(new Uint8Array(this.#directory.buffer))
    return { data: Buffer.concat(this.#parts), directory }
  }

  #append(data: Uint8Array): ByteRange {
    const range = { offset: this.bytes, bytes: data.length, crc: crc32(data) }
    this.#parts.push(data)
    this.bytes += data.length
    return range
  }
}
