/**
 * How the rows of a run differ between two ledger positions. Both sides are read as `export` reads them, but
 * only at the steps that have closed or may have changed.
 */
import { isDeepStrictEqual } from 'node:util'
import { greatest, least } from '../../base/extremes.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { TimedRow } from '../../record/row.ts'
import { familiesOf } from '../../state/metric-ranges.ts'
import type { Family, Metric } from '../../state/model.ts'
import type { SealBody } from '../../state/types.ts'
import { changesSince, marksOf, rewoundSince, type Marks } from '../charts/changes.ts'
import { ALL_STEPS, clipped, covering, overlaps, union, type StepRange } from '../core-ranges.ts'
import { wantedOf, type History, type ReadOptions } from '../history.ts'
import { FOLLOW_RANGES_MAX, FOLLOW_ROWS } from '../limits.ts'
import { objectsOf } from '../tables/core-table.ts'
import type { InNumbers } from '../tables/selection.ts'
import { rowTablesOf } from '../tables/tables.ts'
import type { RemovedRows } from './events.ts'

type MergedRow = InNumbers<TimedRow>

/** Selected metrics that are always logged together, and the steps to compare. */
interface Candidates {
  family: Family
  metrics: Metric[]
  steps: StepRange[]
  /** Old rows after this step need not be read. */
  lastOld?: number
}

const nameOf = ({ role, metric }: { role: string; metric: string }): string => `${role}\0${metric}`
const nameOfMetric = ({ role, name }: Metric): string => nameOf({ role, metric: name })

export class RowChanges {
  readonly #ledger: Ledger
  readonly #before: History
  readonly #after: History
  readonly #marks: Marks
  readonly #candidates: Candidates[]
  readonly #sliceRows: number

  constructor(ledger: Ledger, before: History, after: History, { metric, tableRows }: ReadOptions) {
    this.#ledger = ledger
    this.#before = before
    this.#after = after
    this.#sliceRows = tableRows ?? FOLLOW_ROWS
    this.#marks = marksOf(before)
    const changed = changesSince(ledger, before.pos === 0 ? null : this.#marks, after)
    const closed = this.#closedSteps()
    const families = Map.groupBy(wantedOf(after, { metric }), ({ family }) => family)
    this.#candidates = [...families].map(([family, metrics]) => {
      // Rows of system metrics close with the run.
      const isAll = after.systems.families.has(family) && before.ended !== after.ended
      const steps = isAll ? [ALL_STEPS] : union([...changed(family), ...(closed.get(family) ?? [])])
      return { family, metrics, steps }
    })
  }

  /** Rows that are gone, and those that were logged again after a rewind, which `changed` brings back. */
  removed(): RemovedRows[] {
    const rewound =
      this.#before.pos === 0 ? [] : this.#candidates.filter(({ family }) => family.cuts !== null)
    return rewound.flatMap((candidates) => {
      const lastKept = rewoundSince(this.#marks, candidates.family)
      const found = new Map<string, RemovedRows>()
      // A range must not span steps that are not compared.
      for (const range of candidates.steps) {
        const open = new Map<string, [number, number]>()
        for (const [old, now] of this.#slices([{ ...candidates, steps: [range] }], 0)) {
          for (const [key, row] of old) {
            const [{ role, metric, step }, name] = [row, nameOf(row)]
            const [last, next] = [open.get(name), now.get(key)]
            if (next !== undefined && (step <= lastKept || isDeepStrictEqual(row, next))) open.delete(name)
            else if (last === undefined) {
              const [all, first] = [found.get(name) ?? { role, metric, ranges: [] }, pairOf(step)]
              all.ranges.push(first)
              found.set(name, all)
              open.set(name, first)
            } else last[1] = step
          }
        }
      }
      return [...found.values()]
    })
  }

  /**
   * New and corrected rows, sorted by step and by `index`, which identifies the metric within its run.
   *
   * @param withOpen Also the rows that have not closed, because no aggregator is left to close them.
   */
  *changed(firstStep: number, withOpen: boolean): Generator<{ row: MergedRow; index: number }> {
    const { systems } = this.#after
    const indexes = new Map<string, number>()
    const candidates = this.#candidates.map(({ family, metrics, steps }) => {
      const [{ sealed }, isSystem] = [family, systems.families.has(family)]
      for (const one of metrics) indexes.set(nameOfMetric(one), 2 * one.id + Number(isSystem))
      const closed = isSystem ? steps : clipped(steps, [sealed.ceiling(0), sealed.top])
      // A row that was open is new once it closes, whatever its values were.
      const tops = metrics.map(({ id }) => this.#before.metrics.list[id]?.family.sealed.top ?? -1)
      const lastOld = isSystem ? Infinity : greatest(tops)
      return { family, metrics, steps: withOpen ? [ALL_STEPS] : closed, lastOld }
    })
    for (const [old, now] of this.#slices(candidates, firstStep)) {
      const fresh = [...now].flatMap(([key, row]) => {
        const index = indexes.get(nameOf(row)) ?? 0
        const isNew = row.sealed || index % 2 === 1 ? !isDeepStrictEqual(old.get(key), row) : withOpen
        return isNew ? { row, index } : []
      })
      yield* fresh.sort((a, b) => a.row.step - b.row.step || a.index - b.index)
    }
  }

  #closedSteps(): Map<Family, StepRange[]> {
    const closed = new Map<Family, StepRange[]>()
    for (const entry of this.#before.pos === 0 ? [] : this.#ledger.entries(this.#before.pos + 1)) {
      if (entry.pos > this.#after.pos) break
      const isSeal = entry.type === 'note' && entry.kind === 'seal'
      for (const { metrics, steps } of isSeal ? (entry.body as SealBody).groups : []) {
        for (const family of familiesOf(this.#after.metrics, metrics)) {
          const ranges = covering(closed.get(family) ?? [], FOLLOW_RANGES_MAX)
          for (const [start, stride, count] of steps) ranges.push([start, start + stride * (count - 1)])
          closed.set(family, ranges)
        }
      }
      if (entry.pos === this.#after.pos) break
    }
    return closed
  }

  /** The old and the new rows, for as many steps at a time as fit into memory. */
  *#slices(all: readonly Candidates[], firstStep: number): Generator<[Rows, Rows]> {
    for (let first = firstStep; first < Infinity;) {
      const left = all.filter(({ steps }) => overlaps(steps, [first, Infinity]))
      const count = Math.ceil(this.#sliceRows / left.reduce((sum, { metrics }) => sum + metrics.length, 0))
      const last = least(
        left.map((one) => stepAfter(one, first, count)),
        Infinity,
      )
      const slice = left.map((one) => ({ ...one, steps: clipped(one.steps, [first, last]) }))
      yield [this.#read(this.#before, slice), this.#read(this.#after, slice)]
      first = last + 1
    }
  }

  #read(history: History, candidates: readonly Candidates[]): Rows {
    const rows: Rows = new Map()
    for (const alike of Map.groupBy(candidates, ({ steps }) => steps.join()).values()) {
      const names = new Set(alike.flatMap(({ metrics }) => metrics.map(nameOfMetric)))
      const isWanted = (metric: Metric): boolean => names.has(nameOfMetric(metric))
      const last = history === this.#before ? greatest(alike.map((one) => one.lastOld ?? Infinity)) : Infinity
      // Both sides must cover the same gaps, so the ranges are joined before they are clipped.
      for (const steps of clipped(covering(alike[0]?.steps ?? [], FOLLOW_RANGES_MAX), [0, last])) {
        for (const table of rowTablesOf(this.#ledger, history, { isWanted, steps, tableRows: TABLE_ROWS })) {
          for (const row of objectsOf(table, (value) => value) as Iterable<MergedRow>) {
            rows.set(`${nameOf(row)}\0${row.step}`, row)
          }
        }
      }
    }
    return rows
  }
}

/** By role, metric and step. The steps of a metric ascend. */
type Rows = Map<string, MergedRow>

/** A table is allocated whole, and most readings have only a few rows. */
const TABLE_ROWS = 256

const pairOf = (step: number): [number, number] => [step, step]

/** The `count`th closed step from `first` on that is to be compared; Infinity if there are fewer. */
function stepAfter({ family: { sealed }, steps }: Candidates, first: number, count: number): number {
  let left = count
  for (const [from, to] of clipped(steps, [first, sealed.top])) {
    for (let step = sealed.ceiling(from); step <= to; step = sealed.ceiling(step + 1)) {
      if (--left === 0) return step
    }
  }
  return Infinity
}
