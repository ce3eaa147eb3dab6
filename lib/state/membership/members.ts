/**
 * Who takes part: instances, ranks, the lives of a rank, and who of two rivals holds it. Pure.
 *
 * In: `joined`, `conflict`, `heir`, `ended` notes in ledger order; beats as soft state. Out: members;
 * verdicts to append.
 * Invariants: the lives of a rank are in order of start, as far as clocks tell, whatever the order of
 * arrival; that order alone makes no rival; a suspect's points merge or are rejected by a note, never by a
 * guess that a replay could make differently.
 *
 * A process that replaces a dead one often joins before the death of the other is known. So a newcomer to a
 * rank whose other life has not ended is a suspect first: its batches are durable and acknowledged, but held
 * back from the rows until there is proof that both lived at the same time (conflict), or that the older is
 * over (heir).
 *
 * A process is no rival of the one that started it. A child that logs for its parent's rank lives beside it:
 * its points merge like those of a newer life; the rank is waited for and judged by the parent (`current`).
 */
import { present } from '../../base/assert.ts'
import { slackOf } from '../../base/cadence.ts'
import { CLOCK_UNKNOWN_MS } from '../../agent/limits.ts'
import { greatest } from '../../base/extremes.ts'
import { HEIR_AFTER_MS, RANK_OVERLAP_MS } from '../limits.ts'
import { DEFAULT_ROLE, type Origin } from '../../record/index.ts'
import { areOfOtherJobs, isOlder, Member, type Clock, type Rank, type Role } from '../model.ts'
import { withElasticRank } from './elastic.ts'
import { compareRanks, mainRoles, newRole, roleOf, worldSizeOf } from './roles.ts'
import type { BeatFacts, NoteDraft, Notes } from '../types.ts'

export class Members {
  readonly list: Member[] = []
  /** Those that are not archived (archive.ts), in the same order. */
  recent: Member[] = []
  /** The writers of totals and rates. */
  readonly derived: Member[] = []
  /** By ledger position: the first new seq of each batch that repeats stored records. */
  readonly resent = new Map<number, number>()
  /** Of workers, in order of joining. */
  readonly roles = new Map<string, Role>()
  /** Of all roles, by `Rank.index`. */
  readonly ranks: Rank[] = []
  /** Seats of agents' own instances, by host name. */
  private readonly nodes = new Map<string, Rank>()
  private readonly system = newRole(DEFAULT_ROLE)
  private readonly byInstance = new Map<string, Member>()
  private ordered: Rank[] | null = null
  /** The `--role` of the supervisor that created the run. */
  private namedRole: string | null = null
  /** Rendezvous ID of the job that created the run. */
  creator: string | null = null
  /** Each time that the run has ended, and how many members it had by then. */
  readonly ends: { at: number; members: number; status: string | null }[] = []
  /** Per boot of a node: lives that share a clock must share its correction. */
  private readonly clocks = new Map<string, Clock>()
  private host: string | null = null

  get(instance: string): Member | undefined {
    return this.byInstance.get(instance)
  }

  /** Of those whom a run waits for; who was last heard of before `silentBefore` does not count. */
  someoneLives(silentBefore = -Infinity): boolean {
    return this.recent.some((member) => {
      const { origin, ended, joinedAt, waiting } = member.unpack()
      const heardAt = Math.max(member.soft?.at ?? 0, joinedAt)
      const hasLeft = ended !== null || waiting?.at(-1)?.isEnd === true
      return origin.role !== 'agent' && !hasLeft && heardAt >= silentBefore
    })
  }

  /** The aggregator's host: what is known by the clock of another cannot be bettered by that of this one. */
  servedBy(host: string): void {
    this.host = host
  }

  /** null when it is known already: two HELLOs may share a commit. */
  join(note: Notes['joined'], at: number): Member | null {
    if (this.byInstance.has(note.origin.instance)) return null
    if (note.origin.derivedFrom !== undefined) return this.joinDerived(note, at)
    const origin = withElasticRank(note.origin, this.recent, this.byInstance.get(note.origin.parent ?? ''))
    const body = { ...note, origin }
    const rank = origin.role === 'worker' ? this.rank(body) : null
    if (origin.role === 'supervisor' && this.isOriginal(origin)) this.namedRole ??= origin.jobRole ?? null
    const seat = origin.role === 'agent' ? this.node(origin) : rank
    const member = new Member(this.list.length, body, at, this.clock(body), rank, seat)
    member.isStandby = origin.standby === true
    member.clock.members.push(member)
    this.list.push(member)
    this.recent.push(member)
    this.byInstance.set(member.instance, member)
    if (rank === null) {
      if (seat !== null) insert(seat, member)
      return member
    }
    const { role } = rank
    if (!isInherited(member)) this.orderJob(member, role)
    if (rank.isPool) member.edit().origin = { ...origin, rank: rank.rank }
    // The run's status must not wait for the exit of a rank that only a companion stands for.
    else if (!isInherited(member) && !member.isCompanion) {
      role.firstJoinAt = Math.min(role.firstJoinAt, at)
      if (role.newest === null || isOlder(role.newest, member)) role.newest = member
    }
    enter(rank, member)
    return member
  }

  heard(facts: BeatFacts, now: number, sentAt: number): void {
    const member = this.byInstance.get(facts.instance)
    if (member === undefined) return
    const { alive, logged, lost, backlog } = facts
    const told = Math.min(now, sentAt + member.clock.offset)
    member.soft = { alive, logged, lost, backlog, at: now, sentAt: told }
  }

  /** In order of role and rank. */
  ranksInOrder(): readonly Rank[] {
    this.ordered ??= this.ranks.toSorted(compareRanks)
    return this.ordered
  }

  /** Whose points an export has: ranks in order, then nodes by their lowest rank. */
  seats(): readonly Rank[] {
    const nodes = [...this.nodes].sort(([a, one], [b, other]) => one.rank - other.rank || (a < b ? -1 : 1))
    return [...this.ranksInOrder(), ...nodes.map(([, node]) => node)]
  }

  /** The roles that decide the run's status and world size; usually one. */
  mainRoles(): Role[] {
    return mainRoles(this.ownRoles(), this.namedRole)
  }

  /** Without the roles that a fork has only inherited. */
  ownRoles(): Role[] {
    return [...this.roles.values()].filter(({ generation }) => generation < Infinity)
  }

  /** The recent processes, without those that a fork has inherited, which have no part in its status. */
  own(): Member[] {
    return this.recent.filter((member) => !isInherited(member))
  }

  /** Whether the process belongs to a main role. A supervisor without `--role` does, unless one was named. */
  isMain(origin: Origin, main = this.mainRoles()): boolean {
    if (origin.role !== 'worker' && (origin.jobRole ?? null) === this.namedRole) return true
    return main.some(({ name }) => name === roleOf(origin))
  }

  /** The current one of the main role; the largest, if there are several. */
  worldSize(): number {
    return greatest(this.mainRoles().map(worldSizeOf), 0)
  }

  /**
   * Verdicts that are due; `final`: no more waiting, who is not proved a rival is an heir. `woke`: see State.
   */
  verdicts(now: number, woke: number, final: boolean): NoteDraft[] {
    const notes: NoteDraft[] = []
    const disputed = new Set(this.recent.filter(({ state }) => state === 'suspect').map(({ rank }) => rank!))
    for (const rank of [...disputed].sort((a, b) => a.index - b.index)) {
      const accepted = rank.lives.filter((life) => isAccepted(life) && !isChild(life) && !isInherited(life))
      for (const suspect of rank.lives) {
        if (suspect.state !== 'suspect') continue
        const rival = accepted.find((other) => !areKin(suspect, other) && overlap(suspect, other))
        if (rival !== undefined) {
          const body = { instance: suspect.instance, holder: rival.instance }
          notes.push({ type: 'note', at: now, kind: 'conflict', body })
          continue
        }
        const since = Math.max(suspect.unpack().joinedAt, woke)
        const isFree = (other: Member): boolean =>
          areKin(suspect, other) || gaveWay(suspect, other, since, now)
        if (!final && !accepted.every(isFree)) break
        accepted.push(suspect)
        const after = accepted[0]!.instance
        notes.push({ type: 'note', at: now, kind: 'heir', body: { instance: suspect.instance, after } })
      }
    }
    return notes
  }

  /** Its values are listed under rank 0, which is a rank of its own that nothing waits for. */
  private joinDerived(note: Notes['joined'], at: number): Member {
    const role = present(this.roles.get(roleOf(note.origin)), 'a count has a role')
    const rank = newRank(role, 0, this.ranks.length, true)
    const member = new Member(this.list.length, note, at, this.clock(note), rank, rank)
    rank.lives.push(member)
    this.ranks.push(rank)
    this.ordered = null
    this.list.push(member)
    this.derived.push(member)
    this.byInstance.set(member.instance, member)
    return member
  }

  /** A child is of its parent's job. A new job tells which processes without a record came before it. */
  private orderJob(member: Member, role: Role): void {
    const { follows, parent = '' } = member.unpack().origin
    if (member.isChild) member.job = this.byInstance.get(parent)?.job ?? null
    if (follows === undefined || follows.jobs <= (role.follows?.jobs ?? 0)) return
    const earlier = this.list.filter((one) =>
      one.rank?.role === role && !isInherited(one) && !one.isDerived && one !== member)
    for (const one of earlier.slice(0, follows.processes)) {
      one.job ??= role.follows?.jobs ?? 0
      if (one.launch !== null) one.launch.job ??= one.job
    }
    role.follows = follows
  }

  private isOriginal({ meeting }: Origin): boolean {
    this.creator ??= meeting
    return this.ends.length === 0 && meeting === this.creator
  }

  private rank({ origin, rank: assigned }: Notes['joined']): Rank {
    const name = roleOf(origin)
    const role = this.roles.get(name) ?? newRole(name)
    this.roles.set(name, role)
    if (origin.inherited === undefined) {
      role.generation = Math.min(role.generation, this.isOriginal(origin) ? 0 : 1 + this.ends.length)
    }
    const parent = origin.shared === true ? this.byInstance.get(origin.parent ?? '')?.rank : null
    if (parent?.isPool === true && parent.role === role) return parent
    const isPool = origin.pool === true
    const isFree = assigned !== undefined && !role.ranks.has(assigned)
    const number = !isPool ? origin.rank : isFree ? assigned : role.nextPoolRank
    role.nextPoolRank = Math.max(role.nextPoolRank, number + 1, isPool ? 0 : origin.worldSize)
    const known = role.ranks.get(number)
    if (known !== undefined && !known.isPool) return known
    if (known !== undefined) renumber(known)
    const rank = newRank(role, number, this.ranks.length, isPool)
    role.ranks.set(number, rank)
    this.ranks.push(rank)
    this.ordered = null
    return rank
  }

  /**
   * That of the first HELLO of its boot, or of a later one that knows it better. Each job measures it anew,
   * because it may have been set since, or have been compared with another head's.
   */
  private clock({ origin, offset, blur = 0 }: Notes['joined']): Clock {
    const { bootId, follows, shared, parent = '' } = origin
    const jobs = follows?.jobs ?? (shared === true ? this.byInstance.get(parent)?.job : 0) ?? 0
    const key = jobs === 0 ? bootId : `${bootId} ${jobs}`
    const known = this.clocks.get(key) ?? { offset, blur, host: this.host, members: [] }
    this.clocks.set(key, known)
    if (known.host === this.host && blur < known.blur && keepsOrder(known, offset)) known.blur = blur
    return known
  }

  private node({ node, rank }: Origin): Rank {
    const known = this.nodes.get(node) ?? newRank(this.system, rank, this.nodes.size, false)
    this.nodes.set(node, known)
    return known
  }
}

const newRank = (role: Role, rank: number, index: number, isPool: boolean): Rank =>
  ({ role, rank, isPool, index, lives: [], inherited: 0, current: null, slots: new Map() })

/** A fixed rank joined after a pool process of its role had been given its number. */
function renumber(rank: Rank): void {
  rank.rank = rank.role.nextPoolRank++
  rank.role.ranks.set(rank.rank, rank)
  for (const member of rank.lives) member.edit().origin = { ...member.unpack().origin, rank: rank.rank }
  for (const shape of rank.slots.keys()) shape.ordered = null
}

/** A fork counts its own attempts from 1. A standby journal is no further attempt. */
export function attemptOf(member: Member): number {
  const lives = member.seat?.lives ?? [member]
  const isMixed = (member.seat?.inherited ?? 0) > 0
  const own = isMixed ? lives.filter((life) => isInherited(life) === isInherited(member)) : lives
  const at = own.lastIndexOf(member)
  return own.reduce((attempts, life, i) => i <= at && !life.isStandby ? attempts + 1 : attempts, 0)
}

export const isInherited = (member: Member): boolean => member.isInherited
export const isChild = (member: Member): boolean => member.isChild

/** An archived process was not started by one that came after it. */
export const isStartedBy = (member: Member, parent: Member): boolean =>
  (member.archive === null || isOlder(parent, member)) && member.unpack().origin.parent === parent.instance

/** One of them started the other. */
export const areKin = (a: Member, b: Member): boolean => isStartedBy(a, b) || isStartedBy(b, a)

/** Its points are in the rows. */
export const isAccepted = (member: Member): boolean => member.state === 'live' || member.state === 'ended'

/** After any change of a life's state: who is waited for, and where he stands. */
export function renewCurrent(rank: Rank): void {
  const live = rank.lives.filter((life) => life.state === 'live')
  const current = live.findLast((life) => !isChild(life)) ?? live.at(-1) ?? null
  if (current === rank.current) return
  rank.current = current
  for (const [shape, slot] of rank.slots) shape.tracks[slot] = current?.unpack().tracks.get(shape) ?? null
}

/** It was taken for lost, and is not: its own end comes after all. */
export function revive(member: Member): void {
  member.edit().ended = null
  if (member.state !== 'ended') return
  member.state = 'live'
  if (member.rank !== null) renewCurrent(member.rank)
}

function insert(rank: Rank, member: Member): void {
  if (member.isInherited) rank.inherited++
  const place = rank.lives.findIndex((life) => isOlder(member, life))
  rank.lives.splice(place === -1 ? rank.lives.length : place, 0, member)
}

function enter(rank: Rank, member: Member): void {
  const others = isChild(member) || isInherited(member) ? [] : rank.lives.filter((life) =>
    life.state !== 'rank-conflict' && !isChild(life) && !isInherited(life) && !areKin(life, member))
  insert(rank, member)
  const open = others.filter((life) => !life.hasEnded || life.state === 'suspect')
  if (open.length === 0) {
    // By the ledger alone: what beats tell is not there when this is read again.
    if (others.some((life) => recordsOverlap(member, life))) member.state = 'suspect'
  } else if (open.every((life) => isOlder(member, life) && life.unpack().acked < life.unpack().first)) {
    // Found in the same scan: none has logged yet, so the one that started first holds the rank.
    for (const life of open) life.state = 'suspect'
  } else {
    member.state = 'suspect'
  }
  renewCurrent(rank)
}

const inOrder = (a: Member, b: Member): [Member, Member] => (isOlder(a, b) ? [a, b] : [b, a])

/** Gives the lives of this boot another offset, unless the lives of a rank would change places. */
function keepsOrder(clock: Clock, offset: number): boolean {
  const before = clock.offset
  clock.offset = offset
  const kept = [...new Set(clock.members.map(({ seat }) => seat))].every((seat) =>
    seat === null || seat.lives.every((life, i) => i === 0 || isOlder(seat.lives[i - 1]!, life)))
  if (!kept) clock.offset = before
  for (const { launch } of clock.members) if (launch !== null) launch.span = null
  return kept
}

/** How far (ms) two times of these two may be from the order in which they are told. */
export function blurOf({ clock: a }: Member, { clock: b }: Member): number {
  if (a === b) return 0
  // Nobody has compared the clocks of two heads.
  return a.host === b.host ? a.blur + b.blur : CLOCK_UNKNOWN_MS
}

/**
 * Proof that each was alive when the other was: by its records, exact on one node … Of two nodes, the one
 * that is told to be the older may be the younger, by `blurOf`.
 */
function recordsOverlap(a: Member, b: Member): boolean {
  if (areOfOtherJobs(a, b)) return false
  const [first, second] = inOrder(a, b)
  const blur = blurOf(first, second)
  const least = second.started + blur + (first.clock === second.clock ? 0 : RANK_OVERLAP_MS)
  return lastSign(first) > least && lastSign(second) >= first.started + blur
}

/** … or by its agent's beats. */
function overlap(a: Member, b: Member): boolean {
  if (recordsOverlap(a, b)) return true
  if (areOfOtherJobs(a, b)) return false
  const [first, second] = inOrder(a, b)
  const blur = blurOf(first, second)
  return lastBeat(first) > second.started + blur + RANK_OVERLAP_MS
    && Math.max(lastSign(second), lastBeat(second)) >= first.started + blur
}

/** Time of the last thing it did, in the aggregator's clock. */
export function lastSign({ started, startedAt, lastTime }: Member): number {
  return Math.max(lastTime ?? startedAt, startedAt) + (started - startedAt)
}

export const lastBeat = ({ soft }: Member): number => (soft?.alive === true ? soft.sentAt : -Infinity)

/** The older of the two is over; or the other, where clocks do not tell which is the older. */
function gaveWay(suspect: Member, other: Member, since: number, now: number): boolean {
  const [first, second] = inOrder(suspect, other)
  if (hasLeft(first, since, now)) return true
  return second.started - first.started < blurOf(first, second) && hasLeft(second, since, now)
}

/** Ended, seen dead, or not heard of for long: a silent node must not hold up its successor. */
export function hasLeft(member: Member, since: number, now: number): boolean {
  if (member.hasEnded || member.soft?.alive === false) return true
  const silentMs = now - Math.max(member.soft?.at ?? -Infinity, since)
  return silentMs >= HEIR_AFTER_MS * slackOf(member.unpack().origin.worldSize)
}
