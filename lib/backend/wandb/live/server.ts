/** The calls to a W&B server. They use only operations and fields that the wandb package sends too. */
import { open } from 'node:fs/promises'
import { monotonicMs, wallMs } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { greatest } from '../../../base/extremes.ts'
import { isAnswer, quotaPauseOf, type Answer, type Failure } from '../../../http/core-answer.ts'
import type { HttpClient } from '../../../http/index.ts'
import { SentBytes, type Attempt } from '../../../http/sent-bytes.ts'
import type { CallsStatus } from '../../../record/run-status.ts'
import { listOf, objectOf, type Json } from '../../core-json.ts'
import { callText, outcomeOf, problemText, said } from '../../core-outcome.ts'
import { OUTBOX_RETRY_AFTER_MS_MAX } from '../../limits.ts'
import type { Outcome } from '../../port.ts'
import { WANDB_ANSWER_BYTES_MAX, WANDB_NOT_FOUND_MAX, WANDB_STREAM_PATIENCE_MS } from '../limits.ts'
import { clientOf, loginOf, rootOf, TOKEN_FILE, whyOffline, type WandbAccess } from '../login.ts'
import { noLines, type LineCounts } from './core-chunks.ts'
import type { Alert } from './core-run-info.ts'
import { lastStepOf, siteOf } from './core-service.ts'

export interface RunPath {
  entity: string
  project: string
  run: string
}

export interface StoredLines {
  counts: LineCounts
  /** The `_step` of the last history line; -1 without one. */
  lastStep: number
}

export interface UploadTarget {
  name: string
  url: string
  headers: Record<string, string>
}

type Failed = Extract<Outcome, { message: string }>

/** Statuses that reject the form of a request, whatever its login or size. */
const MALFORMED = [400, 405, 410, 415, 422]

export class CallError extends Error {
  readonly outcome: Failed
  /** Of HTTP; 0 without a response. */
  readonly status: number
  readonly isMalformed: boolean

  constructor(outcome: Failed, status = 0, isMalformed = false) {
    super(outcome.message)
    this.outcome = outcome
    this.status = status
    this.isMalformed = isMalformed
  }

  /** A local error, as of the disk, may pass too. */
  static from(error: unknown): CallError {
    return error instanceof CallError ? error : new CallError({ is: 'later', message: messageOf(error) })
  }

  /** The same request fails again until somebody changes something. */
  get isLasting(): boolean {
    return this.outcome.is === 'refused' || (this.outcome.is === 'later' && this.outcome.stuck !== undefined)
  }
}

export class DeletedError extends CallError {
  constructor({ project, run }: RunPath) {
    const message =
      `run ${project}/${run} was deleted in W&B, or this API key cannot see it; restore it there, ` +
      'or set RANKZERO_WANDB_RECREATE=1 for rankzero sync to send it under a new ID'
    super({ is: 'later', stuck: 'again', message }, 404)
  }
}

const stuck = (message: string): CallError => new CallError({ is: 'later', stuck: true, message })

const UPSERT = `mutation UpsertBucket ($name: String, $project: String, $entity: String, $groupName: String,
  $displayName: String, $notes: String, $commit: String, $config: JSONString, $host: String, $program: String,
  $repo: String, $jobType: String, $tags: [String!]) {
  upsertBucket(input: {name: $name, groupName: $groupName, modelName: $project, entityName: $entity,
    displayName: $displayName, notes: $notes, config: $config, commit: $commit, host: $host,
    jobProgram: $program, jobRepo: $repo, jobType: $jobType, tags: $tags}) {
    bucket { project { name entity { name } } } } }`

const RESUME_STATUS = `query RunResumeStatus ($project: String, $entity: String, $name: String!) {
  model(name: $project, entityName: $entity) {
    bucket(name: $name, missingOk: true) {
      logLineCount historyLineCount eventsLineCount historyTail summaryMetrics } } }`

const CREATE_FILES = `mutation CreateRunFiles ($entity: String!, $project: String!, $run: String!,
  $files: [String!]!) {
  createRunFiles(input: {entityName: $entity, projectName: $project, runName: $run, files: $files}) {
    uploadHeaders files { name uploadUrl } } }`

const REWIND = `mutation RewindRun ($runName: String!, $entity: String, $project: String,
  $metricName: String!, $metricValue: Float!) {
  rewindRun(input: {runName: $runName, entityName: $entity, projectName: $project, metricName: $metricName,
    metricValue: $metricValue}) { rewoundRun { historyLineCount } } }`

const ALERT = `mutation NotifyScriptableRunAlert ($entityName: String!, $projectName: String!,
  $runName: String!, $title: String!, $text: String!, $severity: AlertSeverity = INFO,
  $waitDuration: Duration) {
  notifyScriptableRunAlert(input: {entityName: $entityName, projectName: $projectName, runName: $runName,
    title: $title, text: $text, severity: $severity, waitDuration: $waitDuration}) { success } }`

/** Each method throws a CallError unless the server has confirmed the call. */
export class WandbServer {
  readonly #access: WandbAccess
  readonly #root: string
  /** The only client with the API key. */
  #api: HttpClient | null = null
  /** For uploads, by server. Their addresses are signed. */
  readonly #stores = new Map<string, HttpClient>()
  readonly #closed = new AbortController()
  readonly #sent = new SentBytes()
  /** Until when (monotonic ms) the quota of each path is used up. */
  readonly #exhaustedUntil = new Map<string, number>()
  /** The 404s of `file_stream` since its last success. */
  #notFound = 0
  /** How often `file_stream` has timed out, and how often in a row. */
  readonly #timeouts = { all: 0, inRow: 0 }

  constructor(access: WandbAccess) {
    this.#access = access
    this.#root = rootOf(access)
  }

  get sentBytes(): number {
    return this.#sent.total
  }

  get calls(): CallsStatus | null {
    return this.#api?.calls.view() ?? null
  }

  /** It has not responded within any of the timeouts, so the end of a run should not wait for it again. */
  get isSilent(): boolean {
    return this.#timeouts.inRow >= WANDB_STREAM_PATIENCE_MS.length
  }

  get recreates(): boolean {
    return this.#access.recreates === true
  }

  pageOf({ entity, project, run }: RunPath): string {
    return `${siteOf(this.#root)}/${[entity, project, 'runs', run].map(encodeURIComponent).join('/')}`
  }

  /** Creates or changes a run. The server fills in an empty entity. */
  async upsert(path: RunPath, variables: object): Promise<RunPath> {
    const all = { ...identityOf(path), ...variables }
    const data = await this.#graphql('UpsertBucket', UPSERT, all).catch((error: unknown) => {
      const { status, message } = CallError.from(error)
      throw [409, 410].includes(status) && message.includes('deleted') ? new DeletedError(path) : error
    })
    const project = objectOf(objectOf(objectOf(data['upsertBucket'])['bucket'])['project'])
    const [name, entity] = [project['name'], objectOf(project['entity'])['name']]
    if (typeof name !== 'string' || typeof entity !== 'string') throw unexpected('UpsertBucket')
    return { entity, project: name, run: path.run }
  }

  async storedLines(path: RunPath): Promise<StoredLines> {
    const run = await this.#find(path)
    if (run === null) return { counts: noLines(), lastStep: -1 }
    const { historyLineCount: history, eventsLineCount, logLineCount } = run
    if (typeof history !== 'number') throw unexpected('RunResumeStatus')
    const counts = { history, events: Number(eventsLineCount ?? 0), console: Number(logLineCount ?? 0) }
    return { counts, lastStep: lastStepOf(run, history) }
  }

  /** Deletes the history after this `_step`. Returns how many lines are left. */
  async rewind({ entity, project, run }: RunPath, step: number): Promise<number> {
    const variables = { runName: run, entity, project, metricName: '_step', metricValue: step }
    const data = await this.#graphql('RewindRun', REWIND, variables)
    const count = objectOf(objectOf(data['rewindRun'])['rewoundRun'])['historyLineCount']
    if (typeof count !== 'number') throw unexpected('RewindRun')
    return count
  }

  /** For a run that the server once had. */
  async mustExist(path: RunPath): Promise<void> {
    if ((await this.#find(path)) === null) throw new DeletedError(path)
  }

  /** Returns the body of the response. */
  async stream(path: RunPath, body: object): Promise<Json> {
    const { entity, project, run } = path
    const url = `/files/${[entity, project, run].map(encodeURIComponent).join('/')}/file_stream`
    const patienceMs = greatest(WANDB_STREAM_PATIENCE_MS.slice(0, this.#timeouts.all + 1))
    const begun = monotonicMs()
    try {
      const answer = await this.#post(url, 'file_stream', body, patienceMs)
      this.#notFound = 0
      this.#timeouts.inRow = 0
      return objectOf(answer.body)
    } catch (error) {
      const failure = CallError.from(error)
      if (failure.status === 0 && monotonicMs() - begun >= patienceMs) {
        this.#timeouts.all++
        this.#timeouts.inRow++
      }
      throw [404, 410].includes(failure.status) ? await this.#explain(failure, path) : failure
    }
  }

  /** Returns whether the server has accepted it. rankzero has applied the script's wait already. */
  async alert({ entity, project, run }: RunPath, { variables }: Alert): Promise<boolean> {
    const all = { entityName: entity, projectName: project, runName: run, ...variables, waitDuration: 0 }
    const data = await this.#graphql('NotifyScriptableRunAlert', ALERT, all)
    return objectOf(data['notifyScriptableRunAlert'])['success'] === true
  }

  async uploadTargets(path: RunPath, names: readonly string[]): Promise<UploadTarget[]> {
    const data = await this.#graphql('CreateRunFiles', CREATE_FILES, { ...path, files: names })
    const { uploadHeaders, files } = objectOf(data['createRunFiles'])
    const lines = Array.isArray(uploadHeaders) ? uploadHeaders.map(String) : []
    const headers = Object.fromEntries(lines.map((line) => line.split(/:(.*)/s, 2) as [string, string]))
    const urls = new Map(listOf(files).map(({ name, uploadUrl }) => [name, uploadUrl]))
    return names.map((name) => {
      const url = urls.get(name)
      if (typeof url !== 'string') throw unexpected('CreateRunFiles')
      return { name, url: new URL(url, this.#root).href, headers }
    })
  }

  async upload({ name, url, headers }: UploadTarget, source: string): Promise<void> {
    const server = url.startsWith(`${this.#root}/`) ? this.#root : new URL(url).origin
    // By descriptor, because a newer file may take the name meanwhile.
    const file = await open(source)
    let attempt: Attempt | undefined
    let isStored = false
    try {
      const { size: length } = await file.stat()
      const { count } = (attempt = this.#sent.begin(name, length))
      const upload = { length, chunks: () => count(file.createReadStream({ start: 0, autoClose: false })) }
      const request = {
        method: 'PUT',
        path: url.slice(server.length),
        name: 'file',
        headers,
        upload,
      } as const
      confirmed(await this.#storeOf(server).call(request, this.#closed.signal), `upload of ${name}`, null)
      isStored = true
    } finally {
      attempt?.end(isStored)
      await file.close()
    }
  }

  close(): void {
    this.#closed.abort()
    for (const client of [this.#api, ...this.#stores.values()]) client?.close()
  }

  async #find(path: RunPath): Promise<Json | null> {
    const { model } = await this.#graphql('RunResumeStatus', RESUME_STATUS, identityOf(path))
    const { bucket } = objectOf(model)
    return model === null || bucket === null ? null : objectOf(bucket)
  }

  /** A 404 or 410 may mean a deleted run, a load balancer without a route, or a missing endpoint. */
  async #explain({ status, outcome, message }: CallError, path: RunPath): Promise<CallError> {
    const run = await this.#find(path).catch(() => undefined)
    if (run === null) return new DeletedError(path)
    const isRepeated = run !== undefined && ++this.#notFound >= WANDB_NOT_FOUND_MAX
    if (status === 410 || isRepeated) return new CallError(outcome, status, true)
    return new CallError({ is: 'later', message }, status)
  }

  async #graphql(operationName: string, query: string, variables: object): Promise<Json> {
    const request = { operationName, query, variables }
    const { body, text, status } = await this.#post('/graphql', operationName, request)
    const errors = listOf(body?.['errors'])
    if (errors.length === 0) return objectOf(body?.['data'])
    // An error of execution, such as a missing permission, has a path. One of validation has none.
    const isMalformed = errors.every(({ path }) => path === undefined) && !body?.['data']
    const message = `${operationName}${said(text)}`
    throw new CallError({ is: 'later', stuck: 'again', message }, status, isMalformed)
  }

  async #post(path: string, what: string, value: object, patienceMs = 0): Promise<Answer> {
    const afterMs = Math.ceil((this.#exhaustedUntil.get(path) ?? 0) - monotonicMs())
    if (afterMs > 0) {
      throw new CallError({ is: 'later', afterMs, message: `${what}: W&B's rate limit is used up` }, 429)
    }
    const headers = { 'content-type': 'application/json' }
    const request = { path, headers, body: JSON.stringify(value), bytesMax: WANDB_ANSWER_BYTES_MAX }
    this.#api ??= clientOf(this.#access, this.#key())
    const got = await this.#api.call({ method: 'POST', ...request, patienceMs }, this.#closed.signal)
    const pauseMs = isAnswer(got) ? Math.min(quotaPauseOf(got), OUTBOX_RETRY_AFTER_MS_MAX) : 0
    this.#exhaustedUntil.set(path, monotonicMs() + pauseMs)
    return confirmed(got, what, MALFORMED)
  }

  /** A gateway before W&B's own server needs the extra headers for uploads too. */
  #storeOf(server: string): HttpClient {
    const client =
      this.#stores.get(server) ??
      (server === this.#root
        ? clientOf(this.#access, '')
        : this.#access.connect({ server, headers: {}, secrets: [] }))
    this.#stores.set(server, client)
    return client
  }

  #key(): string {
    const offline = whyOffline(process.env)
    if (offline !== '') throw stuck(`nothing is sent, because ${offline}; run rankzero sync without it`)
    const login = loginOf(this.#access, process.env)
    if (!('key' in login)) throw stuck(problemText(login))
    if (login.key === '')
      throw stuck(`this run needs an API key: set WANDB_API_KEY in place of ${TOKEN_FILE}`)
    return login.key
  }
}

const identityOf = ({ entity, project, run }: RunPath): object => ({
  name: run,
  project,
  entity: entity || null,
})

const unexpected = (operation: string): CallError =>
  new CallError({
    is: 'later',
    stuck: 'again',
    message: `${operation}: the response lacks an expected field`,
  })

/** @param malformed Null for an upload, whose response is not JSON. */
function confirmed(got: Answer | Failure, what: string, malformed: readonly number[] | null): Answer {
  const message = callText(got, what, 'WANDB_BASE_URL')
  const outcome = outcomeOf(got, message, wallMs(), { isJson: malformed !== null })
  if (outcome.is === 'done' && isAnswer(got)) return got
  const status = isAnswer(got) ? got.status : 0
  const isMalformed = outcome.is === 'refused' && malformed?.includes(status) === true
  throw new CallError('message' in outcome ? outcome : { is: 'unsure', message }, status, isMalformed)
}
