/** Finds the rows of a stream that later rewinds and launches make void, so a backend can omit them. Pure. */
import { seriesName, type SeriesRow } from '../../backend/core-series.ts'

/** The rows of a metric after `step` are void. Those that still count come again, from row `before` on. */
export interface StreamRewind {
  metric: string
  role: string
  series: string
  step: number
  before: number
}

interface Amendment {
  n: number
  isVoid: boolean
  /** A drop-in has kept it from the tracker, so the earlier row is the only one that would arrive. */
  isLocal: boolean
}

export class AbandonedRows {
  /** The last one, by series and step. */
  readonly #amendments = new Map<string, Map<number, Amendment>>()
  readonly #rewinds = new Map<string, StreamRewind[]>()
  #lastSeen = 0

  /** Show it all rows and rewinds first, in order. */
  see(streamed: SeriesRow): void {
    const { n, amends, isRepeat, label, row } = streamed
    this.#lastSeen = n
    if (!amends || isRepeat) return
    const steps = this.#amendments.get(seriesName(streamed)) ?? new Map<number, Amendment>()
    this.#amendments.set(seriesName(streamed), steps)
    steps.set(row.step, { n, isVoid: row.count + row.nan + row.inf === 0, isLocal: label?.isLocal === true })
  }

  seeRewind(rewind: StreamRewind): void {
    this.#rewinds.set(rewind.series, [...(this.#rewinds.get(rewind.series) ?? []), rewind])
  }

  /** An abandoned row keeps its number and its points, which the books count, but has no value. */
  filter(read: SeriesRow): SeriesRow {
    // What it amends is omitted, so it is the first that the backend gets of its step.
    const streamed =
      read.amends && !read.isRepeat && read.n <= this.#lastSeen ? { ...read, amends: false } : read
    if (!this.#isAbandoned(streamed)) return streamed
    const empty = { value: null, min: null, max: null, std: null, count: 0, nan: 0, inf: 0, expected: 0 }
    return { ...streamed, row: { ...streamed.row, ...empty }, ranks: [] }
  }

  #isAbandoned(streamed: SeriesRow): boolean {
    const { n, epoch, row } = streamed
    const last = this.#amendments.get(seriesName(streamed))?.get(row.step)
    const rewind = this.#rewinds.get(seriesName(streamed))?.findLast(({ step }) => step < row.step)
    // After a rewind, the rows that still count come again.
    if (rewind !== undefined && n < rewind.before && (last?.n ?? 0) < rewind.before) return true
    if (last === undefined || last.n <= n) return false
    // One of several passes over a step is not replaced by the row's last value.
    return last.isVoid || (!last.isLocal && epoch === undefined)
  }
}
