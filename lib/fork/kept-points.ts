/** Which of a parent's points are in its rows at the point of a fork, and how far their copy has come. */
import type { Ledger } from '../ledger/index.ts'
import { countedIn, orderOf, supersededIn, type Order } from '../query/core-order.ts'
import { Collector } from '../query/core-records.ts'
import { supersededAfterMerge } from '../query/core-repeats.ts'
import { portions, type History } from '../query/history.ts'
import { EXPORT_BYTES_MAX } from '../query/limits.ts'
import { collect } from '../query/reading.ts'
import { isAccepted } from '../state/membership/members.ts'
import { familiesIn, type CallShape, type Family, type Member, type Metric } from '../state/model.ts'
import { passOf } from '../state/rewinds/passes.ts'
import { StepSet } from '../state/steps.ts'
import type { Point } from './point.ts'
import { limitOf } from '../state/rows/surviving.ts'

/** A fork derives totals and rates by itself. */
export const isMerged = (member: Member): boolean =>
  isAccepted(member) && member.launch !== null && !member.isDerived

/** Metrics whose points are kept together: those of a family, or one with `merge=`. */
export interface Part {
  family: Family
  metrics: Metric[]
  /** The seqs of the records that later ones have replaced. */
  replaced: Map<Member, StepSet>
  /** Of each process that still has records to copy: the step that it has come to, and its last record. */
  left: Map<Member, { step: number; lastSeq: number }>
}

export class KeptPoints {
  readonly #history: History
  readonly #point: Point
  readonly #parts = new Map<Family, Part[]>()
  readonly #byShape = new Map<CallShape, Part[]>()
  /** For each launch, the earliest time of a value that is cut off, and whether any is kept. */
  readonly #launches = new Map<Member['launch'], { cutAt: number; hasKept: boolean }>()

  constructor(history: History, point: Point) {
    this.#history = history
    this.#point = point
    const { families, merges } = history.metrics
    for (const family of families) {
      const groups = Map.groupBy(family.metrics, (metric) => (merges.applies(metric) ? metric : null))
      const parts = [...groups.values()].map((metrics) => ({
        family,
        metrics,
        replaced: new Map(),
        left: new Map(),
      }))
      this.#parts.set(family, parts)
    }
  }

  /** In as many portions of metrics and ranges of steps as memory requires. */
  *read(ledger: Ledger): Generator<void> {
    const { members } = this.#history
    // One metric stands for its part, because only steps and seqs matter.
    const firsts = new Map([...this.#parts.values()].flat().map((part) => [part.metrics[0]!, part]))
    for (const portion of portions(this.#history, { metric: '*' }, EXPORT_BYTES_MAX)) {
      const wanted = portion.wanted.filter((metric) => firsts.has(metric))
      for (let from = wanted.length > 0 ? 0 : Infinity; from < Infinity;) {
        const collector = new Collector(wanted, members, { from, bytesMax: EXPORT_BYTES_MAX })
        yield* collect(ledger, this.#history, collector)
        for (const metric of wanted) {
          this.#sortOut(firsts.get(metric)!, orderOf(collector.of(metric.family)))
          yield
        }
        from = collector.upTo
      }
    }
  }

  #sortOut({ family, metrics, replaced, left }: Part, order: Order): void {
    const { records, of, at } = order
    const marks = supersededIn(order, countedIn(order, family, this.#history.timeline))
    for (const [entry, isSuperseded] of supersededAfterMerge(
      order,
      metrics[0]!,
      this.#history,
      marks,
    ).entries()) {
      const [{ member, seqs, steps, times }, i] = [records[of[entry]!]!, at[entry]!]
      if (!isMerged(member)) continue
      const [seq, step] = [seqs[i]!, steps[i]!]
      const launch = this.#launches.get(member.launch) ?? { cutAt: Infinity, hasKept: false }
      this.#launches.set(member.launch, launch)
      if (step > this.limitOf(family, member, passOf(member, seq))) {
        launch.cutAt = Math.min(launch.cutAt, times[i]! + member.clock.offset)
      } else if (isSuperseded === 1) {
        replaced
          .set(member, replaced.get(member) ?? new StepSet())
          .get(member)!
          .add(seq)
      } else {
        launch.hasKept = true
        const known = left.get(member)
        if (known === undefined) left.set(member, { step, lastSeq: seq })
        else known.lastSeq = Math.max(known.lastSeq, seq)
      }
    }
  }

  partsOf(shape: CallShape): Part[] {
    const parts = this.#byShape.get(shape) ?? familiesIn(shape).flatMap((family) => this.#parts.get(family)!)
    this.#byShape.set(shape, parts)
    return parts
  }

  limitOf(family: Family, member: Member, pass: number): number {
    return Math.min(this.#point.lastOf(family), limitOf(family, member, pass))
  }

  /** Whether the launch of a process had left the fork's history at this time of its clock. */
  isOver({ launch, clock }: Member, time: number): boolean {
    const { cutAt, hasKept } = this.#launches.get(launch) ?? { cutAt: Infinity, hasKept: false }
    return !hasKept || time + clock.offset > cutAt
  }

  /** Whether a record within the limit is to be copied. If so, it counts as copied. */
  take({ replaced, left }: Part, member: Member, seq: number, step: number): boolean {
    const progress = left.get(member)
    if (progress === undefined || replaced.get(member)?.has(seq) === true) return false
    if (seq < progress.lastSeq) progress.step = step
    else left.delete(member)
    return true
  }

  /** The lowest step of these metrics that is still to be copied. */
  completeBelow(metrics: readonly Metric[]): number {
    let lowest = Infinity
    for (const family of new Set(metrics.map((metric) => metric.family))) {
      for (const { left } of this.#parts.get(family)!) {
        for (const { step } of left.values()) lowest = Math.min(lowest, step)
      }
    }
    return lowest
  }
}
