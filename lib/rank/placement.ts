/**
 * Which run a process logs to, from the events of its job on this node. Pure.
 *
 * Each process appends its claim to one log, and replays the log up to that claim. All see the same order,
 * so the ranks of a launch get one answer without waiting for each other.
 */
import type { RunClaim } from './claim.ts'
import type { History } from './continuing.ts'
import { partOf, trialBase, type JobRun } from './job.ts'
import { findLaunch, findRetried, isLive, type Launch, type Member } from './launch.ts'
import { isRetriable, judge, judgeLater, stays, type Verdict } from './verdict.ts'

/** Bounds the work per claim. No rank is this many programs ahead of another. */
const LAUNCHES_COMPARED = 64

export type JobEvent =
  /** `exited`: the claims whose processes it found gone. */
  | (RunClaim & { exited: string[] })
  | Pick<JobRun, 'claim' | 'base' | 'nth' | 'meeting' | 'named' | 'exit' | 'failed'>
  /** The rendezvous ID of a run in which a framework integration has begun to train. */
  | { trained: string }
  /** For the launch that begins with this claim. Null: its nodes could not agree, so each decides alone. */
  | { decided: string; decision: Decision | null }

/** What all nodes of a Slurm step obey (steps.ts). `order` counts the job's decisions. */
export type Decision = Pick<Placement, 'base' | 'verdict' | 'followsTraining' | 'labels'> & { order: number }

export interface Placement {
  base: string
  nth: number
  /** `joins`: another rank has decided. `key`: a live script has its key, so it joins as a pool member. */
  verdict: Verdict | 'joins' | 'key'
  followsTraining: boolean
  /** Those of the job's first claim. Equal ones are inherited, and name only the first run. */
  labels: string
  isRestart: boolean
  /** The first claim of its launch; empty in a pool. */
  launchId: string
  /** The rendezvous ID of the run that its `init()` resumes, if an earlier launch of the job has had that. */
  earlier: string
}

/** The launches of one role below one parent. */
interface Group {
  launches: Launch[]
  byBase: Map<string, Launch[]>
  /** The base of the later run that has begun last, if a retry may continue it. */
  newest?: string | undefined
}

/** The placement of each claim. */
export const place = (events: readonly JobEvent[]): Map<string, Placement> => replay(events).placements

/** The bases of the later runs to which a retry may still come. */
export const retriableBases = (events: readonly JobEvent[]): Set<string> => replay(events).retriable()

function replay(events: readonly JobEvent[]): Job {
  const job = new Job()
  for (const event of events.toReversed())
    if ('decided' in event) job.decisions.set(event.decided, event.decision)
  for (const event of events) {
    if ('trained' in event) job.trained.add(event.trained)
    else if ('home' in event) job.admit(event)
    else if ('nth' in event) job.update(event)
  }
  return job
}

class Job {
  readonly placements = new Map<string, Placement>()
  readonly trained = new Set<string>()
  readonly decisions = new Map<string, Decision | null>()
  /** The first claim of each later run that has not begun. */
  readonly #opening = new Map<string, RunClaim>()
  readonly #live = new Map<string, Member>()
  readonly #groups = new Map<string, Group>()
  readonly #newest = new Map<string, number>()
  readonly #counts = new Map<string, number>()
  #labels: string | undefined

  update(event: Extract<JobEvent, { nth: number }>): void {
    const { claim = '', base, nth, meeting, named, exit = null, failed = false } = event
    const [member, first] = [this.#live.get(claim), this.#opening.get(base)]
    if (member && nth >= (member.run?.nth ?? 0)) member.run = { base, nth, meeting, named, exit, failed }
    this.#newest.set(base, Math.max(nth, this.#newest.get(base) ?? 0))
    if (first !== undefined) this.#groupOf(first).newest = isRetriable(first) ? base : undefined
    this.#opening.delete(base)
  }

  admit(claim: RunClaim & { exited: string[] }): void {
    for (const gone of claim.exited) {
      const member = this.#live.get(gone)
      if (member !== undefined) member.hasExited = true
      this.#live.delete(gone)
    }
    const [{ base, nth = 0, followsTraining = false, isRestart = false, members }, verdict] =
      this.#decide(claim)
    const [labels, launchId] = [(this.#labels ??= claim.labels), members?.[0].claim.claim ?? '']
    const earlier = members === undefined ? '' : resumedMeeting(this.#groupOf(claim), launchId, claim)
    this.placements.set(claim.claim, {
      base,
      nth,
      verdict,
      followsTraining,
      labels: this.decisions.get(launchId)?.labels ?? labels,
      isRestart,
      launchId,
      earlier,
    })
  }

  retriable(): Set<string> {
    const inInit = [...this.#live].flatMap(([claim, { run }]) =>
      run ? [] : this.placements.get(claim)?.base,
    )
    const newest = [...this.#groups.values()].map((group) => group.newest)
    return new Set([...inInit, ...newest].filter((base) => base !== undefined))
  }

  #decide(claim: RunClaim): [{ base: string; nth?: number } & Partial<Launch>, Placement['verdict']] {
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
    const [base, verdict] = this.#choose(all, home, claim)
    const retries = claim.world > 1 ? findRetried(all, claim) : null
    const followsTraining =
      this.decisions.get(claim.claim)?.followsTraining ??
      (verdict === 'follows' && claim.role === '' && !claim.pinned && this.trained.has(home))
    const isRestart = verdict === 'restart'
    const launch: Launch = { members: [member], base, retries, followsTraining, isRestart }
    group.launches.push(launch)
    const ofRun = [...(group.byBase.get(base) ?? []), launch]
    // How the run began matters however many retries follow.
    group.byBase.set(base, ofRun.length > LAUNCHES_COMPARED ? ofRun.toSpliced(1, 1) : ofRun)
    return [launch, verdict]
  }

  #choose(all: readonly Launch[], home: string, claim: RunClaim): [base: string, Placement['verdict']] {
    const { byBase, newest = '' } = this.#groupOf(claim)
    const decided = this.decisions.get(claim.claim)
    if (decided) {
      // Its retry will be decided with the failures of all nodes.
      if (decided.base !== home && !byBase.has(decided.base))
        this.#opening.set(decided.base, { ...claim, nodes: 1 })
      return [decided.base, decided.verdict]
    }
    const historyOf = (base: string): History => ({
      all,
      before: (byBase.get(base) ?? []).filter(hasCounted),
      isTrained: this.trained.has(base),
    })
    const retry = judgeLater(historyOf(newest), claim)
    if (retry !== null) return [newest, retry]
    const verdict = judge(historyOf(home), claim)
    if (stays(verdict)) return [home, verdict]
    const base = this.#newBase(claim)
    this.#opening.set(base, claim)
    return [base, verdict]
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
  #newBase({ claim, home, root, role, world, id, master, nodes }: RunClaim): string {
    if (nodes === 1) return trialBase(home, claim)
    const name = `${role} ${world} ${id} ${master.slice(master.lastIndexOf(':') + 1)}`
    const count = this.#counts.get(home + name) ?? 0
    this.#counts.set(home + name, count + 1)
    return trialBase(trialBase(root || home, name), String(count))
  }
}

/** False if its `init()` raised. */
const hasCounted = ({ members }: Launch): boolean => members.some((one) => one.run !== null || !one.hasExited)

/** See `Placement.earlier`. */
function resumedMeeting({ launches, byBase }: Group, launchId: string, mine: RunClaim): string {
  if (mine.role !== '' || (mine.resumes !== 'key' && mine.resumes !== 'first')) return ''
  const runs = [...(byBase.get(mine.home) ?? []), ...launches.slice(-LAUNCHES_COMPARED)]
    .filter(({ members }) => members[0].claim.claim !== launchId)
    .flatMap(({ members }) => members.flatMap(({ run }) => run ?? []))
  const hasKey = (named: string): boolean =>
    (['project', 'key'] as const).every((part) => partOf(named, part) === partOf(mine.named, part))
  const found = runs.findLast((run) =>
    mine.resumes === 'key' ? hasKey(run.named) : run.meeting === mine.home,
  )
  return found?.meeting ?? ''
}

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
