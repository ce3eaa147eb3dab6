/**
 * Merged rows, every rank's points, and texts of a ledger, by column: what `export`, `read` and `columns`
 * give.
 *
 * In: a ledger, live or finished. Out: tables in order, one after the other: at least one, if only to tell
 * its columns.
 * Invariants: decisions (order of lives, rivals, seals) are read, never made again, so the same comes out
 * whenever it runs. Entries that are appended meanwhile are not seen.
 */
import { RankzeroError } from '../../base/errors.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { Family, Launch, Metric } from '../../state/model.ts'
import { isTransient } from '../../state/membership/elastic.ts'
import { ranksLogging } from '../../state/rows/expected.ts'
import { checkDimension, splitBy, withCoordinates } from './core-by-dimension.ts'
import { countedIn, supersededIn, winnersOf, type Order } from '../core-order.ts'
import { supersededAfterMerge, withMerged } from '../core-repeats.ts'
import { Points, Rows, TextRows, type PointPlan, type RowPlan } from '../core-rows.ts'
import { seriesOf } from '../core-series-names.ts'
import type { Table } from './core-table.ts'
import { entriesOf, historyOf, type History } from '../history.ts'
import { abandonedIn } from '../rewind/core-branches.ts'
import { plansOf, type TableOptions } from './plans.ts'
import { Texts } from '../streams/texts.ts'
import { checkXColumns, withX } from './x-column.ts'

/** Merged rows, sorted by metric and step. */
export function* rowTables(ledger: Ledger, options: TableOptions = {}): Generator<Table> {
  if (options.x === true) checkXColumns(options.by)
  if (options.abandoned === true && (options.x === true || (options.by ?? options.samples) !== undefined)) {
    throw new RankzeroError(
      'USAGE',
      'abandoned rows cannot be sampled, split or given an x',
      'omit that option',
    )
  }
  const history = historyOf(ledger, options)
  yield* withWantedX(ledger, history, options, rowTablesOf(ledger, history, options))
}

function withWantedX(
  ledger: Ledger, history: History, { x, steps, bytesMax }: TableOptions, tables: Iterable<Table>,
): Iterable<Table> {
  if (x !== true) return tables
  // The x of the first wanted step may have been logged at any earlier one.
  const options = { steps: [0, steps?.[1] ?? Infinity] as const, bytesMax }
  return withX(tables, history, (axis) =>
    rowTablesOf(ledger, history, { ...options, series: [seriesOf(history.metrics, axis)] }))
}

export function* rowTablesOf(ledger: Ledger, history: History, options: TableOptions): Generator<Table> {
  const { by, abandoned = false } = options
  const dimension = abandoned ? 'branch' : by
  if (by !== undefined) checkDimension(history.members.list, by)
  const plans = plansOf<RowPlan & { coordinates?: Int32Array }>(ledger, history, options, {
    shared: (order, metric) => {
      if (abandoned) {
        const left = abandonedIn(order, metric.family, history.timeline)
        return { ...rowPlanOf(history, metric, left.order), coordinates: left.branches }
      }
      const winners = winnersOf(order, countedIn(order, metric.family, history.timeline))
      if (by === undefined) return rowPlanOf(history, metric, winners)
      const split = splitBy(winners, by, metric.family)
      return { ...rowPlanOf(history, metric, split.order), ...split }
    },
    own: (shared, metric) => ({ ...shared, order: withMerged(shared.order, metric, history, abandoned) }),
    describe: (profile, metric, plan) => profile.addRows(metric, history.metrics.viewOf(metric), plan),
  })
  /** Of the rows of the current table. */
  const coordinates: number[] = []
  const table = (): Table =>
    dimension === undefined ? rows.table() : withCoordinates(rows.table(), dimension, coordinates.splice(0))
  let left = entriesOf(history, options)
  let rows = new Rows(left, options.tableRows)
  let given = 0
  for (const { metric, plan } of plans) {
    const view = history.metrics.viewOf(metric)
    for (let row = 0; row < plan.order.steps.length;) {
      const first = row
      row = rows.add(metric, view, plan, row)
      for (const coordinate of plan.coordinates?.subarray(first, row) ?? []) coordinates.push(coordinate)
      if (rows.length < rows.room) continue
      yield table()
      given++
      rows = new Rows(left -= rows.room, options.tableRows)
    }
  }
  if (rows.length > 0 || given === 0) yield table()
}

/** Every point of every life, sorted by metric, step, rank, attempt, seq. `rank`: only of this one. */
export function* pointTables(
  ledger: Ledger, options: TableOptions & { rank?: number | null } = {},
): Generator<Table> {
  const history = historyOf(ledger, options)
  yield* withWantedX(ledger, history, options, pointTablesOf(ledger, history, options))
}

function* pointTablesOf(
  ledger: Ledger, history: History, options: TableOptions & { rank?: number | null },
): Generator<Table> {
  const { rank = null } = options
  const plans = plansOf<PointPlan>(ledger, history, { ...options, withUnmatchedCalls: true }, {
    shared: (order, { family }) => pointPlanOf(order, countedIn(order, family, history.timeline)),
    own: (shared, metric) => options.merged === true
      ? { ...shared, order: withMerged(shared.order, metric, history) }
      : { ...shared, superseded: supersededAfterMerge(shared.order, metric, history, shared.superseded) },
    describe: (profile, metric, plan) => profile.addPoints(metric, plan, rank),
  })
  let left = entriesOf(history, options)
  let points = new Points(left, options.tableRows)
  let given = 0
  for (const { metric, plan } of plans) {
    for (let entry = 0; entry < plan.rows.length;) {
      entry = points.add(metric, plan, entry, rank)
      if (points.length < points.room) continue
      yield points.table()
      given++
      points = new Points(left -= points.room, options.tableRows)
    }
  }
  if (points.length > 0 || given === 0) yield points.table()
}

/** What ranks said, in order of admission; that of one rank in order. */
export function* textTables(ledger: Ledger, rank: number | null = null, role?: string): Generator<Table> {
  let texts = new TextRows()
  let given = 0
  for (const text of new Texts().read(ledger)) {
    if ((rank !== null && text.rank !== rank) || (role !== undefined && text.role !== role)) continue
    texts.add(text)
    if (texts.length < texts.room) continue
    yield texts.table()
    given++
    texts = new TextRows()
  }
  if (texts.length > 0 || given === 0) yield texts.table()
}

export function rowPlanOf({ systems, ended }: History, metric: Metric, order: Order): RowPlan {
  const { family } = metric
  const marks = (has: (step: number) => boolean): Uint8Array => {
    const all = new Uint8Array(order.steps.length)
    for (let row = 0; row < all.length; row++) if (has(order.steps[row]!)) all[row] = 1
    return all
  }
  // Nobody decides when a row of system metrics closes: it does with the run.
  const isSystem = systems.get(metric.name) === metric
  return {
    order, expected: expectedIn(order, family, isSystem), amended: marks((step) => family.amended.has(step)),
    sealed: marks(isSystem ? () => ended : (step) => family.sealed.has(step)),
  }
}

/** `expectedOf` (state/rows/expected.ts) for each row. */
function expectedIn({ records, steps, starts, of }: Order, family: Family, isSystem: boolean): Int32Array {
  const expected = new Int32Array(steps.length)
  if (isSystem) return expected.fill(new Set(family.shapes.flatMap(({ ranks }) => ranks)).size)
  const launches = records.map(({ member }) => isTransient(member) ? null : member.launch)
  const sizes = new Map([...new Set(launches)].map((launch) => [launch, ranksLogging(family, launch)]))
  const hasPool = sizes.has(null)
  if (!hasPool && sizes.size === 1) return expected.fill(sizes.get(launches[0]!)!)
  for (let row = 0; row < steps.length; row++) {
    let launch: Launch | null = null
    for (let i = starts[row]!; i < starts[row + 1]! && (hasPool || launch === null); i++) {
      if (launches[of[i]!] === null) expected[row]!++
      else launch = launches[of[i]!]!
    }
    expected[row]! += sizes.get(launch)!
  }
  return expected
}

function pointPlanOf(order: Order, counted: Uint8Array | null): PointPlan {
  const { steps, starts, of } = order
  const rows = new Uint32Array(of.length)
  for (let row = 0; row < steps.length; row++) rows.fill(row, starts[row], starts[row + 1])
  return { order, rows, superseded: supersededIn(order, counted) }
}
