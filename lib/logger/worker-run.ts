/**
 * The life of a run in a worker: its timer, its end, its exit hook.
 *
 * In: a journal, who we are, who looks after the agent. Out: the public Run. Invariants: the timer never
 * keeps the process alive; only a container's command handles a signal (sigterm.ts), elsewhere the agent
 * finds a killed worker's tail in the journal; end() waits for nobody, the exit of the process for the exit
 * timeout at most, and not under a live supervisor.
 */
import { writeSync } from 'node:fs'
import { constants } from 'node:os'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs, sleep, wallMs } from '../base/clock.ts'
import type { JournalWriter } from '../journal/index.ts'
import { ID_WAIT_MS, LOGGER_TICK_MS, READ_OWN_POLL_MS } from './limits.ts'
import { DEFAULT_ROLE, type Bodies, type Mesh } from '../record/index.ts'
import { parseState, STATE_KEY, type Continuation } from '../record/run-state.ts'
import { closeUnlessCrashed } from './exit/after-end.ts'
import { callsOf } from './calls.ts'
import type { Capture } from './capture/capture.ts'
import { captureFor, OutputLog } from './capture/output.ts'
import { isPending, noteCrash, runIdOf, waitForAll, waitLater, type Delivery } from './exit/deliveries.ts'
import { addEndedRun } from './exit/ended-runs.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import type { AgentKeeper } from './keeper.ts'
import { PodNews } from './selection/pod.ts'
import { Recorder } from './recorder.ts'
import { States } from './run-state.ts'
import { endOnSigterm } from './exit/sigterm.ts'
import { shouldStopOf } from './stopping.ts'
import type { Summary } from './summary.ts'
import type { Run } from './types.ts'
import { describeUncaught, type Uncaught } from './exit/uncaught.ts'

export interface RunFacts {
  rank: number
  worldSize: number
  localRank: number
  /** Absent for the default role. */
  role?: string
  key?: string | null | undefined
  resumed?: boolean
  lastStep?: number | null
  continuation?: Continuation | undefined
  meeting: string
  /** Null without a mesh. Absent in a child process, which does not know its parent's. */
  mesh?: Mesh | null
  node: string
  /** Parent of the run directories. */
  dir: string
  /** From the environment; the agent may tell it later. */
  run: string | null
  /** The first record. */
  open: Bodies['open']
  /** Group, notes and tags, as far as there are any. */
  described: Bodies['facts']
  config: Readonly<Record<string, unknown>>
  exitTimeoutMs: number
  /** No launcher started the ranks (Origin.pod). */
  isPod: boolean
  /** Whether what is printed is recorded. */
  capture: boolean | 'automatic'
  /** Whether a live supervisor waits for us, so that we need not. */
  isSupervised: () => boolean
  /** Called when the run is over for this process, with its exit status; again if a crash corrects that. */
  onEnd: (exit: number) => void
}

/** One line on stderr, at once; a closed or full stderr is not our user's problem. */
export function sayLine(rank: number | null, line: string): void {
  try {
    writeSync(2, `rankzero: ${rank === null ? '' : `rank ${rank}: `}${line}\n`)
  } catch {
    // Nowhere left to say it.
  }
}

export class WorkerRun implements Run {
  readonly rank: number
  readonly worldSize: number
  readonly localRank: number
  readonly node: string
  readonly role: string
  readonly key: string | null
  readonly resumed: boolean
  readonly lastStep: number | null
  readonly config: Run['config']
  // Fields, not methods: `const { log } = run` must not throw either.
  readonly log: Run['log']
  readonly params: Run['params']
  readonly text: Run['text']
  readonly alert: Run['alert']
  readonly asset: Run['asset']
  readonly artifact: Run['artifact']
  readonly use: Run['use']
  readonly image: Run['image']
  readonly figure: Run['figure']
  readonly audio: Run['audio']
  readonly video: Run['video']
  readonly table: Run['table']
  readonly histogram: Run['histogram']
  readonly confusion: Run['confusion']
  readonly html: Run['html']
  readonly other: Run['other']
  readonly tags: Run['tags']
  readonly name: Run['name']
  readonly define: Run['define']
  readonly resume: Run['resume']
  readonly stateDict: Run['stateDict']
  readonly loadStateDict: Run['loadStateDict']
  readonly shouldStop: Run['shouldStop']
  readonly end: Run['end']
  readonly finish: Run['finish'] = () => this.end()
  readonly waitForId: Run['waitForId'] = () => this.#waitForId()
  readonly #facts: RunFacts
  readonly #journal: JournalWriter
  readonly #recorder: Recorder
  readonly #keeper: AgentKeeper
  readonly #capture: Capture | OutputLog | null
  readonly #timer: NodeJS.Timeout
  /** Null also where a supervisor says it. */
  readonly #pod: PodNews | null
  #error: Uncaught | null = null
  /** Set at the end of a run without a supervisor. */
  #delivery: Delivery | null = null
  #ending: Promise<void> | null = null
  #closed = false
  readonly #onExit = (code: number): void => this.#exit(code)
  readonly #onUncaught = (error: unknown): void => { this.#error = describeUncaught(error) }

  constructor(facts: RunFacts, journal: JournalWriter, keeper: AgentKeeper) {
    const recorder = new Recorder(journal, () => this.#tell(), facts.mesh)
    recorder.marks.marksMedia = facts.worldSize > 1 || facts.open.source === 'child'
    recorder.open(facts.open, facts.described)
    this.rank = facts.rank
    this.worldSize = facts.worldSize
    this.localRank = facts.localRank
    this.node = facts.node
    this.role = facts.role ?? DEFAULT_ROLE
    this.key = facts.key ?? null
    this.resumed = facts.resumed ?? false
    this.lastStep = facts.lastStep ?? null
    recorder.startAt(this.lastStep === null ? facts.open.forkStep : this.lastStep + 1)
    this.config = facts.config
    this.#facts = facts
    this.#journal = journal
    this.#recorder = recorder
    this.#keeper = keeper
    const owner = { instance: journal.instance, rank: facts.rank }
    const calls = callsOf(recorder, facts.dir, {
      journal: () => this.#closed || !keeper.canDeliver ? '' : journal.path,
      isRemote: () => this.dir === null ? this.rank !== this.localRank : !existsSync(ledgerPath(this.dir)),
      keepAgent: () => this.#closed ? keeper.ensureClosed() : keeper.look(wallMs()),
    }, owner)
    this.log = calls.log
    this.params = calls.params
    this.text = calls.text
    this.alert = calls.alert
    this.asset = calls.asset
    this.artifact = calls.artifact
    this.use = calls.use
    this.image = calls.image
    this.figure = calls.figure
    this.audio = calls.audio
    this.video = calls.video
    this.table = calls.table
    this.histogram = calls.histogram
    this.confusion = calls.confusion
    this.html = calls.html
    this.other = calls.other
    this.tags = calls.tags
    this.name = calls.name
    this.define = calls.define
    this.resume = calls.resume
    const { forkFrom, forkState } = facts.open
    const states = new States({
      ...facts, instance: journal.instance, role: this.role, continuation: facts.continuation,
      run: () => journal.runId() ?? facts.run, warn: (line) => recorder.refusals.warn(line),
      fork: forkFrom === undefined || this.resumed ? null : { dir: forkFrom, state: forkState },
    })
    const start = this.resumed ? null : parseState(forkState)
    if (start !== null) recorder.continueFrom(start, states)
    this.stateDict = () => ({ [STATE_KEY]: recorder.checkpoint(states) })
    this.loadStateDict = (state) => recorder.load(state, states)
    this.shouldStop = shouldStopOf(recorder, () => this.#closed ? null : journal.path, facts.worldSize)
    this.end = () => this.#ending ??= this.#end()
    const say = (line: string): void => sayLine(facts.rank, line)
    this.#capture = facts.capture === 'automatic' ? new OutputLog(recorder, say, facts.rank)
      : facts.capture ? captureFor(recorder, facts.rank, (line, stream) => recorder.text(line, stream)) : null
    this.#pod = new PodNews(journal, say, facts.isPod && !facts.isSupervised())
    this.#timer = setInterval(() => this.#tick(), LOGGER_TICK_MS).unref()
    process.on('exit', this.#onExit)
    process.on('uncaughtExceptionMonitor', this.#onUncaught)
    if (!facts.isSupervised()) endOnSigterm(() => this.#terminate())
    keeper.look(wallMs())
  }

  get id(): string | null {
    return this.#journal.runId() ?? this.#facts.run ?? (this.#delivery && runIdOf(this.#delivery))
  }

  get dir(): string | null {
    const { id } = this
    return id === null ? null : join(this.#facts.dir, id)
  }

  /** Whether the script has logged or assigned a value. */
  static hasValues(run: Run): boolean {
    return run instanceof WorkerRun && run.#recorder.hasValues
  }

  get summary(): Summary {
    return this.#recorder.summary
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end()
  }

  async #waitForId(): Promise<string | null> {
    const until = monotonicMs() + ID_WAIT_MS
    const isExpected = (): boolean => this.#keeper.canDeliver
      && (!this.#closed || (this.#delivery !== null && isPending(this.#delivery)))
    while (this.id === null && isExpected() && monotonicMs() < until) await sleep(READ_OWN_POLL_MS)
    return this.id
  }

  #tick(): void {
    this.#tell()
    this.#capture?.settle()
    this.#recorder.report()
    this.#journal.tick(wallMs())
    this.#keeper.look(wallMs())
    this.#pod?.look()
    for (const line of this.#keeper.takeFindings(this.#facts.isSupervised)) sayLine(null, line)
  }

  #tell(): void {
    for (const line of this.#recorder.refusals.takeLines()) sayLine(this.rank, line)
  }

  async #end(): Promise<void> {
    // Called from within a getter during log(): that record comes first.
    if (this.#recorder.busy) await Promise.resolve()
    const exit = Number(process.exitCode ?? 0)
    this.#capture?.stop()
    this.#recorder.end(exit, null)
    this.#tell()
    this.#close(exit, true)
  }

  /** No event loop runs any more: everything here is synchronous. */
  #exit(given: number): void {
    // For an unsettled top-level await, Node sets only `exitCode`.
    const code = given || Number(process.exitCode ?? 0)
    this.#capture?.stop()
    this.#recorder.end(code, code === 0 ? null : this.#error)
    this.#tell()
    this.#close(code)
    waitForAll()
  }

  #terminate(): void {
    this.#capture?.stop()
    this.#recorder.end(null, null, 'SIGTERM')
    this.#tell()
    this.#close(128 + constants.signals.SIGTERM)
  }

  #crashAfterEnd(exit: number, error: Uncaught | null): void {
    this.#recorder.correctEnd(exit, error)
    if (this.#delivery !== null) noteCrash(this.#delivery, this.#journal.seq())
    this.#facts.onEnd(exit)
  }

  /** `goesOn`: the script is still running, and may yet turn out to have crashed. */
  #close(exit: number, goesOn = false): void {
    if (this.#closed) return
    this.#closed = true
    clearInterval(this.#timer)
    process.off('exit', this.#onExit)
    process.off('uncaughtExceptionMonitor', this.#onUncaught)
    const { exitTimeoutMs, isSupervised, onEnd } = this.#facts
    const journal = this.#journal
    const last = journal.seq()
    this.#pod?.look()
    const say = (line: string): void => sayLine(this.rank, line)
    const isOnItsOwn = !isSupervised()
    if (journal.path !== '') {
      addEndedRun({
        journal: journal.path, instance: journal.instance, dir: this.#facts.dir, run: this.id, say,
        isAlone: isOnItsOwn && this.worldSize === 1, keeper: this.#keeper, timeoutMs: exitTimeoutMs,
      }, isOnItsOwn)
    }
    if (journal.path !== '' && isOnItsOwn) {
      this.#delivery = waitLater({
        path: journal.path, last, keeper: this.#keeper, timeoutMs: exitTimeoutMs, say, pod: this.#pod,
        isFirst: this.localRank === 0, dir: this.#facts.dir, lastArtifact: this.#recorder.lastArtifact,
        rank: this.rank,
      }, exit)
    } else {
      this.#pod?.end()
    }
    if (goesOn && journal.path !== '') closeUnlessCrashed(journal, (...how) => this.#crashAfterEnd(...how))
    else journal.close()
    onEnd(exit)
  }
}
