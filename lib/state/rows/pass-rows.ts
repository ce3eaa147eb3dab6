/**
 * One merged value for each pass over a step, with its epoch, for trackers that keep all of them. Pure.
 *
 * A process takes part by declaring it in a `facts` record, as drop-ins do. The first pass over a step goes
 * out with its row. Later ones become rows of the stream at `amend` notes.
 * Passes are counted per metric here, because ranks need not log the same metrics. Each value also has the
 * label that its process has last declared for its metric, and labelled values of one step are all kept.
 */
import { present, valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import { declarationOf, type PassDeclaration } from '../../record/pass-facts.ts'
import type { ValueLabel } from '../../record/value-labels.ts'
import { OPEN_REPEATS_MAX } from '../limits.ts'
import { launchOf, rankOf, type Family, type Launch, type Member, type Metric, type Shape } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import { StepSet } from '../steps.ts'
import type { Batch } from '../types.ts'
import type { MergeRules } from './merge-rules.ts'
import { select } from './surviving.ts'

interface Position {
  step: number
  pass: number
  /** How many values the process has logged at this step just before. */
  repeat: number
}

/** What a process has declared so far. */
interface Declared {
  epoch: number | null
  keepsRepeats: boolean
  isTimed?: true
  /** By metric name. */
  labels: Map<string, ValueLabel>
}

/** One record, shared by the rows of its metrics. `values` and `labels` are in the order of its shape. */
interface Call {
  member: Member
  seq: number
  shape: Shape
  epoch: number | null
  weight: number
  values: number[]
  labels: (ValueLabel | undefined)[]
  /** By the aggregator's clock, if the process has declared that it counts. */
  time: number | undefined
}

/** One rank's part of a closed row. */
export type PassValue = Pick<Call, 'member' | 'weight'> & { value: number }

export interface PassRow {
  epoch: number | null
  /** That of the lowest rank. */
  label?: ValueLabel | undefined
  /** In rank order. Null: those of the ordinary row. */
  values: PassValue[] | null
  /** Its place among all passes' rows of the metric, from 1. */
  nth: number
  /** Differs between passes, so that a tracker can order the values of one step. */
  at: number
}

export type PassLabel = Pick<PassRow, 'epoch' | 'label' | 'at'>

interface OpenPass extends Position {
  calls: Map<Member, Call>
  /** The members of its points that came after the ordinary row had closed. */
  of: number[]
  hasWaited: boolean
}

interface Series {
  latest: Map<Member, Position & { call: Call }>
  /** By step, then by `keyOf`. */
  open: Map<number, Map<number | string, OpenPass>>
  /** By pass. All launches share it, so that a retry sends nothing twice. */
  sent: Map<number, StepSet>
  /** The steps whose first pass each launch of timed processes has sent. */
  sentBy?: Map<Launch, StepSet>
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
  /** Whether declared labels count. */
  usesLabels = false
  private readonly declared = new Map<Member, Declared>()
  private readonly series = new Map<Metric, Series>()
  /** What became of the current batch's values for closed rows, by metric ID and seq. */
  private readonly late = new Map<string, OpenPass | 'equal'>()
  /**
   * The calls of the first pass over an open step, by shape and step. They get an `OpenPass` only when the
   * step closes, because that takes about 1 KB per value, and a burst leaves many steps open.
   */
  private readonly firsts = new Map<Shape, Map<number, Call[]>>()
  private openRepeats = 0
  /** By step: the lowest rank's last call that has amended a row since the last `amend` note. */
  private readonly amending = new Map<Metric, Map<number, Call>>()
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
      const declaration = kind === Kind.facts ? declarationOf(jsonOf(body)) : null
      if (declaration !== null) records.push({ seq, take: () => this.declare(member, declaration) })
    }
    for (const one of records.length > 0 || this.declared.has(member) ? groups : []) {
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
    const calls = countedOf(metric, first)
    const row = this.close(metric, first, calls, at)
    return {
      row: later.length > 0 && this.standsAlone(calls) ? row : { ...row, values: null },
      waiting: later.length,
    }
  }

  /** Closes the later passes that are due. One that lacks a live process waits for one more call. */
  amend(at: number): { closed: LaterPass[]; waiting: number } {
    const closed: LaterPass[] = []
    let waiting = 0
    for (const [{ archive }, declared] of this.declared) {
      if (archive === null) continue
      declared.labels.clear()
      declared.keepsRepeats = false
    }
    for (const [metric, series] of this.series) {
      const metrics = [metric]
      for (const member of series.latest.keys()) if (member.archive !== null) series.latest.delete(member)
      const live = [...series.latest.values()].filter(({ call }) => call.member.state === 'live')
      const [slowest] = live.sort(byPosition)
      for (const open of laterOf(metric, series)) {
        if (!open.hasWaited && slowest !== undefined && byPosition(slowest, open) <= 0) {
          open.hasWaited = true
          waiting++
          continue
        }
        const { step, of } = open
        const calls = countedOf(metric, open)
        const row = this.close(metric, open, calls, at)
        if (this.standsAlone(calls)) closed.push({ metrics, step, of, passes: [row] })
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
      const call = this.amending.get(metric)?.get(step)
      const later = Math.max(at, series.last.at + 1)
      if (call !== undefined) return { epoch: call.epoch, label: labelIn(call, metric), at: later }
      // A row that a rewind has only kept has no new call, so its label is not known.
      const isLabelled = [...series.latest.values()].some((one) => labelIn(one.call, metric) !== undefined)
      return { epoch: null, label: isLabelled ? { isLocal: true } : undefined, at: later }
    })
  }

  /** After an `amend` note. */
  forgetLabels(): void {
    this.amending.clear()
  }

  /** The late points that wait here. */
  *unsent(): Iterable<LaterPass> {
    for (const [metric, series] of this.series) {
      const metrics = [metric]
      for (const { step, of } of laterOf(metric, series)) if (of.length > 0) yield { metrics, step, of }
    }
  }

  private noteAmending(metric: Metric, step: number, call: Call): void {
    const steps = this.amending.get(metric) ?? new Map<number, Call>()
    this.amending.set(metric, steps)
    const known = steps.get(step) ?? call
    if (rankOf(call.member).rank <= rankOf(known.member).rank) steps.set(step, call)
  }

  private declare(member: Member, { epoch, keepsRepeats, isTimed, labelled }: PassDeclaration): void {
    if (epoch === undefined && keepsRepeats === undefined && !this.usesLabels) return
    const declared: Declared = this.declared.get(member) ?? {
      epoch: null,
      keepsRepeats: false,
      labels: new Map(),
    }
    this.declared.set(member, declared)
    if (epoch !== undefined) declared.epoch = epoch
    declared.keepsRepeats ||= keepsRepeats === true
    if (isTimed) declared.isTimed = true
    if (labelled === undefined || !this.usesLabels) return
    for (const name of labelled.metrics) declared.labels.set(name, labelled.label)
  }

  private standsAlone(calls: readonly Call[]): boolean {
    return calls.length > 0 && !calls.some(({ member }) => this.hasRolledBack(member))
  }

  /** A rank may go back before another one declares the rollback, so their passes no longer match. */
  private hasRolledBack(member: Member): boolean {
    return this.timeline.rewinds.get(launchOf(member))?.some(({ pass }) => pass > 0) === true
  }

  private logged(member: Member, [shape, group]: ShapedGroup, i: number): void {
    const declared = this.declared.get(member)
    if (declared === undefined) return
    const step = valueAt(group.steps, i)
    const call: Call = {
      member,
      seq: valueAt(group.seqs, i),
      shape,
      epoch: declared.epoch,
      weight: group.weights?.[i] ?? NaN,
      values: shape.metrics.map((_, column) => valueAt(group.values, i + group.count * column)),
      labels: shape.metrics.map(({ name }) => declared.labels.get(name)),
      time: declared.isTimed && Math.round(valueAt(group.times, i) + member.clock.offset),
    }
    const hasRolledBack = this.hasRolledBack(member)
    const firsts: Series[] = []
    for (const [metric, column] of shape.column) {
      const series = this.series.get(metric) ?? newSeries()
      this.series.set(metric, series)
      const last = hasRolledBack || this.rules.applies(metric) ? undefined : series.latest.get(member)
      const isBack =
        last !== undefined && (step < last.step || (step === last.step && call.epoch !== last.call.epoch))
      const pass = (last?.pass ?? 0) + Number(isBack)
      const isKept = call.labels[column] !== undefined || declared.keepsRepeats
      const isRepeat = isKept && !isBack && last?.step === step
      // Over the limit, a value replaces the previous one.
      const repeat = isRepeat ? last.repeat + Number(this.openRepeats < OPEN_REPEATS_MAX) : 0
      const position = { step, pass, repeat, call }
      series.latest.set(member, position)
      // A tracker orders the values of one step by their times.
      if (call.time !== undefined && last?.call.time !== undefined)
        call.time = Math.max(call.time, last.call.time + Number(step <= last.step))
      const isLate = isSent(metric.family, step)
      const isRetrained = isLate && isKept && !hasRolledBack && isOfEarlierLaunch(series, position, call)
      const isOwnPass = isRetrained || (isLate && isUnsent(series, position, member))
      // An amendment with its label would send the value a second time.
      if (isLate && !(isOwnPass && call.time !== undefined)) this.noteAmending(metric, step, call)
      if (!isLate) {
        if (pass === 0 && repeat === 0) firsts.push(series)
        else this.add(series, position, call)
      } else if (isOwnPass) {
        this.late.set(`${metric.id} ${call.seq}`, this.add(series, position, call))
      } else if (last?.step === step && areEqual(last.call, call, metric)) {
        this.late.set(`${metric.id} ${call.seq}`, 'equal')
      }
    }
    if (firsts.length < shape.column.size) {
      for (const series of firsts) this.add(series, firstPassOver(step), call)
      return
    }
    const steps = this.firsts.get(shape) ?? new Map<number, Call[]>()
    this.firsts.set(shape, steps)
    // An array that begins empty would reserve room for 16 more.
    if (steps.get(step)?.push(call) === undefined) steps.set(step, [call])
  }

  private expand(shape: Shape, step: number): void {
    const steps = this.firsts.get(shape)
    for (const call of steps?.get(step) ?? []) {
      for (const metric of shape.column.keys()) this.add(this.seriesOf(metric), firstPassOver(step), call)
    }
    steps?.delete(step)
  }

  private seriesOf(metric: Metric): Series {
    return present(this.series.get(metric), 'a logged metric has a series')
  }

  private add({ open }: Series, position: Position, call: Call): OpenPass {
    const { step, pass, repeat } = position
    const passes = open.get(step) ?? new Map<number | string, OpenPass>()
    let row = passes.get(keyOf(position))
    if (row === undefined) {
      row = { step, pass, repeat, calls: new Map(), of: [], hasWaited: false }
      open.set(step, passes.set(keyOf(position), row))
      if (repeat > 0) this.openRepeats++
    }
    if (call.seq > (row.calls.get(call.member)?.seq ?? 0)) row.calls.set(call.member, call)
    return row
  }

  private close(metric: Metric, row: OpenPass, calls: readonly Call[], at: number): PassRow {
    const series = this.seriesOf(metric)
    const { open, sent, last } = series
    const { step, pass, repeat } = row
    const [lowest] = calls
    open.get(step)?.delete(keyOf(row))
    if (open.get(step)?.size === 0) open.delete(step)
    if (repeat > 0) {
      this.openRepeats--
      series.lastRepeat = { step, pass, repeat, launch: lowest?.member.launch ?? null }
    } else {
      const steps = sent.get(pass) ?? new StepSet()
      steps.add(step)
      sent.set(pass, steps)
      if (pass === 0 && lowest?.time !== undefined) noteSentBy(series, launchOf(lowest.member), step)
    }
    last.at = Math.max(at, lowest?.time ?? 0, last.at + Number(pass !== last.pass || repeat > 0))
    last.pass = pass
    return {
      epoch: calls.find((one) => one.epoch !== null)?.epoch ?? null,
      label: lowest && labelIn(lowest, metric),
      values: calls.map((call) => ({
        member: call.member,
        value: valueIn(call, metric),
        weight: call.weight,
      })),
      nth: ++last.nth,
      at: lowest?.time ?? last.at,
    }
  }
}

const columnOf = ({ shape }: Call, metric: Metric): number =>
  present(shape.column.get(metric), 'a call is in the rows of its own metrics')

const valueIn = (call: Call, metric: Metric): number => valueAt(call.values, columnOf(call, metric))

const labelIn = (call: Call, metric: Metric): ValueLabel | undefined => call.labels[columnOf(call, metric)]

const areEqual = (a: Call, b: Call, metric: Metric): boolean =>
  Object.is(valueIn(a, metric), valueIn(b, metric)) && Object.is(a.weight, b.weight)

const firstPassOver = (step: number): Position => ({ step, pass: 0, repeat: 0 })

const newSeries = (): Series => ({
  latest: new Map(),
  open: new Map(),
  sent: new Map(),
  last: { nth: 0, pass: 0, at: 0 },
})

const byPosition = (a: Position, b: Position): number =>
  a.pass - b.pass || a.step - b.step || a.repeat - b.repeat

const keyOf = ({ pass, repeat }: Position): number | string => (repeat ? `${pass} ${repeat}` : pass)

const isSent = ({ sealed, held }: Family, step: number): boolean =>
  sealed.has(step) && held?.has(step) !== true

/** For a step whose ordinary row has closed. */
function isUnsent({ sent, lastRepeat }: Series, position: Position, member: Member): boolean {
  const { step, pass, repeat } = position
  if (!repeat) return pass > 0 && sent.get(pass)?.has(step) !== true
  return lastRepeat?.launch !== member.launch || byPosition(position, lastRepeat) > 0
}

/** Whether only earlier launches have sent a first value of the step. */
const isOfEarlierLaunch = ({ sent, sentBy }: Series, { step, pass, repeat }: Position, call: Call): boolean =>
  call.time !== undefined &&
  pass + repeat === 0 &&
  sent.get(0)?.has(step) === true &&
  sentBy?.get(launchOf(call.member))?.has(step) !== true

function noteSentBy(series: Series, launch: Launch, step: number): void {
  const byLaunch = (series.sentBy ??= new Map<Launch, StepSet>())
  if (!byLaunch.has(launch)) {
    for (const one of byLaunch.keys())
      if (one.members.every(({ archive }) => archive !== null)) byLaunch.delete(one)
    byLaunch.set(launch, new StepSet())
  }
  byLaunch.get(launch)?.add(step)
}

const laterOf = ({ family }: Metric, { open }: Series): OpenPass[] =>
  [...open].flatMap(([step, passes]) => (isSent(family, step) ? [...passes.values()] : [])).sort(byPosition)

/** Of each rank, the call of its newest attempt, unless that is superseded. */
function countedOf({ family }: Metric, { step, calls }: OpenPass): Call[] {
  return select(family, step, [...calls.values()])
    .sort(({ member: a }, { member: b }) => rankOf(a).rank - rankOf(b).rank || a.started - b.started)
    .filter(({ member }, i, all) => all[i + 1]?.member.rank !== member.rank)
}
