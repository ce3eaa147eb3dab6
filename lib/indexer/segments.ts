/** Writes the records of each pass to a Parquet segment. */
import {
  columnNamesOf,
  SEGMENTS,
  segmentName,
  type SegmentFile,
  type Segments,
} from '../derived/segment-schema.ts'
import type { Entry } from '../ledger/index.ts'
import { LayoutCounts } from '../query/core-layout-counts.ts'
import { decoded } from '../query/reading.ts'
import type { Batch } from '../state/types.ts'
import { SEGMENT_CELLS_MAX, SEGMENT_RECUT_SHARE } from './limits.ts'
import type { Part, PartWriter, Pass } from './part.ts'
import { SegmentBuffer } from './segment-buffer.ts'

export const segmentsPart: Part<Segments> = {
  key: SEGMENTS,
  begin: (pass, previous) => new SegmentWriter(pass, previous),
}

class SegmentWriter implements PartWriter<Segments> {
  readonly #pass: Pass
  readonly #files: SegmentFile[]
  readonly #acked: Map<string, number>
  readonly #counts: LayoutCounts
  /** Of the segment that is being filled. */
  #first: number
  #resent: SegmentFile['resent'] = []
  #buffer = new SegmentBuffer()

  constructor(pass: Pass, previous: Segments | null) {
    this.#pass = pass
    this.#files = [...(previous?.files ?? [])]
    this.#acked = new Map(previous?.acked)
    this.#counts = new LayoutCounts(previous?.counts)
    this.#first = pass.from
    const last = this.#files.at(-1)
    const { entries, bytes } = pass.size
    if (last === undefined || last.last - last.first >= entries * SEGMENT_RECUT_SHARE) return
    if (last.bytes < bytes * SEGMENT_RECUT_SHARE) this.#reopen(this.#files.pop()!)
  }

  after(entry: Entry, batch: Batch | null): void {
    if (entry.type === 'note' || batch === null) return
    const { pos, instance, lastSeq } = entry
    const member = this.#pass.state.roster.get(instance)
    if (member === undefined || member.seat === null) return
    const acked = this.#acked.get(instance) ?? 0
    if (batch.firstSeq <= acked) this.#resent.push([pos, acked + 1])
    this.#acked.set(instance, Math.max(acked, lastSeq))
    this.#counts.add(instance, batch)
    this.#buffer.add(member, batch, acked + 1)
    if (this.#buffer.cells >= SEGMENT_CELLS_MAX) this.#write(pos)
  }

  finish(): Segments {
    const { pos } = this.#pass.state
    if (this.#first <= pos) this.#write(pos)
    return { files: this.#files, acked: [...this.#acked], counts: this.#counts.list() }
  }

  /** Continues a small segment under its name, so that a run that is often resumed has few files. */
  #reopen({ first, last, resent }: SegmentFile): void {
    const { ledger, state } = this.#pass
    const firstSeqs = new Map(resent)
    this.#first = first
    this.#resent = [...resent]
    for (const entry of ledger.entries(first)) {
      if (entry.pos > last) break
      if (entry.type === 'note') continue
      const [member, batch] = [state.roster.get(entry.instance), decoded(entry.data)]
      if (member?.seat && batch !== null) this.#buffer.add(member, batch, firstSeqs.get(entry.pos) ?? 0)
    }
  }

  #write(last: number): void {
    const [pass, first] = [this.#pass, this.#first]
    const { data, ...contents } = this.#buffer.encode(columnNamesOf(pass.state.inside()))
    this.#files.push({
      ...pass.write(segmentName(first), data),
      first,
      last,
      ...contents,
      resent: this.#resent,
    })
    this.#first = last + 1
    this.#resent = []
    this.#buffer = new SegmentBuffer()
  }
}
