/**
 * Agent, one shift: from winning the election to leaving, for one meeting on one node.
 *
 * In: options, TERM. Out: delivered or spooled records; started heads; deleted journals of delivered
 * instances.
 * Invariants: a journal goes only after its END is durable, or all of it is on disk and its owner dead; the
 * order of each round is look, read, send, save, so that what a dead owner left is read after its death was
 * seen.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { greatest, least } from '../base/extremes.ts'
import type { Storer } from '../artifact/storer.ts'
import { wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { markApart, pendingDirs, shmDir, type JournalReader } from '../journal/index.ts'
import { noticesPath, postNotice } from '../journal/notices.ts'
import { fileNoticesPath, UploadReport, uploadsPath } from '../journal/uploads.ts'
import { runOfMeeting } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { FileSender } from './files/file-sender.ts'
import {
  BEAT_INTERVAL_MS, DRAIN_BUSY_MS, HEAD_WARNING_MS, QUIET_INTERVAL_MS, FILE_NAMES_SHOWN,
} from './limits.ts'
import { meetingOfRun, peerMeeting } from '../rank/index.ts'
import type { InstanceId, Origin } from '../record/index.ts'
import type { Welcome } from '../wire/index.ts'
import { Adopter } from './failover/adopt.ts'
import type { Arrivals } from './arrivals.ts'
import { Artifacts } from './artifacts.ts'
import { mayLeave } from './core-leave.ts'
import { Deaths, settled } from './deaths.ts'
import { isChild } from './core-call-order.ts'
import { Drain } from './drain.ts'
import { Exits } from './exits.ts'
import { Feed } from './feed.ts'
import { HeadKeeper, type HeadStart } from './failover/head.ts'
import { LateExits } from './late-exits.ts'
import type { Notes } from './notes.ts'
import { Probes } from './probes/probes.ts'
import { Provenance } from './provenance/provenance.ts'
import { Questions } from './questions.ts'
import { ScanSchedule } from './scan-schedule.ts'
import { Seeker } from './discovery/seek.ts'
import { Spool } from './spool/spool.ts'
import { SystemMetrics } from './system/system.ts'
import { Uplink } from './uplink/uplink.ts'

const UNREACHABLE = 'cannot reach the head node, so this node keeps its data and continues to try. Check '
  + 'that the job has started there, that both nodes have the same release of rankzero, and that they '
  + 'share the runs directory or RANKZERO_SECRET_FILE'
const IN_SCRIPT = '. If a script starts mpirun with no rank on its own host, put rankzero run '
  + 'directly before mpirun, and not before the script'
const SEPARATE = 'cannot reach the head node, so this node stores its part of the run separately. Give '
  + 'the job a head (RANKZERO_HEAD), and share the runs directory or RANKZERO_SECRET_FILE between the nodes'

/** Of which run an aggregator is wanted. */
export interface RunStart {
  meeting: string
  /** Parent of the run directories. */
  dir: string
  /** A supervisor of the job lives on this node, and will join. */
  supervised: boolean
  /** When the first of its ranks here began (ms since the epoch). */
  begunAt: number
  /** PID of one of them. */
  worker?: number
}

export interface AgentOptions {
  /** Of the job's first run. */
  meeting: string
  /** Known under a supervisor; else the aggregator says it. */
  run: string | null
  /** Parent of the run directories, absolute. */
  dir: string
  /** Where that was when the run was killed: what waited on disk is still there. */
  former?: string | null
  env: NodeJS.ProcessEnv
  lockDir: string
  spoolCap: number
  overflowCap: number
  exitTimeoutMs: number
  /** The user has set it, so it also limits uploads. */
  hasExitTimeout?: boolean
  /** System metrics are sampled this often; 0: never. */
  systemMetricsMs: number
  /** What made the run is found out and kept. */
  provenance: boolean
  /** Host name: whose journals and spools these are. */
  node: string
  /** Takes the spools of other nodes too, where they share a directory: for a run that has no agents left. */
  everyNode: boolean
  /** Setting: path of the run secret. */
  secretFile: string | null
  /** Reads the files of versions; absent: nothing can be started here. */
  storer?: Storer | null
  /** Starts an aggregator of a run; a loser of its election exits. */
  startHead(how: HeadStart & RunStart): void
}

/** Where journals and spools are that shared memory does not take. */
export const pendingOf = ({ dir, former }: AgentOptions): string[] =>
  [...new Set((former ? [dir, former] : [dir]).flatMap(pendingDirs))]

/** All runs of the job on this node. */
interface OtherRuns {
  /** The rendezvous ID of the first. */
  id: string
  isLogging: () => boolean
  /** They share an aggregator process, so one that waits for it is not stuck while others complete. */
  progressAt: () => number
  /** Lets later Slurm steps know what has run here. */
  publishLog: () => void
}

export class Shift {
  readonly #options: AgentOptions
  readonly #notes: Notes
  readonly #feeds = new Map<InstanceId, Feed>()
  readonly #questions = new Questions(this.#feeds)
  readonly #deaths = new Deaths()
  readonly #arrivals: Arrivals
  readonly #shm: string
  readonly #scans: ScanSchedule
  readonly #spool: Spool
  readonly #uplink: Uplink
  readonly #drain: Drain
  readonly #head: HeadKeeper
  readonly #system: SystemMetrics
  readonly #provenance: Provenance
  readonly #artifacts: Artifacts
  readonly #fileSender: FileSender
  readonly #seeker: Seeker
  readonly #exits: Exits
  readonly #lateExits: LateExits
  readonly #now: () => number
  readonly #job: OtherRuns
  /** When the last journal was delivered in full. */
  deliveredAt = -Infinity
  /** Known under a supervisor, else from the head that welcomed us last. */
  #run: string | null
  /** The aggregator's rendezvous ID. A peer has another, and learns this one from the ID of the run. */
  #headMeeting: string
  #connectedAt: number
  #runDir = ''
  #lookAt = -Infinity
  #beatAt = -Infinity
  #emptySince: number | null = null
  #orphanedSince: number | null = null
  #progressAt: number
  #termAt: number | null = null
  #isCommandOver = false
  #isSupervised = false
  readonly #isPeer: boolean
  readonly #warned = new Set<string>()
  /** Begins the next round at once. */
  #wake = (): void => {}

  constructor(options: AgentOptions, arrivals: Arrivals, now: () => number, job: OtherRuns, notes: Notes) {
    const { meeting, run, dir, env, lockDir, node, secretFile } = options
    const { spoolCap, overflowCap, systemMetricsMs } = options
    const feeds = this.#feeds
    this.#notes = notes
    this.#options = options
    this.#now = now
    this.#job = job
    this.#isPeer = meeting === peerMeeting(job.id)
    this.#run = run
    this.#progressAt = this.#connectedAt = now()
    this.#headMeeting = meeting
    this.#lateExits = new LateExits(env)
    const head = (): string => this.#headMeeting
    this.#arrivals = arrivals
    this.#shm = join(shmDir(env), '/')
    this.#scans = new ScanSchedule(this.#shm)
    this.#spool = new Spool({ directories: pendingOf(options), meeting, capBytes: spoolCap, notes })
    const owners = (): Origin[] => this.#owned().map(({ origin }) => origin)
    const probes = new Probes({ shm: shmDir(env), meeting, head, node, notes, owners })
    this.#system = new SystemMetrics({
      meeting, dir, node, env, intervalMs: systemMetricsMs, notes, spool: this.#spool,
      gpuUsers: () => probes.gpuUsers(),
    })
    this.#provenance = new Provenance({
      isOn: options.provenance, notes, isOurs: (origin) => this.#system.isOurs(origin),
      stateOf: (instance) => this.#uplink.core.stateOf(instance),
    })
    const [storer, uploads] = [options.storer ?? null, uploadsPath(shmDir(env), job.id)]
    const fileSender = this.#fileSender = new FileSender({
      dir, storer, uplink: () => this.#uplink, warn: (line) => this.#warn(line),
      report: new UploadReport(uploads, `agent-${meeting}`, options.hasExitTimeout !== true),
    })
    this.#artifacts = new Artifacts({ dir, node, notes, storer, fileSender })
    const warn = (line: string): void => this.#warn(line, true)
    this.#seeker = new Seeker({
      get meeting() { return head() }, dir, lockDir, node, secretFile, notes, warn,
    })
    const seeker = this.#seeker
    this.#uplink = new Uplink({
      get meeting() { return head() }, get run() { return seeker.joins ?? run }, seeker, feeds, notes, probes,
      warn, fileSender, welcomed: (body) => this.#welcomed(body),
      questions: this.#questions,
      isStoring: (at) => this.#owned().some((one) => this.#artifacts.isAwaited(one, at)),
      done: (feed) => this.#remove(feed),
      freed: () => this.#drain.resume(this.#now()),
    })
    this.#exits = new Exits({
      feeds, uplink: this.#uplink, seeker: this.#seeker, exitTimeoutMs: options.exitTimeoutMs,
      isJobLogging: job.isLogging, isUploading: () => fileSender.isBusy, uploads,
    })
    const isLocal = (): boolean => this.#uplink.isLocal
    const adopter = new Adopter({ get meeting() { return head() }, dir, node, isLocal })
    const start = (how: HeadStart): void => {
      const begunAt = least(this.#owned().map(({ origin }) => origin.startedAt))
      const worker = this.#owned().find(({ origin }) => origin.role === 'worker')?.origin.pid
      const isOfSupervisor = this.#isAway && how.run === env['RANKZERO_RUN']
      if (isOfSupervisor && !existsSync(ledgerPath(join(dir, how.run ?? '')))) this.#warn(SEPARATE, true)
      const [run, { supervised }] = [how.run ?? this.#runOfLateChildren(head()), arrivals]
      options.startHead({ ...how, run, meeting: head(), dir, begunAt, supervised, worker })
    }
    this.#head = new HeadKeeper(
      this.#uplink, this.#seeker, adopter, notes, options.exitTimeoutMs, start)
    this.#drain = new Drain({
      feeds, uplink: this.#uplink, deaths: this.#deaths, spool: this.#spool, notes, overflowCap,
      mayEnd: (feed, at) =>
        !this.#isAwaited(feed, at) && !this.#hasStandby(feed, at) && this.#uplink.flushProbes(at),
    })
  }

  /** The job's supervisor is on another node, or outside this container. */
  get #isAway(): boolean {
    return !this.#arrivals.wasSupervised && Boolean(this.#options.env['RANKZERO_SUPERVISOR'])
  }

  #isAwaited(feed: Feed, now: number): boolean {
    if (feed.origin.role !== 'worker' || this.#termAt !== null) return false
    return this.#provenance.isAwaited(now, this.#system.isHeard) || this.#artifacts.isAwaited(feed, now)
      || this.#fileSender.isAwaited(feed, now)
  }

  /** The run may end with this worker, so its standby journal must join the run first, or be deleted. */
  #hasStandby({ origin, isForeign }: Feed, now: number): boolean {
    return origin.role === 'worker' && !isForeign && this.#arrivals.hasStandby(origin, now, (instance) =>
      ['new', 'greeted'].includes(this.#uplink.core.stateOf(instance)))
  }

  /** The supervisor prints it, or else a rank: at once, or if it is about files, at its exit. */
  #warn(line: string, isUrgent = false): void {
    if (this.#warned.has(line) || this.#warned.size >= FILE_NAMES_SHOWN) return
    this.#notes.say(line)
    const order = wallMs() * FILE_NAMES_SHOWN + this.#warned.add(line).size
    try {
      const [shm, notice] = [shmDir(this.#options.env), { id: line, line }]
      if (this.#isSupervised) postNotice(fileNoticesPath(shm, this.#job.id), order, notice)
      else if (isUrgent) postNotice(noticesPath(shm, this.#options.meeting), order, notice)
      else this.#exits.warnings.push(line)
    } catch {
      // Shared memory is full. The log has it.
    }
  }

  /** Whether a rank on this node has this run open. */
  get isLogging(): boolean {
    return this.#owned().some(({ dead }) => !dead)
  }

  /** Its ranks here have ended it, and their records are not delivered yet. */
  get isCatchingUp(): boolean {
    const workers = this.#owned().filter(({ origin }) => origin.role === 'worker')
    return workers.length > 0 && workers.every(({ dead }) => dead)
  }

  /** Works until there is nothing left to do here. */
  async work(): Promise<void> {
    const shelves = this.#spool.recover(this.#options.everyNode ? null : this.#options.node)
    // Journals first: only what has none is left to its spool alone.
    this.#look(this.#now())
    for (const { origin } of shelves) if (!this.#feeds.has(origin.instance)) this.#adopt(origin, null)
    await new Promise<void>((resolve, reject) => {
      let timer: NodeJS.Timeout | undefined
      const round = (): void => {
        clearTimeout(timer)
        this.#wake = () => {}
        try {
          if (this.#round(this.#now()) !== 'stay') return resolve()
          timer = setTimeout(round, this.#isHurried() ? DRAIN_BUSY_MS : this.#drain.pauseMs())
          this.#wake = round
        } catch (error) {
          reject(error)
        }
      }
      round()
    })
    this.#close()
  }

  /** TERM: to disk first, then to the network as long as there is time. */
  term(): void {
    if (this.#termAt !== null) return
    this.#notes.say('received SIGTERM; draining')
    this.#termAt = this.#now()
    this.#fileSender.isStopping = true
    this.#look(this.#termAt)
    for (const feed of this.#feeds.values()) feed.stopHere()
    this.#drain.saveAll(this.#termAt)
  }

  /** The supervisor says that COMMAND has ended, and waits: no round is waited for, nor a further rank. */
  commandOver(): void {
    this.#isCommandOver = true
    this.#lookAt = -Infinity
    this.#wake()
  }

  /** Somebody waits for the last records. */
  #isHurried(): boolean {
    const leaving = [...this.#feeds.values()].some((feed) => (feed.dead || feed.departure !== null)
      && this.#uplink.core.stateOf(feed.instance) !== 'refused')
    return this.#termAt !== null || (leaving && this.#uplink.core.live) || this.#exits.isAnyExiting
  }

  /** Something other than logging is going on. */
  #isBusy(): boolean {
    const isEnding = this.#termAt !== null || this.#isCommandOver || this.#exits.count > 0
    if (isEnding || !this.#uplink.core.live || this.#questions.isBusy) return true
    if (this.#fileSender.isBusy || this.#artifacts.isStoring) return true
    // A process whose journal is on disk adds its files there, where the schedule does not see them.
    return this.#owned().some(({ dead, departure, reader }) =>
      dead || departure !== null || reader?.path.startsWith(this.#shm) !== true)
  }

  #round(now: number): 'stay' | 'done' | 'left' {
    const isScanDue = this.#scans.isDue(now, this.#lookAt, this.#isBusy())
    const { isQuiet } = this.#scans
    // A child that has come and gone must be known before its parent's later calls are sent.
    if (!isScanDue && this.#scans.hasChanged) this.#takeIn(true)
    if (isScanDue) this.#look(now, isQuiet)
    else this.#uplink.tick(now, isQuiet)
    // Whoever wrote its end record is about to go; a run's end waits for this.
    for (const feed of this.#feeds.values()) if (feed.departure !== null) this.#checkDeath(feed, now)
    if (now - this.#beatAt >= (isQuiet ? QUIET_INTERVAL_MS : BEAT_INTERVAL_MS)) this.#beat(now)
    this.#sample(now)
    // Who was told to go with us may still write, and we may be killed at any moment.
    if (this.#termAt !== null) this.#drain.saveAll(now)
    if (this.#drain.isDue(now) || this.#isHurried()) this.#drain.pump(now)
    this.#drain.relieve(now)
    const isLogging = this.#owned().some((one) => one.origin.role === 'worker' && !one.dead && !one.departure)
    this.#fileSender.tick(now, isLogging, this.#artifacts.isStoring)
    this.#answerExits(now)
    this.#questions.release(this.#uplink.core.live)
    const verdict = this.#fileSender.isBusy ? 'stay' : this.#verdict(now)
    if (verdict !== 'stay') this.#leave(now)
    return verdict
  }

  #look(now: number, isQuiet = false): void {
    this.#lookAt = now
    this.#takeIn(isQuiet)
    for (const feed of this.#feeds.values()) this.#checkDeath(feed, now)
    this.#job.publishLog()
    this.#seeker.run = this.#owned().findLast(({ origin }) => origin.run !== null)?.origin.run ?? null
    this.#uplink.seek(now)
    const lookAgain = (): Feed[] => (this.#takeIn(), this.#owned())
    if (this.#questions.scan(this.#owned(), lookAgain, this.#uplink.core.live)) this.#uplink.beatNow(now)
    this.#uplink.tick(now, isQuiet)
    const { core } = this.#uplink
    const wanted = this.#owned().filter((feed) =>
      core.stateOf(feed.instance) !== 'refused' && !this.#isOfOtherRun(feed))
    // What a run has taken in part is that run's to the end, also when its head has left meanwhile.
    const run = wanted.find(({ origin }) => origin.run !== null)?.origin.run ?? null
    const isGuest = this.#isPeer && this.#headMeeting !== this.#job.id
    this.#head.look(now, this.#termAt === null ? wanted : [], run, isGuest)
    this.#connectedAt = core.live ? now : Math.max(this.#connectedAt, this.#seeker.replayAt)
    if (!wanted.some(({ origin }) => (origin.guest || this.#isAway) && !origin.pod)) this.#connectedAt = now
    if (now - this.#connectedAt < HEAD_WARNING_MS) return
    const { RANKZERO_UNDECLARED: isScript, OMPI_COMM_WORLD_RANK: mpiRank } = this.#options.env
    this.#warn(isScript && mpiRank ? UNREACHABLE + IN_SCRIPT : UNREACHABLE, true)
  }

  #answerExits(now: number): void {
    if (this.#exits.isAnyExiting) {
      // Who else lives here decides whether a trainer waits, so the last scan is not recent enough.
      this.#takeIn()
      for (const feed of this.#feeds.values()) this.#checkDeath(feed, now)
      this.#job.publishLog()
    }
    this.#exits.tick(now, this.#runDir)
    try {
      if (this.#lateExits.tick(now)) this.#takeIn()
    } catch (error) {
      this.#notes.say(`cannot record a failed exit, so its run stays finished: ${messageOf(error)}`)
    }
  }

  /** A child can begin to log after its parent's run has ended. */
  #runOfLateChildren(meeting: string): string | null {
    const feeds = this.#owned()
    return feeds.length > 0 && feeds.every(isChild) ? runOfMeeting(this.#options.dir, meeting) : null
  }

  /** Journals that are new here. */
  #takeIn(isQuiet = false): void {
    for (const reader of this.#arrivals.take(this.#options.meeting, this.#notes, isQuiet)) {
      const known = this.#feeds.get(reader.origin.instance)
      if (known === undefined) this.#adopt(reader.origin, reader)
      else if (known.reader === null) this.#drain.attempt(known, () => (known.found(reader), true))
      else reader.close()
    }
  }

  #adopt(origin: Origin, reader: JournalReader | null): void {
    const now = this.#now()
    // An older life of the rank that just died must be known as dead before the younger is announced.
    for (const feed of this.#feeds.values()) {
      this.#checkDeath(feed, now)
      const isClosing = feed.origin.rank === origin.rank
        && this.#drain.attempt(feed, () => feed.reader?.isClosing() === true)
      if (isClosing) this.#uplink.dead(feed.instance)
    }
    const run = reader?.runId() ?? origin.run
    const named = { ...origin, run }
    const feed = new Feed(named, reader, this.#spool.shelf(named), now, origin.node !== this.#options.node)
    this.#feeds.set(feed.instance, feed)
    this.#isSupervised ||= origin.role === 'supervisor'
    const isNews = this.#isPeer && (origin.role === 'supervisor' || this.#headMeeting === origin.meeting)
    const leadsTo = origin.leadsTo ?? (run === null ? null : meetingOfRun(run, process.getuid?.() ?? 0))
    if (isNews && leadsTo !== null) this.#headMeeting = leadsTo
    this.#deaths.watch(origin)
    this.#head.seen(origin)
    this.#system.seen(origin, now)
    this.#seeker.learn(origin)
    feed.dead = this.#drain.attempt(feed, () => this.#deaths.dead(feed, now))
    this.#artifacts.found(feed)
    if (reader !== null) this.#drain.attempt(feed, () => (this.#provenance.found(feed, now), true))
    this.#beatInto(feed)
    this.#uplink.found(feed, feed.dead)
    // It may have exited after the directory was listed, and its last ranks may have started in between.
    if (feed.dead && origin.role === 'supervisor') this.#takeIn()
  }

  #checkDeath(feed: Feed, now: number): void {
    if (feed.dead || !this.#drain.attempt(feed, () => this.#deaths.dead(feed, now))) return
    feed.dead = true
    // Whoever had begun by then is announced first: with its end, the run may end at once (mayDrain).
    if (feed.origin.role === 'supervisor') this.#takeIn()
    this.#uplink.dead(feed.instance)
  }

  #beat(now: number): void {
    this.#beatAt = now
    for (const feed of this.#feeds.values()) this.#beatInto(feed)
  }

  #beatInto(feed: Feed): void {
    this.#drain.attempt(feed, () => {
      feed.reader?.beat(wallMs())
      return true
    })
  }

  #welcomed(welcome: Welcome): void {
    const { run, dir, ledger, term, apart, instances } = welcome
    const ofOwners = new Set(this.#owned().map(({ instance }) => instance))
    if (instances.some(({ instance, accepted }) => accepted && ofOwners.has(instance))) {
      this.#retire(this.#system.welcomed(welcome))
      this.#provenance.welcomed(welcome)
    }
    this.#run = run
    this.#runDir = dir
    this.#notes.moveTo(dir)
    this.#notes.say(`serving run ${run} in ${dir}, ledger ${ledger}, term ${term}`)
    // Whom this run does not take belongs to another one of the same meeting, to come or gone.
    for (const { instance, accepted } of instances) {
      const feed = accepted ? this.#feeds.get(instance) : undefined
      // First: whoever sees the run id sees this as well.
      if (apart === true && feed?.reader) markApart(feed.reader.path)
      feed?.joined(run)
    }
    this.#artifacts.welcomed(welcome, this.#feeds)
  }

  #verdict(now: number): 'stay' | 'done' | 'left' {
    const feeds = this.#owned()
    const { core } = this.#uplink
    const waiting = this.#exits.count + this.#lateExits.count + this.#questions.count
    this.#emptySince = feeds.length + waiting > 0 ? null : this.#emptySince ?? now
    this.#orphanedSince = feeds.every((feed) => feed.dead) ? this.#orphanedSince ?? now : null
    const progressAt = [this.#seeker.replayAt, this.#job.progressAt(), ...feeds.map((one) => one.progressAt)]
    this.#progressAt = greatest(progressAt, Math.max(this.#progressAt, this.#artifacts.progressAt))
    if (this.#fileSender.progressAt > this.#progressAt) this.#progressAt = this.#fileSender.progressAt
    return mayLeave({
      // In a job of several nodes, others may still need our signpost.
      isAllOver: (this.#isCommandOver || this.#exits.isOver) && this.#feeds.size + waiting === 0
        && !this.#seeker.several,
      now, open: feeds.length, emptySince: this.#emptySince, orphanedSince: this.#orphanedSince,
      refused: core.refused || feeds.every((feed) =>
        core.stateOf(feed.instance) === 'refused' || this.#isOfOtherRun(feed)),
      progressAt: this.#progressAt, termAt: this.#termAt,
      headSeenAt: () => this.#head.seenAt(now),
      delivered: () => feeds.every((feed) => feed.delivered && !feed.dead),
      exitTimeoutMs: this.#options.exitTimeoutMs,
    })
  }

  /** Left by an earlier run of this meeting: the head of ours refuses it, also when it comes back. */
  #isOfOtherRun({ origin: { run } }: Feed): boolean {
    return run !== null && this.#run !== null && run !== this.#run
  }

  /** All but our own instance, which keeps nobody here. */
  #owned(): Feed[] {
    return [...this.#feeds.values()].filter(({ origin }) => origin.role !== 'agent')
  }

  #sample(now: number): void {
    const owned = this.#owned()
    if (owned.length > 0 && this.#system.isNamed(now)) {
      const told = this.#provenance.tick(now)
      if (told !== null) this.#begun(this.#system.say('facts', told, now))
      const parts = this.#artifacts.tick(owned, now)
      for (const part of parts) this.#begun(this.#system.say('artifact', { part }, now))
    }
    if (owned.length > 0) this.#begun(this.#system.tick(owned, now))
    this.#artifacts.settle(this.#feeds, this.#system.isHeard, now)
    if (owned.length === 0) this.#retire(this.#system.end())
  }

  /** Our own instance, with its first record. */
  #begun(fresh: Feed | null): void {
    if (fresh === null) return
    this.#feeds.set(fresh.instance, fresh)
    this.#uplink.found(fresh, false)
  }

  #retire(own: InstanceId | null): void {
    if (own !== null) this.#uplink.dead(own)
  }

  /** What is not delivered stays on disk, where the next agent or `sync` finds it. */
  #leave(now: number): void {
    const feeds = this.#owned()
    if (feeds.length === 0) return
    this.#drain.saveAll(now)
    for (const feed of feeds) this.#putAway(feed)
  }

  #putAway(feed: Feed): void {
    const { reader, shelf, instance, origin } = feed
    const what = `${instance} (rank ${origin.rank})`
    if (!feed.dead) return
    try {
      if (!feed.safe) throw new Error('not all data could be written to the disk spool')
      const departure = settled(feed.departure, this.#deaths.departure(instance, Infinity))
      // Of another node it is not known that nothing follows.
      if (!feed.isForeign) shelf.append([], feed.facts(departure, wallMs()))
      reader?.remove()
      this.#notes.say(`undelivered data of ${what} remains in the spool; run \`rankzero sync\` to deliver it`)
    } catch (error) {
      const where = reader?.path ?? 'the spool'
      this.#notes.say(`undelivered data of ${what} remains in ${where}: ${messageOf(error)}; run \`rankzero `
        + 'sync` to deliver it')
    }
  }

  /** Delivered to the last record. */
  #remove(feed: Feed): void {
    this.deliveredAt = this.#now()
    this.#exits.track(feed, this.#runDir)
    feed.reader?.remove()
    feed.reader?.close()
    feed.shelf.remove(feed.isForeign)
    const { origin, isExitAssumed } = feed
    const isFixedRank = origin.shared !== true && origin.pool !== true
    if (isExitAssumed && isFixedRank) this.#lateExits.watch(origin, this.#deaths.release(feed.instance))
    this.#deaths.forget(feed.instance)
    this.#feeds.delete(feed.instance)
    if (this.#isCommandOver) setImmediate(() => this.#wake())
  }

  #close(): void {
    this.#fileSender.close()
    this.#exits.close()
    this.#lateExits.close()
    this.#questions.close()
    this.#system.close()
    this.#uplink.close()
    this.#seeker.close()
    for (const feed of this.#feeds.values()) {
      feed.reader?.close()
      feed.shelf.close()
      this.#deaths.forget(feed.instance)
    }
    this.#feeds.clear()
  }
}
