import { existsSync, rmSync } from 'node:fs'
import { hostname } from 'node:os'
import { isGuestDir } from '../base/bucket-dir.ts'
import { restsOf } from '../base/cadence.ts'
import type { Backend } from '../backend/index.ts'
import { logPath } from '../ledger/run-paths.ts'
import { atMost, forwardClock, monotonicMs, Pulse, ToldClock } from '../base/clock.ts'
import { Outboxes } from '../delivery/index.ts'
import { RunEvents } from '../delivery/run-events.ts'
import { openDiary, type Diary } from '../daemon/log.ts'
import { messageOf } from '../base/errors.ts'
import { setSegmentsAside } from '../indexer/staging.ts'
import { procStart } from '../journal/index.ts'
import { fullDiskIn } from '../ledger/full-disk.ts'
import { isNetwork, type Entry, type Ledger } from '../ledger/index.ts'
import { END_POLL_MS } from '../delivery/limits.ts'
import { ACK_LINGER_MS } from '../session/limits.ts'
import { admitGuests } from './guests.ts'
import {
  MEMBER_SILENT_MS, REQUESTS_POLL_MS, SEAL_SOON_RECORDS, SNAPSHOT_INTERVAL_MS, SNAPSHOT_PART_MAX,
  SNAPSHOT_REST_MS_MAX, TICK_IDLE_MS, TICK_REST_MS,
} from './limits.ts'
import { removeMeeting, removeShared, writeMeeting } from '../lock/index.ts'
import { joinRequestPath, unusedPath } from '../lock/resume.ts'
import type { StatusContext } from '../query/status/status.ts'
import type { Endpoint, RunStatus } from '../record/run-status.ts'
import { mayDrain } from '../session/core-session.ts'
import { Session, type SessionNote } from '../session/index.ts'
import type { State } from '../state/index.ts'
import { lostMembers, silentMembers } from '../state/membership/lost.ts'
import { outcomeOf } from '../state/outcome.ts'
import { askedByInit, drainFacts, headNames, unsaid } from '../state/session-facts.ts'
import type { NoteDraft } from '../state/types.ts'
import { encodeFrame, type Bodies, type EndRequest, type FrameType } from '../wire/index.ts'
import { Committer } from './commit.ts'
import { Wake } from './core-wake.ts'
import { reportFailedStart } from './disk-fault.ts'
import { Displacement } from './displaced.ts'
import { Intake } from './intake.ts'
import { KeyGuard } from './key-guard.ts'
import { listen, showToOthers, type Ears } from './listen.ts'
import { NodeFiles } from './node-files.ts'
import { createRun, isFenced, takeFence, type Fence, type Loaded, type Served } from './open.ts'
import type { AggregatorOptions } from './options.ts'
import { Parts, reportOf } from './parts.ts'
import { ReplayReporter, restore, type Restored } from './replay.ts'
import { StatusWriter } from './status-writer.ts'
import { rewriteLostFiles } from './storage.ts'

const DERIVED_NOTES = new Set<string | null>(['outbox', 'summary', 'cut'])

/** One head, from the lock that it won to the end of its session, or until another one takes over. */
export class Aggregator {
  private readonly options: AggregatorOptions
  private readonly won: Served
  private readonly state: State
  private readonly session: Session
  /** Not before what the ledger has: a clock that was set back must not stretch the waits of a run. */
  private readonly clock: () => number
  private readonly told: ToldClock | null
  private readonly openedAt: number
  private readonly quietMs: number
  private diary: Diary = openDiary('aggregator', null)
  private ledger!: Ledger
  private fence!: Fence
  private committer!: Committer
  private readonly guard: KeyGuard
  private readonly replayReporter: ReplayReporter
  private readonly backends: readonly Backend[]
  /** … but `local`, as the ledger keeps them. */
  private readonly chosen: string
  private outboxes!: Outboxes
  private parts!: Parts
  private intake!: Intake
  private ears!: Ears
  private displacement!: Displacement
  private fault = ''
  private startedAt: number
  private endedAt: number | null = null
  private lastChange: number
  /** What an exiting trainer has asked for since the last member joined. */
  private endAfter: EndRequest | null = null
  private readonly statusWriter: StatusWriter
  private opensSeen = 0
  private recordsSinceTick = 0
  /** What init() asked for is being taken. */
  private adopting = false
  private isAnswered = false
  private denied = 0
  private wide = false
  private isWidened = false
  private requestsSeenAt = -Infinity
  private readonly wake: Wake
  private pulse: Pulse | null = null
  private readonly runEvents: RunEvents
  /** Another process holds the run: nothing more may be written here, not even the picture. */
  private fenced = false
  private readonly onTerm = (): void => {
    this.committer.flush()
    if (this.won.uploader === null) this.stop(0)
    else void this.won.uploader.flush().then(() => this.stop(0))
  }
  private readonly onDeath = (error: Error): void =>
    this.diary(`fatal error: ${error.stack ?? error.message}`)
  private stop: (status: number) => void = () => {}
  private readonly over = new Promise<number>((resolve) => { this.stop = resolve })

  /** Replays the ledger of the run that was won. */
  static async open(options: AggregatorOptions, won: Served, loaded: Loaded): Promise<Aggregator> {
    // Backends are given the guard before there is a session, and first ask it once there is one.
    const guard: KeyGuard = new KeyGuard(() => aggregator.session, () => options.closing)
    const aggregator: Aggregator = new Aggregator(options, await restore(options, won, loaded, guard), guard)
    return aggregator
  }

  private constructor(options: AggregatorOptions, restored: Restored, guard: KeyGuard) {
    const { won, state, latest } = restored
    const [{ usual }, { run }] = [options, won]
    this.options = options
    this.guard = guard
    this.chosen = restored.chosen
    this.backends = restored.backends
    this.won = won
    this.replayReporter = new ReplayReporter(options, won)
    this.state = state
    this.told = options.time == null ? null : new ToldClock(Math.max(latest, options.time))
    this.clock = this.told?.now ?? forwardClock(latest)
    this.openedAt = this.startedAt = this.lastChange = this.clock()
    this.quietMs = latest === 0 ? Infinity : this.openedAt - latest
    this.wake = new Wake(this.openedAt)
    const last = 'state' in this.state.session ? this.state.session as unknown as SessionNote : null
    this.session = new Session({
      ...options, ...won, job: options.job ?? won.meeting,
      project: options.project ?? usual.project ?? 'default', name: options.name ?? usual.name ?? run,
      domains: this.backends.flatMap(({ domain }) => domain ?? []),
      commit: (body) => new Promise((resolve) =>
        this.committer.push({ type: 'note', kind: 'session', body, at: this.clock() }, resolve)),
      elsewhere: won.uploader?.claim,
      waiting: (holder) => options.tell({ waiting: holder }),
      unsure: (why) => this.guard.changed(why, this.diary, this.outboxes),
    }, last)
    this.statusWriter = new StatusWriter({
      state, backends: this.backends, clock: this.clock, context: () => this.statusContext(),
      openedAt: this.openedAt, shown: (status) => won.uploader?.withBacklog(status) ?? status,
      describe: (status) => this.parts.versions.describe(status),
      health: (now) => this.parts.diagnosis?.health(now) ?? state.health(now),
    })
    this.runEvents = new RunEvents({
      state: this.state, closing: options.closing, clock: this.clock, barrier: () => this.committer.settled(),
      isHeard: this.backends.some(({ events }) => events !== undefined),
      evidence: () => this.parts.diagnosis?.evidence ?? 'none',
      commit: (body) => this.committer.push({ type: 'note', kind: 'event', body, at: body.at }),
    })
  }

  /** Start, serve, end: the whole life on one screen. */
  async serve(): Promise<number> {
    try {
      return await Promise.race([this.life(), this.over])
    } finally {
      this.close()
    }
  }

  private async life(): Promise<number> {
    const { adopt, key, usual, tell } = this.options
    const isOver = adopt && this.session.state === 'ended'
    const { uploader, ledger } = this.won
    if (!isOver) {
      await uploader?.verify()
      await this.session.claim(isGuestDir(this.won.dir) ? null : key ?? usual.key)
      if (ledger !== null) await uploader?.take(ledger)
    }
    if (isOver || !this.openDirectory()) {
      tell({ taken: true })
      return 0
    }
    this.parts.forking?.start(this.options.fork ?? null)
    await this.listen()
    await this.session.start()
    this.announce()
    await uploader?.follow({
      ledger: this.ledger, status: () => this.statusWriter.current(), changed: () => this.noticed(),
      report: this.diary, admit: (entries) => this.admitGuests(entries),
    })
    if (!this.options.closing) this.outboxes.preflight(this.session.last.project)
    return this.untilOver()
  }

  /** Only beside this job's own processes: guests alone would look like a job that has ended. */
  private admitGuests(entries: readonly Entry[]): boolean {
    const { state, session, options, committer } = this
    const isOpen = !session.closing && (options.closing || state.roster.someoneLives(this.openedAt))
    return isOpen && admitGuests(state, committer, entries, this.clock())
  }

  /** False: another aggregator works in this run directory. */
  private openDirectory(): boolean {
    const { run, dir, meeting, ledger, aside, gap, apart, lockServers } = this.won
    this.ledger = ledger ?? createRun(this.won, this.options.lockDir)
    const fence = takeFence(this.won, this.ledger)
    if (fence === null) return false
    this.fence = fence
    this.displacement = new Displacement(dir)
    this.diary = openDiary('aggregator', logPath(dir, 'aggregator'))
    this.options.remarks.forEach(this.diary)
    if (ledger === null) this.recordNewRun()
    process.on('uncaughtExceptionMonitor', this.onDeath)
    this.startedAt = Number(this.ledger.meta()['startedAt'] ?? this.openedAt)
    // Whoever starts a successor need not know that ranks of other nodes are there.
    this.wide = this.options.wide || this.ledger.meta()['wide'] === 'true'
    const { startedAt, wide, chosen: backends } = this
    const meta = { run, meeting, startedAt, wide, apart, backends, lockServers: lockServers?.urls ?? '' }
    for (const [key, value] of Object.entries(meta)) this.ledger.setMeta(key, String(value))
    const applied = (...entry: Parameters<State['apply']>): void => this.applied(...entry)
    this.committer = new Committer(
      this.ledger, applied, (fault) => this.faulted(fault), (why) => this.leave(why))
    this.committer.isPaced = isNetwork(dir) && !this.options.closing
    const { state, clock, diary: report, committer, session } = this
    const [{ uploader }, files] = [this.won, new NodeFiles(dir, reportOf(this.options, meeting, 'nodes'))]
    if (uploader !== null && ledger === null) this.ledger.setMeta('numberedBy', uploader.store.url)
    if (uploader !== null) rewriteLostFiles(state, committer, this.openedAt)
    this.outboxes = new Outboxes(this.backends, {
      isOnItsWay: (asset) => files.isOnItsWay(asset),
      expectsFiles: () => files.isBusy || uploader?.numbers.isBusy === true,
      ledger: this.ledger, state, report, closing: this.options.closing, barrier: () => committer.settled(),
      // Whoever reads that the run has ended stops waiting, so that comes after the last upload.
      writeStatus: () => session.state !== 'ended' && this.writeStatus(true),
      held: this.guard.held, noticed: () => this.noticed(),
      commit: (body, done) => committer.push({ type: 'note', kind: 'outbox', body, at: clock() }, done),
    })
    this.parts = new Parts(this.options, {
      run, dir, meeting, term: fence.term, state, clock, report, committer, session,
      outboxes: this.outboxes, files, uploader, status: () => this.statusWriter.current(),
    })
    if (aside !== null) {
      report(`moved the unreadable ledger to ${aside.file}: ${aside.why}; starting a new ledger`)
      committer.push({ type: 'note', kind: 'aside', body: aside, at: this.openedAt })
    }
    if (gap !== null) {
      // They may be the only copy of the missing points.
      setSegmentsAside(dir, `.incomplete-${this.openedAt}`)
      committer.push({ type: 'note', kind: 'gap', body: gap, at: this.openedAt })
    }
    const body = { term: fence.term, host: hostname(), supervised: this.options.supervised }
    committer.push({ type: 'note', kind: 'term', body, at: this.openedAt })
    return true
  }

  private recordNewRun(): void {
    try {
      this.options.created?.(this.won.run, this.won.meeting)
    } catch (error) {
      this.diary(`a requeue of this Slurm job will start a new run: ${messageOf(error)}`)
    }
  }

  /** Other jobs and `attach` leave their requests as files, because they may have no way to connect. */
  private answerRequests(now: number): void {
    if (Math.abs(now - this.requestsSeenAt) < REQUESTS_POLL_MS || this.session.closing) return
    this.requestsSeenAt = now
    if (this.isUnused()) void this.session.giveUpKey()
    const request = joinRequestPath(this.won.dir, this.fence.term)
    if (this.isWidened || !existsSync(request)) return
    this.isWidened = true
    this.ears.widen().then(() => {
      if (this.session.state !== 'ended') this.publish()
      rmSync(request, { force: true })
    }).catch((error) => this.diary(`other nodes cannot join: ${messageOf(error)}`))
  }

  private isUnused(): boolean {
    return this.opensSeen === 0 && existsSync(unusedPath(this.won.dir))
  }

  private async listen(): Promise<void> {
    const { session, won: { run, dir, meeting, apart }, fence: { term } } = this
    this.intake = new Intake({
      run, dir, meeting, term, apart, ledger: this.ledger.id, startedAt: this.startedAt,
      key: () => session.last.key, state: () => session.state, forking: this.parts.forking,
      diagnosis: this.parts.diagnosis, files: this.parts.files,
      open: () => session.state === 'live' || session.state === 'refused',
      tell: (time) => this.told?.tell(time), requestEnd: (endAfter) => this.requestEnd(endAfter),
    }, this.state, this.committer, this.diary)
    const { options: { lockDir, secretFile }, wide, diary, state } = this
    this.ears = await listen({
      meeting, term, dir, lockDir, wide, secretFile, diary, hosts: () => headNames(state),
      onFrame: (frame, reply) =>
        this.intake.take(frame, this.clock(), <T extends FrameType>(type: T, body: Bodies[T]) =>
          reply(encodeFrame(type, term, body))),
    })
  }

  /** From now on agents, `sync` and the supervisor find this run. */
  private publish(): void {
    const { won: { run, dir, meeting, apart }, session: { last, state }, fence: { term }, ears } = this
    const [wide, { port }, { pid }] = [ears.wide(), ears, process]
    const endpoint: Endpoint = {
      meeting, run, dir, host: '127.0.0.1', hostname: hostname(), port, pid, procStart: procStart(pid), term,
      uid: process.getuid?.(), ledger: this.ledger.id, key: last.key, state,
      ...wide === null ? {} : { wide },
      ...apart ? { apart } : {}, ...this.isWidened ? { widened: true } : {},
    }
    for (const backend of this.backends) backend.announce(endpoint, this.quietMs)
    writeMeeting(this.options.lockDir, endpoint)
    if (wide !== null && this.wide) showToOthers(this.options.parent, endpoint, this.diary)
  }

  private announce(): void {
    const { won: { run, dir, meeting }, session: { last }, fence: { term }, ears } = this
    const [wide, { port }, { pid }] = [ears.wide(), ears, process]
    this.publish()
    this.writeStatus()
    this.diary(`serving run ${run} under term ${term} on port ${port}, key '${last.key}'`)
    const { project, key } = last
    const [secretFile, aside] = [wide?.secretFile ?? null, this.won.aside?.file ?? null]
    const unsure = this.guard.begin(this.diary)
    this.answer({ ready: { run, dir, meeting, project, key, term, pid, secretFile, aside, unsure } })
  }

  private untilOver(): Promise<number> {
    const writeStatus = atMost(
      SNAPSHOT_INTERVAL_MS, SNAPSHOT_PART_MAX, () => this.writeStatus(), SNAPSHOT_REST_MS_MAX)
    const pulse = this.pulse = new Pulse(TICK_REST_MS, TICK_IDLE_MS, () => {
      const worldSize = this.state.worldSize()
      const { commitMs, tickMs, reportMs } = restsOf(worldSize)
      this.options.sized?.(worldSize)
      this.committer.longerMs = commitMs
      pulse.longerMs = tickMs
      this.tick(() => writeStatus(reportMs))
    })
    // TERM asks this process to go, not the run: its successor, or `sync`, goes on from the ledger.
    process.on('SIGTERM', this.onTerm)
    return this.over.finally(() => this.pulse?.stop())
  }

  /** We were stopped or cut off until our lock was lost; the run goes on elsewhere. */
  private leave(why: string): void {
    if (this.fenced) return
    this.fenced = true
    this.diary(`releasing the run: ${why}`)
    this.stop(1)
  }

  private applied(...entry: Parameters<State['apply']>): void {
    this.state.apply(...entry)
    this.parts?.applied(...entry)
    this.statusWriter.changed()
    const kind = entry[0].type === 'note' ? entry[0].kind : null
    if (entry[0].type === 'batch') this.recordsSinceTick += entry[0].lastSeq - entry[0].firstSeq + 1
    // Open rows take memory, and an end may be the last one. The ends of many nodes share a tick.
    const isUrgent = this.recordsSinceTick > SEAL_SOON_RECORDS * this.state.roster.ranks.length
      || (kind === 'ended' && !this.wide)
    if (isUrgent) this.pulse?.within(0)
    else if (kind !== 'seal') this.pulse?.kick()
    // The end of a run does not wait for what agents say of nodes, nor for backends, which have a bound.
    const isNews = !DERIVED_NOTES.has(kind) && !this.state.isOfAgent(entry[0])
    if (isNews) this.lastChange = this.clock()
    if (kind === 'joined') this.endAfter = null
  }

  private requestEnd(endAfter: EndRequest): void {
    if (this.endAfter === endAfter || this.endAfter === 'joined-ranks') return
    this.endAfter = endAfter
    this.pulse?.within(0)
  }

  private tick(writeStatus: () => void): void {
    const now = this.clock()
    // Its relay was killed, and none has followed: the next one begins with a new head.
    if (this.told?.isLeft(MEMBER_SILENT_MS) === true && !this.session.closing) return this.onTerm()
    if (!this.isInPlace(false)) return
    this.countDenied()
    this.answerRequests(now)
    const silentBefore = this.wake.silentBefore(now)
    // Decisions build on what is applied. A ledger that takes nothing gets no decisions either, nor an end.
    let isWhole = this.committer.flushIfDue()
    this.recordsSinceTick = 0
    // The copy closes its own rows, and the run must not end before it.
    if (this.parts.forking?.isCopying === true) return writeStatus()
    const { isPaced } = this.committer
    if (isWhole && !isPaced) {
      this.decide(now)
      isWhole = this.committer.flush()
    }
    this.adoptAsked()
    if (this.mayDeliver()) this.outboxes.tick()
    else if (this.session.state === 'live') this.outboxes.lookForProblems()
    if (this.options.closing) this.reportCatchUp()
    if (isWhole) this.parts.tick(this.session.closing)
    const facts = isWhole && !this.session.closing ? drainFacts(this.state, silentBefore) : null
    if (facts !== null && mayDrain({
      ...facts, now, openedAt: this.openedAt, lastChangeAt: this.lastChange, wide: this.wide,
      closing: this.options.closing, deserted: this.ears.isDeserted, endAfter: this.endAfter,
      helloAt: Math.max(this.options.alone ? this.openedAt : -Infinity, this.intake.agents.helloAt),
    }) && this.isInPlace(true)) void this.finish()
    // These seals share the next commit with the batches that arrive until then.
    if (isWhole && isPaced && this.committer.flush()) this.decide(now)
    // All have left, and somebody waits for the end: it comes when it may, not with the next idle tick.
    const lingersMs = Math.min(this.wide ? Infinity : END_POLL_MS, this.lastChange + ACK_LINGER_MS - now)
    if (facts !== null && lingersMs > 0 && this.told === null) this.pulse?.within(lingersMs)
    // The last status is written by `close`, unless a full disk or lock servers may hold that up.
    const mayBeHeld = this.won.uploader ? this.fault !== '' : !isWhole || this.won.lockServers !== null
    if (this.session.state !== 'ended' || mayBeHeld) writeStatus()
  }

  private decide(now: number): void {
    const lost = { now, since: this.wake.since, host: hostname(), closing: this.options.closing }
    for (const note of this.state.decide(now)) this.committer.push(note)
    for (const note of lostMembers(this.state, lost)) this.committer.push(note)
  }

  /** False: the run directory was deleted, and a successor goes on with a copy of the ledger. */
  private isInPlace(isLast: boolean): boolean {
    if (this.fenced || this.options.closing || this.session.closing) return !this.fenced
    try {
      const repair = this.displacement.look(this.clock(), isLast)
      if (repair === null) return true
      this.parts.announce({ id: `displaced:${repair.line}`, line: repair.line })
      if (repair.mustLeave) this.leave(repair.line)
      return !repair.mustLeave
    } catch (error) {
      const line = `the run directory is gone and cannot be restored, so the run is lost: ${messageOf(error)}`
      this.parts.announce({ id: 'displaced', line })
      return true
    }
  }

  /** Senders replay the ledger too, up to their first unsent item; `sync` must not take that for a stall. */
  private reportCatchUp(): void {
    const read = this.outboxes.catchingUp()
    if (read.length === 0) this.replayReporter.clear()
    else this.replayReporter.report(read.reduce((sum, n) => sum + n), () => read.length * this.state.pos)
  }

  /** What another run holds the key of stays here, and so does all until the key is final. */
  private mayDeliver(): boolean {
    const { state, reason } = this.session.last
    if (reason !== null || this.adopting || (state === 'draining' && this.isUnused())) return false
    return state === 'draining' || (state === 'live' && (this.options.key !== null || this.opensSeen > 0))
  }

  /** Here and at the signposts of this job. */
  private countDenied(): void {
    const denied = this.ears.denied + this.intake.agents.denied
    if (denied <= this.denied) return
    if (this.denied === 0) {
      this.diary(
        'closed a connection that did not authenticate with the run secret; rankzero status shows the count')
    }
    this.denied = denied
    this.statusWriter.changed()
  }

  /** Flags and variables come before what init() asked for. */
  private adoptAsked(): void {
    const { seen, asked } = askedByInit(this.state)
    if (seen === this.opensSeen) return
    this.opensSeen = seen
    this.statusWriter.changed()
    if (asked === null) return
    this.adopting = true
    this.session.adopt(unsaid(asked, this.options))
      .catch((error) => this.diary(`cannot acquire the run key passed to init(): ${messageOf(error)}`))
      .finally(() => {
        this.adopting = false
        this.writeStatus(true)
      })
  }

  /** Drains, seals everything, states how it ended. */
  private async finish(): Promise<void> {
    const deadline = monotonicMs() + this.options.endMs
    try {
      this.committer.stopGrouping()
      await this.session.drain()
      await sealAll(this.state, this.committer, this.clock, () => this.parts.rewinder.finishAll(deadline))
      await this.parts.finish()
      this.endedAt = this.clock()
      const { status } = outcomeOf(this.state)
      const picture = this.writeStatus(true)
      if (this.mayDeliver() && picture !== null) {
        await this.runEvents.end(picture, status)
        await this.outboxes.finish(status, this.options.endMs)
      }
      await this.parts.beforeEnd()
      await this.session.end(status, this.endedAt)
      await this.parts.afterEnd(deadline - monotonicMs())
      this.diary(`ended: ${this.session.last.status}`)
      this.stop(0)
    } catch (error) {
      this.diary(`cannot finish the run: ${messageOf(error)}; run rankzero sync ${this.won.run}`)
      this.stop(1)
    }
  }

  private noticed(): void {
    this.statusWriter.changed()
    this.parts?.announceDelivery()
  }

  private faulted(fault: string): void {
    this.fault = fault
    this.statusWriter.changed()
    this.diary(fault === '' ? 'the ledger is writable again'
      : `cannot write to the ledger: ${fault}; agents keep their data`)
    if (fullDiskIn(fault) === null) return
    this.parts.diskFull()
    if (this.isAnswered) return
    // The start goes on when there is space again, but training must not wait for that.
    reportFailedStart(this.options, this.won, new Error(fault))
    this.answer({ error: { code: 'LEDGER', message: fault, remedy: `free space in ${this.won.dir}` } })
  }

  /** Tells the starter how the start went; it listens only once. */
  private answer(line: object): void {
    if (!this.isAnswered) this.options.tell(line)
    this.isAnswered = true
  }

  /** `now`: backends know of key, params and failures from the status, and are about to be asked. */
  private writeStatus(now = false, isLast = false): RunStatus | null {
    if (!this.statusWriter.mustWrite(this.session.state === 'ended') && !now) return null
    if (isFenced(this.ledger, this.fence)) {
      this.leave('its ledger has a higher term')
      return null
    }
    // `rankzero run` returns on the last status, and a copy that is made then must find the ledger at rest.
    if (isLast) this.ledger.close()
    const status = this.statusWriter.write()
    this.parts.statusWritten(status)
    if (this.session.state === 'live' && this.mayDeliver()) this.runEvents.look(status)
    return status
  }

  private statusContext(): Omit<StatusContext, 'health'> {
    const { won: { run, dir }, fence: { term }, startedAt, endedAt, fault, denied } = this
    const [agents, outboxes] = [this.intake.agents.list(), this.outboxes.views()]
    const [session, { versions: { signs }, findingsAtExit, notices }] = [this.session.last, this.parts]
    return {
      run, dir, term, startedAt, endedAt, fault, denied, agents, outboxes, session, signs, findingsAtExit,
      notices,
    }
  }

  private close(): void {
    process.off('SIGTERM', this.onTerm).off('uncaughtExceptionMonitor', this.onDeath)
    const ended = this.session.state === 'ended'
    this.outboxes?.close()
    this.won.lockServers?.close()
    this.won.uploader?.close()
    this.parts?.close()
    this.replayReporter.clear()
    if (!this.fenced && this.intake !== undefined) this.writeStatus(true, ended)
    // After the status: agents take the closed connection for the sign that it is written.
    this.ears?.close()
    // Names of locks and files are the other holder's by now; ours go with the process.
    if (this.fenced) return
    this.session.release()
    if (ended) {
      removeMeeting(this.options.lockDir, this.won.meeting)
      if (this.wide) removeShared(this.options.parent, this.won.meeting)
    }
    this.fence?.release()
    this.ledger?.close()
    this.won.election.release()
  }
}

/** Ends, verdicts on suspects and rewinds come first, the seals build on them. */
async function sealAll(
  state: State, committer: Committer, clock: () => number, resolveRewinds: () => Promise<void>,
): Promise<void> {
  const due = (now: number): NoteDraft[] => [...silentMembers(state, now), ...state.drain(now)]
  for (;;) {
    if (state.timeline.unresolved.size > 0) await resolveRewinds()
    const notes = due(clock())
    if (notes.length === 0) return
    for (const note of notes) committer.push(note)
    await committer.settled()
  }
}
