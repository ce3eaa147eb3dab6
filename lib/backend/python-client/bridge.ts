/** A tracker's own client in a subprocess. It starts on first use, and again after it died or was idle. */
import { setTimeout as sleep } from 'node:timers/promises'
import { monotonicMs } from '../../base/clock.ts'
import type { Failure } from '../../http/core-answer.ts'
import type { Json } from '../core-json.ts'
import type { Job } from './job.ts'
import {
  CLIENT_IDLE_MS,
  CLIENT_JOB_POLL_MS,
  CLIENT_JOB_WAIT_MS,
  CLIENT_MESSAGE_CHARS_MAX,
  CLIENT_RESTART_MS,
  CLIENT_START_MS,
} from './limits.ts'
import { BridgeProcess, type BridgeError, type Reply } from './process.ts'
import { isJobKnown, pythonsOf } from './pythons.ts'

export interface ClientKind {
  /** As messages name it. */
  tracker: string
  /** In lib/python/bridges. */
  script: string
  /** What pip installs. */
  package: string
  /** The variable that chooses the interpreter, if there is one. */
  pythonVariable?: string
}

export interface BridgeOptions {
  kind: ClientKind
  /** What needs the client, for messages. */
  subject: string
  /** The arguments of the script's `load`. */
  load?: Json
  /** The configured interpreter. Null: look for one. */
  python: string | null
  /** Is read for each start, and after a refused login. */
  env: () => Promise<NodeJS.ProcessEnv>
  job: Job
}

export class Bridge {
  /** The URL that the client resolved the tracking URI to. */
  host = ''
  private readonly options: BridgeOptions
  private firstStartAt = 0
  private process: BridgeProcess | null = null
  private env = ''
  private starting: Promise<Failure | null> | null = null
  private failed: { pythons: string; at: number; failure: Failure } | null = null
  private idle: NodeJS.Timeout | undefined
  private isClosed = false

  constructor(options: BridgeOptions) {
    this.options = options
  }

  /** Starts the client if necessary. Resolves to the reason why it cannot be used, or to null. */
  ready(): Promise<Failure | null> {
    if (this.starting === null && this.process?.isAlive === true) return Promise.resolve(null)
    this.starting ??= this.start().finally(() => {
      this.starting = null
      this.stopWhenIdle()
    })
    return this.starting
  }

  /** To be called after `ready`. An abort kills the process, since Python cannot cancel a request. */
  async ask(method: string, args: Json, signal: AbortSignal): Promise<Reply> {
    const running = this.process
    if (running === null || signal.aborted) return { error: { kind: 'unsent', message: 'was stopped' } }
    const stop = (): void => running.stop()
    signal.addEventListener('abort', stop)
    try {
      return await running.ask(method, args)
    } finally {
      signal.removeEventListener('abort', stop)
      this.stopWhenIdle()
    }
  }

  /** Stops the process if a key has changed since its start, and says whether it did. */
  async dropStaleKeys(): Promise<boolean> {
    if (JSON.stringify(await this.options.env()) === this.env) return false
    this.process?.stop()
    return true
  }

  /** The error of a request, in the terms of the HTTP client. */
  failureOf({ kind, message }: BridgeError): Failure {
    const text = oneLine(message)
    const client = `${this.options.kind.tracker}'s client`
    if (kind === 'unsent') return { code: 'ECONNREFUSED', message: `${client}: ${text}` }
    if (kind === 'unsure') return { code: '', message: `${client}: ${text}` }
    if (kind === 'exited') return { code: '', message: `${client} ${text}` }
    return {
      code: '',
      stuck: 'again',
      message: `${client} failed: ${text.replace(/\.$/, '')}; check its credentials and configuration`,
    }
  }

  close(): void {
    this.isClosed = true
    clearTimeout(this.idle)
    this.process?.stop()
  }

  private stopWhenIdle(): void {
    clearTimeout(this.idle)
    this.idle = setTimeout(() => {
      if (this.process?.isBusy === false) this.process.stop()
    }, CLIENT_IDLE_MS).unref()
  }

  private async start(): Promise<Failure | null> {
    this.firstStartAt ||= monotonicMs()
    const failure = await this.tryPythons()
    if (failure?.stuck !== true) return failure
    // The job's Python is known only when a rank has reported, which may have happened meanwhile.
    while (this.mayLearnOfJob()) await sleep(CLIENT_JOB_POLL_MS)
    return this.tryPythons()
  }

  private mayLearnOfJob(): boolean {
    const { provenance, isRunning } = this.options.job
    if (this.isClosed || !isRunning || this.options.python !== null) return false
    return !isJobKnown(provenance) && monotonicMs() - this.firstStartAt < CLIENT_JOB_WAIT_MS
  }

  private async tryPythons(): Promise<Failure | null> {
    const { python, job, kind } = this.options
    const env = await this.options.env()
    const { provenance } = job
    const pythons = python === null ? pythonsOf(provenance, env) : [python]
    const { failed } = this
    if (failed?.pythons === pythons.join() && monotonicMs() - failed.at < CLIENT_RESTART_MS) {
      return failed.failure
    }
    this.env = JSON.stringify(env)
    let failure: Failure | null = null
    for (const candidate of pythons) {
      let error = await this.load(candidate, env, provenance.directory)
      // Being killed once, as when memory runs out, says nothing about the installation.
      if (error?.message.endsWith('SIGKILL')) error = await this.load(candidate, env, provenance.directory)
      if (error === null) return null
      if (error.kind !== 'missing' && error.kind !== 'exited') {
        failure = this.failureOf(error)
        break
      }
      failure ??= unusable(this.options, candidate, error)
    }
    failure ??= unusable(this.options, 'python3', {
      kind: 'missing',
      message: 'is not on PATH',
      install: kind.package,
    })
    this.failed = { pythons: pythons.join(), at: monotonicMs(), failure }
    return failure
  }

  private async load(python: string, env: NodeJS.ProcessEnv, cwd?: string): Promise<BridgeError | null> {
    if (this.isClosed) return { kind: 'unsent', message: 'was stopped' }
    const { kind, load = {} } = this.options
    const started = new BridgeProcess(python, kind.script, env, cwd)
    this.process = started
    const late = setTimeout(() => {
      started.stop(`did not import ${kind.tracker} and log in within ${CLIENT_START_MS / 1000} s`)
    }, CLIENT_START_MS)
    this.options.job.startingClients++
    const reply = await started.ask('load', load)
    this.options.job.startingClients--
    clearTimeout(late)
    if ('error' in reply) {
      started.stop()
      return reply.error
    }
    this.host = typeof reply.result['host'] === 'string' ? reply.result['host'] : ''
    return null
  }
}

const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim().slice(0, CLIENT_MESSAGE_CHARS_MAX)

function unusable(
  { kind, subject }: BridgeOptions,
  python: string,
  { message, install }: BridgeError,
): Failure {
  const fix = install
    ? `run ${python} -m pip install ${install}`
    : 'install the client and its plug-ins there'
  return {
    code: '',
    stuck: true,
    message:
      `${subject} needs ${kind.tracker}'s Python client, but ${python} ${oneLine(message)}: ` +
      (kind.pythonVariable ? `${fix}, or set ${kind.pythonVariable} to a Python that has it` : fix),
  }
}
