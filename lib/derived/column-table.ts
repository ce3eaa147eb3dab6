/**
 * Tells where the values of each metric are in a segment.
 *
 * It has an entry for each column of each shape, with the shapes in row order. Each page has a checksum of
 * its own, so a reader of one metric reads one page.
 */
import type { ByteRange } from './files.ts'
import type { Chunk } from './parquet-chunk.ts'

const PAGE_ENTRIES = 256
/** 32-bit numbers per entry: offset, bytes, checksum and number of values of the chunk, then `start`. */
const FIELDS = 5

export interface ColumnPlace {
  /** The Parquet column of the metric's name. */
  chunk: Chunk
  /** A column stores no nulls, so the values of a shape follow this many of earlier shapes. */
  start: number
}

export class ColumnTableBuilder {
  readonly #fields: Uint32Array

  constructor(entries: number) {
    this.#fields = new Uint32Array(FIELDS * entries)
  }

  set(entry: number, { chunk: [offset, bytes, crc, count], start }: ColumnPlace): void {
    this.#fields.set([offset, bytes, crc, count, start], FIELDS * entry)
  }

  pages(): Uint8Array[] {
    const bytes = new Uint8Array(this.#fields.buffer)
    const size = PAGE_ENTRIES * FIELDS * Uint32Array.BYTES_PER_ELEMENT
    const length = Math.ceil(bytes.length / size)
    return Array.from({ length }, (_, page) => bytes.subarray(page * size, (page + 1) * size))
  }
}

/** The places of some entries. Null: `read` has failed, or the table does not have them. */
export function readColumnPlaces(
  pages: readonly ByteRange[],
  entries: readonly number[],
  read: (ranges: ByteRange[]) => Uint8Array[] | null,
): ColumnPlace[] | null {
  const pageOf = (entry: number): number => Math.floor(entry / PAGE_ENTRIES)
  const needed = [...new Set(entries.map(pageOf))]
  const data = needed.every((page) => page < pages.length) ? read(needed.map((page) => pages[page]!)) : null
  if (data === null) return null
  const loaded = new Map(needed.map((page, i) => [page, new Uint32Array(data[i]!.buffer)]))
  return entries.map((entry): ColumnPlace => {
    const [page, at] = [loaded.get(pageOf(entry))!, FIELDS * (entry % PAGE_ENTRIES)]
    const [bytes, count] = [page[at + 1]!, page[at + 3]!]
    const coding = bytes === count * Float32Array.BYTES_PER_ELEMENT ? 'f32' : 'f64'
    return { chunk: [page[at]!, bytes, page[at + 2]!, count, coding], start: page[at + 4]! }
  })
}
