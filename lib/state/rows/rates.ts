/**
 * Tracks how far the total and the rate of each count are derived (docs/contributing/merging.md#rates). Pure.
 *
 * The aggregator computes both from the ledger (query/rates.ts) and appends them as batches of a member of
 * its own, so that every reader and backend gets them like logged values.
 */
import { greatest } from '../../base/extremes.ts'
import { Kind } from '../../record/index.ts'
import { countNameOf, rateNameOf, totalNameOf, type RateProgress } from '../../record/rates.ts'
import { Declared } from '../declared.ts'
import { RATE_CHANGES_MAX } from '../limits.ts'
import { roleOf } from '../membership/roles.ts'
import type { Metrics } from '../metrics.ts'
import type { Family, Member, Metric } from '../model.ts'
import { jsonOf } from '../payload.ts'
import { passOf } from '../rewinds/passes.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import type { Batch } from '../types.ts'
import { forOpenBlocks } from './blocks.ts'
import { keepsValues } from './mesh.ts'
import type { View } from './reduce.ts'

export interface Rate extends Omit<RateProgress, 'pos'> {
  count: Metric
  /** Null until it has joined. */
  writer: Member | null
  view: View
  /** The lowest step that each entry has changed since the last derived batch. Both ascend. */
  changes: { pos: number; step: number }[]
}

export class Rates {
  readonly all = new Map<Metric, Rate>()
  /** The ledger position of the entry that is being applied. */
  pos = 0
  private readonly metrics: Metrics
  private readonly declared = new Map<string, Declared<true>>()
  /** The seqs of `startsPass` records. */
  private readonly copiedTurns = new Map<Member, number[]>()

  constructor(metrics: Metrics) {
    this.metrics = metrics
  }

  /** Takes the body of a `define` record. Call `redefined` afterwards. */
  declare(member: Member, seq: number, { metric: glob, rate }: Record<string, unknown>): void {
    if (typeof glob !== 'string' || rate !== true) return
    const role = roleOf(member.unpack().origin)
    const declared = this.declared.get(role) ?? new Declared<true>()
    this.declared.set(role, declared)
    declared.declare(member, seq, glob, true)
  }

  redefined(metrics: readonly Metric[]): void {
    for (const rate of metrics.flatMap((metric) => this.all.get(metric) ?? [])) {
      const view = this.metrics.viewOf(rate.count)
      if (!keepsValues(rate.view, view)) this.changed(rate, 0)
      rate.view = view
    }
    this.adopt(metrics)
  }

  /** Call it with the metrics of each layout. */
  adopt(metrics: Iterable<Metric>): void {
    if (this.declared.size === 0) return
    for (const count of metrics) {
      if (this.all.has(count) || this.declared.get(count.role)?.of(count.name) !== true) continue
      // A pattern such as `tokens*` also matches the series of `tokens`.
      if (this.rateOf(count) !== undefined) continue
      const view = this.metrics.viewOf(count)
      this.all.set(count, { count, writer: null, view, next: 0, last: -1, overall: null, changes: [] })
    }
  }

  takeFacts(member: Member, seq: number, { startsPass }: Record<string, unknown>): void {
    if (startsPass === true) this.copiedTurns.set(member, [...(this.copiedTurns.get(member) ?? []), seq])
  }

  /** As `passOf`, but it also counts the passes that a fork's copy has joined. */
  passOf(member: Member, seq: number): number {
    return passOf(member, seq) + 1 + (this.copiedTurns.get(member)?.findLastIndex((one) => one < seq) ?? -1)
  }

  joined(writer: Member): void {
    const rate = this.writtenBy(writer)
    if (rate !== undefined) rate.writer = writer
  }

  /** Takes the records of a process that count for rows. */
  logged(groups: readonly ShapedGroup[]): void {
    for (const rate of this.all.values()) {
      for (const [{ column }, { steps, count }] of groups) {
        if (!column.has(rate.count)) continue
        this.changed(
          rate,
          steps.subarray(0, count).reduce((a, b) => Math.min(a, b)),
        )
      }
    }
  }

  /** Rows of the family may have changed or vanished from `step` on. */
  rewound(family: Family, step: number): void {
    for (const rate of this.all.values()) if (rate.count.family === family) this.changed(rate, step)
  }

  written(writer: Member, { payloads }: Batch): void {
    const [rate, facts] = [this.writtenBy(writer), payloads.findLast(({ kind }) => kind === Kind.facts)]
    if (rate === undefined || facts === undefined) return
    const { pos, next, last, overall } = jsonOf(facts.body)['rate'] as RateProgress
    // The ledger has grown while it was read.
    const changes = rate.changes.filter((change) => change.pos > pos)
    Object.assign(rate, { next: Math.min(next, changes[0]?.step ?? next), last, overall, changes })
  }

  /** The figure that stands for the run, if the metric is a rate. */
  overallOf(metric: Metric): number | null {
    const rate = this.all.size === 0 ? undefined : this.rateOf(metric)
    return rate !== undefined && metric.name === rateNameOf(rate.count.name) ? rate.overall : null
  }

  /** The series of the rate that the script logs itself. Nothing is derived then. */
  collisionOf({ count: { name, role } }: Rate): string | undefined {
    return [totalNameOf(name), rateNameOf(name)].find((series) => {
      const family = this.metrics.get(series, role)?.family
      return family !== undefined && isLogged(family)
    })
  }

  /** Null if the stored values are current. Otherwise the rows below this step are to be derived. */
  dueBelow(rate: Rate, isEnding: boolean): number | null {
    if (this.collisionOf(rate) !== undefined) return rate.last < 0 ? null : 0
    const { family } = rate.count
    const below = Math.min(isEnding ? Infinity : completeBelow(family), topOf(family) + 1)
    return below > rate.next || rate.last >= rate.next ? Math.max(below, rate.next) : null
  }

  /** Whether a count has a row in this range of steps that lacks its values. */
  isPending(from: number, below: number): boolean {
    return this.active().some(
      ({ count, next }) => next < below && topOf(count.family) >= Math.max(from, next),
    )
  }

  /** The first step whose row waits for a total as its x, or for the retrained rows before it. */
  axisUnknownFrom({ metrics, role }: Family): number {
    let from = Infinity
    for (const { count, next } of this.axes()) {
      const axis = totalNameOf(count.name)
      if (count.role === role && metrics.some((one) => this.metrics.stepMetricOf(one) === axis))
        from = Math.min(from, count.family.amended.top >= next ? 0 : next)
    }
    return from
  }

  /** Steps were logged again, and a total that is an x axis does not reach them yet. */
  get delaysAmends(): boolean {
    return this.axes().some(({ count, next }) => count.family.amended.top >= next)
  }

  private active(): Rate[] {
    return [...this.all.values()].filter((rate) => this.collisionOf(rate) === undefined)
  }

  private axes(): Rate[] {
    if (this.all.size === 0 || !this.metrics.hasStepMetrics) return []
    return this.active().filter(({ count: { name, role } }) =>
      this.metrics.isAxis({ name: totalNameOf(name), role }),
    )
  }

  private changed(rate: Rate, lowest: number): void {
    const [{ changes }, step] = [rate, Math.max(0, lowest)]
    rate.next = Math.min(rate.next, step)
    while ((changes.at(-1)?.step ?? -1) >= step) changes.pop()
    // Nothing empties the list while a series collides, so the oldest entries are joined.
    const [first, second] = changes
    if (first && second && changes.length >= RATE_CHANGES_MAX)
      changes.splice(0, 2, { ...second, step: first.step })
    changes.push({ pos: this.pos, step })
  }

  /** The rate that has a series of this name. */
  private rateOf({ name, role }: Metric): Rate | undefined {
    const count = this.metrics.get(countNameOf(name) ?? '', role)
    return count && this.all.get(count)
  }

  private writtenBy(writer: Member): Rate | undefined {
    const { origin } = writer.unpack()
    const count = this.metrics.get(origin.derivedFrom ?? '', roleOf(origin))
    return count && this.all.get(count)
  }
}

/** Whether some process logs it. A derived series is no evidence of how far the training has come. */
export const isLogged = ({ shapes }: Family): boolean =>
  shapes.some(({ ranks }) => ranks.some(({ lives }) => lives[0]?.isDerived !== true))

/** All but the derived ones. */
export const ownFamilies = ({ families }: Metrics): Family[] =>
  [...families].filter((family) => isLogged(family) || family.shapes.every(({ ranks }) => ranks.length === 0))

/** The highest step that was ever logged. */
export const topOf = ({ shapes }: Family): number =>
  greatest(
    shapes.flatMap(({ launches }) => Array.from(launches.values(), ({ top }) => top)),
    -1,
  )

/** Rows below this step are closed, and every live rank that logs the family has passed them. */
function completeBelow(family: Family): number {
  let below = Infinity
  forOpenBlocks(family, ({ step }) => {
    below = Math.min(below, step)
  })
  for (const { ranks, tracks } of family.shapes) {
    for (const [slot, { current }] of ranks.entries()) {
      if (current === null) continue
      below = Math.min(below, Math.max(current.unpack().highestOwn, tracks[slot]?.progress ?? -1))
    }
  }
  return below
}
