/**
 * Reads the history that a fork inherits from its parent's ledger, as chunks of entries for its own.
 *
 * Only the points that are in the parent's rows are copied, in order of step, and a row is never split
 * between chunks. So the fork's rows close complete, and trackers get no corrections.
 */
import { groupBy } from '../state/group-by.ts'
import type { EntryDraft, Ledger } from '../ledger/index.ts'
import { countedIn, orderOf, supersededIn, type Order } from '../query/core-order.ts'
import { Collector, type Records } from '../query/core-records.ts'
import { withMerged } from '../query/core-repeats.ts'
import { portions, readHistory, type History } from '../query/history.ts'
import { EXPORT_BYTES_MAX } from '../query/limits.ts'
import { collect, outlined } from '../query/reading.ts'
import { countsOf, isOfStep, Kind, type Asset, type Inheritance } from '../record/index.ts'
import { isAccepted } from '../state/members.ts'
import { shapeOf } from '../state/merge.ts'
import type { Family, Member, Metric, Shape } from '../state/model.ts'
import { jsonOf } from '../state/payload.ts'
import { roleOf } from '../state/roles.ts'
import { assetOf } from '../state/run-metadata.ts'
import type { JoinedBody } from '../state/types.ts'
import type { BatchOutline, BatchPayload } from '../wire/batch-decode.ts'
import { Copies } from './core-copies.ts'
import { Cutoff, type Extent } from './core-cutoff.ts'
import { FREQUENT_SHARE } from './limits.ts'

export interface InheritOptions {
  /** The ID of the fork. */
  run: string
  parent: Pick<Inheritance, 'run' | 'step'>
  /** Time of the new entries, ms since the epoch. */
  clock: () => number
  /** Called for each asset before the chunk that names it. */
  onAsset: (asset: Asset) => void
}

/** Entries to commit; undefined where the caller may yield to the event loop. */
export type Chunk = EntryDraft[] | void

/** `ledger` must not grow while it is read. */
export function* inheritedChunks(ledger: Ledger, options: InheritOptions): Generator<Chunk> {
  const history = yield* readHistory(ledger)
  const reader = new ParentReader(ledger, history, options)
  yield* reader.findCutoff()
  yield* reader.measure()
  // Definitions come first, because the best value counts from the definition on.
  yield* reader.copyPayloads()
  yield* reader.copyPoints()
}

class ParentReader {
  readonly #ledger: Ledger
  readonly #history: History
  readonly #options: InheritOptions
  readonly #cutoff: Cutoff
  readonly #joins = new Map<string, JoinedBody>()
  readonly #copies: Copies
  /** By shape, or by the key of a histogram or media series. */
  readonly #extents = new Map<Shape | string, Extent>()

  constructor(ledger: Ledger, history: History, options: InheritOptions) {
    this.#ledger = ledger
    this.#history = history
    this.#options = options
    this.#cutoff = new Cutoff(options.parent.step, history.members.mainRoles())
    this.#copies = new Copies(options.run, options.parent, this.#joins)
  }

  *findCutoff(): Generator<void> {
    const metric = referenceOf(this.#history)
    if (metric === undefined) return
    for (const collector of this.#windows([metric])) {
      if (collector === undefined) yield
      else {
        const order = orderOf(collector.of(metric.family))
        for (const [entry, isCounted] of inRows(order, metric.family, this.#history).entries()) {
          const [{ member, seqs, steps, times }, at] = [order.records[order.of[entry]!]!, order.at[entry]!]
          if (isCounted === 1) this.#cutoff.observe(member, seqs[at]!, steps[at]!, times[at]!)
        }
      }
    }
  }

  *measure(): Generator<void> {
    for (const [member, batch] of this.#batches()) {
      for (const group of batch.groups) {
        const shape = shapeOf(member, batch, group)
        if (shape === null) continue
        const extent = this.#extentOf(shape)
        group.steps.forEach((step, i) => this.#cutoff.extend(extent, member, step, group.times[i]!))
      }
      for (const payload of batch.payloads) {
        const item = steppedOf(member, payload)
        if (item !== null) this.#cutoff.extend(this.#extentOf(item.key), member, item.step, payload.time)
      }
      yield
    }
  }

  *copyPayloads(): Generator<Chunk> {
    for (const [member, batch] of this.#batches()) {
      for (const payload of batch.payloads) {
        const { seq, kind, time, body } = payload
        const item = steppedOf(member, payload)
        const isKept =
          item === null
            ? kind === Kind.define
            : this.#cutoff.keeps(
                this.#cutoff.axisOf(this.#extentOf(item.key)),
                member,
                seq,
                item.step,
                time,
              ) && this.#history.timeline.selectNamed(item.name, item.step, [{ member, seq }]).length > 0
        if (!isKept) continue
        if (item?.asset !== undefined) this.#options.onAsset(item.asset)
        this.#copies.payload(member, kind, time, body)
        if (this.#copies.isFull) yield this.#take()
      }
      yield
    }
  }

  *copyPoints(): Generator<Chunk> {
    for (const { wanted } of portions(this.#history, { metric: '*' }, EXPORT_BYTES_MAX)) {
      const own = wanted
        .filter((metric) => this.#history.metrics.list[metric.id] === metric)
        .sort((a, b) => a.id - b.id)
      // Roles keep their order, as the first one to use a name keeps it at trackers. Within a role the
      // fastest step axis comes first, so that a later resume() can tell the axes apart (state/axes.ts).
      const roles = [...new Set(own.map(({ role }) => role))]
      const families = [...groupBy(own, ({ family }) => family)].sort(
        ([a], [b]) =>
          roles.indexOf(a.role) - roles.indexOf(b.role) ||
          this.#extentOfFamily(b).top - this.#extentOfFamily(a).top,
      )
      for (const collector of this.#windows(own)) {
        if (collector === undefined) yield
        else for (const [family, metrics] of families) yield* this.#copyRows(collector, family, metrics)
      }
    }
    yield this.#take()
  }

  *#copyRows(collector: Collector, family: Family, metrics: readonly Metric[]): Generator<Chunk> {
    const order = orderOf(collector.of(family))
    const counted = inRows(order, family, this.#history)
    // A metric with `merge=` gets a record of its own per step, with the combined value and weight.
    const isCombined = (metric: Metric): boolean => this.#history.metrics.merges.applies(metric)
    const plain = metrics.filter((metric) => !isCombined(metric))
    if (plain.length > 0) yield* this.#copyValues(order, counted, family, plain)
    for (const metric of metrics.filter(isCombined)) {
      yield* this.#copyValues(withMerged(order, metric, this.#history), counted, family, [metric])
    }
  }

  *#copyValues(
    order: Order,
    counted: Uint8Array,
    family: Family,
    metrics: readonly Metric[],
  ): Generator<Chunk> {
    const { records, steps, starts, of, at } = order
    const axis = this.#cutoff.axisOf(this.#extentOfFamily(family))
    const names = metrics.map(({ name }) => name)
    const layouts = new Map<Records, number>()
    const row = new Float64Array(metrics.length)
    for (let place = 0; place < steps.length; place++) {
      const step = steps[place]!
      for (let entry = starts[place]!; entry < starts[place + 1]!; entry++) {
        const [one, i] = [records[of[entry]!]!, at[entry]!]
        const { member, shape, columns } = one
        const time = one.times[i]!
        if (counted[entry] === 0 || !this.#cutoff.keeps(axis, member, one.seqs[i]!, step, time)) continue
        if (!layouts.has(one)) layouts.set(one, this.#copies.layout(member, names, time))
        for (let c = 0; c < row.length; c++) row[c] = columns[shape.column.get(metrics[c]!)!]![i]!
        this.#copies.values(member, layouts.get(one)!, step, one.weights?.[i] ?? NaN, time, row)
      }
      if (this.#copies.isFull) yield this.#take()
    }
    yield
  }

  #extentOfFamily({ shapes }: Family): Extent {
    const extents = shapes.map((shape) => this.#extentOf(shape))
    const highest = (field: keyof Extent): number =>
      extents.reduce((top, one) => Math.max(top, one[field]), -1)
    return { top: highest('top'), topInTraining: highest('topInTraining') }
  }

  #extentOf(key: Shape | string): Extent {
    const extent = this.#extents.get(key) ?? { top: -1, topInTraining: -1 }
    this.#extents.set(key, extent)
    return extent
  }

  #take(): EntryDraft[] {
    return this.#copies.take(this.#options.clock())
  }

  /** The records of these metrics, in as many ranges of steps as memory requires. */
  *#windows(metrics: readonly Metric[]): Generator<Collector | void> {
    for (let from = metrics.length > 0 ? 0 : Infinity; from < Infinity;) {
      const collector = new Collector(metrics, this.#history.members, { from, bytesMax: EXPORT_BYTES_MAX })
      yield* collect(this.#ledger, this.#history, collector)
      yield collector
      from = collector.upTo
    }
  }

  /** Of the workers whose values are in the rows. Also collects the `joined` notes. */
  *#batches(): Generator<[Member, BatchOutline]> {
    for (const entry of this.#ledger.entries()) {
      if (entry.type === 'note') {
        const body = entry.body as JoinedBody
        if (entry.kind === 'joined' && !this.#joins.has(body.origin.instance)) {
          this.#joins.set(body.origin.instance, body)
        }
        continue
      }
      const member = this.#history.members.get(entry.instance)
      const batch = member !== undefined && isMerged(member) ? outlined(entry.data) : null
      if (batch !== null) yield [member!, batch]
    }
  }
}

/** The metric that a main role logged most often per rank; of equals, the one with the lowest steps. */
function referenceOf({ members, metrics, totals }: History): Metric | undefined {
  const main = new Set(members.mainRoles().map(({ name }) => name))
  const tops = new Map<Shape, number>()
  for (const { tracks } of members.list) {
    for (const [shape, { steps }] of tracks) tops.set(shape, Math.max(tops.get(shape) ?? -1, steps.top))
  }
  const candidates = [...metrics.families]
    .filter(({ role }) => main.has(role))
    .map((family) => {
      const { shapes } = family
      const ranks = new Set(shapes.flatMap((shape) => shape.ranks)).size
      const records = shapes.reduce((sum, shape) => sum + (totals.get(shape) ?? 0), 0)
      const top = shapes.reduce((highest, shape) => Math.max(highest, tops.get(shape) ?? -1), -1)
      return { family, top, rows: Math.min(top + 1, records / Math.max(1, ranks)) }
    })
  // A live run may have logged one metric of a step, and not yet the other.
  const most = candidates.reduce((highest, { rows }) => Math.max(highest, rows), 0)
  const frequent = candidates.filter(({ rows }) => rows > FREQUENT_SHARE * most)
  return frequent.sort((a, b) => a.top - b.top)[0]?.family.metrics[0]
}

/** Per entry: 1 if it is part of its row. */
function inRows(order: Order, family: Family, { timeline }: History): Uint8Array {
  return supersededIn(order, countedIn(order, family, timeline)).map((isSuperseded, entry) =>
    isSuperseded === 0 && isMerged(order.records[order.of[entry]!]!.member) ? 1 : 0,
  )
}

const isMerged = (member: Member): boolean => isAccepted(member) && member.launch !== null

/** A histogram, confusion matrix or media file of a step; null for any other record. */
function steppedOf(
  { origin }: Member,
  { kind, body }: BatchPayload,
): { key: string; name: string; step: number; asset?: Asset } | null {
  const keyOf = (type: string, name: string): string => JSON.stringify([roleOf(origin), type, name])
  const counts = kind === Kind.counts ? countsOf(jsonOf(body)) : null
  if (counts !== null) return { key: keyOf(counts.type, counts.name), name: counts.name, step: counts.step }
  const asset = kind === Kind.asset ? assetOf(jsonOf(body)) : null
  if (asset === null || !isOfStep(asset)) return null
  return { key: keyOf(asset.type, asset.name), name: asset.name, step: asset.step!, asset }
}
