/**
 * A fake of the part of W&B's server that a client writes to. README.md lists what it assumes.
 * It is JavaScript, so that bench/ can run it without a build.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { FakeArtifacts } from './artifact-server.js'

export const API_KEY = '0123456789'.repeat(4)
const LOGIN = `Basic ${Buffer.from(`api:${API_KEY}`).toString('base64')}`
const ENTITY = 'team'
const FILES = {
  history: 'wandb-history.jsonl',
  events: 'wandb-events.jsonl',
  console: 'output.log',
  summary: 'wandb-summary.json',
}

/**
 * @typedef {object} Request
 * @property {string} operation A GraphQL operation, `file_stream` or `upload`.
 * @property {string} path
 * @property {Record<string, any>} body Empty for an upload.
 * @property {number} bytes
 * @property {import('node:http').IncomingHttpHeaders} headers
 *
 * @typedef {object} Fault
 * @property {number} status 0 drops the connection.
 * @property {boolean} [isStored] The request takes effect first.
 * @property {number} [retryAfter] Seconds.
 * @property {object} [body]
 * @property {Record<string, string>} [headers]
 */

/**
 * W&B's JSON has NaN and Infinity. They become strings here.
 * @param {string} line
 * @returns {Record<string, any>}
 */
export const parseLine = (line) =>
  JSON.parse(line.replace(/"(?:[^"\\]|\\.)*"|(NaN|-?Infinity)/g, (all, odd) => (odd ? `"${odd}"` : all)))

export class FakeRun {
  /** @type {Record<string, any>} The last value of each variable of `UpsertBucket`. */
  facts = {}
  /** @type {Record<string, string[]>} */
  lines = Object.fromEntries(Object.values(FILES).map((name) => [name, []]))
  /** @type {number[]} When each history line first arrived, in ms since the epoch. */
  arrivals = []
  /** @type {Map<string, Buffer>} */
  files = new Map()
  /** @type {Set<string>} */
  announced = new Set()
  states = ['running']
  /** The flag of the Stop button. */
  stopped = false
  /** @type {Record<string, any>[]} */
  alerts = []
  /** @type {number | null} */
  exitcode = null
  /** @type {string[]} Requests that left a gap, or gave an offset another line. */
  violations = []

  /** @param {string} project @param {string} name */
  constructor(project, name) {
    this.project = project
    this.name = name
  }

  get history() {
    return this.lines[FILES.history].map(parseLine)
  }

  get events() {
    return this.lines[FILES.events].map(parseLine)
  }

  get console() {
    return this.lines[FILES.console] ?? []
  }

  get summary() {
    return parseLine(this.lines[FILES.summary][0] ?? '{}')
  }

  /** @returns {Record<string, any>} */
  get config() {
    const entries = Object.entries(parseLine(this.facts.config ?? '{}'))
    return Object.fromEntries(entries.map(([name, { value }]) => [name, value]))
  }

  /** @returns {Record<string, string>} The x axis of each metric that has one. */
  get axes() {
    const all = this.config['_wandb']?.m ?? []
    return Object.fromEntries(all.filter((one) => one[5]).map((one) => [one[1], all[one[5] - 1][1]]))
  }

  /** @param {Record<string, any>} body */
  stream({ files = {}, uploaded = [], preempting, complete, exitcode }) {
    for (const [name, { offset, content }] of Object.entries(files)) {
      const lines = this.lines[name]
      if (offset > lines.length) this.violations.push(`${name}: a gap before line ${offset}`)
      for (const [index, line] of content.entries()) {
        const at = offset + index
        const isReplaced = (lines[at] ?? line) !== line && name !== FILES.summary
        if (isReplaced) this.violations.push(`${name}: line ${at} was replaced`)
        lines[at] = line
        if (name === FILES.history) this.arrivals[at] ??= Date.now()
      }
    }
    for (const name of uploaded) this.announced.add(name)
    if (preempting) this.#enter('preempting')
    const isPreempting = this.states.at(-1) === 'preempting'
    if (!complete) return isPreempting ? undefined : this.#enter('running')
    this.exitcode = exitcode
    const stopped = isPreempting ? 'preempted' : exitcode === 255 ? 'killed' : 'failed'
    return this.#enter(exitcode === 0 ? 'finished' : stopped)
  }

  /** @param {number} step The last `_step` that stays. */
  rewind(step) {
    this.lines[FILES.history] = this.lines[FILES.history].filter((line) => parseLine(line)['_step'] <= step)
    return this.bucket
  }

  /** @param {string} state */
  #enter(state) {
    if (this.states.at(-1) !== state) this.states.push(state)
  }

  get bucket() {
    const tail = (name) => JSON.stringify(this.lines[name].slice(-1))
    return {
      id: `id-${this.name}`,
      name: this.name,
      displayName: this.facts.displayName ?? this.name,
      config: this.facts.config,
      tags: this.facts.tags ?? [],
      project: { id: 'project', name: this.project, entity: { id: 'entity', name: ENTITY } },
      historyLineCount: this.lines[FILES.history].length,
      eventsLineCount: this.lines[FILES.events].length,
      logLineCount: this.console.length,
      historyTail: tail(FILES.history),
      eventsTail: tail(FILES.events),
      summaryMetrics: this.lines[FILES.summary][0] ?? '{}',
      wandbConfig: JSON.stringify({ t: this.config['_wandb']?.t }),
      stopped: this.stopped,
    }
  }
}

export class FakeWandb {
  url = ''
  /** @type {FakeRun[]} */
  runs = []
  artifacts = new FakeArtifacts()
  /** @type {Request[]} */
  requests = []
  /** @type {(request: Request) => Fault | null | undefined} Asked for each request. */
  fault = () => null
  /** @type {(request: Request) => Promise<unknown> | undefined} Awaited before a request takes effect. */
  delay = () => undefined
  /** @type {Set<string>} IDs that cannot be used again. */
  #deleted = new Set()
  #http = createServer((request, response) => {
    // A killed client leaves half a request.
    this.#serve(request, response).catch(() => response.destroy())
  })

  /** On a free port of loopback. */
  static async start() {
    const server = new FakeWandb()
    await once(server.#http.listen(0, '127.0.0.1'), 'listening')
    server.url = `http://127.0.0.1:${server.#http.address().port}`
    return server
  }

  /** What makes a client use this server. */
  get env() {
    return {
      WANDB_BASE_URL: this.url,
      WANDB_API_KEY: API_KEY,
      WANDB_MODE: 'online',
      WANDB_ERROR_REPORTING: 'false',
    }
  }

  /** @returns {FakeRun} The only run. */
  get run() {
    if (this.runs.length !== 1) throw new Error(`the server has ${this.runs.length} runs`)
    return this.runs[0]
  }

  /** Deletes the only run, as its owner can in the web app. */
  deleteRun() {
    this.#deleted.add(this.run.name)
    this.runs = []
  }

  close() {
    this.#http.close()
    this.#http.closeAllConnections()
  }

  async #serve(incoming, response) {
    const raw = await buffer(incoming)
    const data = incoming.headers['content-encoding'] === 'gzip' ? gunzipSync(raw) : raw
    const isUpload = incoming.method === 'PUT'
    const body = isUpload ? {} : JSON.parse(data.toString() || '{}')
    const named = /(?:query|mutation)\s+(\w+)/.exec(body.query ?? '')?.[1]
    const operation = isUpload ? 'upload' : (named ?? incoming.url.split('/').at(-1))
    const request = { operation, path: incoming.url, body, bytes: data.length, headers: incoming.headers }
    this.requests.push(request)
    await this.delay(request)
    if (response.destroyed) return undefined
    const isDenied = !isUpload && incoming.headers.authorization !== LOGIN
    const fault = isDenied ? { status: 401 } : (this.fault(request) ?? this.#conflict(request))
    const answer = !fault || fault.isStored ? this.#carryOut(request, data) : null
    if (fault?.status === 0) return response.destroy()
    response.writeHead(fault?.status ?? (answer ? 200 : 404), {
      'content-type': 'application/json',
      ...(fault?.retryAfter !== undefined && { 'retry-after': fault.retryAfter }),
      ...fault?.headers,
    })
    const error = fault?.body ?? { errors: [{ message: fault ? 'an injected fault' : 'not found' }] }
    return response.end(JSON.stringify(fault || !answer ? error : answer))
  }

  #conflict({ operation, body }) {
    if (operation !== 'UpsertBucket' || !this.#deleted.has(body.variables.name)) return null
    const message = `run ${body.variables.name} was previously created and deleted; try a new run id`
    return { status: 409, body: { errors: [{ message }] } }
  }

  #find(project, name) {
    return this.runs.find((run) => run.project === project && run.name === name)
  }

  /** Null: not found. */
  #carryOut({ operation, path, body }, data) {
    if (path === '/graphql') {
      const result = this.#graphql(operation, body.variables ?? {})
      return result ? { data: result } : { errors: [{ message: `unknown operation ${operation}` }] }
    }
    if (path.startsWith('/artifact/')) {
      this.artifacts.store(...path.split('/').slice(2).map(decodeURIComponent), data)
      return {}
    }
    const [project, name, file] = path.split('/').slice(3).map(decodeURIComponent)
    const run = this.#find(project, name)
    if (run === undefined) return null
    if (operation === 'upload') run.files.set(file, data)
    else run.stream(body)
    return { exitcode: null, limits: {}, stopped: run.stopped }
  }

  #graphql(operation, variables) {
    const { project, name, run, files } = variables
    switch (operation) {
      case 'GetDefaultEntity':
      case 'Viewer':
        return {
          viewer: {
            id: 'user',
            entity: ENTITY,
            username: 'user',
            email: '',
            flags: '{}',
            teams: { edges: [] },
          },
        }
      case 'ServerFeaturesQuery':
        return { serverInfo: { features: [] } }
      case 'UpsertBucket':
        return this.#upsert(variables)
      case 'RunResumeStatus': {
        const bucket = this.#find(project, name)?.bucket ?? null
        return { model: { id: 'project', name: project, entity: { id: 'entity', name: ENTITY }, bucket } }
      }
      case 'RunStoppedStatus':
        return { project: { run: { stopped: false } } }
      case 'NotifyScriptableRunAlert':
        this.#find(variables.projectName, variables.runName).alerts.push(variables)
        return { notifyScriptableRunAlert: { success: true } }
      case 'RewindRun':
        return {
          rewindRun: { rewoundRun: this.#find(project, variables.runName).rewind(variables.metricValue) },
        }
      case 'CreateRunFiles': {
        const urlOf = (file) =>
          `${this.url}/upload/${[ENTITY, project, run, file].map(encodeURIComponent).join('/')}`
        const targets = files.map((file) => ({ name: file, uploadUrl: urlOf(file) }))
        return { createRunFiles: { runID: `id-${run}`, uploadHeaders: [], files: targets } }
      }
      default:
        return this.artifacts.graphql(operation, variables, this.url)
    }
  }

  #upsert(variables) {
    const found = this.#find(variables.project, variables.name)
    const run = found ?? new FakeRun(variables.project, variables.name)
    if (found === undefined) this.runs.push(run)
    Object.assign(
      run.facts,
      Object.fromEntries(Object.entries(variables).filter(([, value]) => value !== null)),
    )
    return { upsertBucket: { bucket: run.bucket, inserted: found === undefined } }
  }
}
