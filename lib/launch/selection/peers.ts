/**
 * Joins the supervisors of a job that has not declared its nodes, such as `bash train.sh` on each.
 *
 * Each has opened a run before its ranks report their launch (rank/peers.ts). The one with rank 0 offers its
 * run under the launch's rendezvous ID (aggregator/selection/peers.ts). The others look for it, and become
 * its guests.
 */
import { join } from 'node:path'
import { HEAD_WARNING_MS, RECONNECT_MS_MAX } from '../../agent/limits.ts'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { isRunning } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import {
  addToJobLog,
  nodesScope,
  readJobLog,
  sizeOfJobLog,
  type JobLine,
  type NodeLine,
} from '../../journal/job-runs.ts'
import { place as placeClaims, type Decision, type NodeClaim } from '../../rank/index.ts'
import type { SupervisorEvent } from '../../record/index.ts'
import { callAttach } from './call-attach.ts'
import type { DaemonPlace } from '../daemons.ts'
import { DECLARE_NODES } from './declared.ts'
import type { EventLog, RunLog } from '../events.ts'
import { RUN_NAME_POLL_MS } from '../limits.ts'

/** One start of this node's ranks. */
export interface NodeLaunch extends NodeClaim {
  at: number
  /** How many ranks this node has. */
  ranks: number
  /** This node has had no earlier launch with others. */
  isFirst: boolean
}

/** What `rankzero attach --find-head` answers. */
export interface FoundHead {
  run: string
  isSameHost: boolean
  /** The rendezvous ID of the run of this node's first launch, if the head has trained without it before. */
  laterRun?: string | undefined
}

export interface PeersOptions {
  place: DaemonPlace
  /** The job's log, and this supervisor's mark in it. */
  path: string
  mark: string
  /** The run that this supervisor has opened, and its journal there. */
  run: string
  log: EventLog
  /** It has a key or resumes a run, which the other nodes might not. */
  needsDeclaration: boolean
  /** Opens a journal that leads the ranks of a peer to a run. `host` is null for the supervisor's own. */
  open: (to: Pick<FoundHead, 'run' | 'laterRun'>, host: string | null) => EventLog
}

/** It stands for the supervisor's journal in the first run, and copies its events to the head's run. */
export class Peers implements RunLog {
  /** The run of another supervisor that this one has joined. */
  joined: string | null = null
  readonly #options: PeersOptions
  readonly #events: [SupervisorEvent, number][] = []
  #guest: EventLog | null = null
  /** Leads waiting ranks to the supervisor's own run, which has its events already. */
  #ownRoute: EventLog | null = null
  #exit: number | null = null
  #size = 0
  #launch: NodeLaunch | null = null
  #offered: NodeLaunch | null = null
  #decision: Decision | null | undefined
  #search: { abort: AbortController; at: number } | null = null
  /** Since when ranks of this node have had no run. */
  #waitingSince: number | null = null
  #isSettled = false
  #hasWarned = false

  constructor(options: PeersOptions) {
    this.#options = options
    if (options.needsDeclaration) this.#notifyRanks({ run: options.run, isSameHost: false })
  }

  /** Ranks of this node have taken it for a peer. */
  get isPeer(): boolean {
    return this.#waitingSince !== null
  }

  note(event: SupervisorEvent, at = wallMs()): void {
    this.#events.push([event, at])
    for (const log of [this.#options.log, this.#guest]) log?.note(event, at)
  }

  end(exit: number): void {
    this.#withdraw()
    this.#exit = exit
    this.#closeOwnRoute()
    for (const log of [this.#options.log, this.#guest]) log?.end(exit)
  }

  beat(): number {
    return this.#options.log.beat()
  }

  stopMark(): number {
    return (this.#guest ?? this.#options.log).stopMark()
  }

  poll(): void {
    this.#readLaunch()
    if (this.#offered !== null && !isRunning(...this.#offered.holder)) this.#withdraw()
    if (monotonicMs() - (this.#waitingSince ?? Infinity) >= HEAD_WARNING_MS) this.#warn()
  }

  /** COMMAND has exited. Ranks whose head is not found within `ms` get this node's own run. */
  async settle(ms: number): Promise<void> {
    const { needsDeclaration, run } = this.#options
    const until = monotonicMs() + (needsDeclaration ? 0 : ms)
    this.poll()
    while (this.isPeer && !this.#isSettled && monotonicMs() < until) await sleep(RUN_NAME_POLL_MS)
    if (this.isPeer && !this.#isSettled) {
      this.#warn()
      if (!needsDeclaration) say(`the run of rank 0 was never found, so this node's data is in run ${run}`)
      this.#useOwnRun()
    }
    this.#closeOwnRoute()
  }

  #closeOwnRoute(): void {
    this.#ownRoute?.end(0)
    this.#ownRoute = null
  }

  #readLaunch(): void {
    const { path, mark, needsDeclaration } = this.#options
    const size = sizeOfJobLog(path)
    if (size === this.#size) return
    this.#size = size
    const claims = readJobLog<NodeLine>(path, nodesScope(mark)).filter((line) => 'at' in line)
    const [before, launch] = [this.#launch, (this.#launch = newestLaunch(claims))]
    if (launch === null) return
    if (claims[0]?.isHead === false) this.#waitingSince ??= monotonicMs()
    if (claims.some(({ isHead }) => isHead)) this.#useOwnRun()
    if (needsDeclaration && !launch.isOpenMpi) return
    if (!this.#isSettled && this.#search?.at !== launch.at) this.#findHead(launch)
    if (!launch.isHead || launch.ranks >= launch.world || this.#exit !== null) return
    const isOffered = before?.isHead === true && before.at === launch.at
    if (isOffered && this.#decision !== undefined) return
    const pids = claims.filter(({ at }) => at >= launch.at).map(({ pid }) => pid)
    const events = readJobLog(path, mark)
    this.#decision = decisionOf(events, pids)
    if (isOffered && this.#decision === undefined) return
    if (!isOffered) this.#withdraw()
    this.#offered = launch
    const { rendezvous, at: since, holder } = launch
    const decided = this.#decision === undefined ? {} : { decision: JSON.stringify(this.#decision), holder }
    const firstRun = firstSharedRun(events)
    this.note({ type: 'offer', rendezvous, since, missing: missingIn(launch), firstRun, ...decided })
  }

  #withdraw(): void {
    if (this.#offered === null) return
    const launch = this.#launch?.at === this.#offered.at ? this.#launch : this.#offered
    const { rendezvous, at: since } = launch
    this.note({ type: 'offer', rendezvous, since, until: wallMs(), missing: missingIn(launch) })
    this.#offered = null
  }

  #findHead(launch: NodeLaunch): void {
    const { place, run } = this.#options
    this.#search?.abort.abort()
    const { abort } = (this.#search = { abort: new AbortController(), at: launch.at })
    const args = [`--find-head=${JSON.stringify(launch)}`, `--dir=${place.dir}`, `--of=${run}`]
    void callAttach<FoundHead>(place, args, abort.signal).then(async (answer) => {
      if (abort.signal.aborted) return
      if (!('error' in answer)) return this.#join(answer, launch.host)
      // A signal to the whole job also reaches the search.
      await sleep(RECONNECT_MS_MAX)
      if (!abort.signal.aborted) this.#findHead(launch)
    })
  }

  #join(head: FoundHead, host: string): void {
    this.#isSettled = true
    this.joined = head.run
    this.#guest = this.#open(head, host)
    for (const event of this.#events) this.#guest?.note(...event)
    if (this.#exit !== null) this.#guest?.end(this.#exit)
    this.#notifyRanks(head)
    say(`rank 0 is on ${host}, so this node logs to its run`)
    if (head.laterRun === undefined) say(`run ${head.run} ${join(this.#options.place.dir, head.run)}`)
  }

  #useOwnRun(): void {
    if (this.#isSettled) return
    this.#isSettled = true
    this.#search?.abort.abort()
    if (this.isPeer && !this.#options.needsDeclaration)
      this.#ownRoute = this.#open({ run: this.#options.run }, null)
  }

  #open(to: Pick<FoundHead, 'run' | 'laterRun'>, host: string | null): EventLog | null {
    try {
      return this.#options.open(to, host)
    } catch (error) {
      say(
        `cannot join run ${to.run}: ${messageOf(error)}; deliver this node's data with: rankzero sync --all`,
      )
      return null
    }
  }

  #notifyRanks(head: FoundHead): void {
    addToJobLog(this.#options.path, { ...head, launch: nodesScope(this.#options.mark) })
  }

  #warn(): void {
    if (this.#hasWarned || this.#isSettled) return
    this.#hasWarned = true
    const [{ needsDeclaration, place }, host] = [this.#options, this.#launch?.host]
    if (needsDeclaration) {
      const why = 'because --key and --resume need declared nodes'
      return say(
        `rank 0 is on ${host}, but this node logs to a separate run, ${why}. For one run, ${DECLARE_NODES}`,
      )
    }
    const access = place.env['RANKZERO_SECRET_FILE']
      ? 'Check that it has the same secret, and accepts TCP on ports 23000-28999'
      : 'Share the runs directory, or set RANKZERO_SECRET_FILE to a copy of the same secret on every node'
    say(
      `cannot find the run of rank 0 on ${host}, so this node keeps its data and tries until its ` +
        `command ends. ${access}. That node needs rankzero run without --key, and under ` +
        '--no-diagnosis a rank that calls init()',
    )
  }
}

/**
 * The head's placement of the launch with these `pids`, for peers that have missed an earlier one.
 * Null if no earlier launch has logged, or if its ranks have a role or a parent that logs. Undefined until
 * one of them calls `init()`.
 */
function decisionOf(events: readonly JobLine[], pids: readonly number[]): Decision | null | undefined {
  const all = events.filter((one) => 'home' in one)
  const claims = all.filter(({ role, under }) => !role && !under)
  const own = claims.find(({ pid }) => pids.includes(pid))
  if (own === claims[0] || (own === undefined && all.some(({ pid }) => pids.includes(pid)))) return null
  const placed = own && placeClaims(events).get(own.claim)
  if (placed === undefined) return undefined
  const { base, verdict, followsTraining, labels } = placed
  return { base, verdict, followsTraining, labels, order: 0 }
}

/** A short launch can be over before its peers have found the head, so later offers name its run too. */
function firstSharedRun(events: readonly JobLine[]): string | undefined {
  const first = events
    .filter((one) => 'home' in one)
    .find(({ undeclared, role, under }) => undeclared && !role && !under)
  return first && placeClaims(events).get(first.claim)?.base
}

/** The ranks whose supervisors have yet to join. */
const missingIn = ({ world, ranks, isOpenMpi }: NodeLaunch): number => (isOpenMpi ? 0 : world - ranks)

/** Another rendezvous ID, or another process with a known rank, begins the next launch. */
export function newestLaunch(claims: readonly (NodeClaim & { at: number })[]): NodeLaunch | null {
  const byRank = new Map<number, NodeClaim>()
  let first = claims[0]
  for (const claim of claims) {
    if (claim.rendezvous !== first?.rendezvous || (byRank.get(claim.rank) ?? claim).pid !== claim.pid) {
      byRank.clear()
      first = claim
    }
    byRank.set(claim.rank, claim)
  }
  if (first === undefined) return null
  const all = [...byRank.values()]
  const counts = [...new Map(all.map((one) => [one.first, one.count])).values()]
  const ranks = counts.reduce((sum, count) => sum + count)
  return { ...first, isHead: all.some(({ isHead }) => isHead), ranks, isFirst: first === claims[0] }
}
