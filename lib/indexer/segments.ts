/** Writes the records of each pass to a Parquet segment. */
import { isBundle, partsOf } from '../derived/bundles.ts'
import { openDerived } from '../derived/index.ts'
import { readSegmentIndex } from '../derived/segment-reader.ts'
import {
  columnNamesOf,
  SEGMENTS,
  segmentName,
  type SegmentFile,
  type Segments,
} from '../derived/segment-schema.ts'
import type { Entry } from '../ledger/index.ts'
import { decoded } from '../query/reading.ts'
import type { Member } from '../state/model.ts'
import type { Batch } from '../state/types.ts'
import { withBundle } from './bundles.ts'
import {
  SEGMENT_CELLS_MAX,
  SEGMENT_METRIC_CELLS,
  SEGMENT_RECUT_SHARE,
  SEGMENT_SPAN_ROWS,
  WIDE_SEGMENT_CELLS_MAX,
} from './limits.ts'
import { mergeSegments } from './merge-segments.ts'
import { DamagedDerivedFile, type Part, type PartWriter, type Pass } from './part.ts'
import { metricScaleOf } from './pass-size.ts'
import { SegmentBuffer } from './segment-buffer.ts'

export const segmentsPart: Part<Segments> = {
  key: SEGMENTS,
  begin: (pass, previous) => new SegmentWriter(pass, previous),
}

/** The ledger entries of a segment. */
type Extent = Pick<SegmentFile, 'first' | 'last'>

class SegmentWriter implements PartWriter<Segments> {
  readonly #pass: Pass
  readonly #files: Segments['files']
  /** The rank that each pool process had when a segment first could contain it. */
  readonly #poolRanks = new Map<Member, number>()
  /** Of the segment that is being filled. */
  #first: number
  #buffer = new SegmentBuffer()

  constructor(pass: Pass, previous: Segments | null) {
    this.#pass = pass
    this.#files = [...(previous?.files ?? [])]
    this.#first = pass.from
    this.#notePoolRanks()
    const last = this.#files.at(-1)
    const { entries, bytes } = pass.size
    if (last === undefined || last.last - last.first >= entries * SEGMENT_RECUT_SHARE) return
    if (last.bytes < bytes * SEGMENT_RECUT_SHARE) this.#reopen(this.#files.pop()!)
  }

  after(entry: Entry, batch: Batch | null): void {
    const { roster } = this.#pass.state
    if (entry.type === 'batch' && batch !== null) {
      const member = roster.get(entry.instance)
      if (member?.seat) this.#buffer.add(member, batch, roster.resent.get(entry.pos) ?? 0)
    }
    if (this.#isFull(entry.pos)) this.#write(entry.pos)
  }

  finish(): Segments {
    const { pos } = this.#pass.state
    if (this.#first <= pos) this.#write(pos)
    const pass = this.#pass
    return {
      files: withBundle(pass, this.#withCurrentRanks(), (due: readonly SegmentFile[]) =>
        mergeSegments(pass, due),
      ),
    }
  }

  /** A segment grows with the metrics, and with the processes, since each has a fixed cost in it. */
  #isFull(pos: number): boolean {
    const { state, from, size } = this.#pass
    const [entries, { cells, rows, spans }] = [pos + 1 - Math.max(from, this.#first), this.#buffer]
    if (entries < size.entries && cells < SEGMENT_CELLS_MAX) return false
    if (rows < SEGMENT_SPAN_ROWS * spans && cells < WIDE_SEGMENT_CELLS_MAX) return false
    if (entries >= size.entries * metricScaleOf(state)) return true
    const wanted = SEGMENT_METRIC_CELLS * state.inside().metrics.list.length
    return cells >= Math.max(SEGMENT_CELLS_MAX, Math.min(wanted, WIDE_SEGMENT_CELLS_MAX))
  }

  /** Continues a small segment under its name, so that a run that is often resumed has few files. */
  #reopen(segment: Extent): void {
    this.#first = segment.first
    this.#buffer = this.#replay(segment)
  }

  #write(last: number): void {
    this.#files.push(this.#encode(this.#buffer, { first: this.#first, last }))
    this.#notePoolRanks()
    this.#first = last + 1
    this.#buffer = new SegmentBuffer()
  }

  #notePoolRanks(): void {
    for (const member of this.#pass.state.roster.recent) {
      if (member.rank?.isPool !== true || this.#poolRanks.has(member)) continue
      this.#poolRanks.set(member, member.unpack().origin.rank)
    }
  }

  /** A pool process is renumbered when a fixed rank joins with its number. That outdates the rank column. */
  #withCurrentRanks(): Segments['files'] {
    const moved = [...this.#poolRanks].filter(([member, rank]) => member.unpack().origin.rank !== rank)
    if (moved.length === 0) return this.#files
    const instances = new Set(moved.map(([{ instance }]) => instance))
    const derived = openDerived(this.#pass.ledger)
    const isOutdated = (segment: SegmentFile): boolean => {
      const index = derived && readSegmentIndex(derived, segment)
      return index?.spans.some(([instance]) => instances.has(instance)) ?? true
    }
    // A merged file comes apart, and a later pass merges it again.
    return this.#files.flatMap((file): Segments['files'] => {
      const segments = isBundle(file) ? derived && partsOf<SegmentFile>(derived, file) : [file]
      if (segments === null) throw new DamagedDerivedFile(file.file)
      return segments.some(isOutdated) ? segments.map((one) => this.#encode(this.#replay(one), one)) : [file]
    })
  }

  #replay({ first, last }: Extent): SegmentBuffer {
    const { ledger, state } = this.#pass
    const buffer = new SegmentBuffer()
    for (const entry of ledger.entries(first)) {
      if (entry.pos > last) break
      if (entry.type === 'note') continue
      const [member, batch] = [state.roster.get(entry.instance), decoded(entry.data)]
      if (member?.seat && batch !== null) buffer.add(member, batch, state.roster.resent.get(entry.pos) ?? 0)
    }
    return buffer
  }

  #encode(buffer: SegmentBuffer, { first, last }: Extent): SegmentFile {
    const { data, ...contents } = buffer.encode(columnNamesOf(this.#pass.state.inside()))
    return { ...this.#pass.write(segmentName(first), data), first, last, ...contents }
  }
}
