/**
 * The life of an aggregator, from the election that it won until the run ends or another one takes over.
 *
 *   agents ─ZeroMQ─► intake ─► committer ─► ledger ─► state ─► outboxes ─► trackers
 *                  (deduplicates)          (durable)  (merges)
 *
 * Batches take that path as they arrive. What depends on time happens in `Aggregator`.
 */
import { restsOf } from '../base/cadence.ts'
import { atMost, monotonicMs, Pulse } from '../base/clock.ts'
import { QUIET_AFTER_MS, SAME_SIGNAL_MS } from '../base/limits.ts'
import { hostName } from '../base/platform.ts'
import { Holds } from '../delivery/core-holds.ts'
import type { Entry } from '../ledger/index.ts'
import { Kind } from '../record/index.ts'
import type { Batch } from '../wire/index.ts'
import { mayWait } from './commit.ts'
import { Discovery } from './discovery/discovery.ts'
import { announce, deniedConnections, joinRequests, listenFor } from './discovery/endpoint.ts'
import { finishRun, release, type Acquired } from './finish.ts'
import {
  MEMBER_SILENT_MS,
  SEAL_SOON_RECORDS,
  SNAPSHOT_INTERVAL_MS,
  SNAPSHOT_PART_MAX,
  SNAPSHOT_REST_MS_MAX,
  TICK_IDLE_MS,
  TICK_QUIET_MS,
  TICK_REST_MS,
} from './limits.ts'
import { lostMembers } from '../state/membership/lost.ts'
import { Wake } from './core-wake.ts'
import type { Ears } from './listen.ts'
import type { Served } from './open.ts'
import type { AggregatorOptions } from './options.ts'
import { PeerOffers } from './selection/peers.ts'
import { withServices, type ServedRun } from './services.ts'
import { beginTerm, claimRun, openForWriting, replayRun } from './start.ts'

/** Returns the exit status of the process. */
export async function serveRun(options: AggregatorOptions, election: Served): Promise<number> {
  let acquired: Acquired = await replayRun(options, election)
  const live = async (): Promise<number> => {
    const fenced = await claimRun(acquired)
    if (fenced === null) {
      options.tell({ taken: true })
      return 0
    }
    acquired = fenced
    const run = (acquired = withServices(openForWriting(fenced)))
    beginTerm(run)
    run.parts.forking?.start(options.fork ?? null)
    const listener = await listenFor(run)
    acquired = { ...run, listener }
    const discovery = new Discovery(run, listener)
    const offers = new PeerOffers(run, listener, discovery)
    run.parts.add(deniedConnections(run, listener), joinRequests(run, listener), discovery, offers)
    await run.session.start()
    announce(run, listener)
    await run.parts.start()
    if (!options.closing) run.outboxes.preflight(run.session.last.project)
    return new Aggregator(run, listener).serve()
  }
  try {
    return await Promise.race([live(), acquired.lifetime.exitStatus])
  } finally {
    release(acquired)
    // After the release, so that a long upload delays no later job.
    await acquired.outboxes?.background()
  }
}

/** Closes rows, delivers them and reports the status, at least about once a second, until the run is over. */
class Aggregator {
  readonly #run: ServedRun
  readonly #listener: Ears
  readonly #wake: Wake
  readonly #holds: Holds
  readonly #hasRowBackend: boolean
  readonly #pulse = new Pulse(TICK_REST_MS, TICK_QUIET_MS, () => {
    this.#tick()
    if (!this.#isQuiet()) this.#pulse.within(Math.max(TICK_IDLE_MS, this.#pulse.longerMs))
  })
  readonly #report: (restMs: number) => void
  #recordsSinceTick = 0
  /** When the ledger last got something other than metrics and text. */
  #eventAt = monotonicMs()
  #signaledAt: number | undefined

  constructor(run: ServedRun, listener: Ears) {
    this.#run = run
    this.#listener = listener
    this.#wake = new Wake(run.openedAt)
    this.#holds = new Holds(run.state)
    this.#hasRowBackend = run.backends.some(({ rows }) => rows !== null)
    this.#report = atMost(
      SNAPSHOT_INTERVAL_MS,
      SNAPSHOT_PART_MAX,
      () => run.status.write('if due'),
      SNAPSHOT_REST_MS_MAX,
    )
  }

  serve(): Promise<number> {
    const { lifetime } = this.#run
    lifetime.on('applied', (entry, batch) => this.#schedule(entry, batch))
    lifetime.on('wake', (ms) => this.#pulse.within(ms))
    this.#pulse.within(TICK_IDLE_MS)
    process.on('SIGTERM', this.#handOver)
    return lifetime.exitStatus.finally(() => {
      process.off('SIGTERM', this.#handOver)
      this.#pulse.stop()
    })
  }

  /** This process exits, but the run goes on: a successor, or `sync`, continues from the ledger. */
  readonly #handOver = (): void => {
    const { committer, parts, lifetime, session, election, options } = this.#run
    // No successor would continue the last uploads of a run. They end by themselves if nothing moves.
    const hasUploads = parts.uploads.interrupt() || election.uploader
    const isUploading = hasUploads && session.closing && !options.closing
    if (isUploading && monotonicMs() - (this.#signaledAt ??= monotonicMs()) < SAME_SIGNAL_MS) return
    committer.flush()
    void parts.flush().then(() => lifetime.stop(0))
  }

  #tick(): void {
    const { lifetime, session, committer, parts, relayClock } = this.#run
    const [reportMs, now] = [this.#pace(), this.#run.clock()]
    // Its relay was killed, and none has followed: the next one starts a new aggregator.
    if (relayClock?.isLeft(MEMBER_SILENT_MS) === true && !session.closing) return this.#handOver()
    parts.poll(now)
    if (lifetime.isFenced) return
    const silentBefore = this.#wake.silentBefore(now)
    const isFlushed = committer.flushIfDue()
    this.#recordsSinceTick = 0
    // The copy of a fork's history closes its own rows, and the run must not end before it.
    if (parts.forking?.isCopying === true) return this.#report(reportMs)
    const isWritable = this.#advance(now, silentBefore, isFlushed)
    if (session.state !== 'ended' || this.#mayStall(isWritable)) this.#report(reportMs)
  }

  /** Decisions build on what is applied, so a ledger that cannot be written gets none. False then. */
  #advance(now: number, silentBefore: number, isFlushed: boolean): boolean {
    const { committer, parts, session } = this.#run
    const { isPaced } = committer
    if (isFlushed && !isPaced) this.#decide(now)
    const isWritable = isFlushed && (isPaced || committer.flush())
    this.#deliver()
    if (!isWritable) return false
    parts.tick(session.closing)
    this.#finishIfDue(now, silentBefore)
    // On a network disk, these notes share the next commit with the batches that arrive until then.
    if (isPaced && committer.flush()) this.#decide(now)
    return true
  }

  #decide(now: number): void {
    const { state, committer, options } = this.#run
    const lost = { now, since: this.#wake.since, host: hostName(), closing: options.closing }
    // Rows wait for a total as their x also for a backend that `sync` adds later.
    const isHolding = this.#hasRowBackend || state.rates.all.size > 0
    for (const note of (isHolding ? this.#holds : state).decide(now)) committer.push(note)
    for (const note of lostMembers(state, lost)) committer.push(note)
  }

  #deliver(): void {
    const { naming, status, outboxes, session, options, progress, state } = this.#run
    naming.adopt(status)
    if (naming.mayDeliver) outboxes.tick()
    else if (session.state === 'live') outboxes.lookForProblems()
    if (!options.closing) return
    // Senders replay the ledger too, up to their first unsent item. `sync` must not take that for a stall.
    const read = outboxes.catchingUp()
    if (read.length === 0) progress.clear()
    else
      progress.report(
        read.reduce((sum, n) => sum + n),
        () => read.length * state.pos,
      )
  }

  #finishIfDue(now: number, silentBefore: number): void {
    const { end, intake, parts, lifetime } = this.#run
    const agents = { helloAt: intake.agents.helloAt, deserted: this.#listener.isDeserted }
    if (!end.isDue(now, silentBefore, agents) || parts.delaysEnd(now)) return
    parts.beforeDrain()
    if (!lifetime.isFenced) void finishRun(this.#run).then((status) => lifetime.stop(status))
  }

  /** `release` writes the last status, but a full disk or lock servers may hold that up. */
  #mayStall(isWritable: boolean): boolean {
    const { election, status } = this.#run
    return election.uploader ? status.fault !== null : !isWritable || election.lockServers !== null
  }

  /** A large job commits, ticks and reports less often. Returns the last of these intervals. */
  #pace(): number {
    const { state, options, committer } = this.#run
    const worldSize = state.worldSize()
    const { commitMs, tickMs, reportMs } = restsOf(worldSize)
    options.sized?.(worldSize)
    committer.longerMs = commitMs
    this.#pulse.longerMs = tickMs
    return reportMs
  }

  /** Nothing waits for the next tick. What arrives brings a tick of its own. */
  #isQuiet(): boolean {
    const { session, options, committer, status, outboxes, parts } = this.#run
    if (monotonicMs() - this.#eventAt < QUIET_AFTER_MS || session.state !== 'live' || options.closing)
      return false
    return !(committer.isWaiting || status.isOutdated || outboxes.needsTicks || parts.isBusy)
  }

  #schedule(entry: Entry, batch: Batch | undefined): void {
    if (!mayWait(entry) || batch?.payloads.some(({ kind }) => kind !== Kind.text))
      this.#eventAt = monotonicMs()
    const { state, isMultiNode } = this.#run
    const kind = entry.type === 'note' ? entry.kind : null
    if (entry.type === 'batch') this.#recordsSinceTick += entry.lastSeq - entry.firstSeq + 1
    // Open rows take memory, and an exit may be the last one. The exits of many nodes share a tick.
    const isUrgent =
      this.#recordsSinceTick > SEAL_SOON_RECORDS * state.roster.ranks.length ||
      (kind === 'ended' && !isMultiNode)
    if (isUrgent) this.#pulse.within(0)
    else if (kind !== 'seal') this.#pulse.kick()
  }
}
