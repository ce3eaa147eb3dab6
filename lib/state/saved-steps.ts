/**
 * Tracks the steps of artifact versions, and where the ledger has the values of any step. Pure.
 *
 * A checkpoint and its validation can be logged in either order and hours apart, and the state keeps no
 * values of sealed rows. With this coarse index, query/step-metrics.ts reads a step without a full scan.
 */
import { STEP_INDEX_BATCHES, STEP_INDEX_RANGES, STEP_INDEX_RECORDS } from './limits.ts'
import type { CommittedVersion } from '../record/artifact.ts'
import { Kind } from '../record/index.ts'
import type { Member } from './model.ts'
import { jsonOf } from './payload.ts'
import type { Batch } from './types.ts'

export type Save = Pick<CommittedVersion, 'name' | 'version' | 'at' | 'missing'>

/** A call of `resume()`: the process logs the steps from `step` on again. */
export interface Rewind {
  member: Member
  seq: number
  time: number
  step: number
}

/** Consecutive ledger entries. */
export interface Span {
  first: number
  last: number
  batches: number
  records: number
  /** Pairs of lowest and highest step, by layout: metrics may count epochs while others count iterations. */
  ranges: Float64Array
}

export class SavedSteps {
  /** By step, in the order of their commits. */
  readonly saves = new Map<number, Save[]>()
  /** Saved steps whose metrics may have changed. Whoever stores the metrics removes the step. */
  readonly stale = new Set<number>()
  readonly rewinds: Rewind[] = []
  private readonly spans: Span[] = []

  saved({ name, version, step, at, missing }: CommittedVersion): void {
    if (step === null) return
    const saves = this.saves.get(step) ?? []
    const known = saves.find((save) => save.name === name && save.version === version)
    if (known === undefined) saves.push({ name, version, at, missing })
    else if (known.missing.length > 0) Object.assign(known, { at, missing })
    this.saves.set(step, saves)
    this.stale.add(step)
  }

  /** `pos`: the position of the batch in the ledger. */
  logged(member: Member, pos: number, batch: Batch): void {
    for (const { kind, seq, time, body } of batch.payloads) {
      // It may change how the values of the ranks are reduced.
      if (kind === Kind.define) this.invalidate()
      const step = kind === Kind.resume ? jsonOf(body)['step'] : null
      if (typeof step === 'number') this.rewinds.push({ member, seq, time, step })
    }
    if (batch.groups.length === 0) return
    const span = this.spanFor(pos)
    const { ranges } = span
    const hasSaves = this.saves.size > 0
    for (const { layout, count, steps } of batch.groups) {
      const at = 2 * (layout % STEP_INDEX_RANGES)
      span.records += count
      for (let i = 0; i < count; i++) {
        const step = steps[i]!
        if (step < ranges[at]!) ranges[at] = step
        if (step > ranges[at + 1]!) ranges[at + 1] = step
        if (hasSaves && this.saves.has(step)) this.stale.add(step)
      }
    }
  }

  invalidate(): void {
    for (const step of this.saves.keys()) this.stale.add(step)
  }

  /** The parts of the ledger that may have values of this step. */
  spansOf(step: number): Span[] {
    return this.spans.filter(({ ranges }) => {
      for (let at = 0; at < ranges.length; at += 2) {
        if (ranges[at]! <= step && step <= ranges[at + 1]!) return true
      }
      return false
    })
  }

  private spanFor(pos: number): Span {
    let span = this.spans.at(-1)
    if (span === undefined || span.batches >= STEP_INDEX_BATCHES || span.records >= STEP_INDEX_RECORDS) {
      const ranges = new Float64Array(2 * STEP_INDEX_RANGES).map((_, i) => i % 2 === 0 ? Infinity : -Infinity)
      this.spans.push(span = { first: pos, last: pos, batches: 0, records: 0, ranges })
    }
    span.last = pos
    span.batches++
    return span
  }
}
