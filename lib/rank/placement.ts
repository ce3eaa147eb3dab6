/**
 * Which run a process logs to, from the events of its job on this node. Pure.
 *
 * Each process appends its claim to one log, and replays the log up to that claim. All see the same order,
 * so the ranks of a launch get one answer without waiting for each other.
 */
import type { RunClaim } from './claim.ts'
import { partOf, trialBase, type JobRun } from './job.ts'
import { findLaunch, findRetried, isLive, type Launch, type Member } from './launch.ts'
import { judge, stays, type Verdict } from './verdict.ts'

/** Bounds the work per claim. No rank is this many programs ahead of another. */
const LAUNCHES_COMPARED = 64

export type JobEvent =
  /** `exited`: the claims whose processes it found gone. */
  | (RunClaim & { exited: string[] })
  | Pick<JobRun, 'claim' | 'base' | 'nth' | 'named' | 'exit'>
  /** The rendezvous ID of a run in which a framework integration has begun to train. */
  | { trained: string }

export interface Placement {
  base: string
  nth: number
  /** `joins`: another rank has decided. `key`: a live script has its key, so it joins as a pool member. */
  verdict: Verdict | 'joins' | 'key'
  followsTraining: boolean
  /** Those of the job's first claim. Equal ones are inherited, and name only the first run. */
  labels: string
}

/** The launches of one role below one parent. */
interface Group {
  launches: Launch[]
  byBase: Map<string, Launch[]>
}

/** The placement of each claim. */
export function place(events: readonly JobEvent[]): Map<string, Placement> {
  const job = new Job()
  const placements = new Map<string, Placement>()
  for (const event of events) {
    if ('trained' in event) job.trained.add(event.trained)
    else if ('home' in event) placements.set(event.claim, job.admit(event))
    else job.update(event)
  }
  return placements
}

class Job {
  readonly trained = new Set<string>()
  readonly #live = new Map<string, Member>()
  readonly #groups = new Map<string, Group>()
  readonly #newest = new Map<string, number>()
  readonly #counts = new Map<string, number>()
  #labels: string | undefined

  update({ claim = '', base, nth, named, exit = null }: Extract<JobEvent, { nth: number }>): void {
    const member = this.#live.get(claim)
    if (member !== undefined && nth >= (member.run?.nth ?? 0)) member.run = { base, nth, named, exit }
    this.#newest.set(base, Math.max(nth, this.#newest.get(base) ?? 0))
  }

  admit(claim: RunClaim & { exited: string[] }): Placement {
    for (const gone of claim.exited) {
      const member = this.#live.get(gone)
      if (member !== undefined) member.hasExited = true
      this.#live.delete(gone)
    }
    const [{ base, nth = 0, followsTraining = false }, verdict] = this.#decide(claim)
    return { base, nth, verdict, followsTraining, labels: (this.#labels ??= claim.labels) }
  }

  #decide(claim: RunClaim): [Pick<Placement, 'base'> & Partial<Placement>, Placement['verdict']] {
    const home = this.#homeOf(claim)
    if (claim.kind === 'pool') return [{ base: home, nth: this.#newest.get(home) ?? 0 }, 'joins']
    const group = this.#groupOf(claim)
    const all = group.launches.slice(-LAUNCHES_COMPARED)
    const keyed = claim.plain ? runOfKey(all, claim) : undefined
    if (keyed !== undefined) return [keyed, 'key']
    const member: Member = { claim, run: null, hasExited: false }
    this.#live.set(claim.claim, member)
    const own = findLaunch(all, claim)
    own?.members.push(member)
    if (own !== undefined) return [own, 'joins']
    const before = (group.byBase.get(home) ?? []).filter(hasCounted)
    const verdict = judge({ all, before, isTrained: this.trained.has(home) }, claim)
    const base = stays(verdict) ? home : this.#newBase(claim)
    const retries = claim.world > 1 ? findRetried(all, claim) : null
    const followsTraining =
      verdict === 'follows' && claim.role === '' && !claim.pinned && this.trained.has(home)
    const launch: Launch = { members: [member], base, retries, followsTraining }
    group.launches.push(launch)
    group.byBase.set(base, [...(group.byBase.get(base) ?? []), launch].slice(-LAUNCHES_COMPARED))
    return [launch, verdict]
  }

  /** Roles and pools belong to the training that is running, if there is exactly one. */
  #homeOf(claim: RunClaim): string {
    if ((claim.role === '' && claim.kind !== 'pool') || claim.nodes !== 1) return claim.home
    const { launches } = this.#groupOf({ ...claim, role: '' })
    const [only, other] = launches.slice(-LAUNCHES_COMPARED).filter(isLive)
    const isOpen = only?.members.some(({ run }) => run?.exit == null) === true
    return only !== undefined && other === undefined && isOpen ? only.base : claim.home
  }

  #groupOf({ home, under, role }: RunClaim): Group {
    const name = `${home} ${under} ${role}`
    const group = this.#groups.get(name) ?? { launches: [], byBase: new Map() }
    this.#groups.set(name, group)
    return group
  }

  /** For several nodes, it is made of what all of them know. They may spell the master's host differently. */
  #newBase({ claim, home, role, world, id, master, nodes }: RunClaim): string {
    if (nodes === 1) return trialBase(home, claim)
    const name = trialBase(home, `${role} ${world} ${id} ${master.slice(master.lastIndexOf(':') + 1)}`)
    const count = this.#counts.get(name) ?? 0
    this.#counts.set(name, count + 1)
    return trialBase(name, String(count))
  }
}

/** False if its `init()` raised. */
const hasCounted = ({ members }: Launch): boolean => members.some((one) => one.run !== null || !one.hasExited)

/** The open run of a live process that passed the same key. */
function runOfKey(launches: readonly Launch[], mine: RunClaim): { base: string; nth: number } | undefined {
  const key = partOf(mine.named, 'key')
  if (key === null) return undefined
  return launches
    .flatMap(({ base, members }) =>
      members
        .filter(({ hasExited }) => !hasExited)
        .map(({ claim, run }) => run ?? { base, nth: 0, named: claim.named, exit: null }),
    )
    .find(({ named, exit }) => exit === null && partOf(named, 'key') === key)
}
