/**
 * The objects that the cores work on. They are mutable and belong to one State; nothing here leaves it but as
 * a view.
 *
 * A row is (metric, step), but what is stored is a **block**: (shape, step), a shape being one ordered set of
 * metric names. One log() call fills one slot of a block; so the cost of order, seq and weight is shared by
 * its metrics.
 * A **family** is a largest set of metrics that occur in exactly the same shapes. Its metrics are logged by
 * the same ranks at the same steps, so they seal together: all decisions are made per family.
 * Deciding visits the family's shapes, so their number is bounded: further sets of names are **split** into
 * one shape per family, and their records are regrouped when they are read (shaped-groups.ts).
 */
import { present } from '../base/assert.ts'
import { greatest, least } from '../base/extremes.ts'
import type { Best, Origin } from '../record/index.ts'
import type { Follows, RunState } from '../record/run-state.ts'
import type { BlockTable, Linked } from './rows/block-table.ts'
import type { Pace } from './membership/pace.ts'
import type { Retrained } from './rewinds/retraining.ts'
import type { Sample, View } from './rows/reduce.ts'
import type { StepSet } from './steps.ts'
import type { Cut, EndedBody, MemberState, Notes } from './types.ts'

export interface Metric {
  /** Order of first appearance in the ledger; seal notes name metrics by it. */
  id: number
  name: string
  /** A metric is identified by role and name. */
  role: string
  family: Family
  /** Values of the highest sealed row, for status … */
  newest: Newest | null
  /** … which has room for this one. */
  shown: boolean
  /** What `shown` is unless `Metrics.shownMax` is set. */
  fitsStatus: boolean
  /** The declared view; null: look it up again. */
  reduce: View | null
  /** Which of its rows is the best, null: nobody asked; undefined: look it up again. */
  how: Best | null | undefined
  /** Of the closed rows. */
  best: { step: number; value: number } | null
  /** False from a change of a closed row until `best` is recomputed (summaries.ts). */
  isBestKnown: boolean
}

/** One value per rank, ascending by rank; `n` entries are valid. */
export interface Newest extends Pick<Sample, 'n' | 'ranks' | 'values' | 'weights'> {
  step: number
  /** Null: only pool processes have a value in it. */
  launch: Launch | null
}

export interface Family {
  /** Of all its metrics and shapes. */
  role: string
  metrics: Metric[]
  shapes: Shape[]
  sealed: StepSet
  /** Sealed rows that a late point changed. */
  amended: StepSet
  /** Open rows whose values a rewind has replaced by older ones, which only the ledger has. */
  restored: StepSet | null
  /** Aggregator time of the metric's first value in the launch that began to log it last. */
  firstAt: number
  /** Null until its role calls `resume()`. */
  cuts: Cuts | null
  /** By step: sealed rows that backends have yet to get (rows/held-rows.ts). Absent if there are none. */
  held?: Map<number, HeldRow>
  /** The lowest step and the number of its unordered rows, and the time of the first (rows/unordered.ts). */
  unordered?: { from: number; count: number; since: number }
}

export interface HeldRow {
  /** The members of its points: of those that it had when it closed, and of later ones. */
  of: readonly number[]
  late: number[]
  /** A rank that has logged a higher step in any metric is not awaited. */
  passedAt: number
  /** When it closed. */
  since: number
  /** A later step had closed before. */
  isBehind: boolean
}

export interface Shape {
  metrics: Metric[]
  column: Map<Metric, number>
  families: Family[]
  /** Highest sealed step of any family: above it nothing can be late. */
  sealedTop: number
  /** It has only metrics that rankzero logs itself. */
  isAutomatic: boolean
  /** It holds parts of the calls of split shapes, and no whole calls. */
  isPart: boolean
  /** The ranks that ever logged this shape, by slot. */
  ranks: Rank[]
  /** By slot: where the present life of the rank stands; null when it has not logged this shape. */
  tracks: (Track | null)[]
  /** Slots in rank order; null: a rank came since. */
  ordered: Int32Array | null
  blocks: BlockTable<Block>
  launches: Map<Launch, Presence>
  /** The sum of `Member.records`. */
  records: number
  /** The same for unmatched calls, which are not among `records`. Absent if there are none. */
  unmatchedRecords?: number
}

/** A set of names that has no blocks or tracks of its own. Its parts have them. */
export interface SplitShape {
  metrics: Metric[]
  isAutomatic: boolean
  parts: Shape[]
  /** For each metric of each part in turn, its place in `metrics`. */
  columns: number[]
}

/** The names of a `log()` call. */
export type CallShape = Shape | SplitShape

export const isSplit = (shape: CallShape): shape is SplitShape => 'parts' in shape
export const partsOf = (shape: CallShape): readonly Shape[] => (isSplit(shape) ? shape.parts : [shape])
export const familiesIn = (shape: CallShape): Family[] => partsOf(shape).flatMap(({ families }) => families)
export const hasMetric = (shape: CallShape, metric: Metric): boolean =>
  partsOf(shape).some(({ column }) => column.has(metric))

/** One instance logging one shape. */
export interface Track {
  shape: Shape
  slot: number
  /**
   * Highest step logged since the last declared rewind, -1 when none: the rank is in or past all steps up to
   * it.
   */
  progress: number
  /** All steps logged; tells whether an older life's late point is already replaced. */
  steps: StepSet
}

/** Slots of one (shape, step): holder, seq, weight, then a value per metric. */
export interface Block extends Linked<Block> {
  shape: Shape
  /** Aggregator time of the first value. */
  firstAt: number
  /** Families of its shape whose row of this step is not sealed; at 0 the block is closed. */
  open: number
  data: Float64Array
  at: number
  /** Doubles from `at` on that belong to it. */
  size: number
}

/** Doubles before the values of a slot. The holder is the member's index + 1; 0 is an empty slot. */
export const SLOT_HEAD = 3
export const HOLDER = 0
export const SEQ = 1
export const WEIGHT = 2

/** A group of processes with its own rank numbers, world size and steps. */
export interface Role {
  name: string
  ranks: Map<number, Rank>
  /** Its newest process that is in no pool; null: the role is only a pool. */
  newest: Member | null
  firstJoinAt: number
  /** Above every rank number and world size that the role has had. */
  nextPoolRank: number
  /** 0: the job that created the run started it. Else 1 + the run's ends before it first joined. */
  generation: number
  /** Of its newest job; null while no process has said. */
  follows: Follows | null
}

/** One start of the ranks of a role (launches.ts). */
export interface Launch {
  role: string
  /** `pool`: all pool processes of the role. `legacy`: all processes that an earlier version admitted. */
  kind: 'ranks' | 'pool' | 'legacy'
  /** Its ranks come and go (elastic.ts), and `worldSize` is the one that it began with. */
  isElastic?: true
  worldSize: number
  /** Of its first process, by the aggregator's clock. */
  started: number
  joinedAt: number
  /** Its place among the launches of its role, from 0: by `job`, and then by start. */
  order: number
  /** That of its processes. */
  job: number | null
  members: Member[]
  ranks: Set<Rank>
  /** The extremes over its processes (launches.ts). Null: one of them has changed since. */
  span: { firstStart: number; lastStart: number; activeAt: number } | null
}

export interface Rank {
  role: Role
  rank: number
  /** Of one pool process, which may leave at any time. */
  isPool: boolean
  /** Dense over all roles, in order of joining. */
  index: number
  /** In order of start; the place, from 1, is the attempt. */
  lives: Member[]
  /** How many of them a fork has inherited. */
  inherited: number
  /** The newest life that is accepted and not ended; null: nobody is waited for. */
  current: Member | null
  slots: Map<Shape, number>
}

export interface Layout {
  shape: CallShape
  /** Seq of the first definition seen; batches that end before it cannot be named. */
  from: number
}

export interface Held {
  data: Uint8Array
  /** Records below it are repeated. */
  from: number
  points: number
}

/** A `waiting` note. `admitted` is what its process will have admitted once the frame is stored. */
export interface WaitingEntry {
  pos: number
  lastSeq: number
  admitted: number
  isEnd: boolean
}

/** What an archive packs of a process. */
export interface Details {
  /** Of a pool process, `rank` is the assigned one. */
  origin: Origin
  joinedAt: number
  /** The ledger position of its `joined` note. */
  pos: number
  first: number
  ledgerBefore: string | null
  acked: number
  /** The last seq of its readable batches. */
  stored: number
  /** How many records of each shape its batches contain, including resent ones. */
  records: Map<Shape, number>
  holder: string | null
  ended: EndedBody | null
  open: Record<string, unknown> | null
  end: Record<string, unknown> | null
  tracks: Map<Shape, Track>
  /** What it has logged since its last turn. */
  stretches: Map<Shape, Stretch>
  /** By layout: the last step of each split shape since then. Absent if there is none. */
  splitSteps?: Map<number, number>
  /** The steps of a part have gone back within a pass. */
  hasUnorderedParts?: true
  highest: number
  /** … without the automatic metrics. */
  highestOwn: number
  /** Times of its first and last values, by its own clock. */
  firstLoggedAt: number
  loggedAt: number
  /** Batches that are durable and acknowledged, and merge when its verdict and its launch are known. */
  held: Held[]
  /** Its frames that wait for a lower rank. Absent if there are none. */
  waiting?: WaitingEntry[]
  lastStep: number | null
  textLines: number
  badWeights: number
  /** Null before its first values. */
  pace: Pace | null
  // Books, in points.
  admitted: number
  duplicates: number
  lostInBand: number
  lostSkipped: number
  skips: number
  refused: number
  delivered: number
  superseded: number
  rejected: number
  /** Of those rejected: of calls that the aggregator found no row for. Absent if there are none. */
  unmatched?: number
  holes: [number, number][]
}

const newDetails = ({ origin, first, ledgerBefore }: Notes['joined'], joinedAt: number): Details => ({
  origin, joinedAt, pos: 0, first, ledgerBefore, acked: first - 1, stored: 0, records: new Map(),
  holder: null, ended: null, open: null, end: null, tracks: new Map(),
  stretches: new Map(), highest: -1, highestOwn: -1, firstLoggedAt: Infinity, loggedAt: -Infinity, held: [],
  lastStep: null, textLines: 0, badWeights: 0, pace: null, admitted: 0, duplicates: 0, lostInBand: 0,
  lostSkipped: 0, skips: 0, refused: 0, delivered: 0, superseded: 0, rejected: 0, holes: [],
})

/** Holds the details of processes that ended long ago, serialized (archive.ts). */
export interface Packed {
  /** The ledger position at which it was made. None of its processes has changed since. */
  pos: number
  /** Gives its processes and presences their details, until the next packing. */
  unpack(): void
  /** Makes them ordinary again, before one of them changes. */
  dissolve(): void
}

/**
 * One process. Its own fields are all that an archived one keeps in memory. The others come from `unpack()`,
 * so work that is repeated while a run is live must call that only for `Members.recent`.
 */
export class Member {
  readonly index: number
  readonly instance: string
  /** null for a supervisor and for an agent's own instance. */
  readonly rank: Rank | null
  /** What its points are listed under: the rank of a worker, the node of an agent; null for a supervisor. */
  readonly seat: Rank | null
  readonly clock: Clock
  /** By its own clock. */
  readonly startedAt: number
  /** It logs for the rank of its parent, and has none of its own. */
  readonly isChild: boolean
  /** See `Origin.companion`. */
  readonly isCompanion: boolean
  /** See `Origin.standby`. */
  isStandby = false
  /** A fork has copied its values from the parent run. */
  readonly isInherited: boolean
  /** See `Origin.derivedFrom`. It is in `Members.list`, but in no role and not among the recent ones. */
  readonly isDerived: boolean
  /** A client from before `Origin.rewindRules` wrote its records (rewinds/old-rules.ts). */
  readonly hasOldRules: boolean
  /** A client from before `Origin.mergeRules` wrote its records. */
  readonly hasOldMergeRules: boolean
  /** How many jobs its role had before the job of this process (`Origin.follows`). Null if unknown. */
  job: number | null
  /** Null: it is no worker, or its launch is not known yet. */
  launch: Launch | null = null
  state: MemberState = 'live'
  lastTime: number | null = null
  layouts = new Map<number, Layout>()
  /** Where it went back to an earlier step (passes.ts). Archived processes share this and `layouts`. */
  turns: Turn[] = []
  /** From beats; never in the ledger. */
  soft: Soft | null = null
  archive: Packed | null = null
  /** Null while its archive is packed. */
  details: Details | null

  constructor(
    index: number, body: Notes['joined'], at: number, clock: Clock, rank: Rank | null, seat: Rank | null,
  ) {
    const { instance, startedAt, shared, inherited } = body.origin
    this.index = index
    this.instance = instance
    this.rank = rank
    this.seat = seat
    this.clock = clock
    this.startedAt = startedAt
    this.isChild = shared === true
    this.isCompanion = body.origin.companion === true
    this.isInherited = inherited !== undefined
    this.isDerived = body.origin.derivedFrom !== undefined
    this.hasOldRules = body.origin.rewindRules === undefined
    this.hasOldMergeRules = body.origin.mergeRules === undefined
    this.job = this.isInherited ? null : body.origin.follows?.jobs ?? null
    this.details = newDetails(body, at)
  }

  /** Start in the aggregator's clock; orders the lives of a rank. */
  get started(): number {
    return this.startedAt + this.clock.offset
  }

  /** Its end is known, or estimated. */
  get hasEnded(): boolean {
    return this.archive !== null || this.unpack().ended !== null
  }

  /** Its details, for reading. It decodes the whole archive of an archived process, and is free otherwise. */
  unpack(): Readonly<Details> {
    if (this.details === null) this.archive?.unpack()
    return present(this.details, 'an unpacked process has details')
  }

  /** Its details, for a change. It dissolves the archive of an archived process. */
  edit(): Details {
    this.archive?.dissolve()
    return this.unpack()
  }
}

/** `at`: when it came; `sentAt`: when its agent said so, by the corrected clock of that. */
export interface Soft {
  alive: boolean
  logged: number
  lost: number
  backlog: number
  at: number
  sentAt: number
}

/** Of one boot of a node: what is to be added (ms), and how far from the truth that may be. */
export interface Clock {
  offset: number
  blur: number
  /** Of the head with whose clock it was compared; null: of one that did not say. */
  host: string | null
  members: Member[]
}

/** All of it is here, and how it ended is known, not only believed. */
export function isOver(member: Member): boolean {
  const { ended } = member.unpack()
  return ended !== null && ended.estimated !== true
}

/** One began after the other had left, whatever their clocks say. */
export const areOfOtherJobs = ({ job: a }: Pick<Member, 'job'>, { job: b }: Pick<Member, 'job'>): boolean =>
  a !== b && a !== null && b !== null

/** Order of the lives of one rank: by job, then by start, ties by id, whatever the order of arrival. */
export function isOlder(a: Member, b: Member): boolean {
  if (areOfOtherJobs(a, b) && a.rank?.role === b.rank?.role) return Number(a.job) < Number(b.job)
  return a.started < b.started || (a.started === b.started && a.instance < b.instance)
}

export const launchOf = ({ launch }: Member): Launch => present(launch, 'a merged process has a launch')
export const rankOf = ({ rank }: Member): Rank => present(rank, 'a worker has a rank')
export const firstOf = ({ members }: Launch): Member => present(members[0], 'a launch has a process')
/** A name that stands for all of the family's. */
export const nameOf = ({ metrics }: Pick<Family, 'metrics'>): string =>
  present(metrics[0], 'a family has a metric').name

/** The start of a pass other than the first. `step`: that of `resume()`, null if it was not called. */
export interface Turn { seq: number; time: number; step: number | null }

/** A call of `resume()` or `load_state_dict()`. `time` is by the aggregator's clock. */
export interface Call {
  seq: number
  step: number
  metrics: string[] | null
  /** The pass that continues after it. */
  pass: number
  time: number
  /**
   * `explicit`: the step applies to the named metrics, or is 0. `bare`: its axis must be found. `state`: a
   * call of `load_state_dict()`. `legacy`: the record has no `rule` (rewinds/old-rules.ts). `inferred`: there
   * is no call, but the launch retrains steps (rewinds/repeated-steps.ts).
   */
  rule: 'explicit' | 'bare' | 'state' | 'legacy' | 'inferred'
  state: RunState | null
  /** What it waits for, as in its record. Absent if it applies at once. */
  awaits?: 'update' | 'value'
  /** As in its record. */
  followsLineage?: true
}

/** The steps at which one process logged one shape in one pass. */
export interface Stretch {
  member: Member
  pass: number
  steps: StepSet
  first: number
  firstSeq: number
  /** At its last record, the process had logged a higher step in another metric of the script. */
  isBehind: boolean
  /** The first step above 0; Infinity until there is one. */
  firstPositive: number
  last: number
}

/** What one launch logged in one shape. */
export class Presence {
  ranks = new Set<Rank>()
  /** The stretch that was last to get its `firstPositive`. */
  latest: Stretch | null = null
  /** The highest step, and the scale (rewinds/old-rules.ts) when it was logged. */
  top = -1
  scale = 1
  archive: Packed | null = null
  /** Null while its archive is packed. */
  details: Stretch[] | null = []
  archivedExtent: [first: number, last: number] | null = null

  /** Its stretches. It decodes the whole archive of an archived launch. */
  unpack(): Stretch[] {
    if (this.details === null) this.archive!.unpack()
    return this.details!
  }

  /** The lowest first step and the highest step of its stretches. It unpacks nothing. */
  get extent(): [first: number, last: number] {
    if (this.archive !== null) return this.archivedExtent!
    const stretches = this.unpack()
    return [least(stretches.map(({ first }) => first)), greatest(stretches.map(({ steps }) => steps.top), -1)]
  }
}

/** The calls with which the ranks of a launch go back once. `time` is that of the latest. */
export interface Rewind extends Omit<Call, 'seq'> {
  launch: Launch
  firstTime: number
  /** The seq of each process's call. */
  callers: Map<Member, number>
  /** The states that each process has loaded, in order. */
  loads: Map<Member, readonly RunState[]>
  /** How far the step axis that it refers to had come (old-rules.ts); Infinity for the fastest axis. */
  reach: number
  /** What has shown that training continues. Absent if an optimizer has. */
  retrained?: Retrained | undefined
  /** Null until its cut is known. */
  resolved: Resolved | null
}

/** A `Cut`, with its numbers looked up. */
export interface Resolved {
  cut: Omit<Cut, 'timed' | 'records'>
  timed: { metrics: [number, number][]; limits: Limits[] }[]
  /** One process of each launch in `cut.launches`. */
  launches: Member[]
  records: Map<Member, StepSet>
  /** The process that took the state; null for a step and for a foreign state. */
  saver: Member | null
}

/** The highest step that survives a cut, for passes of the processes of one launch. */
export interface Limits {
  /** One of them. Its launch may yet be merged into another. */
  member: Member
  /** Member index, pass and step, in ascending order. */
  triples: Float64Array
  checksum: number
}

/** What the cuts in force leave of one launch's points in one family. */
export interface LaunchCut {
  /** The last step that later launches have kept. */
  readonly step: number
  /** … and its own rewinds, each for the passes that it has abandoned. */
  readonly rollbacks: readonly (readonly [Rewind, step: number])[]
  /** The limits of single passes. */
  readonly passes: readonly Limits[]
  readonly isDiscarded: boolean
}

export interface Cuts {
  /** Without the launches that no cut applies to. */
  byLaunch: ReadonlyMap<Launch, LaunchCut>
  /** Some cut has a limit for each pass, so a launch may have lost a step that an earlier one keeps. */
  isTimed: boolean
}
