/** Reads stored buckets. They describe the run at the index's position; `changes.ts` says what is stale. */
import type { Derived } from '../../derived/index.ts'
import { Layer, PYRAMID, type MetricTable, type PyramidFiles } from '../../derived/pyramid.ts'
import type { Metric } from '../../state/model.ts'
import type { Marks } from './changes.ts'
import { decodeBuckets } from './core-bucket-codec.ts'
import { concat, NO_BUCKETS, within, type Buckets } from './core-buckets.ts'
import { clipped, inner, without, type StepRange } from '../core-ranges.ts'

export interface PyramidIndex {
  marks: Marks
  families: StoredFamily[]
}

export interface StoredFamily {
  /** By ID. The family may have split since. */
  metrics: number[]
  /** Steps per bucket of the finest level. */
  width: number
  /** Its number of records, now and when the width was last checked. */
  records: number
  checkedAt: number
  /** Ranges that include every row that was not sealed. */
  open: StepRange[]
}

/** The buckets of all rows in a range. They may differ in width. */
export interface Piece {
  range: StepRange
  buckets: Buckets
}

export class UnreadablePyramid extends Error {}

export class Pyramid {
  readonly index: PyramidIndex
  readonly #derived: Derived
  readonly #files: PyramidFiles
  readonly #families = new Map<number, StoredFamily>()
  #layers: Layer[] | null = null

  constructor(derived: Derived, files: PyramidFiles, index: PyramidIndex) {
    this.#derived = derived
    this.#files = files
    this.index = index
    for (const family of index.families) for (const id of family.metrics) this.#families.set(id, family)
  }

  familyOf({ id }: Metric): StoredFamily | undefined {
    return this.#families.get(id)
  }

  /** @throws UnreadablePyramid here and from the result, if a file is damaged or has been replaced. */
  stored(metric: Metric): StoredMetric {
    this.#layers ??= this.#files.layers.map(
      (file) =>
        new Layer(file, (range) => {
          const bytes = this.#derived.readRange(file, range)
          if (bytes === null) throw new UnreadablePyramid(file.file)
          return bytes
        }),
    )
    return new StoredMetric(this.#layers, metric)
  }
}

const opened = new WeakMap<Derived, Pyramid>()

/** Null: there is none, or its index cannot be read. */
export function openPyramid(derived: Derived | null): Pyramid | null {
  const files = derived?.section(PYRAMID)?.data
  if (derived === null || files === undefined || files.index === null) return null
  if (!opened.has(derived)) {
    const bytes = derived.read(files.index)
    if (bytes === null) return null
    const index = JSON.parse(new TextDecoder().decode(bytes)) as PyramidIndex
    opened.set(derived, new Pyramid(derived, files, index))
  }
  return opened.get(derived)!
}

type Block = MetricTable['blocks'][number]

/** One metric in a stack of layers. */
export class StoredMetric {
  /** Newest first. */
  readonly #tables: { layer: Layer; table: MetricTable }[]
  readonly #decoded = new Map<Block, Buckets>()

  /** @param layers Oldest first. */
  constructor(layers: readonly Layer[], { id }: Metric) {
    this.#tables = layers.toReversed().flatMap((layer) => {
      const table = layer.table(id)
      return table === null ? [] : [{ layer, table }]
    })
  }

  /**
   * The widest stored buckets, of at most `widthMax` steps, that lie wholly inside the ranges. The pieces are
   * in no order, and leave out what no such bucket covers.
   */
  pieces(ranges: readonly StepRange[], widthMax: number): Piece[] {
    const pieces: Piece[] = []
    for (const { layer, table } of this.#tables) {
      const widths = [...new Set(table.blocks.map(({ width }) => width))].sort((a, b) => b - a)
      let left = ranges.flatMap((range) => clipped(table.ranges, range))
      for (const width of widths.filter((one) => one <= widthMax)) {
        const whole = inner(left, width)
        for (const range of whole) pieces.push(this.#read(layer, table, width, range))
        left = left.flatMap((range) => without(range, whole))
      }
      if (widths.length === 0) for (const range of left) pieces.push({ range, buckets: NO_BUCKETS })
      ranges = ranges.flatMap((range) => without(range, table.ranges))
    }
    return pieces
  }

  #read(layer: Layer, { blocks }: MetricTable, width: number, range: StepRange): Piece {
    const [first, last] = range
    const parts = blocks
      .filter((one) => one.width === width && one.first <= last && one.last >= first)
      .map((block) => {
        if (!this.#decoded.has(block)) this.#decoded.set(block, decodeBuckets(layer.read(block)))
        return within(this.#decoded.get(block)!, first, last)
      })
    return { range, buckets: concat(parts) }
  }
}

/** A copy of the buckets of disjoint pieces, by step. */
export const joined = (pieces: readonly Piece[]): Buckets =>
  concat(pieces.toSorted((a, b) => a.range[0] - b.range[0]).map(({ buckets }) => buckets))
