/**
 * Finds the rows of a pass that need not be read back from its segments, which costs most with many ranks.
 *
 * A row is plain if it closed with every record that the ledger has for it, and no rule chooses among
 * them. None of its points is superseded, and its bucket can be computed as it closes. That is proved by
 * counting records, so a late, repeated, rejected or rewound one only sends its step the usual way.
 */
import { present, valueAt } from '../base/assert.ts'
import { greatest } from '../base/extremes.ts'
import type { Entry } from '../ledger/index.ts'
import { AT, concat, STRIDE, type Buckets } from '../query/charts/core-buckets.ts'
import { putRow, putSample } from '../query/charts/core-row-buckets.ts'
import type { StepRange } from '../query/core-ranges.ts'
import type { State } from '../state/index.ts'
import { isAccepted } from '../state/membership/members.ts'
import type { Family, Launch, Member, Metric, Shape } from '../state/model.ts'
import { isTransient } from '../state/membership/elastic.ts'
import { ranksLogging } from '../state/rows/expected.ts'
import type { Merge } from '../state/rows/merge.ts'
import { shapedGroups } from '../state/shaped-groups.ts'
import { valueOf } from '../state/rows/mesh.ts'
import { reduce, type View } from '../state/rows/reduce.ts'
import type { Group } from '../state/rows/row-stream.ts'
import { limitOf } from '../state/rows/surviving.ts'
import type { Batch } from '../state/types.ts'
import { PLAIN_BUCKETS_MAX, PLAIN_RANGES_MAX, PLAIN_STEPS_MAX } from './limits.ts'

/** The records of one shape and step in this pass, and the one of the lowest rank. */
interface Tally {
  records: number
  first: Member
  time: number
}

interface Closed {
  /** Member indexes. Consecutive rows share the list. */
  of: readonly number[]
  view: View
  bucket: Buckets
  /** The row has no value, which a bucket does not tell from NaN. */
  isNull: boolean
}

/** What the rows with the same processes have in common. They count in full below the step `limit`. */
interface Holders {
  limit: number
  expected: number
}

const rankOf = ({ rank }: Member): number => rank?.rank ?? Infinity

export class PlainRows {
  readonly #state: State
  readonly #ranksMin: number
  /** The highest step of any record of each shape. The snapshot keeps it for the next pass. */
  readonly #tops: Map<Shape, number>
  /** … and of any that is in no tally. */
  readonly #uncounted: Map<Shape, number>
  readonly #tallies = new Map<Shape, Map<number, Tally>>()
  /** How often each process had gone back before this pass. */
  readonly #turns: Map<Member, number>
  readonly #closed = new Map<Metric, Map<number, Closed>>()
  readonly #ranges = new Map<Family, StepRange[]>()
  #room = { steps: PLAIN_STEPS_MAX, buckets: PLAIN_BUCKETS_MAX }

  /** @param ranksMin Rows of fewer ranks are never plain: their buckets would outweigh their records. */
  constructor(state: State, extra: { tops?: Map<Shape, number> }, ranksMin: number) {
    this.#state = state
    this.#ranksMin = ranksMin
    this.#tops = extra.tops ??= new Map<Shape, number>()
    this.#uncounted = new Map(this.#tops)
    this.#turns = new Map(state.roster.recent.map((member) => [member, member.turns.length]))
  }

  /** Call it after the state has applied the entry. */
  count(entry: Entry, batch: Batch | null): void {
    const member = entry.type === 'batch' ? this.#state.roster.get(entry.instance) : undefined
    if (batch === null || !member?.rank) return
    const isLarge = member.rank.role.ranks.size >= this.#ranksMin
    for (const [shape, group] of shapedGroups(member, batch, batch.groups)) {
      const isCounted = isLarge && this.#room.steps >= group.count
      let top = -1
      for (let i = 0; i < group.count; i++) {
        const step = valueAt(group.steps, i)
        top = Math.max(top, step)
        if (isCounted) this.#tally(shape, step, member, valueAt(group.times, i))
      }
      raise(this.#tops, shape, top)
      if (!isCounted) raise(this.#uncounted, shape, top)
    }
  }

  /** Takes the state's row stream. */
  close({ metrics, step, of, amends, kind }: Group, merge: Merge): void {
    if (amends || kind !== undefined) return
    if (of.length < this.#ranksMin || this.#room.buckets < metrics.length) return
    const { family } = present(metrics[0], 'a row has a metric')
    const tally = this.#talliesAt(family, step).find(({ first }) => first.index === of[0])
    if (tally === undefined) return
    this.#room.buckets -= metrics.length
    const all = new Float64Array(metrics.length * STRIDE)
    const row = { step, count: of.length, expected: 0, time: tally.time, member: tally.first.index }
    let at = 0
    for (const [metric, sample] of merge.rows(family, step)) {
      const view = this.#state.inside().metrics.viewOf(metric)
      const value = putSample(all, at, sample, view)
      putRow(all, at, value, row)
      const isNull = Number.isNaN(value) && valueOf(sample, reduce(sample), view) === null
      const bucket = all.subarray(at, (at += STRIDE))
      const closed = this.#closed.get(metric) ?? new Map<number, Closed>()
      this.#closed.set(metric, closed.set(step, { of, view, bucket, isNull }))
    }
  }

  /** The longest ranges of steps in which every row is plain, ascending. Call it at the end of the pass. */
  rangesOf(family: Family): StepRange[] {
    const ranges = this.#ranges.get(family) ?? this.#findRanges(family)
    this.#ranges.set(family, ranges)
    return ranges
  }

  /** The rows in a part of those ranges, by step. */
  rowsOf(metric: Metric, [first, last]: StepRange): Pick<Closed, 'bucket' | 'isNull'>[] {
    const rows = [...(this.#closed.get(metric) ?? [])].filter(([step]) => first <= step && step <= last)
    return rows.sort(([a], [b]) => a - b).map(([, row]) => row)
  }

  /** The same as one bucket each. */
  bucketsOf(metric: Metric, range: StepRange): Buckets {
    return concat(this.rowsOf(metric, range).map(({ bucket }) => bucket))
  }

  #tally(shape: Shape, step: number, member: Member, time: number): void {
    let steps = this.#tallies.get(shape)
    if (steps === undefined) this.#tallies.set(shape, (steps = new Map<number, Tally>()))
    const tally = steps.get(step)
    if (tally === undefined) {
      steps.set(step, { records: 1, first: member, time })
      this.#room.steps--
      return
    }
    tally.records++
    if (rankOf(member) < rankOf(tally.first)) Object.assign(tally, { first: member, time })
  }

  #talliesAt({ shapes }: Family, step: number): Tally[] {
    return shapes.flatMap((shape) => this.#tallies.get(shape)?.get(step) ?? [])
  }

  #findRanges(family: Family): StepRange[] {
    const { merges } = this.#state.inside().metrics
    if (family.metrics.some((metric) => !this.#closed.has(metric) || merges.applies(metric))) return []
    const floor = greatest(family.shapes.map((shape) => this.#uncounted.get(shape) ?? -1))
    const logged = new Set(family.shapes.flatMap((shape) => [...(this.#tallies.get(shape)?.keys() ?? [])]))
    const known = new Map<Closed['of'], Holders>()
    const ranges: [number, number][] = []
    let current: [number, number] | null = null
    for (const step of Float64Array.from(logged).sort()) {
      if (step <= floor || !this.#confirm(family, step, known)) current = null
      else if (current === null) ranges.push((current = [step, step]))
      else current[1] = step
    }
    const longest = ranges.sort((a, b) => b[1] - b[0] - (a[1] - a[0])).slice(0, PLAIN_RANGES_MAX)
    return longest.sort((a, b) => a[0] - b[0])
  }

  /** Whether the row is plain. It then gets the number of expected ranks, which grows as they join. */
  #confirm(family: Family, step: number, known: Map<Closed['of'], Holders>): boolean {
    const records = this.#talliesAt(family, step).reduce((sum, tally) => sum + tally.records, 0)
    for (const metric of family.metrics) {
      const row = this.#closed.get(metric)?.get(step)
      if (row?.of.length !== records || row.view !== this.#state.inside().metrics.viewOf(metric)) return false
      const holders = known.get(row.of) ?? this.#holdersOf(family, row.of)
      known.set(row.of, holders)
      if (step >= holders.limit) return false
      row.bucket[AT.expected] = holders.expected
    }
    return true
  }

  #holdersOf(family: Family, indexes: readonly number[]): Holders {
    let launch: Launch | null = null
    let limit = Infinity
    for (const index of indexes) {
      const member = present(this.#state.roster.list[index], 'a row holds values of members')
      launch ??= member.launch
      // A pool process may get another rank, and a child the mesh of its parent.
      const isFixed =
        member.launch === launch && member.rank !== null && !isTransient(member) && !member.isChild
      if (!isFixed || !isAccepted(member)) return { limit: -1, expected: 0 }
      for (let pass = this.#turns.get(member) ?? 0; pass <= member.turns.length; pass++) {
        limit = Math.min(limit, limitOf(family, member, pass))
      }
    }
    return { limit, expected: ranksLogging(family, launch) }
  }
}

function raise(tops: Map<Shape, number>, shape: Shape, step: number): void {
  if (step > (tops.get(shape) ?? -1)) tops.set(shape, step)
}
