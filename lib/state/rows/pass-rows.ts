/**
 * One merged value for each pass over a step, with its epoch, for trackers that keep all of them. Pure.
 *
 * Only processes of the Comet and MLflow drop-ins take part, by declaring it in `facts` records. The first
 * pass over a step goes out with its row. Later ones become rows of the stream at `amend` notes.
 * Passes are counted per metric here, because ranks need not log the same metrics. Each value also has the
 * label that its process has last declared for its metric, and labelled values of one step are all kept.
 */
import { present, valueAt } from '../../base/assert.ts'
import { fieldsOf, labelOf, type CometLabel } from '../../record/comet-labels.ts'
import { Kind } from '../../record/index.ts'
import { OPEN_REPEATS_MAX } from '../limits.ts'
import { launchOf, rankOf, type Family, type Launch, type Member, type Metric, type Shape } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { ShapedGroup } from '../rewinds/passes.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import { StepSet } from '../steps.ts'
import type { Batch } from '../types.ts'
import type { MergeRules } from './merge-rules.ts'
import { select } from './surviving.ts'

interface Position {
  step: number
  pass: number
  /** How many values the process has logged at this step just before. Absent for none. */
  repeat?: number | undefined
}

export interface PassValue extends Position {
  member: Member
  seq: number
  epoch: number | null
  label?: CometLabel | undefined
  value: number
  weight: number
}

export interface PassRow {
  epoch: number | null
  /** That of the lowest rank. */
  label?: CometLabel | undefined
  /** In rank order. Null: those of the ordinary row. */
  values: PassValue[] | null
  /** Its place among all passes' rows of the metric, from 1. */
  nth: number
  /** Differs between passes, so that a tracker can order the values of one step. */
  at: number
}

export type PassLabel = Pick<PassRow, 'epoch' | 'label' | 'at'>

interface OpenPass extends Position {
  values: Map<Member, PassValue>
  /** The members of its points that came after the ordinary row had closed. */
  of: number[]
  hasWaited: boolean
}

/** A record of the first pass over an open step, with its values in the order of its shape. */
interface FirstRecord extends Omit<PassValue, keyof Position | 'value'> {
  values: number[]
  /** In place of `label`, if its values have different ones. */
  labels?: (CometLabel | undefined)[] | undefined
  /** The previous one of that shape and step. */
  next: FirstRecord | undefined
}

interface Series {
  latest: Map<Member, PassValue>
  /** By step, then by `keyOf`. */
  open: Map<number, Map<number | string, OpenPass>>
  /** By pass. All launches share it, so that a retry sends nothing twice. */
  sent: Map<number, StepSet>
  /** Repeats close in order, so the last one stands for all, and their number costs no memory. */
  lastRepeat?: Position & { launch: Launch | null }
  last: { nth: number; pass: number; at: number }
}

export interface LaterPass {
  metrics: readonly Metric[]
  step: number
  of: readonly number[]
  /** Absent if a rewind or a later launch has made it an ordinary amendment, which has `labels`. */
  passes?: PassRow[]
  labels?: PassLabel[]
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
  /** By metric name. Absent in a run without labels. */
  declare private labels?: Map<Member, Map<string, CometLabel>>
  declare private openRepeats?: number
  /** Processes without labels whose values of one step are all kept. */
  declare private repeating?: Set<Member>
  /** By step: the lowest rank's last value that has amended a row since the last `amend` note. */
  declare private amending?: Map<Metric, Map<number, PassValue>>
  private readonly timeline: Timeline
  private readonly rules: MergeRules

  constructor(timeline: Timeline, rules: MergeRules) {
    this.timeline = timeline
    this.rules = rules
  }

  useLabels(): void {
    this.labels ??= new Map()
  }

  /** Takes the records from seq `from` on, after the timeline has taken them. */
  take(member: Member, batch: Batch, groups: readonly ShapedGroup[], from: number): void {
    this.late.clear()
    const records: { seq: number; take: () => unknown }[] = []
    for (const { kind, seq, body } of batch.payloads) {
      const facts = kind === Kind.facts ? jsonOf(body) : {}
      const epoch = epochOf(facts)
      if (epoch !== undefined) records.push({ seq, take: () => this.epochs.set(member, epoch) })
      if ('keepsRepeats' in facts) records.push({ seq, take: () => this.keepRepeats(member) })
      if ('cometLabel' in facts) records.push({ seq, take: () => this.declare(member, facts['cometLabel']) })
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
      row: { ...this.close(series, first, values, at), values: isOwn ? values : null },
      waiting: later.length,
    }
  }

  /** Closes the later passes that are due. One that lacks a live process waits for one more call. */
  amend(at: number): { closed: LaterPass[]; waiting: number } {
    const closed: LaterPass[] = []
    let waiting = 0
    for (const member of this.labels?.keys() ?? []) if (member.archive !== null) this.labels?.delete(member)
    for (const member of this.repeating ?? []) if (member.archive !== null) this.repeating?.delete(member)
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
        const row = this.close(series, open, values, at)
        if (this.standsAlone(values)) closed.push({ metrics, step, of, passes: [row] })
        else if (of.length > 0) closed.push({ metrics, step, of, labels: [row] })
      }
    }
    return { closed, waiting }
  }

  /** For the amendment of a row at an `amend` note. */
  labelsOf(metrics: readonly Metric[], step: number, at: number): (PassLabel | undefined)[] {
    return metrics.map((metric) => {
      const series = this.series.get(metric)
      if (series === undefined) return undefined
      // A row that a rewind has only kept has no new call, so its label is not known.
      const isLabelled = [...series.latest.values()].some(({ label }) => label !== undefined)
      const { epoch, label } = this.amending?.get(metric)?.get(step) ?? {
        epoch: null,
        label: isLabelled ? { isLocal: true as const } : undefined,
      }
      return { epoch, label, at: Math.max(at, series.last.at + 1) }
    })
  }

  /** After an `amend` note. */
  forgetLabels(): void {
    delete this.amending
  }

  /** The late points that wait here. */
  *unsent(): Iterable<LaterPass> {
    for (const [metric, series] of this.series) {
      const metrics = [metric]
      for (const { step, of } of laterOf(metric, series)) if (of.length > 0) yield { metrics, step, of }
    }
  }

  private keepRepeats(member: Member): void {
    this.repeating = (this.repeating ?? new Set<Member>()).add(member)
    if (!this.epochs.has(member)) this.epochs.set(member, null)
  }

  private noteAmending(metric: Metric, logged: PassValue): void {
    const steps = this.amending?.get(metric) ?? new Map<number, PassValue>()
    this.amending = (this.amending ?? new Map<Metric, typeof steps>()).set(metric, steps)
    const known = steps.get(logged.step) ?? logged
    if (rankOf(logged.member).rank <= rankOf(known.member).rank) steps.set(logged.step, logged)
  }

  private declare(member: Member, body: unknown): void {
    if (this.labels === undefined) return
    const { metrics } = fieldsOf(body)
    const label = labelOf(body)
    const own = this.labels.get(member) ?? new Map<string, CometLabel>()
    for (const name of Array.isArray(metrics) ? metrics : []) own.set(String(name), label)
    this.labels.set(member, own)
    if (!this.epochs.has(member)) this.epochs.set(member, null)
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
    const declared = this.labels?.get(member)
    const firsts: [Series, PassValue][] = []
    for (const [metric, column] of shape.column) {
      const series = this.series.get(metric) ?? newSeries()
      this.series.set(metric, series)
      const value = valueAt(group.values, i + group.count * column)
      const last = hasRolledBack || this.rules.applies(metric) ? undefined : series.latest.get(member)
      const isBack = last !== undefined && (step < last.step || (step === last.step && epoch !== last.epoch))
      const pass = (last?.pass ?? 0) + Number(isBack)
      const label = declared?.get(metric.name)
      const isKept = label !== undefined || this.repeating?.has(member) === true
      const isRepeat = isKept && !isBack && last?.step === step
      // Over the limit, a value replaces the previous one.
      const repeat = isRepeat ? (last.repeat ?? 0) + Number((this.openRepeats ?? 0) < OPEN_REPEATS_MAX) : 0
      const logged = { member, seq, step, pass, repeat, epoch, label, value, weight }
      series.latest.set(member, logged)
      const isLate = isSent(metric.family, step)
      if (isLate) this.noteAmending(metric, logged)
      if (!isLate) {
        if (pass === 0 && repeat === 0) firsts.push([series, logged])
        else this.add(series, logged)
      } else if (isUnsent(series, logged)) {
        this.late.set(`${metric.id} ${seq}`, this.add(series, logged))
      } else if (last?.step === step && Object.is(last.value, value) && Object.is(last.weight, weight)) {
        this.late.set(`${metric.id} ${seq}`, 'equal')
      }
    }
    if (firsts.length < shape.column.size) return firsts.forEach(([series, one]) => this.add(series, one))
    const steps = this.firsts?.get(shape) ?? new Map<number, FirstRecord>()
    const values = firsts.map(([, { value }]) => value)
    const label = firsts[0]?.[1].label
    const isMixed = firsts.some(([, one]) => one.label !== label)
    const labels = isMixed ? firsts.map(([, one]) => one.label) : undefined
    steps.set(step, { member, seq, epoch, label, labels, weight, values, next: steps.get(step) })
    this.firsts = (this.firsts ?? new Map<Shape, typeof steps>()).set(shape, steps)
  }

  private expand(shape: Shape, step: number): void {
    const steps = this.firsts?.get(shape)
    for (let record = steps?.get(step); record !== undefined; record = record.next) {
      const { member, seq, epoch, labels, weight, values } = record
      let at = 0
      for (const metric of shape.column.keys()) {
        const series = present(this.series.get(metric), 'a logged metric has a series')
        const label = labels === undefined ? record.label : labels[at]
        this.add(series, { member, seq, step, pass: 0, epoch, label, value: valueAt(values, at++), weight })
      }
    }
    steps?.delete(step)
  }

  private add({ open }: Series, logged: PassValue): OpenPass {
    const { member, step, pass, repeat } = logged
    const passes = open.get(step) ?? new Map<number | string, OpenPass>()
    let row = passes.get(keyOf(logged))
    if (row === undefined) {
      row = { step, pass, repeat, values: new Map(), of: [], hasWaited: false }
      open.set(step, passes.set(keyOf(logged), row))
      if (repeat) this.openRepeats = (this.openRepeats ?? 0) + 1
    }
    if (logged.seq > (row.values.get(member)?.seq ?? 0)) row.values.set(member, logged)
    return row
  }

  private close(series: Series, row: OpenPass, values: PassValue[], at: number): PassRow {
    const { open, sent, last } = series
    const { step, pass, repeat } = row
    open.get(step)?.delete(keyOf(row))
    if (open.get(step)?.size === 0) open.delete(step)
    if (repeat) {
      this.openRepeats = present(this.openRepeats, 'an open repeat is counted') - 1
      series.lastRepeat = { step, pass, repeat, launch: values[0]?.member.launch ?? null }
    } else {
      const steps = sent.get(pass) ?? new StepSet()
      steps.add(step)
      sent.set(pass, steps)
    }
    last.at = Math.max(at, last.at + Number(pass !== last.pass || Boolean(repeat)))
    last.pass = pass
    const epoch = values.find((one) => one.epoch !== null)?.epoch ?? null
    return { epoch, label: values[0]?.label, values, nth: ++last.nth, at: last.at }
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

const byPosition = (a: Position, b: Position): number =>
  a.pass - b.pass || a.step - b.step || (a.repeat ?? 0) - (b.repeat ?? 0)

const keyOf = ({ pass, repeat }: Position): number | string => (repeat ? `${pass} ${repeat}` : pass)

const isSent = ({ sealed, held }: Family, step: number): boolean =>
  sealed.has(step) && held?.has(step) !== true

/** For a step whose ordinary row has closed. */
function isUnsent({ sent, lastRepeat }: Series, logged: PassValue): boolean {
  const { member, step, pass, repeat } = logged
  if (!repeat) return pass > 0 && sent.get(pass)?.has(step) !== true
  return lastRepeat?.launch !== member.launch || byPosition(logged, lastRepeat) > 0
}

const laterOf = ({ family }: Metric, { open }: Series): OpenPass[] =>
  [...open].flatMap(([step, passes]) => (isSent(family, step) ? [...passes.values()] : [])).sort(byPosition)

/** Of each rank, the value of its newest attempt, unless that is superseded. */
function countedOf({ family }: Metric, { step, values }: OpenPass): PassValue[] {
  return select(family, step, [...values.values()])
    .sort(({ member: a }, { member: b }) => rankOf(a).rank - rankOf(b).rank || a.started - b.started)
    .filter(({ member }, i, all) => all[i + 1]?.member.rank !== member.rank)
}
