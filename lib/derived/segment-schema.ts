/**
 * Segments are Parquet files with the records of a range of ledger positions: one row per `log()` call, and
 * one column per metric name.
 *
 * Rows are sorted by shape, process and arrival, so the records of one process in one shape form a span of
 * rows. rankzero reads a segment through an index inside the file instead of the Parquet footer: it locates
 * the spans and the pages of the column table (column-table.ts), so the cost of reading one metric does
 * not depend on how many there are.
 */
import type { Metrics } from '../state/metrics.ts'
import type { Bundle } from './bundles.ts'
import type { ByteRange, DerivedFile } from './files.ts'
import type { SectionKey } from './manifest.ts'
import type { Chunk } from './parquet-chunk.ts'

export const SEGMENTS: SectionKey<Segments> = { name: 'segments', version: 4 }

export interface Segments {
  /** Without gaps, from position 1 to the position of the section. */
  files: (SegmentFile | MergedSegments)[]
}

/** What the manifest says of a segment, or of all in a merged file. */
export type SegmentExtent = Pick<SegmentFile, 'first' | 'last' | 'records' | 'steps' | 'systemSteps'>

/** A bundle of segments that is a Parquet file too. */
export type MergedSegments = Bundle & SegmentExtent

export type StepRange = readonly [first: number, last: number]

export interface SegmentFile extends DerivedFile {
  /** Ledger positions, inclusive. */
  first: number
  last: number
  records: number
  /** Null: there is no such record. System metrics have their own steps, which would widen the range. */
  steps: StepRange | null
  systemSteps: StepRange | null
  /** Where the `SegmentIndex` is, as JSON. */
  index: ByteRange
}

/** The records of one process in the shape of one of its layouts. */
export type Span = [instance: string, layout: number, rows: number, firstStep: number, lastStep: number]

export interface SegmentIndex {
  /** In row order. */
  spans: Span[]
  step: Chunk
  time: Chunk
  seq: Chunk
  weight: Chunk
  /** The lengths of alternating runs of rows without and with a weight. */
  weighted: number[]
  /** The pages of the column table. */
  columns: ByteRange[]
}

export const FIXED_COLUMNS = ['step', 'rank', 'role', 'time', 'instance', 'seq', 'weight'] as const

/** Padded so that names sort by position. */
export const segmentName = (first: number): string => `points/${String(first).padStart(12, '0')}.parquet`

/** Not the name of its first segment: a query that listed the old files must not read points twice. */
export const mergedName = (first: number): string => `points/${String(first).padStart(16, '0')}.parquet`

/** In the footer: the metric of each column whose name differs, as JSON. */
export const RENAMED_KEY = 'rankzero.renamed'

/**
 * The column of each metric name. SQL engines ignore case, so a name that matches a fixed column or an
 * earlier metric in that way gets the suffix `#2`, `#3` and so on.
 */
export function columnNamesOf({
  metrics,
  systems,
}: {
  metrics: Metrics
  systems: Metrics
}): Map<string, string> {
  const taken = new Set<string>(['', ...FIXED_COLUMNS])
  const columns = new Map<string, string>()
  for (const { name } of [...metrics.list, ...systems.list]) {
    if (columns.has(name)) continue
    // UTF-8 has no lone surrogates, so names that differ only in those collide too.
    const stored = Buffer.from(name).toString()
    let column = stored
    for (let n = 2; taken.has(column.toLowerCase()); n++) column = `${stored}#${n}`
    taken.add(column.toLowerCase())
    columns.set(name, column)
  }
  return columns
}
