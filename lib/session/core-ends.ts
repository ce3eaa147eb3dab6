/**
 * How each rank left, from all who know something of it: itself, its parent, its agent, the launcher. Pure.
 *
 * In: the members with their departures, the supervisors' events. Out: the exit of each life, and who is
 * missing.
 * Invariant: the first that knows is believed (docs/reference/endings.md), and what nobody knows stays
 * unknown.
 */
import { greatest, least } from '../base/extremes.ts'
import type { Bodies, Departure, SupervisorEvent } from '../record/index.ts'

/** A worker instance, as far as the end of the run asks. Times are ms since the epoch. */
export interface MemberEnd {
  rank: number
  /** Place among the instances of its rank. */
  attempt: number
  instance: string
  host: string
  /** Ranks of its node, where the launcher says it. */
  localWorldSize?: number | null
  pid: number
  /** With these, a PID names one process: containers that share a host name, or restart, repeat PIDs. */
  pidns?: number
  startedAt?: number
  /** 'conflict': never held its rank. */
  state: 'live' | 'ended' | 'conflict'
  endRecord: Bodies['end'] | null
  /** What the agent said when the owner was gone. */
  departure: Departure | null
  endedAt: number | null
  lastStep: number | null
  /** Of its newest record. */
  lastTime: number | null
  /** As in its origin. */
  terminable?: true
  elastic?: string
  /** How it left, if it is archived together with the events that tell. */
  archived?: Left
}

/** One event of a supervisor, with its host and time. */
export interface Seen {
  host: string
  /** PID namespace of the supervisor, in which the event's PID is valid. */
  pidns?: number
  at: number
  event: SupervisorEvent
}

export interface EndFacts {
  /** Ranks that have logged through a companion of rank 0 (`Origin.companion`). It reports no exit. */
  companions?: readonly number[]
  worldSize: number
  /** How many supervisors the job has, as far as they know; absent: one. */
  supervisors?: number
  /** The members are pool workers. */
  isPool?: true
  /** What diagnosis has seen, also of ranks that never called `init()`. */
  crashes?: readonly { rank: number; at: number }[]
  members: readonly MemberEnd[]
  seen: readonly Seen[]
}

type WorkerExit = Extract<SupervisorEvent, { type: 'worker-exit' }>
type CommandExit = Extract<SupervisorEvent, { type: 'command-exit' }>
interface SeenExit extends Omit<Seen, 'event'> {
  event: Omit<WorkerExit, 'type'>
}

export interface Left extends Omit<Departure, 'cause'> {
  cause: string
  at: number
  /** We sent the signal. */
  stopped: boolean
  /** `at` is the moment itself, not that of a look. */
  exact: boolean
}

export const isFailure = (left: { exit: number | null; signal: string | null; error?: unknown }): boolean =>
  (left.exit !== null && left.exit !== 0) || left.signal !== null || left.error !== undefined

export const isLoss = (left: Left, vanished: boolean): boolean =>
  isFailure(left) || vanished || left.cause === 'node-lost'

/** Who saw it leave, or it says so itself. */
const isSeen = ({ cause }: Departure): boolean => !['unknown', 'end-record', 'node-lost'].includes(cause)

/** `multiprocessing.Pool` ends its workers with SIGTERM, which only Linux 6.15 and later show to an agent. */
function asIntended({ terminable }: MemberEnd, left: Left | null): Left | null {
  const isTerminated = left?.signal === 'SIGTERM' || left?.cause === 'unknown'
  return terminable && isTerminated ? { ...left, exit: 0, signal: null, cause: 'parent' } : left
}

/** The members with what is known of their exits, looked up once. */
export class Ends {
  readonly facts: EndFacts
  /** The newest life of each rank, except for those of a larger earlier world, and for `dropouts`. */
  readonly last: readonly MemberEnd[]
  /** Events since the last COMMAND began: what an earlier life of a resumed run went through is over. */
  readonly now: readonly Seen[]
  /** When the newest attempt began, as a supervisor or the first rank that was started again shows. */
  readonly attemptAt: number
  /** Ranks that an elastic job has lost, and has gone on without. */
  private readonly dropouts: number
  private readonly commands: readonly CommandExit[]
  private readonly byMember = new Map<MemberEnd, SeenExit>()
  /** Exits of no member's process, by host and rank: COMMAND is a script around the trainer. */
  private readonly byRank = new Map<string, SeenExit[]>()
  private readonly lives = new Map<number, MemberEnd[]>()
  private hasFailedAlone: boolean | undefined
  private readonly known = new Map<MemberEnd, Left | null>()

  constructor(facts: EndFacts) {
    this.facts = facts
    const { members, seen, worldSize } = facts
    const pids = new Map<string, MemberEnd[]>()
    for (const member of members) if (!member.archived) push(pids, `${member.host} ${member.pid}`, member)
    const starts = seen.filter(({ event }) => event.type === 'started').map(({ at }) => at)
    const begun = greatest(starts)
    this.now = seen.filter(({ at }) => at >= begun)
    this.commands = this.now.map(({ event }) => event).filter((event) => event.type === 'command-exit')
    for (const one of seen) {
      const exit = exitOf(one)
      if (exit === null) continue
      const { host, event: { pid, rank } } = exit
      const isWorker = one.event.type === 'worker-exit'
      const exited = membersOfExit(one, pids.get(`${host} ${pid}`) ?? [], seen)
      if (exited.length === 0 && isWorker) push(this.byRank, `${host} ${rank}`, exit)
      // Of a task both are told, and only the first says whether we stopped it.
      for (const member of exited) if (isWorker || !this.byMember.has(member)) this.byMember.set(member, exit)
    }
    for (const member of members) if (member.state !== 'conflict') push(this.lives, member.rank, member)
    for (const lives of this.lives.values()) lives.sort((a, b) => a.attempt - b.attempt)
    const newest = [...this.lives.values()].map((lives) => lives.at(-1)!)
      .filter(({ rank }) => rank < Math.max(1, worldSize))
    this.last = newest.filter((member) => !this.isDropout(member))
    this.dropouts = newest.length - this.last.length
    this.attemptAt = Math.max(restartedAt(seen), rejoinedAt(this.last))
  }

  left(member: MemberEnd): Left | null {
    if (!this.known.has(member)) {
      this.known.set(member, member.archived ?? asIntended(member, this.leaving(member)))
    }
    return this.known.get(member)!
  }

  well(member: MemberEnd): boolean {
    const left = this.left(member)
    return left !== null && left.exit === 0 && !isFailure(left)
  }

  /** Every COMMAND of the job has left with 0. */
  get commandsWell(): boolean {
    const { commands, facts: { supervisors = 1 } } = this
    return commands.length >= supervisors && commands.every((one) => one.exit === 0 && !isFailure(one))
  }

  /**
   * Nobody is missing but ranks that never had a logger, as in the many scripts that log on rank 0 alone:
   * they left with 0, or others of their nodes have a logger, and agents find all there are.
   */
  get isWhole(): boolean {
    const { last, lives, facts: { worldSize } } = this
    const seen = this.now.filter(({ event }) => event.type === 'worker-exit' && !isFailure(event)
      && event.rank < worldSize && !lives.has(event.rank))
    const known = new Set(seen.map(({ event }) => (event as WorkerExit).rank))
    for (const rank of this.facts.companions ?? []) if (rank < worldSize && !lives.has(rank)) known.add(rank)
    const missing = worldSize - last.length - this.dropouts - known.size
    if (missing <= 0 || this.commandsWell) return true
    const nodes = new Map(last.map(({ host, localWorldSize }) => [host, localWorldSize ?? 1]))
    const silent = [...nodes.values()].reduce((sum, size) => sum + size, 0) - last.length
    return silent >= missing || (silent > 0 && lives.size === 1 && lives.has(0))
  }

  /**
   * Gone without a word, and nobody saw how, in a pool or in a job that failed by itself: it died before its
   * agent had looked once.
   */
  vanished(member: MemberEnd, { cause, exit }: Left): boolean {
    if (cause !== 'unknown' || member.endRecord !== null) return false
    if (member.archived) return true
    // A fixed rank with an unknown exit status makes the run `partial`. A pool finishes without such a
    // worker, so only the list of failures can show that it may have been killed.
    if (this.facts.isPool && exit === null) return true
    const { seen } = this.facts
    return this.hasFailedAlone ??= !seen.some(({ event }) => event.type === 'signal')
      && seen.some(({ event }) => event.type === 'command-exit' && isFailure(event))
  }

  /** A later life of the rank ended well, or the world shrank and all that is left of it did. */
  recovered(member: MemberEnd): boolean {
    if (this.isDropout(member)) return true
    if (member.rank >= Math.max(1, this.facts.worldSize)) {
      return this.last.length > 0 && this.last.every((other) => this.well(other))
    }
    const lives = this.lives.get(member.rank) ?? []
    return lives.some((other) =>
      other.attempt > member.attempt && (this.well(other) || this.isDropout(other)))
  }

  /** Its elastic job has succeeded without it, as the launcher says, or else a worker that trained on. */
  private isDropout(member: MemberEnd): boolean {
    const { elastic, startedAt = 0, lastStep } = member
    if (elastic === undefined || this.well(member) || this.left(member) === null) return false
    const exit = this.facts.seen
      .find(({ at, event }) => event.type === 'command-exit' && at >= startedAt)?.event
    if (exit?.type === 'command-exit') return exit.exit === 0
    return this.facts.members.some((other) =>
      other.elastic === elastic && this.well(other) && (other.lastStep ?? -1) > (lastStep ?? -1))
  }

  sharesPid(member: MemberEnd): boolean {
    const lives = this.lives.get(member.rank) ?? []
    return lives.some((one) => one !== member && one.pid === member.pid && one.host === member.host)
  }

  /** Exits of workers that no member stands for. */
  strays(): SeenExit[] {
    return [...this.byRank].flatMap(([where, exits]) => {
      const lives = (this.lives.get(exits[0]!.event.rank) ?? [])
        .filter((member) => `${member.host} ${member.rank}` === where)
      if (exits.length === 1) return lives.length > 0 ? [] : exits
      // Each job of a resumed run has its own exit.
      return exits.filter(({ at }, i) =>
        !lives.some(({ startedAt = Infinity }) => startedAt <= at && startedAt > (exits[i - 1]?.at ?? 0)))
    })
  }

  /** Its exit as its parent saw it: that of its own process, else the only one of its rank on its host. */
  parent(member: MemberEnd): SeenExit | null {
    const own = this.byMember.get(member)
    if (own !== undefined) return own
    const others = this.byRank.get(`${member.host} ${member.rank}`) ?? []
    return others.length === 1 && this.lives.get(member.rank)?.at(-1) === member ? others[0]! : null
  }

  /**
   * The first that knows: end record, parent, pidfd, torchelastic's error file. An `end()` long
   * before the exit knows no status (null), so the parent is asked then. Null: not gone yet.
   */
  private leaving(member: MemberEnd): Left | null {
    const parent = this.parent(member)
    const told = parent?.event ?? null
    const exact = told?.pid === member.pid
    const { departure, endRecord: record } = member
    const { error, log } = departure ?? {}
    // An end record can arrive before the agent has seen the process go.
    const seenAt = member.endedAt ?? parent?.at ?? member.lastTime ?? member.startedAt ?? 0
    const base = {
      at: exact ? parent!.at : seenAt, exact, stopped: told?.stopped ?? false,
      ...(error === undefined ? {} : { error }), ...(log === undefined ? {} : { log }),
    }
    if (record?.signal !== undefined) {
      return { ...base, exit: null, signal: record.signal, cause: 'end-record' }
    }
    // A process can still crash after its end record, as a native library does at shutdown.
    const isOverruled = exact && told !== null && isFailure(told) && !told.stopped && record?.exit === 0
    if (record !== null && (record.exit !== null || record.error !== undefined) && !isOverruled) {
      const own = record.error === undefined ? {} : { error: record.error }
      return { ...base, exit: record.exit, signal: null, cause: 'end-record', ...own }
    }
    const parental = told && { ...base, exit: told.exit, signal: told.signal, cause: 'parent' }
    if (exact) return parental
    if (departure !== null && isSeen(departure)) return { ...base, ...departure }
    if (parental !== null) return parental
    if (record !== null) return { ...base, exit: 0, signal: null, cause: 'end-record' }
    if (member.state === 'live') return null
    const cause = departure?.cause === 'node-lost' ? 'node-lost' : 'unknown'
    // A launcher that leaves with 0 has seen all its ranks do so: os._exit(0) tells nobody else.
    const launched = this.commandsWell && this.commands.every(({ launcher }) => launcher !== undefined)
    return { ...base, exit: cause === 'unknown' && launched ? 0 : null, signal: null, cause }
  }
}

/** When the first supervisor began its newest attempt; -Infinity if none has begun a second. */
function restartedAt(seen: readonly Seen[]): number {
  const starts = Map.groupBy(seen.filter(({ event }) => event.type === 'started'), ({ host }) => host)
  const repeated = [...starts.values()].filter(({ length }) => length > 1)
  const newest = repeated.map((all) => greatest(all.map(({ at }) => at)))
  return newest.length === 0 ? -Infinity : least(newest)
}

/** The same by the ranks, for launchers that restart them themselves. Elastic workers come and go singly. */
function rejoinedAt(last: readonly MemberEnd[]): number {
  const fixed = last.filter(({ elastic }) => elastic === undefined)
  const newest = greatest(fixed.map(({ attempt }) => attempt))
  const starts = fixed.flatMap(({ attempt, startedAt = -Infinity }) => attempt === newest ? startedAt : [])
  return newest > 1 ? least(starts) : -Infinity
}

/** Of the members with the host name and PID of an exit, those that the reporting supervisor had started. */
function membersOfExit(exit: Seen, candidates: readonly MemberEnd[], seen: readonly Seen[]): MemberEnd[] {
  const visible = candidates.filter(({ pidns }) => !pidns || !exit.pidns || pidns === exit.pidns)
  if (visible.length < 2) return visible
  // The kernel reuses the numbers of PID namespaces too, so only time tells restarts of a container apart.
  const launch = seen.findLast(({ host, at, event }) =>
    host === exit.host && event.type === 'started' && at <= exit.at)
  return visible.filter(({ startedAt }) =>
    startedAt === undefined || (startedAt >= (launch?.at ?? -Infinity) && startedAt <= exit.at))
}

/** COMMAND may be the trainer itself; its rank is told by who logs. */
function exitOf({ host, at, event }: Seen): SeenExit | null {
  if (event.type === 'worker-exit') return { host, at, event }
  if (event.type !== 'command-exit' || event.pid === undefined) return null
  const { pid, exit, signal } = event
  return { host, at, event: { rank: -1, pid, exit, signal, stopped: false } }
}

function push<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const list = map.get(key)
  if (list === undefined) map.set(key, [value])
  else list.push(value)
}
