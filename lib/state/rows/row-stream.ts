/**
 * The row stream: rows in the order in which they close, numbered from 1, then again where late points have
 * changed them. Pure.
 *
 * In: what State does while it applies a ledger. Out: groups of rows, all at one step and of one set of
 * ranks.
 * Invariants: numbers, order and points follow from the ledger alone, if it is applied `inParts`; a point
 * that is delivered (in the books of `local`) is in exactly one row of the stream, or waits in `changed` or
 * in a held row.
 * It keeps no rows: whoever wants them builds them while he is told.
 */
import { STREAM_ROWS } from '../limits.ts'
import type { Merge } from './merge.ts'
import type { Family, Member, Metric } from '../model.ts'
import type { LaterPass, PassLabel, PassRow } from './pass-rows.ts'
import type { Entry, SealBody } from '../types.ts'
import { survivors } from './surviving.ts'

export interface Group {
  /** Number of the row of its first metric; the others follow. */
  first: number
  metrics: readonly Metric[]
  step: number
  /** Each row has one point of each of these, by the place of their member. */
  of: readonly number[]
  /** They were closed before; their values are in the ledger only. */
  amends: boolean
  at: number
  /** No rows and no numbers: the rows of these metrics after `step` are void, unless they come again. */
  isRewind?: true
  /** By metric: what a tracker gets instead if it keeps every pass over a step. */
  passes?: readonly (PassRow | undefined)[] | undefined
  /** By metric: how such a tracker gets an amendment. */
  labels?: readonly (PassLabel | undefined)[] | undefined
  /**
   * `held`: no rows and no numbers; these rows close, and come later as `released`, whose values are in the
   * ledger only. `void`: a rewind has removed them while they were held. `repeat`: see unordered.ts.
   */
  kind?: 'held' | 'released' | 'void' | 'repeat'
  /** The first row of a repeat. */
  cuts?: boolean
}

export type Unsent = Pick<Group, 'metrics' | 'step' | 'of' | 'isRewind'>

/** Called before the rows lose their values: `merge` has them, if the rows are no amendments. */
export type TakeRows = (group: Group, merge: Merge) => void

const NO_POINTS: readonly number[] = []

export class RowStream {
  /** Number of the next row. */
  next = 1
  private readonly merge: Merge
  private readonly take: TakeRows
  /** Late points by the metrics that they came for: step to members. */
  private readonly changed = new Map<readonly Metric[], Map<number, number[]>>()
  /** The lowest step to which each metric was rewound since the last `amend` note. */
  private readonly rewinds = new Map<Metric, number>()
  private of: readonly number[] = []
  /** The metrics that have had a held row. Absent if there are none. */
  private readonly everHeld = new Set<Metric>()
  /** How often closed rows were rewound. */
  rewindCount = 0

  constructor(merge: Merge, take: TakeRows) {
    this.merge = merge
    this.take = take
    merge.onAmended = (family, step, member) => this.late(family, step, member)
  }

  /** Before the row closes. */
  seal(family: Family, step: number, at: number, passes?: Group['passes']): void {
    const of = this.shared(this.merge.holders(family, step))
    if (of.length > 0) this.give({ metrics: family.metrics, step, of, amends: false, at, passes })
  }

  /** In place of `seal`. Returns the members of the row's points. */
  hold(family: Family, step: number, at: number): readonly number[] {
    if (family.held === undefined) for (const metric of family.metrics) this.everHeld.add(metric)
    this.give({ metrics: family.metrics, step, of: [], amends: false, at, kind: 'held' })
    return this.shared(this.merge.holders(family, step))
  }

  /** For the held rows of a family from the step `from` on. */
  releaser(
    family: Family, from: number,
  ): (step: number, of: readonly number[], at: number, passes: Group['passes']) => void {
    const { metrics } = family
    const survives = family.cuts === null ? () => true : survivors(family, from)
    return (step, of, at, passes) => {
      if (of.length === 0) return
      const row = { metrics, step, of: this.shared(of), at }
      if (survives(step)) this.give({ ...row, amends: false, passes, kind: 'released' })
      else this.give({ ...row, amends: true, labels: passes, kind: 'void' })
    }
  }

  repeat(family: Family, from: number, at: number): void {
    const { metrics, sealed, held } = family
    const survives = survivors(family, from)
    let cuts = true
    for (const step of sealed.from(from)) {
      if (held?.has(step) === true || !survives(step)) continue
      this.give({ metrics, step, of: NO_POINTS, amends: true, at, kind: 'repeat', cuts })
      cuts = false
    }
  }

  amend(at: number, passes: readonly LaterPass[]): void {
    for (const group of passes) this.give({ ...group, amends: true, at })
    for (const group of this.amendments()) {
      const labels = this.merge.passes?.labelsOf(group.metrics, group.step, at)
      this.give({ ...group, amends: true, at, ...labels && { labels } })
    }
    this.changed.clear()
    this.rewinds.clear()
  }

  rewound({ metrics }: Family, step: number): void {
    this.rewindCount++
    for (const metric of metrics) this.rewinds.set(metric, Math.min(step, this.rewinds.get(metric) ?? step))
  }

  /** What no `release` or `amend` note has sent off yet, in the order in which they will. */
  *unsent(): Iterable<Unsent> {
    for (const { metrics, held } of new Set(Array.from(this.everHeld, ({ family }) => family))) {
      for (const [step, { of, late }] of held ?? []) yield { metrics, step, of: [...of, ...late] }
    }
    yield* this.merge.passes?.unsent() ?? []
    yield* this.amendments()
  }

  private *amendments(): Iterable<Unsent> {
    const rewound = Map.groupBy(this.rewinds.keys(), ({ family }) => family)
    const tails = new Map([...rewound].map(([family, metrics]) => {
      const step = metrics.reduce((lowest, metric) => Math.min(lowest, this.rewinds.get(metric)!), Infinity)
      const survives = survivors(family, step)
      return [family, { step, survives, late: new Map<number, number[]>() }]
    }))
    for (const group of this.lateGroups()) {
      const { step, of } = group
      const parts = Map.groupBy(tails.size === 0 ? [] : group.metrics, ({ family }) => family)
      if (![...parts.keys()].some((family) => tails.has(family))) yield group
      else for (const [family, metrics] of parts) {
        const tail = tails.get(family)
        // A row that has vanished still goes out, before its rewind: its points are booked as delivered.
        if (tail === undefined || step < tail.step || !tail.survives(step)) {
          yield { metrics: metrics.length === family.metrics.length ? family.metrics : metrics, step, of }
        } else tail.late.set(step, [...tail.late.get(step) ?? [], ...of])
      }
    }
    for (const [{ metrics }, { step }] of tails) yield { metrics, step, of: [], isRewind: true }
    for (const [{ metrics, sealed, amended, held }, { step: from, survives, late }] of tails) {
      for (const step of sealed.from(amended.has(from) ? from : from + 1)) {
        if (held?.has(step) !== true && survives(step)) yield { metrics, step, of: late.get(step) ?? [] }
      }
    }
  }

  private *lateGroups(): Iterable<Unsent> {
    const families = [...this.changed].sort(([a], [b]) => a[0]!.id - b[0]!.id || a.length - b.length)
    for (const [metrics, steps] of families) {
      for (const [step, of] of [...steps].sort(([a], [b]) => a - b)) yield { metrics, step, of }
    }
  }

  private late({ metrics }: Family, step: number, { index }: Member): void {
    let steps = this.changed.get(metrics)
    if (steps === undefined) this.changed.set(metrics, steps = new Map())
    const of = steps.get(step)
    if (of === undefined) steps.set(step, [index])
    else of.push(index)
  }

  private give(group: Omit<Group, 'first'>): void {
    this.take({ first: this.next, ...group }, this.merge)
    if (group.isRewind !== true && group.kind !== 'held') this.next += group.metrics.length
  }

  /** Mostly all ranks are in all rows: one list for all of them. */
  private shared(of: readonly number[]): readonly number[] {
    const same = of.length === this.of.length && of.every((index, i) => index === this.of[i])
    return this.of = same ? this.of : of
  }
}

/** A seal of many rows as several of some, so that not all of them have to be in memory at once. */
export function* inParts(entry: Entry): Iterable<Entry> {
  if (entry.type !== 'note' || entry.kind !== 'seal') return void (yield entry)
  const { groups, ...rest } = entry.body as SealBody
  for (const { metrics, steps } of groups) {
    const rows = metrics.reduce((sum, [from, to]) => sum + to - from + 1, 0)
    const most = Math.max(1, Math.floor(STREAM_ROWS / rows))
    for (const [start, stride, count] of steps) {
      for (let i = 0; i < count; i += most) {
        const part: SealBody['groups'][number]['steps'][number] =
          [start + stride * i, stride, Math.min(most, count - i)]
        yield { ...entry, body: { ...rest, groups: [{ metrics, steps: [part] }] } }
      }
    }
  }
}
