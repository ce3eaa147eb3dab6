import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import type { Key } from '../../config/keys.ts'
import {
  COMET_BEAT_MS, COMET_BEAT_MS_MAX, COMET_BEAT_MS_MIN, COMET_LAST_BEAT_MS, COMET_LEAVE_MS, COMET_TELL_MS,
  COMET_TICK_MS,
} from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { RunExtras } from '../../record/value-labels.ts'
import { tailsText } from '../core-abandoned-tails.ts'
import { isOpen, Steps } from '../core-steps.ts'
import type { Outcome } from '../port.ts'
import { isThrottled, outcomeOf } from './core-answer.ts'
import { experimentJson, type Extent } from './core-archive.ts'
import type { SentAsset } from './core-assets.ts'
import { codeAsset, sourcesOf } from './core-code.ts'
import {
  factsOf, failureText, keptOthers, LAST_VALUE, lastValuesOf, MISSING_FILES, tellings, type Facts,
} from './core-facts.ts'
import { cometKey, projectOf } from './core-names.ts'
import { beat, clearThrottled, PARAMETERS, report, type Handle, type Request } from './core-requests.ts'
import { permittedSamples, permittedStatus } from './core-switches.ts'
import type { MetricValue } from './core-values.ts'
import type { Http } from './http.ts'
import { Meeting, type Tried } from './meeting.ts'

export interface ExperimentOptions {
  http: Http
  apiKey: Key
  /** Null: the default of the API key. */
  workspace: () => string | null
  /** Comet's switches that are off. */
  off: () => readonly string[]
  tags: readonly string[]
  /** See core-abandoned-tails.ts. */
  tails: (status: RunStatus) => ReadonlyMap<string, unknown>
  /** Null in a run without labels. */
  view: () => RunExtras | null
  /** Uploads a file, unless the server has it. */
  upload: (asset: SentAsset, signal: AbortSignal | null, text: string) => Promise<Outcome>
}

/**
 * The experiment as a whole: made or found, kept alive, told of facts, ended. Rows and texts are sent by
 * others, into it.
 *
 * Invariants: one handshake at a time, and none when there is a handle; signs of life only between it and the
 * end; whatever is told overwrites itself, so that telling it again after a restart is no harm.
 */
export class Experiment {
  /** What went wrong last, of signs of life and facts; '' after it went well. */
  fault = ''
  /** The last fault that no retry follows. */
  private refusal = ''
  private readonly options: ExperimentOptions
  private picture: RunStatus | null = null
  private ended: string | null = null
  /** Null: it is not open. */
  handle: Handle | null = null
  /** As the server has named it. */
  workspace: string | null = null
  private opening: Promise<Outcome> | null = null
  private known: Facts = new Map()
  private sentCount = 0
  private timer: NodeJS.Timeout | null = null
  private isResting = false
  private beatMs = COMET_BEAT_MS
  private beatAt = -Infinity
  private beating: Promise<Tried> | null = null
  private tellAt = -Infinity
  private telling: Promise<Outcome> | null = null
  /** The server has no batches of parameters. */
  private singly = false
  /** Of an archive that was uploaded into it by other tools. */
  private uploaded: Extent | null = null
  /** Other runs whose points it has. */
  private earlier: string[] = []
  /** The others that earlier lives of the run have told. */
  private toldOthers: ReadonlyMap<string, unknown> = new Map()

  /** The server shows it so, since the last 429 that anybody got. */
  private isThrottled = false
  private readonly meeting: Meeting
  /** Of the end. */
  private readonly last = new Steps<Tried>()

  constructor(options: ExperimentOptions) {
    this.options = options
    this.meeting = new Meeting(options.workspace, (request, what) => this.send(request, what, null))
  }

  get key(): string {
    return this.picture?.cometKey ?? cometKey(this.picture?.key ?? '')
  }

  status(picture: RunStatus): void {
    this.picture = { ...picture, status: picture.status ?? this.ended }
  }

  /**
   * Makes the experiment, or finds it: one of an earlier life of this run, or that its key names. Says how
   * far an archive has brought the items of this kind.
   */
  async open(kind: 'row' | 'text' | 'system' | 'point' | 'asset'): Promise<Outcome> {
    if (this.handle === null) {
      this.opening ??= this.shakeHands().finally(() => {
        this.opening = null
      })
      const outcome = await this.opening
      if (outcome.is !== 'done') return outcome
    }
    return { is: 'done', found: kind === 'asset' ? 0 : this.uploaded?.[kind] ?? 0 }
  }

  /** Says all that is left to say, then that it is over: nothing is sent after that. */
  async end(status: string, signal: AbortSignal): Promise<Outcome> {
    this.over(status)
    const told = await this.tell(signal)
    if (isOpen(told)) return told
    const { handle } = this
    if (handle === null) return { is: 'later', message: 'the Comet backend is not open' }
    const reported = await this.reportCrash(handle, status, signal)
    if (isOpen(reported)) return reported
    if (this.isThrottled) {
      // All has come after all. A server that knows no such mark says so, and that is no fault.
      const { outcome } = await this.send(clearThrottled(handle.key), 'mark-not-throttled', signal)
      if (outcome.is === 'wait' || outcome.is === 'later') return outcome
      this.isThrottled = false
    }
    await this.stopBeats()
    const { outcome } = await this.send(beat(handle, false, wallMs()), 'end', signal, true)
    if (outcome.is !== 'done') return outcome
    this.fault = this.refusal
    this.last.forget()
    this.handle = null
    return outcome
  }

  /** Or withdraws the crash that an earlier job of the run has reported, which Comet keeps. */
  private async reportCrash(
    { key }: Handle, status: string, signal: AbortSignal, urgent = false,
  ): Promise<Outcome> {
    const { continuations = [], failed = [] } = this.shown ?? {}
    const isResumed = continuations.some(({ follows }) => (follows?.jobs ?? 0) > 0)
    if (status === 'finished' && !(isResumed && failed.length > 0)) return { is: 'done' }
    const [failure] = status === 'finished' ? [] : failed
    const why = failure === undefined ? status : `${status}: ${failureText(failure)}`
    const request = report(key, status === 'finished' ? '' : why, status === 'failed')
    return (await this.last.take(`report ${why}`, () => this.send(request, 'report', signal, urgent))).outcome
  }

  /** How the run ended, which its picture says later. */
  over(status: string): void {
    this.ended = status
    if (this.picture !== null) this.status(this.picture)
  }

  get factsSent(): number {
    return this.sentCount
  }

  /** Of files, so far. */
  get sentBytes(): number {
    return this.options.http.sentBytes
  }

  get run(): string {
    return this.picture?.run ?? ''
  }

  /** ''. */
  get warning(): string {
    const last = this.earlier.at(-1)
    return last === undefined ? '' : `Comet experiment ${this.key} also contains the points of run ${last}, `
      + 'which had the same run key: use another --key to keep runs separate, or --resume RUN to continue a '
      + 'run'
  }

  /** '' unless curves end with abandoned steps. */
  get tailsWarning(): string {
    const tracker = { name: 'Comet', backend: 'comet', truths: `The others '${LAST_VALUE}*'` }
    const { picture } = this
    return picture?.status ? tailsText([...this.options.tails(picture).keys()], this.run, tracker) : ''
  }

  private get shown(): RunStatus | null {
    return this.picture && permittedStatus(this.picture, this.options.off())
  }

  /** The system metrics that Comet may get. */
  permitted(samples: readonly MetricValue[]): MetricValue[] {
    return permittedSamples(samples, this.options.off(), this.run)
  }

  facts(): Facts {
    const { shown: picture, options: { tags } } = this
    if (picture === null) return new Map()
    const { toldOthers } = this
    return new Map([
      ...factsOf(picture, tags, this.earlier, this.view(), toldOthers.has(MISSING_FILES)),
      ...picture.status === null ? [] : lastValuesOf(picture, this.options.tails(picture), toldOthers),
    ])
  }

  view(): RunExtras | null {
    return this.options.view()
  }

  /** experiment.json of an archive. */
  archiveHead(): string {
    const { shown: picture, options: { workspace, tags } } = this
    if (picture === null) throw new Error("the run's metadata is not available yet")
    const all = [...new Set([...tags, ...picture.tags ?? []])]
    return experimentJson(this.key, workspace(), projectOf(picture.project), all, picture)
  }

  /** The end comes with what is missing; until then it does not look as if it ran. */
  async leave(status: string): Promise<void> {
    const { handle } = this
    this.rest()
    if (handle === null) return
    this.over(status)
    const signal = AbortSignal.timeout(COMET_LEAVE_MS)
    await Promise.all([this.tell(signal), this.reportCrash(handle, status, signal, true), this.stopBeats()])
    await this.send(beat(handle, false, wallMs()), 'end', signal, true)
  }

  /** Silent from now on. */
  close(): void {
    this.rest()
    this.options.http.close()
  }

  async send(request: Request, what: string, signal: AbortSignal | null, urgent = false): Promise<Tried> {
    const got = await this.options.http.call(request, signal, urgent)
    if ('waitMs' in got) return { got, outcome: { is: 'wait', afterMs: got.waitMs } }
    this.isThrottled ||= isThrottled(got)
    return { got, outcome: outcomeOf(got, what, wallMs(), request.method === 'GET') }
  }

  private async shakeHands(): Promise<Outcome> {
    const { apiKey } = this.options
    const { picture } = this
    if ('why' in apiKey) return { is: 'later', message: `there is no API key: ${apiKey.why}` }
    if (picture === null) return { is: 'later', message: "the run's metadata is not available yet" }
    const met = await this.meeting.meet(picture, this.key)
    if ('is' in met) return met
    this.handle = met.handle
    this.workspace = met.workspace
    this.uploaded = met.uploaded
    this.earlier = met.earlier
    this.toldOthers = met.others ?? new Map()
    this.isThrottled ||= met.isThrottled
    this.known = keptOthers(this.facts(), this.toldOthers)
    this.isResting = false
    await this.beat()
    if (!this.isResting) this.timer = setInterval(() => void this.tick(), COMET_TICK_MS)
    return { is: 'done' }
  }

  private async tick(): Promise<void> {
    const now = monotonicMs()
    if (now - this.beatAt >= this.beatMs) await this.beat()
    if (now < this.tellAt || this.telling !== null) return
    const told = await this.tell(null)
    this.tellAt = monotonicMs() + Math.max(COMET_TELL_MS, 'afterMs' in told ? told.afterMs ?? 0 : 0)
  }

  private async beat(): Promise<void> {
    const { handle } = this
    if (handle === null || this.beating !== null) return
    this.beatAt = monotonicMs()
    this.beating = this.send(beat(handle, true, wallMs()), 'status-report', null, true)
    const { outcome, got } = await this.beating
    this.beating = null
    if (outcome.is !== 'done') {
      if ('message' in outcome) this.fault = outcome.message
      return
    }
    const said = 'status' in got ? got.body?.['is_alive_beat_duration_millis'] : null
    if (typeof said === 'number') this.beatMs = Math.min(COMET_BEAT_MS_MAX, Math.max(COMET_BEAT_MS_MIN, said))
    this.fault = ''
  }

  /** What is new since it was told last; one at a time. */
  private async tell(signal: AbortSignal | null): Promise<Outcome> {
    while (this.telling !== null) await this.telling
    this.telling = this.tellAll(signal).finally(() => {
      this.telling = null
    })
    return this.telling
  }

  private async tellAll(signal: AbortSignal | null): Promise<Outcome> {
    const { handle, picture } = this
    if (handle === null || picture === null) return { is: 'done' }
    const told = tellings(handle.key, this.facts(), this.known, wallMs(), this.singly)
    for (const { request, facts } of told) {
      const { outcome, got } = await this.send(request, request.path.slice(1), signal)
      if (request.path === PARAMETERS && 'status' in got && got.status === 404) {
        this.singly = true
        return this.tellAll(signal)
      }
      if ('message' in outcome) this.fault = outcome.message
      if (isOpen(outcome)) return outcome
      // Refused for good: it is not told again, and the fault says why.
      if ('message' in outcome) this.refusal = outcome.message
      for (const [fact, value] of facts) this.known.set(fact, value)
      this.sentCount += facts.length
    }
    for (const [path, source] of sourcesOf(this.view())) {
      if (this.known.get(`code ${path}`) === source) continue
      const outcome = await this.options.upload(codeAsset(path, source), signal, source)
      if ('message' in outcome) this.fault = outcome.message
      if (isOpen(outcome)) return outcome
      if ('message' in outcome) this.refusal = outcome.message
      this.known.set(`code ${path}`, source)
    }
    return { is: 'done' }
  }

  /** A heartbeat that arrived after the end would show the experiment as running again. */
  private async stopBeats(): Promise<void> {
    this.rest()
    await Promise.race([this.beating, sleep(COMET_LAST_BEAT_MS, true)])
  }

  private rest(): void {
    this.isResting = true
    if (this.timer !== null) clearInterval(this.timer)
    this.timer = null
  }
}
