/**
 * Keeps the min/max/mean pyramid current.
 *
 * A pass recomputes the buckets of the steps that changed, and writes them as a new layer. Recent layers of
 * similar size are merged into it, so a reader opens few files and a bucket is rewritten only a few times.
 */
import { openDerived } from '../derived/index.ts'
import {
  Layer,
  LayerBuilder,
  PYRAMID,
  type BlockSpan,
  type LayerFile,
  type PyramidFiles,
} from '../derived/pyramid.ts'
import { changesSince, marksOf } from '../query/charts/changes.ts'
import { encodeBuckets } from '../query/charts/core-bucket-codec.ts'
import { AT, lengthOf, STRIDE, widen, type Buckets } from '../query/charts/core-buckets.ts'
import { aligned, ALL_STEPS, clipped, covering, union, without } from '../query/core-ranges.ts'
import { historyIn, type History } from '../query/history.ts'
import { CHANGED_RANGES_MAX } from '../query/limits.ts'
import {
  joined,
  openPyramid,
  StoredMetric,
  UnreadablePyramid,
  type Piece,
  type Pyramid,
  type PyramidIndex,
  type StoredFamily,
} from '../query/charts/pyramid.ts'
import { fill, Fold } from '../query/charts/record-buckets.ts'
import type { Family, Metric } from '../state/model.ts'
import {
  PYRAMID_ARRAYS_MAX,
  PYRAMID_BLOCK_BUCKETS,
  PYRAMID_BUCKET_POINTS,
  PYRAMID_FAN_OUT,
  PYRAMID_LAYER_BYTES_MAX,
  PYRAMID_METRICS_MAX,
  PYRAMID_POINTS_MIN,
  PYRAMID_RECORD_BYTES_MAX,
  PYRAMID_RECORDS_MIN,
  PYRAMID_SPARSE_SHARE,
} from './limits.ts'
import { DamagedDerivedFile, type Part, type Pass } from './part.ts'

/** See the limits of the same names. Tests use small ones. */
export interface PyramidSizes {
  recordsMin: number
  bucketPoints: number
  blockBuckets: number
}

const SIZES: PyramidSizes = {
  recordsMin: PYRAMID_RECORDS_MIN,
  bucketPoints: PYRAMID_BUCKET_POINTS,
  blockBuckets: PYRAMID_BLOCK_BUCKETS,
}

export const pyramidPart = (sizes = SIZES): Part<PyramidFiles> => ({
  key: PYRAMID,
  begin: (pass, previous) => ({
    finish() {
      try {
        return new PyramidWriter(pass, previous ?? { index: null, layers: [] }, sizes).write()
      } catch (error) {
        throw error instanceof UnreadablePyramid ? new DamagedDerivedFile(error.message) : error
      }
    },
  }),
})

/** The work of a pass on one family. */
interface Update {
  /** Null: the family is computed anew, and its folds find the width. */
  kept: StoredFamily | null
  /** By the family's metrics, one for each range. */
  folds: Fold[][]
}

class PyramidWriter {
  readonly #pass: Pass
  readonly #previous: PyramidFiles
  readonly #sizes: PyramidSizes
  readonly #history: History
  readonly #points: number
  readonly #old: Pyramid | null

  constructor(pass: Pass, previous: PyramidFiles, sizes: PyramidSizes) {
    this.#pass = pass
    this.#previous = previous
    this.#sizes = sizes
    this.#history = historyIn(pass.state)
    this.#points = sumOf(this.#history.metrics.families, (one) => this.#recordsOf(one) * one.metrics.length)
    this.#old = openPyramid(openDerived(pass.ledger))
    if (previous.index !== null && this.#old === null) throw new UnreadablePyramid(previous.index.file)
  }

  write(): PyramidFiles {
    const [pass, history] = [this.#pass, this.#history]
    const records = sumOf(history.metrics.shapes, (shape) => history.totals.get(shape) ?? 0)
    if (records < this.#sizes.recordsMin && this.#points < PYRAMID_POINTS_MIN) return this.#previous
    const updates = this.#plan()
    const folds = [...updates.values()].flatMap((update) => update.folds.flat())
    this.#fill(folds)
    const index: PyramidIndex = { marks: marksOf(history), families: [] }
    const contents = new Map<Metric, Content>()
    for (const [family, update] of updates) {
      const stored = this.#describe(family, update)
      index.families.push(stored)
      family.metrics.forEach((metric, i) =>
        contents.set(metric, {
          width: stored.width,
          pieces: update.folds[i]!.map((fold) => ({ range: fold.range, buckets: fold.buckets() })),
        }),
      )
    }
    return {
      index: pass.write(`derived/pyramid-${history.pos}.json`, Buffer.from(JSON.stringify(index))),
      layers: folds.length === 0 ? this.#previous.layers : this.#addLayer(contents),
    }
  }

  /** Alternates between reading records and taking the plain rows, whose buckets the pass has already. */
  #fill(folds: readonly Fold[]): void {
    const { plain } = this.#pass
    let left = folds.map((fold) => ({
      fold,
      from: fold.range[0],
      known: clipped(plain.rangesOf(fold.metric.family), fold.range),
    }))
    while (left.length > 0) {
      for (const {
        fold,
        from,
        known: [next],
      } of left)
        fold.wanted = [from, next ? next[0] - 1 : fold.range[1]]
      this.#read(left.map(({ fold }) => fold).filter(({ wanted }) => wanted[0] <= wanted[1]))
      left = left.flatMap(({ fold, known: [next, ...known] }) => {
        if (next === undefined) return []
        fold.add(plain.bucketsOf(fold.metric, next), next[1])
        return { fold, from: next[1] + 1, known }
      })
    }
  }

  #read(folds: readonly Fold[]): void {
    let arrays = 0
    const portions = Map.groupBy(folds, ({ metric }) => {
      arrays += sumOf(metric.family.shapes, ({ ranks }) => ranks.length)
      return Math.floor(arrays / PYRAMID_ARRAYS_MAX)
    })
    for (const portion of portions.values()) {
      const reading = fill(this.#pass.ledger, this.#history, portion, { bytesMax: PYRAMID_RECORD_BYTES_MAX })
      while (reading.next().done !== true);
    }
  }

  #plan(): Map<Family, Update> {
    const history = this.#history
    const changes = changesSince(this.#pass.ledger, this.#old?.index.marks ?? null, history)
    return new Map(
      coveredOf(history.metrics.families).map((family): [Family, Update] => {
        const kept = this.#kept(family)
        if (kept === null) {
          const most = this.#bucketsFor(this.#recordsOf(family))
          return [
            family,
            { kept, folds: family.metrics.map((metric) => [new Fold(metric, ALL_STEPS, 1, most)]) },
          ]
        }
        const { width, open } = kept
        const ranges = covering(aligned([...changes(family), ...open], width), CHANGED_RANGES_MAX)
        const folds = family.metrics.map((metric) => ranges.map((range) => new Fold(metric, range, width)))
        return [family, { kept, folds }]
      }),
    )
  }

  /**
   * Null if the family is new, or its bucket width no longer suits it, as when the step stride has changed.
   * That is checked each time its records have doubled, so rebuilds cost a constant amount per record.
   */
  #kept(family: Family): StoredFamily | null {
    const known = this.#old?.familyOf(family.metrics[0]!)
    if (known === undefined) return null
    if (known.records < 2 * known.checkedAt || known.records === known.checkedAt) return known
    const pieces = this.#old!.stored(family.metrics[0]!).pieces([ALL_STEPS], known.width)
    const excess = sumOf(pieces, ({ buckets }) => lengthOf(buckets)) / this.#bucketsFor(known.records)
    return excess > 2 || (excess < 1 / 4 && known.width > 1) ? null : { ...known, checkedAt: known.records }
  }

  /**
   * The most buckets for the finest level. It follows points, not steps, so that the pyramid's share of the
   * disk and the cost of zooming below it are the same for any stride and any number of ranks.
   */
  #bucketsFor(records: number): number {
    const allowance = (PYRAMID_SPARSE_SHARE * this.#points) / this.#history.metrics.list.length
    // Widths are powers of two, so the factor centers the result on the target.
    return Math.ceil((Math.SQRT2 * Math.max(1, records, allowance)) / this.#sizes.bucketPoints)
  }

  #describe(family: Family, { kept, folds: [folds] }: Update): StoredFamily {
    const records = this.#recordsOf(family)
    // A fold knows its final width once it has merged its last rows.
    for (const fold of folds!) fold.buckets()
    return {
      metrics: family.metrics.map(({ id }) => id),
      width: kept?.width ?? folds![0]!.width,
      records,
      checkedAt: kept?.checkedAt ?? records,
      open: folds!.flatMap(({ open }) => (open === null ? [] : [open])),
    }
  }

  #addLayer(contents: ReadonlyMap<Metric, Content>): LayerFile[] {
    const layers = [...this.#previous.layers]
    const merged: Layer[] = []
    let builder = this.#build(contents, merged)
    for (let { bytes } = builder; layers.length > 0;) {
      const next = layers.at(-1)!.bytes
      if (next > 2 * bytes || next + bytes > PYRAMID_LAYER_BYTES_MAX) break
      merged.unshift(this.#load(layers.pop()!))
      bytes += next
    }
    if (merged.length > 0) builder = this.#build(contents, merged)
    const { data, directory } = builder.finish()
    return [...layers, { ...this.#pass.write(`derived/pyramid-${this.#history.pos}.bin`, data), directory }]
  }

  /** A layer of the new buckets, and of those in `below` that they do not replace. */
  #build(contents: ReadonlyMap<Metric, Content>, below: readonly Layer[]): LayerBuilder {
    const builder = new LayerBuilder(this.#history.metrics.list.length)
    for (const [metric, { width, pieces: fresh }] of contents) {
      const rest = without(
        ALL_STEPS,
        fresh.map(({ range }) => range),
      )
      const pieces = [...fresh, ...new StoredMetric(below, metric).pieces(rest, width)]
      if (pieces.length === 0) continue
      const blocks = blocksOf(joined(pieces), width, this.#sizes.blockBuckets)
      builder.add(metric.id, union(pieces.map(({ range }) => range)), blocks)
    }
    return builder
  }

  #load(file: LayerFile): Layer {
    const data = this.#pass.read(file)
    return new Layer(file, ({ offset, bytes }) => data.subarray(offset, offset + bytes))
  }

  #recordsOf({ shapes }: Family): number {
    return sumOf(shapes, (shape) => this.#history.totals.get(shape) ?? 0)
  }
}

/** The smallest families that fit, so that a loss keeps its pyramid beside per-layer statistics. */
function coveredOf(families: ReadonlySet<Family>): Family[] {
  let room = PYRAMID_METRICS_MAX
  const bySize = [...families].sort((a, b) => a.metrics.length - b.metrics.length)
  const covered = new Set(bySize.filter(({ metrics }) => (room -= metrics.length) >= 0))
  return [...families].filter((family) => covered.has(family))
}

/** The new buckets of a metric, all of `width` steps. */
interface Content {
  width: number
  pieces: Piece[]
}

/** All levels, from the buckets of the finest. It overwrites them. */
function blocksOf(finest: Buckets, finestWidth: number, size: number): (BlockSpan & { data: Uint8Array })[] {
  const blocks = []
  let stored = Infinity
  for (let [buckets, width] = [finest, finestWidth]; ; buckets = widen(buckets, width)) {
    // A level that saves less than half, as with scattered steps, is not worth its space.
    if (lengthOf(buckets) <= stored / 2) {
      stored = lengthOf(buckets)
      for (let at = 0; at < buckets.length; at += size * STRIDE) {
        const part = buckets.subarray(at, at + size * STRIDE)
        const [first, last] = [part[AT.firstStep]!, part[part.length - STRIDE + AT.lastStep]!]
        blocks.push({ width, first, last, data: encodeBuckets(part) })
      }
    }
    if (stored <= size) return blocks
    width *= PYRAMID_FAN_OUT
  }
}

function sumOf<T>(items: Iterable<T>, valueOf: (item: T) => number): number {
  let sum = 0
  for (const item of items) sum += valueOf(item)
  return sum
}
