/**
 * Archives the processes of launches that ended long ago, so that a run costs little more after hundreds of
 * restarts than after one. Pure.
 *
 * An archived process keeps its identity and a few fields (model.ts). The others are serialized, and
 * `Member.unpack()` gives them back. What is asked again and again while a run is live
 * comes from `Members.recent` and from the summaries.
 *
 * Invariants: which processes are archived follows from the ledger alone; an archive never changes, because
 * any change to one of its processes dissolves it first; whether it is unpacked changes no result.
 */
import { summaryOf, type ArchiveSummary } from './archive-summary.ts'
import { decodeGraph, encodeGraph, type Schema } from '../snapshot/graph.ts'
import type { Launches } from './launches.ts'
import { ARCHIVE_SIZES } from '../limits.ts'
import { isAccepted, type Members } from './members.ts'
import {
  Member,
  partsOf,
  type CallShape,
  type Details,
  type Launch,
  type Packed,
  type Presence,
  type Rank,
  type Shape,
  type Stretch,
} from '../model.ts'
import { StepSet } from '../steps.ts'
import type { EventView, StateOptions } from '../types.ts'

interface Contents {
  details: Details[]
  stretches: Stretch[][]
  events: EventView[]
}

/** What `Archives.collect` needs to know of the rest of the state. */
export interface ArchiveFacts {
  pos: number
  launches: Launches
  /** The indexes of the members that have points in open rows. */
  open: () => ReadonlyMap<number, unknown>
  hasAside: boolean
  sizes: StateOptions['archiveSizes']
}

export class Archives {
  /** Oldest first. */
  all: Archive[] = []
  /** What the recent supervisors have reported, in ledger order. */
  events: EventView[] = []
  readonly roster: Members
  /** Most launches have the same ranks, and share one set of them. */
  private readonly rankSets = new Map<string, Set<Rank>>()

  constructor(roster: Members) {
    this.roster = roster
  }

  get summaries(): ArchiveSummary[] {
    return this.all.map(({ summary }) => summary)
  }

  /** Call it when a launch begins. */
  collect(facts: ArchiveFacts): void {
    const { recent } = this.roster
    const members = dueOf(recent, facts)
    if (members.length === 0) return
    const leaving = new Set(members)
    const { summary, exits } = summaryOf(members, { recent, events: this.events, hasAside: facts.hasAside })
    const isLeaving = ({ instance, event }: EventView): boolean =>
      exits.has(event) || leaving.has(this.roster.get(instance)!)
    const archive = new Archive(this, facts.pos, members, summary, this.events.filter(isLeaving))
    for (const holder of archive.rankHolders) holder.ranks = this.shared(holder.ranks)
    this.events = this.events.filter((event) => !isLeaving(event))
    this.roster.recent = recent.filter((member) => !leaving.has(member))
    this.all.push(archive)
  }

  /** Frees what has been unpacked. A stretch that was read before is then no longer the one in the state. */
  pack(): void {
    for (const archive of this.all) archive.pack()
  }

  /** For a reader that shows every process. */
  dissolve(): void {
    for (const archive of this.all.toReversed()) archive.dissolve()
  }

  private shared(ranks: Set<Rank>): Set<Rank> {
    const key = Int32Array.from(ranks, ({ index }) => index)
      .sort()
      .join()
    return this.rankSets.get(key) ?? this.rankSets.set(key, ranks).get(key)!
  }
}

export class Archive implements Packed {
  readonly pos: number
  readonly summary: ArchiveSummary
  readonly launches: Launch[]
  private readonly owner: Archives
  private readonly members: Member[]
  private readonly shapes: Shape[]
  private readonly presences: Presence[]
  /** A snapshot leaves them out, since they never change. */
  bytes: Uint8Array
  /** Null while it is packed. */
  private events: EventView[] | null

  constructor(owner: Archives, pos: number, members: Member[], summary: ArchiveSummary, events: EventView[]) {
    this.pos = pos
    this.summary = summary
    this.launches = [...new Set(members.flatMap(({ launch }) => launch ?? []))]
    this.owner = owner
    this.members = members
    const called = new Set(members.flatMap(({ layouts }) => [...layouts.values()].map(({ shape }) => shape)))
    this.shapes = [...new Set(called.values().flatMap(partsOf))]
    this.presences = this.shapes.flatMap(({ launches }) =>
      this.launches.flatMap((one) => launches.get(one) ?? []),
    )
    // Only the newest launch is judged by its pace.
    for (const member of members) member.edit().pace = null
    for (const presence of this.presences) {
      presence.latest = null
      presence.archivedExtent = presence.extent
    }
    shareFields(members, [...called])
    const details = members.map((member) => member.details!)
    const contents: Contents = {
      details,
      stretches: this.presences.map((presence) => presence.unpack()),
      events,
    }
    const { schema } = this
    // Not compressed, because snapshots may come from others (docs/reference/security.md).
    this.bytes = encodeGraph(contents, schema, new Map(schema.anchors.map((anchor) => [anchor, {}])))
    this.events = events
    for (const one of [...members, ...this.presences]) one.archive = this
  }

  /** Unique within a ledger. */
  get name(): string {
    return `${this.pos}-${this.members[0]?.index}`
  }

  get rankHolders(): { ranks: Set<Rank> }[] {
    return [...this.launches, ...this.presences]
  }

  get isPacked(): boolean {
    return this.events === null
  }

  pack(): void {
    if (this.isPacked) return
    for (const one of [...this.members, ...this.presences]) one.details = null
    this.events = null
  }

  unpack(): void {
    if (!this.isPacked) return
    const { details, stretches, events } = decodeGraph(this.bytes, this.schema) as Contents
    for (const [i, member] of this.members.entries()) member.details = details[i]!
    for (const [i, presence] of this.presences.entries()) presence.details = stretches[i]!
    this.events = events
  }

  dissolve(): void {
    this.unpack()
    const { owner, members } = this
    for (const one of [...members, ...this.presences]) one.archive = null
    for (const holder of this.rankHolders) holder.ranks = new Set(holder.ranks)
    for (const member of members)
      [member.layouts, member.turns] = [new Map(member.layouts), [...member.turns]]
    owner.all = owner.all.filter((archive) => archive !== this)
    owner.events = this.events!.concat(owner.events)
    owner.roster.recent = members.concat(owner.roster.recent).sort((a, b) => a.index - b.index)
  }

  /** Members and shapes stay outside. */
  private get schema(): Schema {
    return { prototypes: [StepSet.prototype, Member.prototype], anchors: [...this.members, ...this.shapes] }
  }
}

/** Reading rows needs these of every process, so they stay in memory. Most ranks have equal ones. */
function shareFields(members: readonly Member[], shapes: readonly CallShape[]): void {
  const ids = new Map(shapes.map((shape, id) => [shape, id]))
  const layouts = new Map<string, Member['layouts']>()
  const noTurns: Member['turns'] = []
  for (const member of members) {
    const key = Array.from(member.layouts, ([id, { shape, from }]) => [id, ids.get(shape), from]).join()
    member.layouts = layouts.get(key) ?? layouts.set(key, member.layouts).get(key)!
    if (member.turns.length === 0) member.turns = noTurns
  }
}

/** How the run has ended depends on it, also if later launches have lacked its rank. */
const isLastOfRank = (member: Member): boolean =>
  member.rank!.lives.findLast((life) => isAccepted(life) && !life.isChild && !life.isInherited) === member

/** Whole launches that others have followed, and the processes around them. None if they are too few. */
function dueOf(recent: readonly Member[], { launches, open, sizes = ARCHIVE_SIZES }: ArchiveFacts): Member[] {
  const older = recent.slice(0, Math.max(0, recent.length - sizes.keptProcesses))
  if (older.length < sizes.least) return []
  const pending = open()
  const atRest = new Set(
    older.filter(
      (one) =>
        one.unpack().ended !== null &&
        one.state !== 'suspect' &&
        one.unpack().held.length === 0 &&
        !pending.has(one.index),
    ),
  )
  const isDue = ({ kind, role, order, members }: Launch): boolean =>
    kind !== 'pool' &&
    order < launches.of({ name: role }).length - sizes.keptLaunches &&
    members.every((member) => atRest.has(member) && !isLastOfRank(member))
  const due = new Set([...new Set(older.flatMap(({ launch }) => launch ?? []))].filter(isDue))
  // The supervisors and agents of the remaining workers stay with them.
  const starts = new Map<string, number>()
  for (const member of recent) {
    const { launch, started } = member
    const { origin } = member.unpack()
    if (launch === null || due.has(launch)) continue
    starts.set(origin.meeting, Math.min(starts.get(origin.meeting) ?? Infinity, started))
  }
  const members = [...atRest].filter((member) => {
    const [{ launch, rank, state, clock }, { ended, origin }] = [member, member.unpack()]
    if (launch !== null) return due.has(launch)
    if (rank !== null) return state === 'rank-conflict' && !rank.isPool
    return ended!.at + clock.offset < (starts.get(origin.meeting) ?? Infinity)
  })
  return members.length < sizes.least ? [] : members
}
