/**
 * One merged value for each pass over a step, with its epoch, for trackers that keep all of them. Pure.
 *
 * Only processes of the Comet drop-in take part: they declare their epoch in `facts` records. The first pass
 * over a step goes out with its closing row. Later ones become rows of the stream at `amend` notes.
 * Passes are counted per metric here, because ranks need not log the same metrics.
 */
import { present, valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import { launchOf, rankOf, type Family, type Member, type Metric, type Shape } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { ShapedGroup } from '../rewinds/passes.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import { StepSet } from '../steps.ts'
import type { Batch } from '../types.ts'
import type { MergeRules } from './merge-rules.ts'
import { select } from './surviving.ts'

export interface PassValue {
  member: Member
  seq: number
  step: number
  pass: number
  epoch: number | null
  value: number
  weight: number
}

export interface PassRow {
  epoch: number | null
  /** In rank order. Null: those of the ordinary row. */
  values: PassValue[] | null
  /** Its place among all passes' rows of the metric, from 1. */
  nth: number
  /** Differs between passes, so that a tracker can order the values of one step. */
  at: number
}

interface OpenPass {
  step: number
  pass: number
  values: Map<Member, PassValue>
  /** The members of its points that came after the ordinary row had closed. */
  of: number[]
  hasWaited: boolean
}

/** A record of the first pass over an open step, with its values in the order of its shape. */
interface FirstRecord extends Omit<PassValue, 'step' | 'pass' | 'value'> {
  values: number[]
  /** The previous one of that shape and step. */
  next: FirstRecord | undefined
}

interface Series {
  latest: Map<Member, PassValue>
  /** By step, then by pass. */
  open: Map<number, Map<number, OpenPass>>
  /** By pass. All launches share it, so that a retry sends nothing twice. */
  sent: Map<number, StepSet>
  last: { nth: number; pass: number; at: number }
}

export interface LaterPass {
  metrics: readonly Metric[]
  step: number
  of: readonly number[]
  /** Absent if a rewind or a later launch has made it an ordinary amendment. */
  passes?: PassRow[]
}

export class PassRows {
  private readonly epochs = new Map<Member, number | null>()
  private readonly series = new Map<Metric, Series>()
  /** What became of the current batch's values for closed rows, by metric ID and seq. */
  private readonly late = new Map<string, OpenPass | 'equal'>()
  /**
   * By shape and step. They join their series only when the row closes, because that takes about 1 KB per
   * value, and a burst leaves many rows open. Absent from the snapshots of earlier releases.
   */
  private firsts?: Map<Shape, Map<number, FirstRecord>>
  private readonly timeline: Timeline
  private readonly rules: MergeRules

  constructor(timeline: Timeline, rules: MergeRules) {
    this.timeline = timeline
    this.rules = rules
  }

  /** Takes the records from seq `from` on, after the timeline has taken them. */
  take(member: Member, batch: Batch, groups: readonly ShapedGroup[], from: number): void {
    this.late.clear()
    const records: { seq: number; take: () => unknown }[] = []
    for (const { kind, seq, body } of batch.payloads) {
      const epoch = kind === Kind.facts ? epochOf(jsonOf(body)) : undefined
      if (epoch !== undefined) records.push({ seq, take: () => this.epochs.set(member, epoch) })
    }
    for (const one of records.length > 0 || this.epochs.has(member) ? groups : []) {
      for (let i = 0; i < one[1].count; i++) {
        records.push({ seq: valueAt(one[1].seqs, i), take: () => this.logged(member, one, i) })
      }
    }
    for (const { seq, take } of records.sort((a, b) => a.seq - b.seq)) if (seq >= from) take()
  }

  /** Whether a late record of the current batch only repeats the previous values of its process. */
  isEqual({ metrics }: Family, seq: number): boolean {
    return metrics.every(({ id }) => this.late.get(`${id} ${seq}`) === 'equal')
  }

  /** Assigns a late record of the current batch to its pass. False: it amends the ordinary row. */
  claim({ metrics }: Family, { index }: Member, seq: number): boolean {
    const rows = metrics.map(({ id }) => this.late.get(`${id} ${seq}`))
    if (!rows.every((row) => typeof row === 'object')) return false
    for (const { of } of rows) of.push(index)
    return true
  }

  /** The first pass over a step whose ordinary row closes, and how many later ones wait. */
  seal(metric: Metric, step: number, at: number): { row?: PassRow; waiting: number } {
    for (const shape of metric.family.shapes) this.expand(shape, step)
    const series = this.series.get(metric)
    const [first, ...later] = [...(series?.open.get(step)?.values() ?? [])].sort(byPosition)
    if (series === undefined || first === undefined) return { waiting: 0 }
    const values = countedOf(metric, first)
    const isOwn = later.length > 0 && this.standsAlone(values)
    return {
      row: { ...close(series, first, values, at), values: isOwn ? values : null },
      waiting: later.length,
    }
  }

  /** Closes the later passes that are due. One that lacks a live process waits for one more call. */
  amend(at: number): { closed: LaterPass[]; waiting: number } {
    const closed: LaterPass[] = []
    let waiting = 0
    for (const [metric, series] of this.series) {
      const metrics = [metric]
      for (const member of series.latest.keys()) if (member.archive !== null) series.latest.delete(member)
      const live = [...series.latest.values()].filter(({ member }) => member.state === 'live')
      const [slowest] = live.sort(byPosition)
      for (const open of laterOf(metric, series)) {
        if (!open.hasWaited && slowest !== undefined && byPosition(slowest, open) <= 0) {
          open.hasWaited = true
          waiting++
          continue
        }
        const { step, of } = open
        const values = countedOf(metric, open)
        const row = close(series, open, values, at)
        if (this.standsAlone(values)) closed.push({ metrics, step, of, passes: [row] })
        else if (of.length > 0) closed.push({ metrics, step, of })
      }
    }
    return { closed, waiting }
  }

  /** The late points that wait here. */
  *unsent(): Iterable<LaterPass> {
    for (const [metric, series] of this.series) {
      const metrics = [metric]
      for (const { step, of } of laterOf(metric, series)) if (of.length > 0) yield { metrics, step, of }
    }
  }

  private standsAlone(values: readonly PassValue[]): boolean {
    return values.length > 0 && !values.some(({ member }) => this.hasRolledBack(member))
  }

  /** A rank may go back before another one declares the rollback, so their passes no longer match. */
  private hasRolledBack(member: Member): boolean {
    return this.timeline.rewinds.get(launchOf(member))?.some(({ pass }) => pass > 0) === true
  }

  private logged(member: Member, [shape, group]: ShapedGroup, i: number): void {
    const epoch = this.epochs.get(member)
    if (epoch === undefined) return
    const [seq, step, weight] = [valueAt(group.seqs, i), valueAt(group.steps, i), group.weights?.[i] ?? NaN]
    const hasRolledBack = this.hasRolledBack(member)
    const firsts: [Series, PassValue][] = []
    for (const [metric, column] of shape.column) {
      const series = this.series.get(metric) ?? newSeries()
      this.series.set(metric, series)
      const value = valueAt(group.values, i + group.count * column)
      const last = hasRolledBack || this.rules.applies(metric) ? undefined : series.latest.get(member)
      const isBack = last !== undefined && (step < last.step || (step === last.step && epoch !== last.epoch))
      const pass = (last?.pass ?? 0) + Number(isBack)
      const logged = { member, seq, step, pass, epoch, value, weight }
      series.latest.set(member, logged)
      if (!metric.family.sealed.has(step)) {
        if (pass === 0) firsts.push([series, logged])
        else add(series, logged)
      } else if (pass > 0 && series.sent.get(pass)?.has(step) !== true) {
        this.late.set(`${metric.id} ${seq}`, add(series, logged))
      } else if (last?.step === step && Object.is(last.value, value) && Object.is(last.weight, weight)) {
        this.late.set(`${metric.id} ${seq}`, 'equal')
      }
    }
    if (firsts.length < shape.column.size) return firsts.forEach(([series, one]) => add(series, one))
    const steps = this.firsts?.get(shape) ?? new Map<number, FirstRecord>()
    const values = firsts.map(([, { value }]) => value)
    steps.set(step, { member, seq, epoch, weight, values, next: steps.get(step) })
    this.firsts = (this.firsts ?? new Map<Shape, typeof steps>()).set(shape, steps)
  }

  private expand(shape: Shape, step: number): void {
    const steps = this.firsts?.get(shape)
    for (let record = steps?.get(step); record !== undefined; record = record.next) {
      const { member, seq, epoch, weight, values } = record
      let at = 0
      for (const metric of shape.column.keys()) {
        const series = present(this.series.get(metric), 'a logged metric has a series')
        add(series, { member, seq, step, pass: 0, epoch, value: valueAt(values, at++), weight })
      }
    }
    steps?.delete(step)
  }
}

/** Undefined: this `facts` record declares none. */
export function epochOf({ cometEpoch }: Record<string, unknown>): number | null | undefined {
  if (cometEpoch === undefined) return undefined
  return Number.isSafeInteger(cometEpoch) ? Number(cometEpoch) : null
}

const newSeries = (): Series => ({
  latest: new Map(),
  open: new Map(),
  sent: new Map(),
  last: { nth: 0, pass: 0, at: 0 },
})

type Position = Pick<PassValue, 'pass' | 'step'>
const byPosition = (a: Position, b: Position): number => a.pass - b.pass || a.step - b.step

const laterOf = ({ family }: Metric, { open }: Series): OpenPass[] =>
  [...open]
    .flatMap(([step, passes]) => (family.sealed.has(step) ? [...passes.values()] : []))
    .sort(byPosition)

function add({ open }: Series, logged: PassValue): OpenPass {
  const { member, step, pass } = logged
  const passes = open.get(step) ?? new Map<number, OpenPass>()
  const row = passes.get(pass) ?? {
    step,
    pass,
    values: new Map<Member, PassValue>(),
    of: [],
    hasWaited: false,
  }
  open.set(step, passes.set(pass, row))
  if (logged.seq > (row.values.get(member)?.seq ?? 0)) row.values.set(member, logged)
  return row
}

/** Of each rank, the value of its newest attempt, unless that is superseded. */
function countedOf({ family }: Metric, { step, values }: OpenPass): PassValue[] {
  return select(family, step, [...values.values()])
    .sort(({ member: a }, { member: b }) => rankOf(a).rank - rankOf(b).rank || a.started - b.started)
    .filter(({ member }, i, all) => all[i + 1]?.member.rank !== member.rank)
}

function close(
  { open, sent, last }: Series,
  { step, pass }: OpenPass,
  values: PassValue[],
  at: number,
): PassRow {
  open.get(step)?.delete(pass)
  if (open.get(step)?.size === 0) open.delete(step)
  const steps = sent.get(pass) ?? new StepSet()
  steps.add(step)
  sent.set(pass, steps)
  last.at = Math.max(at, last.at + Number(pass !== last.pass))
  last.pass = pass
  const epoch = values.find((one) => one.epoch !== null)?.epoch ?? null
  return { epoch, values, nth: ++last.nth, at: last.at }
}
