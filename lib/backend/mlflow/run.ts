import { dirname } from 'node:path'
import { monotonicMs, wallMs } from '../../base/clock.ts'
import { isAnswer, type Answer, type Failure } from '../../http/core-answer.ts'
import type { HttpRequest } from '../../http/index.ts'
import {
  MLFLOW_BATCH_FACTS, MLFLOW_DELETED_MS, MLFLOW_LEAVE_MS, MLFLOW_NAME_CHARS_MAX, MLFLOW_OLD_PARAM_CHARS_MAX,
  MLFLOW_TELL_MS,
} from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { bodyOf, listOf, objectOf, type Json } from '../core-json.ts'
import { callText, outcomeOf } from '../core-outcome.ts'
import { isOpen, Steps } from '../core-steps.ts'
import type { Outcome } from '../port.ts'
import { findVersion } from '../version-writer.ts'
import { isAboutNames, withoutColons } from './core-colons.ts'
import { lookUp, overriddenText } from './core-experiment.ts'
import { newsOf, statusOf, summaryMetricsOf, type Facts } from './core-facts.ts'
import { dialectOf, isOurs, type Dialect } from './core-dialect.ts'
import { textOf } from './core-names.ts'
import {
  createExperiment, createRun, findRun, isRestCall, logFacts, logMetrics, OWNER, updateRun, type Fact,
} from './core-requests.ts'
import { staleMetricsOf, staleText } from './core-stale-metrics.ts'
import { datasetNameOf, datasetOf, logInputs } from './core-versions.ts'
import type { Destination, Place } from './destination.ts'
import { LOGIN_REMEDY } from './login.ts'
import type { Transport } from './transport.ts'

export const SERVER_VARIABLE = 'RANKZERO_MLFLOW_URL'

type Tried = { got: Answer | Failure; outcome: Outcome }

interface Located { experiment: string; run: Json }

/** The ID of `Default`. */
const DEFAULT_EXPERIMENT = '0'

export interface RunOptions {
  /** Tags that the settings say. */
  labels: readonly string[]
  destination: Destination
  /** False for a run of an earlier release, whose names have no colons. */
  colons: boolean
}

/** How MLflow's SQL and file stores refuse a write to a deleted run. */
const DELETED = /must be in (the )?'active' (state|lifecycle_stage)/

const deletedText = (run: string | null): string =>
  `${run === null ? 'the run' : `run ${run}`} was deleted in MLflow: restore it`

/**
 * The run at the server: found by its tag or made, told of facts, ended. Metrics are sent by others, into it.
 *
 * Invariants: it is looked for before it is made, so that a restart or an ambiguous failure makes no second
 * one; one handshake and one telling at a time; facts that are told again change nothing.
 */
export class MlflowRun {
  /** What went wrong last beside metrics; ''. */
  fault = ''
  /** What the server has refused for good; ''. */
  warning = ''
  /** Says that the server shows abandoned values as the latest; ''. */
  staleText = ''
  /** Where people see it; null: not known yet. */
  page: string | null = null
  /** Where it has its files, as the server names it. */
  files = ''
  readonly dialect: Dialect
  /** Whether names keep their colons. */
  readonly colons: boolean
  private onOpen: (id: string) => void = () => {}
  /** Its ID, once it has been opened. */
  readonly opened = new Promise<string>((resolve) => { this.onOpen = resolve })
  private readonly client: Transport
  private readonly labels: readonly string[]
  private readonly destination: Destination
  private refusesColons = false
  private picture: RunStatus | null = null
  private place: Place | null = null
  private opening: Promise<Outcome> | null = null
  private known: Facts = { params: new Map(), tags: new Map() }
  /** Names of the datasets that the server knows as inputs of the run. */
  private inputs = new Set<unknown>()
  /** The latest value of each metric, as far as it is known. */
  private metrics = new Map<string, string>()
  /** The highest step of each metric that the server has, or is about to get. */
  private readonly highest = new Map<string, number>()
  private name = ''
  /** Of the handshake. */
  private readonly steps = new Steps<Tried>()
  private telling: Promise<Outcome> | null = null
  private toldAt = -Infinity

  constructor(client: Transport, { labels, destination, colons }: RunOptions) {
    this.client = client
    this.dialect = client.dialect ?? dialectOf(client.server)
    this.labels = labels
    this.destination = destination
    this.colons = colons && this.dialect.takesColons
  }

  get server(): string {
    return this.client.server
  }

  /** Null: it is not open. */
  get id(): string | null {
    return this.place?.run ?? null
  }

  status(picture: RunStatus): void {
    this.picture = picture
    if (this.place === null || this.telling !== null) return
    if (monotonicMs() - this.toldAt >= MLFLOW_TELL_MS) void this.tell(null)
  }

  reach(key: string, step: number): void {
    this.highest.set(key, Math.max(step, this.highest.get(key) ?? step))
  }

  hasSeries(key: string): boolean {
    return this.highest.has(key)
  }

  async open(): Promise<Outcome> {
    if (this.place !== null) return { is: 'done' }
    this.opening ??= this.meet().finally(() => {
      this.opening = null
    })
    return this.opening
  }

  /** Says all that is left to say, then how it ended. Not open any more. */
  async end(status: string, signal: AbortSignal): Promise<Outcome> {
    // What is being told is from before, and a newer picture may arrive meanwhile, still without a status.
    while (this.telling !== null) await this.telling
    if (this.picture !== null) this.picture = { ...this.picture, status: this.picture.status ?? status }
    const told = await this.tell(signal)
    if (isOpen(told) || this.place === null) return told
    const end = { status: statusOf(status), end_time: this.picture?.endedAt ?? wallMs() }
    const { outcome } = await this.send(updateRun(this.place.run, end), 'runs/update', signal)
    if (outcome.is === 'done') this.place = null
    return outcome
  }

  /** The end comes with what is missing; until then it does not look as if it ran. */
  async leave(status: string): Promise<void> {
    if (this.place !== null) await this.end(status, AbortSignal.timeout(MLFLOW_LEAVE_MS))
  }

  /** `client`: of another root of the same server. */
  async send(
    request: HttpRequest, what: string, signal: AbortSignal | null,
    client: Pick<Transport, 'call'> = this.client,
  ): Promise<Tried> {
    const first = this.refusesColons ? withoutColons(request) : request
    let got = await client.call(first, signal)
    const second = isAboutNames(got) ? withoutColons(first) : first
    if (second !== first) {
      got = await client.call(second, signal)
      this.refusesColons ||= isAnswer(got) && got.status === 200
    }
    // A user without access to the default workspace may still name another one for `sync`.
    const isForbidden = isAnswer(got) && got.status === 403
    if (isForbidden && this.destination.choice.workspace === '') this.destination.settle('refused')
    return { got, outcome: this.outcomeOf(got, what, isRestCall(request)) }
  }

  private outcomeOf(got: Answer | Failure, what: string, isJson = true): Outcome {
    if (isAnswer(got) && got.status === 400 && DELETED.test(got.text)) {
      return { is: 'later', stuck: 'again', afterMs: MLFLOW_DELETED_MS, message: deletedText(this.id) }
    }
    const text = callText(got, `mlflow ${what}`, SERVER_VARIABLE)
    const message = isAnswer(got) && got.status === 401 ? `${text}; ${LOGIN_REMEDY}` : text
    // A run, or a path, that is not there can be brought back, and then the same call goes well.
    const mendable = ({ status }: Answer): boolean => [401, 402, 403, 404, 407].includes(status)
    return outcomeOf(got, message, wallMs(), { mendable, isJson, isTransient: this.dialect.isTransient })
  }

  private async meet(): Promise<Outcome> {
    const { picture } = this
    if (picture === null) return { is: 'later', message: "the run's metadata is not available yet" }
    if (this.client.server === '') {
      const message = `no MLflow server is configured: set ${SERVER_VARIABLE}, then run rankzero sync`
      return { is: 'later', stuck: true, message }
    }
    const located = await this.locate(picture)
    if ('is' in located) return located
    const { experiment, run } = located
    const info = objectOf(run['info'])
    this.destination.settle({ experiment, run: String(info['run_id']) })
    if (info['lifecycle_stage'] === 'deleted') {
      this.steps.forget()
      return { is: 'later', stuck: true, message: deletedText(String(info['run_id'])) }
    }
    const data = objectOf(run['data'])
    this.known = { params: mapOf(data['params']), tags: mapOf(data['tags']) }
    const inputs = listOf(objectOf(run['inputs'])['dataset_inputs'])
    this.inputs = new Set(inputs.map(({ dataset }) => objectOf(dataset)['name']))
    this.metrics = mapOf(data['metrics'])
    for (const { key, step } of listOf(data['metrics'])) this.reach(String(key), Number(step ?? 0))
    this.name = String(info['run_name'] ?? '')
    const id = String(info['run_id'])
    this.files = String(info['artifact_uri'] ?? '')
    if (info['status'] !== 'RUNNING') {
      const { outcome } = await this.step(updateRun(id, { status: 'RUNNING' }), 'runs/update')
      if (outcome.is !== 'done') return outcome
    }
    this.steps.forget()
    this.place = { experiment, run: id }
    this.onOpen(id)
    const { choice } = this.destination
    const page = this.dialect.pageOf(experiment, id)
    this.page = page && choice.workspace !== '' ? `${page}?workspace=${choice.workspace}` : page
    this.warning ||= overriddenText(choice, experiment, picture.project)
    return this.tell(null)
  }

  /** A run stays in the experiment that it began in, also if that or its project has got another name. */
  private async locate(picture: RunStatus): Promise<Located | Outcome> {
    const { place, isUnlocated } = this.destination
    const stored = place && await this.search(place.experiment, picture)
    if (stored) return stored
    const experiment = await this.experiment(picture.project)
    if (typeof experiment !== 'string') return experiment
    const found = await this.search(experiment, picture)
    if (found) return found
    // Release 0.1.0 could open a run before the script had named its project.
    const early = isUnlocated && picture.project !== 'default'
      && await this.search(DEFAULT_EXPERIMENT, picture)
    const isDenied = early && 'is' in early && (early.is === 'refused' || 'stuck' in early)
    if (early && !isDenied) return early
    const run = await this.make(experiment, picture)
    return 'is' in run ? run as Outcome : { experiment, run }
  }

  private async search(experiment: string, picture: RunStatus): Promise<Located | Outcome | undefined> {
    const call = (): Promise<Tried> => this.send(findRun(experiment, picture.run), 'runs/search', null)
    const { got, outcome } = await this.steps.take(`runs/search ${experiment}`, call)
    if (outcome.is !== 'done') return outcome
    const ours = listOf(bodyOf(got)['runs']).filter((one) => isOurs(one, picture))
    const run = ours.find(({ info }) => objectOf(info)['run_id'] === this.destination.place?.run) ?? ours[0]
    return run && { experiment, run }
  }

  private async experiment(project: string): Promise<string | Outcome> {
    const call = async (request: HttpRequest, what: string): Promise<Answer | Failure> =>
      (await this.step(request, what)).got
    const found = await lookUp(call, this.destination.choice, project, this.dialect)
    if (found.is === 'found' && !found.isDeleted) return found.id
    this.steps.forget()
    if (found.is === 'failed') {
      const outcome = this.outcomeOf(found.got, found.call)
      if (isOpen(outcome)) return outcome
      const text = callText(found.got, `mlflow ${found.call}`, SERVER_VARIABLE)
      return { is: 'later', stuck: true, message: `${text}; check ${SERVER_VARIABLE} and the project name` }
    }
    if (found.is === 'wrong') {
      this.destination.settle('refused')
      return { is: 'later', stuck: true, message: `${found.what}: ${found.remedy}, then run rankzero sync` }
    }
    const { name } = found
    if (found.is === 'found') {
      const message = `experiment ${name} was deleted in MLflow: restore it, or choose another project`
      return { is: 'later', stuck: true, message }
    }
    const made = await this.send(createExperiment(name), 'experiments/create', null)
    if (made.outcome.is === 'done') return String(bodyOf(made.got)['experiment_id'])
    // Another job was faster: it is there the next time.
    const isThere = bodyOf(made.got)['error_code'] === 'RESOURCE_ALREADY_EXISTS'
    return isThere ? { is: 'later', message: `experiment ${name} is being created`,
      afterMs: 0 } : made.outcome
  }

  private async make(experiment: string, { run, name, startedAt }: RunStatus): Promise<Json | Outcome> {
    const request = createRun(experiment, name, startedAt, [{ key: OWNER, value: run }])
    const { got, outcome } = await this.step(request, 'runs/create')
    if (outcome.is === 'done') return objectOf(bodyOf(got)['run'])
    // Perhaps it is there now.
    this.steps.forget(`runs/search ${experiment}`)
    return outcome
  }

  private step(request: HttpRequest, what: string): Promise<Tried> {
    return this.steps.take(what, () => this.send(request, what, null))
  }

  private tell(signal: AbortSignal | null): Promise<Outcome> {
    this.telling ??= this.tellAll(signal).then((outcome) => {
      this.fault = 'message' in outcome ? outcome.message : ''
      return outcome
    }).finally(() => {
      this.telling = null
      this.toldAt = monotonicMs()
    })
    return this.telling
  }

  private async tellAll(signal: AbortSignal | null): Promise<Outcome> {
    const { picture, place } = this
    if (picture === null || place === null) return { is: 'done' }
    if (picture.name !== this.name) {
      const renamed = updateRun(place.run, { run_name: picture.name })
      const { outcome } = await this.send(renamed, 'runs/update', signal)
      if (outcome.is !== 'done') return outcome
      this.name = picture.name
    }
    const { params, tags } = newsOf(picture, this.labels, this.known, this.colons)
    for (const some of partsOf(params)) {
      const outcome = await this.tellParams(place.run, some, signal)
      if (isOpen(outcome)) return outcome
      this.noteRefusal('parameters', some, outcome)
    }
    const stale = staleMetricsOf(picture, this.highest, this.known.tags, this.colons)
    this.staleText = staleText(stale.keys, picture.run)
    for (const some of partsOf([...tags, ...stale.tags])) {
      const { outcome } = await this.send(logFacts(place.run, [], some), 'log-batch of tags', signal)
      if (isOpen(outcome)) return outcome
      this.noteRefusal('tags', some, outcome)
      this.know('tags', some)
    }
    for (const some of partsOf(summaryMetricsOf(picture, this.metrics, this.colons))) {
      const request = logMetrics(place.run, JSON.stringify(some).slice(1, -1))
      const { outcome } = await this.send(request, 'log-batch of summaries', signal)
      if (isOpen(outcome)) return outcome
      this.noteRefusal('summaries', some, outcome)
      for (const { key, value } of some) this.metrics.set(key, String(value))
    }
    return this.dialect.hasInputs ? this.tellInputs(place.run, picture, signal) : { is: 'done' }
  }

  private async tellInputs(
    run: string, { dir, artifacts, status }: RunStatus, signal: AbortSignal | null,
  ): Promise<Outcome> {
    const listings = new Map(artifacts?.references?.map((one) => [one.uri, one]))
    // An input cannot be changed later, so a URI waits for its listing, or for the end of the run.
    const fresh = (artifacts?.used ?? []).filter((reference) => !this.inputs.has(datasetNameOf(reference))
      && (status !== null || !listings.has(reference) || listings.get(reference)!.list !== undefined))
    for (const some of partsOf(fresh)) {
      const datasets = await Promise.all(some.map(async (reference) => {
        const listing = listings.get(reference)
        if (listing !== undefined) return datasetOf(reference, listing.list?.sha256 ?? null)
        // A registry that cannot be read costs the digest, and must not hold up the metrics.
        const version = await findVersion(dirname(dir), reference).catch(() => null)
        return datasetOf(reference, version?.digest ?? null)
      }))
      const { got, outcome } = await this.send(logInputs(run, datasets), 'runs/log-inputs', signal)
      // Old servers do not have this call.
      if (isOpen(outcome) && !('status' in got && got.status === 404)) return outcome
      if ('message' in outcome) this.warning = `could not record the run's inputs: ${outcome.message}`
      for (const reference of some) this.inputs.add(datasetNameOf(reference))
    }
    return { is: 'done' }
  }

  private async tellParams(
    run: string, params: readonly Fact[], signal: AbortSignal | null,
  ): Promise<Outcome> {
    const { outcome } = await this.send(logFacts(run, params, []), 'log-batch of parameters', signal)
    if (isOpen(outcome)) return outcome
    this.know('params', params)
    if (outcome.is !== 'refused') return outcome
    const short = params.map(({ key, value }) => ({ key, value: textOf(value, MLFLOW_OLD_PARAM_CHARS_MAX) }))
    return (await this.send(logFacts(run, short, []), 'log-batch of parameters', signal)).outcome
  }

  private noteRefusal(what: string, facts: readonly Pick<Fact, 'key'>[], outcome: Outcome): void {
    if (outcome.is !== 'refused') return
    const names = textOf(facts.map(({ key }) => key).join(', '), MLFLOW_NAME_CHARS_MAX)
    this.warning = `the server rejected the ${what} ${names}: ${outcome.message}`
  }

  private know(what: keyof Facts, facts: readonly Fact[]): void {
    const more = facts.map(({ key, value }) => [key, value] as const)
    this.known = { ...this.known, [what]: new Map([...this.known[what], ...more]) }
  }
}

const mapOf = (pairs: unknown): Map<string, string> =>
  new Map(listOf(pairs).map(({ key, value }) => [String(key), String(value ?? '')]))

function* partsOf<Item>(facts: readonly Item[]): Iterable<Item[]> {
  for (let at = 0; at < facts.length; at += MLFLOW_BATCH_FACTS) yield facts.slice(at, at + MLFLOW_BATCH_FACTS)
}
