/**
 * What is known of a ledger before its values are read, and the reading of those of some metrics.
 *
 * In: a ledger. Out: members, metrics and seals; then the records of the metrics that are wanted, in as many
 * further readings as they need to stay within EXPORT_BYTES_MAX.
 * Invariant: nothing beyond the last entry of the first reading is seen, so the same metrics give the same
 * records at any time.
 */
import { openDerived } from '../derived/index.ts'
import { segmentsIn } from '../derived/segment-reader.ts'
import { SEGMENTS, type SegmentExtent } from '../derived/segment-schema.ts'
import type { Ledger } from '../ledger/index.ts'
import { EXPORT_BYTES_MAX, WINDOW_BYTES_SHARE, WINDOW_TAIL_SHARE_MAX } from './limits.ts'
import { globMatcher } from '../record/glob.ts'
import type { State } from '../state/index.ts'
import type { Metrics } from '../state/metrics.ts'
import type { Metric, Shape } from '../state/model.ts'
import { compareRoles } from '../state/membership/roles.ts'
import type { Timeline } from '../state/rewinds/timeline.ts'
import { overlaps } from './core-ranges.ts'
import { seriesOf } from './core-series-names.ts'
import { TailIndex } from './core-tail-index.ts'
import { windowsOf } from './core-windows.ts'
import { damagesOf } from './status/damages.ts'
import { Collector, RECORD_BYTES, VALUE_BYTES } from './core-records.ts'
import { collect, collectUnmatched, outlined, type Known } from './reading.ts'
import { restoreReadState } from './restore.ts'

export interface ReadOptions {
  /** Globs, any of which may match; without one: everything but `sys/`. */
  metric?: string | readonly string[]
  /** Exact names, as `seriesOf` gives them. They take the place of `metric`. */
  series?: readonly string[]
  /** Takes the place of both. */
  isWanted?: (metric: Metric) => boolean
  /** Only metrics of this role. */
  role?: string
  /** Only steps from the first to the last, inclusive. */
  steps?: readonly [first: number, last: number]
  /** A mesh dimension: one row per step and coordinate. */
  by?: string
  /** Of points that `merge=` combines, the last holds the result and the others are superseded. */
  merged?: boolean
  /** Also reads the records of calls that belong to no row. */
  withUnmatchedCalls?: boolean
  /** Memory for records, bytes. */
  bytesMax?: number
  /** Rows of one table at most. */
  tableRows?: number
  /** Told before the first row, for each damage of the ledger. */
  damaged?: (what: string) => void
  /** Told how many entries the first reading has read so far. */
  read?: (entries: number) => void
  /** Told when no metric matches, with those that there are. */
  unmatched?: (names: readonly string[]) => void
}

export interface History extends Known {
  metrics: Metrics
  /** Of the agents' own instances. */
  systems: Metrics
  timeline: Timeline
  ended: boolean
  /** How many records each shape has, if it has any. */
  totals: ReadonlyMap<Shape, number>
}

/** As of the last entry that the state has applied. */
export function historyIn(state: State): History {
  const { members, metrics, systems, timeline } = state.inside()
  const shapes = metrics.shapes.concat(systems.shapes).filter(({ records }) => records > 0)
  const totals = new Map(shapes.map((shape) => [shape, shape.records]))
  const ended = state.session['state'] === 'ended'
  const packArchives = (): void => state.packArchives()
  return { members, metrics, systems, timeline, ended, pos: state.pos, totals, packArchives }
}

export function historyOf(ledger: Ledger, options: ReadOptions = {}): History {
  const reading = readHistory(ledger, options)
  for (;;) {
    const { done, value } = reading.next()
    if (done === true) return value
  }
}

/** `historyOf` for a caller that must stay responsive: it yields after each batch. */
export function* readHistory(ledger: Ledger, options: ReadOptions = {}): Generator<void, History> {
  return yield* new HistoryReader(ledger).advance(options)
}

/** Follows a ledger from its newest snapshot. */
export class HistoryReader {
  readonly state: State
  /** Whether the last `advance` reached the end of the ledger. */
  isAtEnd = false
  readonly #ledger: Ledger
  readonly #tail: TailIndex
  /** The last entry in `#tail`. It differs from the state's if the newest snapshot is unusable. */
  #counted: number

  /** @param upTo The state starts at this position or before it. */
  constructor(ledger: Ledger, upTo = Infinity) {
    this.#ledger = ledger
    // Nobody asks for the newest row here.
    this.state = restoreReadState(ledger, { shownMax: 0, accept: ({ pos }) => pos <= upTo }, false)
    const segments = openDerived(ledger)?.section(SEGMENTS)
    this.#counted = segments?.pos ?? 0
    this.#tail = new TailIndex(this.#counted + 1)
  }

  /**
   * Reads to the end of the ledger, yielding after each batch. Earlier results share the changed state.
   *
   * @param limit Stops early once the state has taken this many entries or bytes of batches.
   */
  * advance(
    options: ReadOptions = {}, limit = { entries: Infinity, bytes: Infinity },
  ): Generator<void, History> {
    const { state } = this
    const last = state.pos + limit.entries
    let [entries, bytes] = [0, 0]
    this.isAtEnd = true
    for (const entry of this.#ledger.entries(Math.min(state.pos, this.#counted) + 1)) {
      if (entry.pos > last || bytes >= limit.bytes) {
        this.isAtEnd = false
        break
      }
      options.read?.(++entries)
      const batch = entry.type === 'batch' ? outlined(entry.data) : null
      if (entry.pos > state.pos) {
        state.apply(entry, batch ?? undefined)
        if (entry.type === 'batch') bytes += entry.data.length
      }
      if (entry.pos > this.#counted && entry.type === 'batch' && batch !== null) {
        const member = state.roster.get(entry.instance)
        if (member !== undefined && member.seat !== null) this.#tail.add(entry, member, batch)
      }
      this.#counted = Math.max(this.#counted, entry.pos)
      if (entry.type === 'batch') yield
    }
    const tail = this.#tail
    tail.dropUpTo(openDerived(this.#ledger)?.section(SEGMENTS)?.pos ?? 0)
    damagesOf(state, this.#ledger.path).forEach((what) => options.damaged?.(what))
    return { ...historyIn(state), tail }
  }
}

/** Each wanted metric with its records; one that is too large for memory comes in several parts, by step. */
export function* selections(
  ledger: Ledger, history: History, options: ReadOptions,
): Generator<{ metric: Metric; collector: Collector }> {
  const bytesMax = options.bytesMax ?? EXPORT_BYTES_MAX
  const { steps = [0, Infinity] } = options
  const derived = openDerived(ledger)
  const section = derived?.section(SEGMENTS)
  const isWanted = (one: SegmentExtent): boolean => one.steps !== null && overlaps([steps], one.steps)
  const segments = [...derived && section ? segmentsIn(derived, section.data, isWanted) : []]
    .filter(({ last }) => last <= history.pos)
  const records = [...history.totals.values()].reduce((sum, count) => sum + count, 0)
  const whole = windowsOf(segments, records, steps, Infinity)[0]!
  // Each window replays the entries that no segment covers, so those must be few.
  const hasShortTail = (segments.at(-1)?.last ?? 0) >= history.pos * (1 - WINDOW_TAIL_SHARE_MAX)
  for (const { wanted, bytes } of portions(history, options, bytesMax / whole.share)) {
    // A portion of several metrics never takes more than half, so the order by metric is kept.
    const windows = wanted.length === 1 && hasShortTail && bytes * whole.share > bytesMax / 2
      ? windowsOf(segments, records, steps, bytesMax * WINDOW_BYTES_SHARE / bytes) : [whole]
    let from = steps[0]
    for (const window of windows) {
      // What is known to fit must never be cut by step; what does not fit grows until it is cut.
      const limits = bytes * window.share > bytesMax && wanted.length === 1 ? { bytesMax }
        : { share: window.share, ...wanted.length === 1 && { bytesMax } }
      while (from < window.upTo) {
        const to = Math.min(steps[1] + 1, window.upTo)
        const collector = new Collector(wanted, history.members, { from, to, ...limits })
        const reading = collect(ledger, history, collector)
        while (reading.next().done !== true);
        if (options.withUnmatchedCalls === true) collectUnmatched(ledger, history, collector)
        from = collector.upTo = Math.min(collector.upTo, window.upTo)
        for (const metric of wanted) yield { metric, collector }
      }
    }
  }
}

/** Consecutive metrics by name, as many at a time as fit, and the memory that their records take. */
export function* portions(
  history: History, options: ReadOptions, bytesMax: number,
): Generator<{ wanted: Metric[]; bytes: number }> {
  let wanted: Metric[] = []
  let shapes = new Set<Shape>()
  let bytes = 0
  const bytesOf = (shape: Shape): number =>
    countOf(history, shape) * (VALUE_BYTES + (shapes.has(shape) ? 0 : RECORD_BYTES))
  for (const metric of wantedOf(history, options)) {
    const { family } = metric
    const withIt = family.shapes.reduce((sum, shape) => sum + bytesOf(shape), bytes)
    // The order of the records, and tables on their way, need the other half.
    if (wanted.length > 0 && withIt > bytesMax / 2) {
      yield { wanted, bytes }
      wanted = []
      shapes = new Set()
      bytes = 0
    }
    wanted.push(metric)
    for (const shape of family.shapes) {
      bytes += bytesOf(shape)
      shapes.add(shape)
    }
  }
  if (wanted.length > 0) yield { wanted, bytes }
}

const countOf = ({ totals }: History, shape: Shape): number =>
  (totals.get(shape) ?? 0) + (shape.unmatchedRecords ?? 0)

/** Points of all wanted metrics: there are no more rows than that. */
export function entriesOf(history: History, options: ReadOptions): number {
  const shapes = wantedOf(history, { ...options, unmatched: () => {} }).flatMap(({ family }) => family.shapes)
  return shapes.reduce((sum, shape) => sum + countOf(history, shape), 0)
}

/** By name, then role. */
export function wantedOf({ metrics, systems }: History, options: ReadOptions): Metric[] {
  const { metric, role, series, unmatched } = options
  const matches = metric === undefined ? (name: string) => !name.startsWith('sys/') : globMatcher(metric)
  const all = [...metrics.list, ...systems.list].filter((one) => role === undefined || one.role === role)
  const wanted = all.filter((one) => options.isWanted?.(one) ?? series?.includes(seriesOf(metrics, one))
    ?? matches(one.name))
  if (wanted.length === 0) unmatched?.(all.map(({ name }) => name))
  return wanted.sort((a, b) => (a.name === b.name ? compareRoles(a.role, b.role) : a.name < b.name ? -1 : 1))
}
