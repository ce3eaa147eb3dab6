/**
 * Which launch each worker belongs to (docs/contributing/merging.md). Pure.
 *
 * Launchers do not agree on a name for a launch: torchrun's restart count differs between nodes, and a pod
 * has none. So a launch is recognized by world size and time. A process takes its vacant rank in a launch
 * that was active around its start. Otherwise it joins a launch only if it ran together with one of its other
 * ranks, and starts a new one if it did not. Where processes have recorded which jobs they follow, that
 * separates and orders launches instead of their clocks.
 *
 * Invariants: a placement is final, unless two launches prove to be one (`reunite`). What the ledger proves
 * is placed as the ledger is applied; what needs heartbeats or a timeout is placed by a `launch` note. Until
 * then, the batches of the process are held.
 */
import { slackOf } from '../../base/cadence.ts'
import { greatest, least } from '../../base/extremes.ts'
import { HEIR_AFTER_MS, LAUNCH_GAP_MS, RANK_OVERLAP_MS } from '../limits.ts'
import { isWorkerOf } from './elastic.ts'
import {
  areKin,
  blurOf,
  hasLeft,
  isAccepted,
  isChild,
  isInherited,
  isStartedBy,
  lastBeat,
  lastSign,
} from './members.ts'
import { areOfOtherJobs, isOlder, type Details, type Launch, type Member, type Role } from '../model.ts'
import type { NoteDraft } from '../types.ts'

/** `new`: it starts a launch. Null: not known yet. */
type Placement = Launch | 'new' | null

/** What counts as proof about two processes. */
interface Evidence {
  isGone: (earlier: Member, newcomer: Member) => boolean
  ranTogether: (newcomer: Member, peer: Member) => boolean
  /** The parent of this child is not going to join any more. */
  isOrphan: (child: Member) => boolean
}

const BY_LEDGER: Evidence = {
  isGone: (one) => one.unpack().ended !== null,
  ranTogether: loggedTogether,
  isOrphan: () => false,
}

export class Launches {
  /** By role, oldest first. A pool is not in this order. */
  readonly byRole = new Map<string, Launch[]>()
  private readonly pools = new Map<string, Launch>()
  private readonly pending = new Set<Member>()

  /** `isLegacy`: its `joined` note is from a version without launches. Returns who has been placed. */
  join(member: Member, isLegacy: boolean): Member[] {
    const { role, isPool } = member.rank!
    if (member.isDerived) return this.enter(member, newLaunch(member, member.unpack(), 'pool'))
    if (isPool) {
      const pool = this.pools.get(role.name) ?? newLaunch(member, member.unpack(), 'pool')
      this.pools.set(role.name, pool)
      return this.enter(member, pool)
    }
    const { inherited } = member.unpack().origin
    if (inherited !== undefined) {
      const same = this.of(role).find(
        ({ members }) => members[0]!.unpack().origin.inherited?.launch === inherited.launch,
      )
      return this.enter(member, same ?? this.begin(member, inherited.legacy === true ? 'legacy' : 'ranks'))
    }
    if (isLegacy) {
      const legacy = this.of(role).find(({ kind }) => kind === 'legacy')
      return this.enter(member, legacy ?? this.begin(member, 'legacy'))
    }
    if (member.unpack().origin.elastic !== undefined) {
      const same = this.of(role).findLast((launch) => isWorkerOf(launch, member))
      return this.enter(member, same ?? this.begin(member, 'ranks'))
    }
    this.pending.add(member)
    return this.retry(member)
  }

  /** After the ledger has told more about this process. Returns who has been placed. */
  retry(member: Member): Member[] {
    if (member.state === 'rank-conflict') this.pending.delete(member)
    return this.pending.has(member) ? this.place(member, this.placementOf(member, BY_LEDGER)) : []
  }

  /** Applies a `launch` note. Returns who has been placed. */
  decided(member: Member, peer: Member | undefined): Member[] {
    return this.pending.has(member) ? this.place(member, peer?.launch ?? 'new') : []
  }

  /** At most one note, because the ledger may prove the rest once it is applied. `final`: no more waiting. */
  verdicts(now: number, woke: number, final: boolean): NoteDraft[] {
    const evidence: Evidence = {
      isGone: (earlier, one) => final || hasLeft(earlier, Math.max(one.unpack().joinedAt, woke), now),
      ranTogether: (newcomer, peer) => loggedTogether(newcomer, peer) || outlived(newcomer, peer),
      isOrphan: (one) =>
        final ||
        now - Math.max(one.unpack().joinedAt, woke) >= HEIR_AFTER_MS * slackOf(one.unpack().origin.worldSize),
    }
    for (const member of this.pendingInOrder()) {
      const placement = this.placementOf(member, evidence)
      if (placement === null) continue
      const peer = placement === 'new' ? null : placement.members[0]!.instance
      return [{ type: 'note', at: now, kind: 'launch', body: { instance: member.instance, peer } }]
    }
    return []
  }

  /**
   * Two launches whose ranks logged at the same time are one: some ranks were replaced while the others were
   * out of reach. Merges the later into the earlier and returns both. Unless `isThorough`, it only compares
   * the process with the first one of the next launch, which is cheap enough for every batch.
   */
  reunite(member: Member, isThorough: boolean): [earlier: Launch, later: Launch] | null {
    const launch = member.launch!
    if (launch.kind !== 'ranks' || isInherited(member) || isChild(member)) return null
    const all = this.byRole.get(launch.role)!
    const isPeer = (peer: Member): boolean =>
      peer.rank !== member.rank &&
      !isChild(peer) &&
      !isInherited(peer) &&
      isAccepted(peer) &&
      loggedTogether(member, peer)
    for (const other of [all[launch.order + 1], isThorough ? all[launch.order - 1] : undefined]) {
      if (other?.kind !== 'ranks' || other.worldSize !== launch.worldSize) continue
      if (areOfOtherJobs(launch, other)) continue
      if (isThorough && !mayOverlap(member, other)) continue
      if (!(isThorough ? other.members.some(isPeer) : isPeer(other.members[0]!))) continue
      const [earlier, later] = precedes(launch, other) ? [launch, other] : [other, launch]
      for (const moved of later.members) this.enter(moved, earlier)
      this.arrange(
        launch.role,
        all.filter((one) => one !== later),
      )
      return [earlier, later]
    }
    return null
  }

  /** A launch without processes that follows all others of the role. */
  imagine(role: string): Launch {
    const times = { started: Infinity, joinedAt: Infinity, order: 0, job: Infinity, span: null }
    const launch: Launch = { role, kind: 'ranks', worldSize: 0, ...times, members: [], ranks: new Set() }
    this.arrange(role, [...this.of({ name: role }), launch])
    return launch
  }

  /** Oldest first. */
  of({ name }: Pick<Role, 'name'>): readonly Launch[] {
    return this.byRole.get(name) ?? []
  }

  private place(member: Member, placement: Placement): Member[] {
    if (placement === null) return []
    const placed = this.enter(member, placement === 'new' ? this.begin(member, 'ranks') : placement)
    for (const other of this.pendingInOrder()) {
      const its = this.placementOf(other, BY_LEDGER)
      if (its !== null) placed.push(...this.enter(other, its === 'new' ? this.begin(other, 'ranks') : its))
    }
    return placed
  }

  private pendingInOrder(): Member[] {
    return [...this.pending].filter(isAccepted).sort((a, b) => (isOlder(a, b) ? -1 : 1))
  }

  private begin(member: Member, kind: Launch['kind']): Launch {
    const launch = newLaunch(member, member.unpack(), kind)
    const isOwn = ({ members: [first = member] }: Launch): number => Number(!isInherited(first))
    const all = [...this.of(member.rank!.role), launch].sort(
      (a, b) => isOwn(a) - isOwn(b) || a.started - b.started,
    )
    // A launch that has recorded no job stays behind the one that started before it.
    let job = -1
    const jobs = all.map((one) => ({ one, job: (job = one.job ?? job) }))
    this.arrange(
      launch.role,
      jobs.sort((a, b) => a.job - b.job).map(({ one }) => one),
    )
    return launch
  }

  private arrange(role: string, all: Launch[]): void {
    all.forEach((one, order) => {
      one.order = order
    })
    this.byRole.set(role, all)
  }

  private enter(member: Member, launch: Launch): Member[] {
    this.pending.delete(member)
    for (const one of [member, launch.members[0]]) one?.archive?.dissolve()
    member.launch = launch
    launch.members.push(member)
    launch.job ??= member.job
    launch.span = null
    if (!isChild(member)) launch.ranks.add(member.rank!)
    const isRank = !isChild(member) || member.isCompanion
    if (isRank && launch.kind === 'ranks' && launch.worldSize === 1 && !launch.isElastic) {
      launch.worldSize = member.unpack().origin.worldSize
    }
    if (launch.kind === 'legacy' && member.rank!.role.newest === member) {
      launch.worldSize = member.unpack().origin.worldSize
    }
    return [member]
  }

  private placementOf(member: Member, evidence: Evidence): Placement {
    if (!isAccepted(member)) return null
    if (member.isCompanion) {
      const first = member.rank?.role.ranks.get(0)?.lives.find((life) => isStartedBy(member, life))
      if (first !== undefined || !evidence.isOrphan(member)) return first?.launch ?? null
    }
    const parent = parentOf(member)
    // A child can arrive before its parent, when its rank is still that of an earlier launch.
    const isGuess =
      parent !== undefined && member.unpack().origin.parent !== undefined && !areKin(parent, member)
    if (isGuess && !evidence.isOrphan(member)) return null
    if (parent !== undefined) return parent.launch
    const shared = this.withStarter(member)
    if (shared !== undefined) return shared
    const candidates = this.around(member)
    const vacant = candidates.filter((launch) => !launch.ranks.has(member.rank!) && isNear(launch, member))
    const distance = ({ started }: Launch): number => Math.abs(started - member.started)
    if (vacant.length > 0) return vacant.sort((a, b) => distance(a) - distance(b))[0]!
    let isKnown = true
    for (const launch of candidates) {
      for (const peer of launch.members) {
        if (peer.rank === member.rank || isChild(peer) || !isAccepted(peer)) continue
        if (evidence.ranTogether(member, peer)) return launch
        isKnown &&= evidence.isGone(isOlder(peer, member) ? peer : member, member)
      }
    }
    return isKnown ? 'new' : null
  }

  /**
   * A script can call init() as rank 0 of 1 and then start its other ranks, as Lightning's DDP does. It and
   * the first group that it starts are one launch. Undefined: not such a process; null: not known yet.
   */
  private withStarter(member: Member): Launch | null | undefined {
    const { rank } = member
    const { origin } = member.unpack()
    const isRankOf = (one: Member, parent: Member): boolean => !isChild(one) && isStartedBy(one, parent)
    if (origin.worldSize === 1) {
      // Its ranks may have been delivered before it.
      return this.of(rank!.role).find(
        ({ kind, worldSize, members }) => kind === 'ranks' && worldSize > 1 && isRankOf(members[0]!, member),
      )
    }
    const starter = rank!.role.ranks.get(0)?.lives.find((life) => isRankOf(member, life))
    if (starter?.unpack().origin.worldSize !== 1 || starter.state === 'rank-conflict') return undefined
    const { launch } = starter
    if (launch === null) return null
    const isTaken = launch.members.some((one) => one.rank === rank && isRankOf(one, starter))
    const fits = launch.kind === 'ranks' && [1, origin.worldSize].includes(launch.worldSize)
    return fits && !isTaken ? launch : undefined
  }

  /** The launches of its world size that started last before it and first after it. */
  private around(member: Member): Launch[] {
    const { rank, started } = member
    const { origin } = member.unpack()
    const all = this.of(rank!.role).filter((launch) => !areOfOtherJobs(launch, member))
    const fits = ({ worldSize, members }: Launch): boolean =>
      worldSize === origin.worldSize && !isInherited(members[0]!)
    const before = all.findLast((launch) => fits(launch) && launch.started <= started)
    const after = all.find((launch) => fits(launch) && launch.started > started)
    const isReplaced =
      before !== undefined &&
      (all[all.indexOf(before) + 1]?.started ?? Infinity) <= started &&
      before.members.every(({ hasEnded }) => hasEnded)
    return [isReplaced ? undefined : before, after].filter((launch) => launch !== undefined)
  }
}

const newLaunch = (
  { rank, started, job }: Member,
  { origin, joinedAt }: Details,
  kind: Launch['kind'],
): Launch => ({
  role: rank!.role.name,
  kind,
  ...(origin.elastic !== undefined && { isElastic: true }),
  worldSize: origin.worldSize,
  started: kind === 'legacy' ? -Infinity : started,
  joinedAt,
  order: 0,
  job,
  members: [],
  ranks: new Set(),
  span: null,
})

/** Once `b` has logged a row, the values of `a` no longer count in it. */
export const precedes = (a: Launch, b: Launch): boolean =>
  a.order < b.order && a.kind !== 'pool' && b.kind !== 'pool'

/** The process of the same rank and world size that started it, or that it logs for. */
function parentOf(member: Member): Member | undefined {
  const lives = member.rank!.lives.filter(
    (life) => life !== member && life.state !== 'rank-conflict' && !isInherited(life),
  )
  const kin = lives.find(
    (life) =>
      areKin(life, member) &&
      life.unpack().origin.worldSize === member.unpack().origin.worldSize &&
      (life.launch !== null || life.instance === member.unpack().origin.parent),
  )
  if (kin !== undefined || !isChild(member)) return kin
  return lives.findLast((life) => !isChild(life) && isOlder(life, member))
}

const isNear = ({ members }: Launch, member: Member): boolean =>
  members.some(
    (peer) =>
      member.started <= lastSign(peer) + LAUNCH_GAP_MS && peer.started <= lastSign(member) + LAUNCH_GAP_MS,
  )

/**
 * The earlier process logged values after the later one had started, or went on to end well. Its crash does
 * not count: the ranks of a failed launch often die only after the first ones have been restarted.
 */
function loggedTogether(a: Member, b: Member): boolean {
  const [first, second] = isOlder(a, b) ? [a, b] : [b, a]
  return activeAt(first) > second.started + blurOf(first, second)
}

const activeAt = (member: Member): number =>
  member.unpack().end?.['exit'] === 0 ? lastSign(member) : member.unpack().loggedAt + member.clock.offset

/** False rules out `loggedTogether` for the whole launch, which spares comparing each pair of ranks. */
function mayOverlap(member: Member, launch: Launch): boolean {
  const span = (launch.span ??= spanOf(launch.members))
  const { started } = member
  return span.activeAt > started || (span.lastStart >= started && activeAt(member) > span.firstStart)
}

function spanOf(members: readonly Member[]): NonNullable<Launch['span']> {
  const starts = members.map(({ started }) => started)
  return { firstStart: least(starts), lastStart: greatest(starts), activeAt: greatest(members.map(activeAt)) }
}

/** The peer is alive while the newcomer trains, although it may log nothing itself. */
const outlived = (newcomer: Member, peer: Member): boolean =>
  isOlder(peer, newcomer) &&
  lastBeat(peer) > newcomer.unpack().firstLoggedAt + newcomer.clock.offset + RANK_OVERLAP_MS
