/**
 * The combined values of metrics with `merge=`, in the live state. Pure.
 *
 * Blocks hold only the last record of each rank. For a metric with a rule, `Merge` replaces that record's
 * value and weight with the ones kept here. Closed rows are kept only while status may show them; queries
 * recompute the others from the ledger (query/core-repeats.ts).
 */
import { append, partOf, resultOf, survivorsOf, type Part } from './combine.ts'
import { EarlyValues } from './early-values.ts'
import { modeAt, type MergeRules } from './merge-rules.ts'
import type { Family, Member, Metric } from '../model.ts'
import type { ShapedGroup } from '../shaped-groups.ts'

interface Row {
  byMember: Map<Member, Part[]>
  /** Aggregator time of the latest value. */
  lastAt: number
}

interface Rows {
  open: Map<number, Row>
  closed: Map<number, Row>
  /** The step of each process's latest value. After a rewind, it is the next row that status shows. */
  latest: Map<Member, number>
}

/** Where the values of a metric are in a batch. */
interface Source {
  group: ShapedGroup[1]
  column: number
}

/** Approximate heap size of one process's entry in a row. */
const ENTRY_BYTES = 300

export class Repeats {
  /** Memory of the open rows. */
  bytes = 0
  readonly early = new EarlyValues()
  private readonly rules: MergeRules
  private readonly metrics = new Map<Metric, Rows>()

  constructor(rules: MergeRules) {
    this.rules = rules
  }

  /** Takes the records from seq `from` on, after the timeline has taken them. */
  take(member: Member, groups: readonly ShapedGroup[], from: number, at: number): void {
    if (!this.rules.isUsed) return
    const sources = new Map<Metric, Source[]>()
    for (const [shape, group] of groups) {
      for (const [metric, column] of shape.column) {
        if (!this.rules.applies(metric)) continue
        if (!sources.has(metric)) sources.set(metric, [])
        sources.get(metric)!.push({ group, column })
      }
    }
    for (const [metric, its] of sources) this.takeMetric(member, metric, its, from, at)
  }

  /** Combines the values so far of a metric that has just got a rule for them. */
  takeEarly(metric: Metric, members: readonly Member[], at: number): void {
    const rows = this.rowsOf(metric)
    for (const [member, own] of Map.groupBy(this.early.of(metric, members), (one) => one.member)) {
      const modes = this.rules.modesOf(member, metric)
      for (const { step, seq, value, weight } of own) {
        const parts = this.partsOf(rows, metric, step, member, at)
        append(parts, partOf(member, modeAt(modes, seq), seq, value, weight), metric, step, this.rules)
        rows.latest.set(member, step)
      }
    }
  }

  has(metric: Metric): boolean {
    return this.metrics.has(metric)
  }

  /** The combination of a process's values. Undefined if the metric has no rule, or the row is not kept. */
  of(metric: Metric, step: number, member: Member): Part | undefined {
    const rows = this.metrics.get(metric)
    const parts = (rows?.open.get(step) ?? rows?.closed.get(step))?.byMember.get(member)
    return parts && resultOf(survivorsOf(parts, metric, step))
  }

  /** Call it when a row closes, after the metrics' newest rows are updated. */
  seal(family: Family, step: number): void {
    if (this.metrics.size === 0) return
    for (const metric of family.metrics) {
      const rows = this.metrics.get(metric)
      const row = rows?.open.get(step)
      if (rows === undefined || row === undefined) continue
      rows.open.delete(step)
      rows.closed.set(step, row)
      this.bytes -= ENTRY_BYTES * row.byMember.size
      prune(metric, rows)
    }
  }

  /**
   * Whether a live process may still add to the row: it has not logged the metric at a later step, and either
   * its latest `log()` call was at this step, or the row got a value after `idleBefore`.
   */
  isGrowing(family: Family, step: number, idleBefore: number): boolean {
    if (this.metrics.size === 0) return false
    for (const metric of family.metrics) {
      const row = this.metrics.get(metric)?.open.get(step)
      for (const [member, parts] of row?.byMember ?? []) {
        if (parts[0]!.mode === 'last' || member.state !== 'live') continue
        if (family.shapes.some((shape) => (member.unpack().tracks.get(shape)?.progress ?? -1) > step))
          continue
        if (member.unpack().lastStep === step || row!.lastAt > idleBefore) return true
      }
    }
    return false
  }

  private takeMetric(member: Member, metric: Metric, sources: Source[], from: number, at: number): void {
    const rows = this.rowsOf(metric)
    prune(metric, rows)
    const modes = this.rules.modesOf(member, metric)
    // A batch is grouped by layout, but floating-point sums depend on the order of logging.
    const records = sources.flatMap(({ group, column }) =>
      Array.from({ length: group.count }, (_, i) => ({ group, column, i, seq: group.seqs[i]! })),
    )
    for (const { group, column, i, seq } of records.sort((a, b) => a.seq - b.seq)) {
      if (seq < from) continue
      const step = group.steps[i]!
      const [value, weight] = [group.values[i + group.count * column]!, group.weights?.[i] ?? NaN]
      const parts = this.partsOf(rows, metric, step, member, at)
      append(parts, partOf(member, modeAt(modes, seq), seq, value, weight), metric, step, this.rules)
      rows.latest.set(member, step)
    }
  }

  private rowsOf(metric: Metric): Rows {
    const rows = this.metrics.get(metric) ?? { open: new Map(), closed: new Map(), latest: new Map() }
    this.metrics.set(metric, rows)
    return rows
  }

  private partsOf(rows: Rows, metric: Metric, step: number, member: Member, at: number): Part[] {
    const table = metric.family.sealed.has(step) ? rows.closed : rows.open
    const row = table.get(step) ?? { byMember: new Map<Member, Part[]>(), lastAt: at }
    table.set(step, row)
    row.lastAt = at
    if (!row.byMember.has(member)) {
      row.byMember.set(member, [])
      if (table === rows.open) this.bytes += ENTRY_BYTES
    }
    return row.byMember.get(member)!
  }
}

function prune({ shown, newest }: Metric, { closed, latest }: Rows): void {
  for (const [step, { byMember }] of closed) {
    if (shown && step === newest?.step) continue
    for (const member of byMember.keys()) {
      if (!shown || member.state !== 'live' || latest.get(member) !== step) byMember.delete(member)
    }
    if (byMember.size === 0) closed.delete(step)
  }
}
