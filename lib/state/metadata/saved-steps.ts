/**
 * Tracks the steps of artifact versions, and where the ledger has the values of any step. Pure.
 *
 * A checkpoint and its validation can be logged in either order and hours apart, and the state keeps no
 * values of sealed rows. With this coarse index, query/versions/ reads a step without a full scan.
 */
import { STEP_INDEX_BATCHES, STEP_INDEX_RANGES, STEP_INDEX_RECORDS, STEP_INDEX_SPANS_MAX } from '../limits.ts'
import type { CommittedVersion } from '../../record/artifact.ts'
import { Kind } from '../../record/index.ts'
import { stepOfResume } from '../../record/run-state.ts'
import type { Member } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { Batch } from '../types.ts'

/** A record of a process. `time` is by the clock of its node. */
export interface Moment {
  member: Member
  seq: number
  time: number
}

export interface Save extends Pick<CommittedVersion, 'name' | 'version' | 'at' | 'missing'> {
  /** The last of its `artifact()` calls. Unknown if the ledger has lost them. */
  by?: Moment | undefined
}

/** A call of `resume()`: the process logs the steps from `step` on again. */
export interface Rewind extends Moment {
  step: number
}

/** By the clock of the aggregator of its job. */
export const correctedTime = ({ member, time }: Moment): number => time + member.clock.offset

export const lastOf = (calls: readonly Moment[]): Moment | undefined =>
  calls.map(({ member, seq, time }) => ({ member, seq, time }))
    .sort((a, b) => correctedTime(a) - correctedTime(b)).at(-1)

/** Consecutive ledger entries. */
export interface Span {
  first: number
  last: number
}

/**
 * The doubles of a span: its first and last position, then pairs of lowest and highest step, by layout
 * (metrics may count epochs while others count iterations).
 */
const [FIRST, LAST, RANGES] = [0, 1, 2] as const
const SPAN_SIZE = RANGES + 2 * STEP_INDEX_RANGES

export class SavedSteps {
  /** By step, in the order of their commits. */
  readonly saves = new Map<number, Save[]>()
  /** Saved steps whose metrics may have changed. Whoever stores the metrics removes the step. */
  readonly stale = new Set<number>()
  readonly rewinds: Rewind[] = []
  /** By `name:3`: the last call of each commit of a version that this run has created. */
  readonly calls = new Map<string, Moment[]>()
  commitCount = 0
  /** One array for all spans, because every snapshot holds them. */
  private spans = new Float64Array(0)
  private used = 0
  /** Of the last span. */
  private batches = 0
  private records = 0

  saved({ name, version, step, at, missing, isReused }: CommittedVersion, calls: readonly Moment[]): void {
    const [id, by] = [`${name}:${version}`, lastOf(calls)]
    this.commitCount++
    if (by !== undefined && isReused !== true) this.calls.set(id, [...this.calls.get(id) ?? [], by])
    if (step === null) return
    const saves = this.saves.get(step) ?? []
    const known = saves.find((save) => save.name === name && save.version === version)
    if (known === undefined) saves.push({ name, version, at, missing, by })
    else if (known.missing.length > 0) Object.assign(known, { at, missing, by })
    this.saves.set(step, saves)
    this.stale.add(step)
  }

  /** `pos`: the position of the batch in the ledger. */
  logged(member: Member, pos: number, batch: Batch): void {
    for (const { kind, seq, time, body } of batch.payloads) {
      // It may change how the values of the ranks are reduced.
      if (kind === Kind.define) this.invalidate()
      const step = kind === Kind.resume ? stepOfResume(jsonOf(body)) : null
      if (step !== null) this.rewinds.push({ member, seq, time, step })
    }
    if (batch.groups.length === 0) return
    const span = this.spanFor(pos)
    const { spans } = this
    const hasSaves = this.saves.size > 0
    for (const { layout, count, steps } of batch.groups) {
      const at = span + RANGES + 2 * (layout % STEP_INDEX_RANGES)
      this.records += count
      for (let i = 0; i < count; i++) {
        const step = steps[i]!
        if (step < spans[at]!) spans[at] = step
        if (step > spans[at + 1]!) spans[at + 1] = step
        if (hasSaves && this.saves.has(step)) this.stale.add(step)
      }
    }
  }

  invalidate(): void {
    for (const step of this.saves.keys()) this.stale.add(step)
  }

  /** The parts of the ledger that may have values of this step. */
  spansOf(step: number): Span[] {
    const { spans } = this
    const found: Span[] = []
    for (let span = 0; span < this.used; span += SPAN_SIZE) {
      let at = span + RANGES
      while (at < span + SPAN_SIZE && !(spans[at]! <= step && step <= spans[at + 1]!)) at += 2
      if (at < span + SPAN_SIZE) found.push({ first: spans[span + FIRST]!, last: spans[span + LAST]! })
    }
    return found
  }

  /** Adds a batch to the last span or to a new one, and returns where that span starts. */
  private spanFor(pos: number): number {
    if (this.used === 0 || this.batches >= STEP_INDEX_BATCHES || this.records >= STEP_INDEX_RECORDS) {
      this.beginSpan(pos)
    }
    this.batches++
    this.spans[this.used - SPAN_SIZE + LAST] = pos
    return this.used - SPAN_SIZE
  }

  /** Joins neighbors into spans of similar length, of which about half as many are left at most. */
  private coarsen(pos: number): void {
    const { spans } = this
    const longest = 4 * pos / STEP_INDEX_SPANS_MAX
    let kept = 0
    for (let span = SPAN_SIZE; span < this.used; span += SPAN_SIZE) {
      if (spans[span + LAST]! - spans[kept + FIRST]! > longest) {
        spans.copyWithin(kept += SPAN_SIZE, span, span + SPAN_SIZE)
        continue
      }
      // Lower and upper bounds alternate.
      for (let i = 0; i < SPAN_SIZE; i++) {
        spans[kept + i] = (i % 2 === 0 ? Math.min : Math.max)(spans[kept + i]!, spans[span + i]!)
      }
    }
    this.used = kept + SPAN_SIZE
  }

  private beginSpan(pos: number): void {
    if (this.used >= STEP_INDEX_SPANS_MAX * SPAN_SIZE) this.coarsen(pos)
    const span = this.used
    this.used += SPAN_SIZE
    if (this.used > this.spans.length) {
      const larger = new Float64Array(this.used + (span >> 2))
      larger.set(this.spans)
      this.spans = larger
    }
    this.spans[span + FIRST] = pos
    for (let at = span + RANGES; at < this.used; at += 2) this.spans.set([Infinity, -Infinity], at)
    this.batches = this.records = 0
  }
}
