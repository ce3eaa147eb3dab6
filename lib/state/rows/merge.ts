/**
 * Merging: values records into the open rows, rows out of them when they seal. Pure.
 *
 * In: decoded batches of accepted members, in seq order per instance, members in any order. Out: blocks; per
 * row the winning value of each rank, in rank order; the books of who was delivered and who was superseded.
 * Invariants: of two values of a rank and step the newer life's wins, within a life the higher seq, whatever
 * the order of arrival; a point is counted exactly once, as pending, delivered, superseded or rejected.
 * It does not decide when a row seals (seal.ts).
 * Loops that run for each step count by index: without TurboFan, V8 allocates each iterator.
 */
import { Kind } from '../../record/index.ts'
import { Blocks, openFamilies, slotsOf, widthOf } from './blocks.ts'
import { passLimit } from '../rewinds/cuts.ts'
import { isSuperseded, select } from './surviving.ts'
import { precedes } from '../membership/launches.ts'
import { isChild, type Members } from '../membership/members.ts'
import { holdersOf } from './mesh.ts'
import { markUnordered } from './unordered.ts'
import {
  HOLDER, isOlder, SEQ, SLOT_HEAD, WEIGHT, type Block, type Family, type Launch, type Member, type Metric,
  type Newest, type Role, type Shape, type Track,
} from '../model.ts'
import { passOf } from '../rewinds/passes.ts'
import { shapedGroups, shapeOf, type ShapedGroup } from '../shaped-groups.ts'
import type { LaterPass, PassRow, PassRows } from './pass-rows.ts'
import { jsonOf } from '../payload.ts'
import { takeVacantSlot } from '../membership/pool-slots.ts'
import { goodWeight, newSample, reserve, type Sample, type View } from './reduce.ts'
import type { Repeats } from './repeats.ts'
import { StepSet } from '../steps.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import type { Batch } from '../types.ts'

type Group = Batch['groups'][number]

interface Rewind {
  seq: number
  step: number
}

/** Told of each value that changes a closed row (summaries.ts). */
interface LateValues {
  amended: (metric: Metric, step: number, member: Member, value: number, weight: number) => void
}

export class Merge {
  readonly blocks = new Blocks()
  /** Changes of sealed rows since the last `amend` note, and the time of the first. */
  amended = 0
  amendedAt = Infinity
  onAmended: ((family: Family, step: number, member: Member) => void) | null = null
  /** Null until a process declares its passes. */
  passes: PassRows | null = null
  readonly repeats: Repeats
  private readonly members: Members
  private readonly timeline: Timeline
  private readonly summaries: LateValues
  private readonly values: boolean
  private sample: Sample = newSample(64)
  /** What `pick` found: per rank in rank order its winner, the block and the place of its slot. */
  private picked = 0
  private readonly winners: Member[] = []
  private readonly where: Block[] = []
  private readonly places: number[] = []
  /** The last late record of the current batch, by family and step. */
  private readonly lateSeqs = new Map<Family, Map<number, number>>()

  /** `values`: false where only members and closed rows are asked for. */
  constructor(members: Members, timeline: Timeline, summaries: LateValues, repeats: Repeats, values = true) {
    this.repeats = repeats
    this.timeline = timeline
    this.summaries = summaries
    this.members = members
    this.values = values
  }

  /** Records with a seq ≥ `from`; `at` is the aggregator's time. */
  take(member: Member, batch: Batch, groups: readonly ShapedGroup[], from: number, at: number): void {
    const rewinds = rewindsOf(batch)
    for (const { step } of rewinds) {
      for (const track of member.unpack().tracks.values()) track.progress = Math.min(track.progress, step - 1)
    }
    if (this.values) this.repeats.take(member, groups, from, at)
    if (this.values) this.passes?.take(member, batch, groups, from)
    for (const [shape, group] of groups) this.takeGroup(member, shape, group, from, at, rewinds)
    if (this.lateSeqs.size > 0) this.lateSeqs.clear()
  }

  private takeGroup(
    member: Member, shape: Shape, group: Group, from: number, at: number, rewinds: readonly Rewind[],
  ): void {
    const track = member.unpack().tracks.get(shape) ?? this.track(member, shape, at)
    const { seqs, steps, weights } = group
    for (let i = firstIndex(group, from); i < group.count; i++) {
      const step = steps[i]!
      const reached = rewinds.length === 0 ? step : afterRewinds(step, seqs[i]!, rewinds)
      if (reached > track.progress) track.progress = reached
      const weight = weights === null ? NaN : weights[i]!
      if (weight === weight && !goodWeight(weight)) member.edit().badWeights++
      this.put(member, track, group, i, weight, at)
    }
  }

  private put(member: Member, track: Track, group: Group, i: number, weight: number, at: number): void {
    const { shape, slot } = track
    const step = group.steps[i]!
    const seq = group.seqs[i]!
    let open = shape.metrics.length
    if (step <= shape.sealedTop) open -= this.late(member, shape, group, i, weight, at)
    track.steps.add(step)
    if (open === 0 || !this.values) return
    const block = this.block(shape, step, slot, at)
    const { data } = block
    const place = block.at + slot * (SLOT_HEAD + shape.metrics.length)
    const holder = data[place + HOLDER]!
    if (holder !== 0) {
      const other = this.members.list[holder - 1]!
      if (other === member ? seq < data[place + SEQ]! : yieldsTo(member, other)) {
        this.displaced(shape, step, other, data[place + SEQ]!)
        member.edit().superseded += open
        return
      }
      if (other !== member) this.displaced(shape, step, member, seq)
      else this.repeats.early.keep(block, place)
      other.edit().superseded += open
    }
    data[place + HOLDER] = member.index + 1
    data[place + SEQ] = seq
    data[place + WEIGHT] = weight
    const { count, values } = group
    for (let at = i, to = place + SLOT_HEAD; at < values.length; at += count, to++) data[to] = values[at]!
  }

  /** If a rewind has discarded the value that holds a slot, the one that lost it may count (restored.ts). */
  private displaced({ families }: Shape, step: number, holder: Member, seq: number): void {
    for (const family of families) {
      if (step <= passLimit(family.cuts, holder, passOf(holder, seq))) continue
      family.restored ??= new StepSet()
      family.restored.add(step)
    }
  }

  /**
   * Books a record's points of rows that are sealed already; returns how many. The newest life's amend the
   * row.
   */
  private late(
    member: Member, shape: Shape, group: Group, i: number, weight: number, at: number,
  ): number {
    const step = group.steps[i]!
    let points = 0
    for (const family of shape.families) {
      if (!family.sealed.has(step)) continue
      const count = family.metrics.length
      points += count
      if (isReplaced(member, family, step) || this.passes?.isEqual(family, group.seqs[i]!) === true
        || isSuperseded(this.timeline, family, step, { member, seq: group.seqs[i]! })) {
        member.edit().superseded += count
      } else {
        member.edit().delivered += count
        family.amended.add(step)
        const isShown = this.values && this.isLatest(family, step, group.seqs[i]!)
        for (const metric of isShown ? family.metrics : []) {
          const value = group.values[i + group.count * shape.column.get(metric)!]!
          const merged = this.repeats.of(metric, step, member)
          this.summaries.amended(metric, step, member, merged?.value ?? value, merged?.weight ?? weight)
        }
        if (family.held?.get(step)?.late.push(member.index) !== undefined) continue
        this.needsAmend(1, at)
        markUnordered(family, step, at)
        if (this.passes?.claim(family, member, group.seqs[i]!) === true) continue
        this.onAmended?.(family, step, member)
      }
    }
    return points
  }

  needsAmend(changes: number, at: number): void {
    this.amended += changes
    if (changes > 0) this.amendedAt = Math.min(this.amendedAt, at)
  }

  /** At an `amend` note. Returns the later passes that it closes. */
  amend(at: number): LaterPass[] {
    const { closed = [], waiting = 0 } = this.passes?.amend(at) ?? {}
    this.amended = 0
    this.amendedAt = Infinity
    this.needsAmend(Math.min(waiting, 1), at)
    return closed
  }

  /** When backends get a row: the first pass over its step, for each metric of the family. */
  firstPasses(family: Family, step: number, at: number): (PassRow | undefined)[] | undefined {
    const { passes } = this
    if (passes === null) return undefined
    return family.metrics.map((metric) => {
      const { row, waiting } = passes.seal(metric, step, at)
      this.needsAmend(waiting, at)
      return row
    })
  }

  /** A batch is grouped by layout, so a late record may come after a newer one of the same row. */
  private isLatest(family: Family, step: number, seq: number): boolean {
    const seqs = this.lateSeqs.get(family) ?? new Map<number, number>()
    if (seq < (seqs.get(step) ?? 0)) return false
    this.lateSeqs.set(family, seqs.set(step, seq))
    return true
  }

  private block(shape: Shape, step: number, slot: number, at: number): Block {
    let block = shape.blocks.get(step)
    if (block === undefined) {
      block = this.blocks.open(shape, step, shape.ranks.length, at)
      shape.blocks.add(block)
    } else if (slot >= slotsOf(block)) {
      this.blocks.grow(block, Math.max(shape.ranks.length, 2 * slotsOf(block)))
    }
    return block
  }

  private track(member: Member, shape: Shape, at: number): Track {
    const rank = member.rank!
    let slot = rank.slots.get(shape) ?? (rank.isPool ? takeVacantSlot(shape, rank) : undefined)
    if (slot === undefined) {
      slot = shape.ranks.length
      shape.ranks.push(rank)
      shape.tracks.push(null)
      shape.ordered = null
      rank.slots.set(shape, slot)
    }
    const track: Track = { shape, slot, progress: -1, steps: new StepSet() }
    member.unpack().tracks.set(shape, track)
    // What only a child logs is waited for as far as that child tells.
    const isOfChild = isChild(member) && rank.current?.unpack().tracks.has(shape) !== true
    if (rank.current === member || isOfChild) shape.tracks[slot] = track
    for (const family of shape.families) {
      const isFirst = family.shapes.every(({ launches }) =>
        (launches.get(member.launch!)?.ranks.size ?? 0) <= 1) && family.firstAt < member.launch!.joinedAt
      family.firstAt = isFirst ? at : Math.min(family.firstAt, at)
    }
    return track
  }

  /** Closes one row of each metric of the family: its points are delivered. */
  seal(family: Family, step: number): void {
    if (family.sealed.has(step)) return
    const points = family.metrics.length
    this.pick(family, step, points)
    for (let i = 0; i < this.picked; i++) this.winners[i]!.edit().delivered += points
    family.sealed.add(step)
    this.repeats.seal(family, step)
    for (let i = 0; i < family.shapes.length; i++) {
      const shape = family.shapes[i]!
      if (shape.sealedTop < 0) this.repeats.early.drop(shape)
      if (step > shape.sealedTop) shape.sealedTop = step
      const block = shape.blocks.get(step)
      if (block === undefined || --block.open > 0) continue
      shape.blocks.delete(block)
      this.blocks.close(block)
    }
  }

  /**
   * The open row of each metric of a family, one value per rank in rank order; a sample is valid until the
   * next.
   */
  *rows(family: Family, step: number): Iterable<[Metric, Sample]> {
    this.pick(family, step, 0)
    for (const metric of family.metrics) yield [metric, this.pickedOf(metric)]
  }

  /** Whose values are in the open row of each metric of a family, in rank order. */
  holders(family: Family, step: number): number[] {
    this.pick(family, step, 0)
    return this.winners.slice(0, this.picked).map(({ index }) => index)
  }

  /** The launch of the open row that was read last; null if only pool processes have a value in it. */
  pickedLaunch(): Launch | null {
    for (let i = 0; i < this.picked; i++) if (!this.winners[i]!.rank!.isPool) return this.winners[i]!.launch
    return null
  }

  column(metric: Metric, step: number): Sample {
    this.pick(metric.family, step, 0)
    return this.pickedOf(metric)
  }

  sampleOf({ n, ranks, values, weights, launch }: Newest, view: View, role: Role): Sample {
    const { finite, factor } = this.sample = reserve(this.sample, n)
    // Finding them visits every process, and few rows need them.
    const isPlain = typeof view === 'string' && values.subarray(0, n).every(Number.isFinite)
    const holders = isPlain ? [] : holdersOf(launch, role, ranks.subarray(0, n))
    return { n, ranks, values, weights, holders, finite, factor }
  }

  private pickedOf(metric: Metric): Sample {
    const sample = reserve(this.sample, this.picked)
    this.sample = sample
    sample.n = this.picked
    sample.holders = this.winners
    let shape: Shape | null = null
    let column = 0
    for (let i = 0; i < this.picked; i++) {
      const block = this.where[i]!
      const place = this.places[i]!
      if (block.shape !== shape) {
        shape = block.shape
        column = SLOT_HEAD + shape.column.get(metric)!
      }
      sample.ranks[i] = this.winners[i]!.rank!.rank
      sample.weights[i] = block.data[place + WEIGHT]!
      sample.values[i] = block.data[place + column]!
    }
    for (let i = 0; i < this.picked && this.repeats.has(metric); i++) {
      const merged = this.repeats.of(metric, this.where[i]!.step, this.winners[i]!)
      if (merged !== undefined) [sample.values[i], sample.weights[i]] = [merged.value, merged.weight]
    }
    return sample
  }

  /** Points of open rows per member index. */
  openPoints(shapes: readonly Shape[]): Map<number, number> {
    const open = new Map<number, number>()
    for (const shape of shapes) {
      for (let block = shape.blocks.oldest; block !== null; block = block.newer) {
        let points = 0
        for (const { metrics } of openFamilies(shape, block.step)) points += metrics.length
        for (let slot = 0; slot < Math.min(slotsOf(block), shape.ranks.length); slot++) {
          const holder = block.data[block.at + slot * widthOf(shape) + HOLDER]!
          if (holder !== 0) open.set(holder - 1, (open.get(holder - 1) ?? 0) + points)
        }
      }
    }
    return open
  }

  /** The winner of every rank; each loser is booked as superseded with `points`. */
  private pick(family: Family, step: number, points: number): void {
    this.picked = 0
    let only: Block | null = null
    let more = false
    for (let i = 0; i < family.shapes.length; i++) {
      const block = family.shapes[i]!.blocks.get(step)
      if (block === undefined) continue
      if (only !== null) more = true
      only = block
    }
    if (more) this.pickBest(family, step, points)
    else if (only !== null) this.pickOnly(only)
    if (this.timeline.hasChoices(family)) this.keepCounted(family, step, points)
  }

  /** Drops what a later launch or a rewind has superseded. */
  private keepCounted(family: Family, step: number, points: number): void {
    const all = this.winners.slice(0, this.picked).map((member, i) => {
      const found = { member, block: this.where[i]!, place: this.places[i]! }
      return { ...found, seq: seqAt(found) }
    })
    const counted = new Set(select(family, step, all))
    this.picked = 0
    for (const found of all) {
      if (!counted.has(found)) {
        found.member.edit().superseded += points
        continue
      }
      this.winners[this.picked] = found.member
      this.where[this.picked] = found.block
      this.places[this.picked++] = found.place
    }
  }

  private pickOnly(block: Block): void {
    const { shape, data, at } = block
    const width = widthOf(shape)
    const slots = slotsOf(block)
    const ordered = slotsInOrder(shape)
    for (let i = 0; i < ordered.length; i++) {
      const slot = ordered[i]!
      const place = at + slot * width
      if (slot >= slots || data[place + HOLDER] === 0) continue
      this.winners[this.picked] = this.members.list[data[place + HOLDER]! - 1]!
      this.where[this.picked] = block
      this.places[this.picked++] = place
    }
  }

  /**
   * The metric was logged in several shapes at this step, by different ranks or by one rank more than once.
   */
  private pickBest(family: Family, step: number, points: number): void {
    const best = new Map<number, { member: Member; block: Block; place: number }>()
    for (const { blocks } of family.shapes) {
      const block = blocks.get(step)
      if (block === undefined) continue
      this.pickOnly(block)
      for (let i = 0; i < this.picked; i++) {
        const found = { member: this.winners[i]!, block, place: this.places[i]! }
        const { index } = found.member.rank!
        const other = best.get(index)
        if (other === undefined) {
          best.set(index, found)
          continue
        }
        const wins = found.member === other.member
          ? seqAt(found) > seqAt(other)
          : yieldsTo(other.member, found.member)
        if (wins) best.set(index, found)
        const loser = wins ? other : found
        loser.member.edit().superseded += points
      }
      this.picked = 0
    }
    for (const rank of this.members.ranksInOrder()) {
      const found = best.get(rank.index)
      if (found === undefined) continue
      this.winners[this.picked] = found.member
      this.where[this.picked] = found.block
      this.places[this.picked++] = found.place
    }
  }
}

const seqAt = (found: { block: Block; place: number }): number => found.block.data[found.place + SEQ]!

function slotsInOrder(shape: Shape): Int32Array {
  const { ranks } = shape
  shape.ordered ??= Int32Array.from(ranks.keys()).sort((a, b) => ranks[a]!.rank - ranks[b]!.rank)
  return shape.ordered
}

/** Of two attempts of a rank. The launch decides first: a delayed restart may belong to an earlier one. */
function yieldsTo(a: Member, b: Member): boolean {
  if (a.launch === null || b.launch === null) return isOlder(a, b)
  return precedes(a.launch, b.launch) || (!precedes(b.launch, a.launch) && isOlder(a, b))
}

/** A newer life of the rank has logged the row already. */
function isReplaced(member: Member, family: Family, step: number): boolean {
  const { lives } = member.rank!
  for (let i = lives.length - 1; lives[i] !== member; i--) {
    if (!yieldsTo(member, lives[i]!)) continue
    // After a rewind to a moment, a newer launch may have lost a step that an older one keeps.
    if (family.cuts?.isTimed === true && lives[i]!.launch !== member.launch) continue
    for (const shape of family.shapes) {
      if (lives[i]!.unpack().tracks.get(shape)?.steps.has(step)) return true
    }
  }
  return false
}

/** The groups of a batch that can be named; the points of the others are booked as rejected. */
export function groupsToMerge(member: Member, batch: Batch, from: number): ShapedGroup[] {
  for (const group of batch.groups) {
    if (shapeOf(member, batch, group) === null) member.edit().rejected += pointsFrom(group, from)
  }
  return shapedGroups(member, batch, batch.groups)
}

function rewindsOf(batch: Batch): Rewind[] {
  const rewinds: Rewind[] = []
  for (const { kind, seq, body } of batch.payloads) {
    if (kind !== Kind.resume) continue
    const { step, state } = jsonOf(body)
    // After a state is loaded, each axis continues from a step of its own.
    if (state !== undefined) rewinds.push({ seq, step: 0 })
    else if (typeof step === 'number') rewinds.push({ seq, step })
  }
  return rewinds
}

/** How far a record's step still counts as progress after the rewinds that follow it. */
const afterRewinds = (step: number, seq: number, rewinds: readonly Rewind[]): number =>
  rewinds.reduce((reached, rewind) => rewind.seq > seq ? Math.min(reached, rewind.step - 1) : reached, step)

/** First record of the group with a seq ≥ `from`: not 0 only where ledger rows overlap. */
function firstIndex(group: Group, from: number): number {
  let i = 0
  while (i < group.count && group.seqs[i]! < from) i++
  return i
}

export const pointsFrom = (group: Group, from: number): number =>
  (group.count - firstIndex(group, from)) * group.width
