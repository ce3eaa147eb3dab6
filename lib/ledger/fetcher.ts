/**
 * Lets synchronous readers download from a bucket. A thread does the work (lib/bucket/downloads.ts) and puts
 * the result into the run directory, so a process that reads no bucket loads none of that code.
 */
import { MessageChannel, receiveMessageOnPort, Worker, type MessagePort } from 'node:worker_threads'
import { sleep } from '../base/clock.ts'
import { isUnavailable, RankzeroError, type ErrorCode } from '../base/errors.ts'
import { ownFile } from '../base/package.ts'
import { say } from '../base/terminal.ts'
import { FETCH_RETRY_MS, FETCHER_IDLE_MS, FETCHER_START_MS } from './limits.ts'

/**
 * `dir` is a run directory, and `parent` the directory of the runs. The result is null, except: for `heads`,
 * the ID of the latest run; for `chunks`, the last position of a gap; for `blocks` and `media`, 'missing';
 * for `version`, its digest reference, or '' if there is none. The process `holder` may read its files for as
 * long as it lives. With `use`, it retries, and asks the aggregator of the `journal` for the job's uploads.
 */
export type Download =
  | { is: 'heads'; parent: string; run: string | null }
  | { is: 'chunks'; dir: string; pos: number; count: number }
  | { is: 'index'; dir: string }
  | { is: 'attachments'; dir: string }
  | { is: 'blocks'; dir: string; key: string; size: number; blocks: number[] }
  | { is: 'media'; parent: string; digests: string[] }
  | {
      is: 'version'
      parent: string
      reference: string
      project?: string | undefined
      holder: number
      use?: { journal: string }
    }
  | { is: 'registry'; parent: string }
  | { is: 'numbers'; parent: string; references: string[] }
  | { is: 'label'; parent: string; digest: string; alias?: string; tags?: Record<string, string | null> }
  | { is: 'all'; downloads: Download[] }

export interface Reply {
  value?: unknown
  error?: { code: ErrorCode; message: string; remedy: string }
  notices: string[]
}

/** `flags`: whether the thread has started, and whether a reply is ready. */
export interface Order {
  download: Download
  port: MessagePort
  flags: Int32Array
}

/** Built from cli/processes/fetcher.ts. */
const WORKER_FILE = 'dist/cli/fetcher/index.js'

/** The reader cannot wait any longer. It starts its reading over when the download is there. */
export class NotFetched extends RankzeroError {
  /** Rejects with UNAVAILABLE. */
  readonly fetched: Promise<unknown>

  constructor(fetched: Promise<unknown>) {
    super('UNAVAILABLE', 'the data is still being downloaded from the bucket', 'try again')
    this.fetched = fetched
  }
}

/** Calls `work` again after each download that it needs. `isPatient`: whether to wait out an outage. */
export async function whenFetched<T>(work: () => T | Promise<T>, isPatient = () => false): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof NotFetched)) throw error
      await error.fetched.catch((failure: unknown) => {
        if (isUnavailable(failure) && isPatient()) return sleep(FETCH_RETRY_MS)
        throw failure
      })
    }
  }
}

export class Fetcher {
  #thread: { worker: Worker; timer: NodeJS.Timeout } | null = null
  readonly #running = new Map<string, Promise<unknown>>()
  #unanswered = 0
  /** What the bucket lacks, which a reading that starts over must not ask for again. */
  readonly #lacking = new Map<string, unknown>()

  isLacking(wanted: Download): boolean {
    return this.#lacking.has(JSON.stringify(wanted))
  }

  /** @throws NotFetched after `patienceMs`; RankzeroError UNAVAILABLE. */
  fetch(wanted: Download, patienceMs: number): unknown {
    const key = JSON.stringify(wanted)
    if (this.#lacking.has(key)) return this.#lacking.get(key)
    const known = this.#running.get(key)
    if (known !== undefined) throw new NotFetched(known)
    const { port, flags } = this.#order(wanted)
    // While one download is overdue, no other blocks the caller.
    const ms = this.#running.size > 0 ? 0 : patienceMs
    const isDead = ms === Infinity && Atomics.wait(flags, 0, 0, FETCHER_START_MS) === 'timed-out'
    if (isDead || Atomics.wait(flags, 1, 0, ms) !== 'timed-out') {
      const reply = receiveMessageOnPort(port)?.message as Reply | undefined
      port.close()
      return valueOf(reply)
    }
    const fetched = this.#answerOf(port, patienceMs === 0).finally(() => this.#running.delete(key))
    this.#running.set(key, fetched)
    const remember = (value: unknown): void => {
      if (value !== null) this.#lacking.set(key, value)
      // Another machine may still upload them.
      if ('parent' in wanted) setTimeout(() => this.#lacking.delete(key), FETCH_RETRY_MS).unref()
    }
    fetched.then(remember, () => {})
    throw new NotFetched(fetched)
  }

  /** In the background, without keeping the process alive. */
  ask(wanted: Download): Promise<unknown> {
    return this.#answerOf(this.#order(wanted).port, false)
  }

  #order(download: Download): Omit<Order, 'download'> {
    const { port1, port2 } = new MessageChannel()
    const flags = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT))
    if (this.#thread === null) {
      // The loaders and debugger flags of a script are not meant for this thread.
      const env = { ...process.env, NODE_OPTIONS: '' }
      const worker = new Worker(ownFile(WORKER_FILE), { execArgv: [], env })
      worker.on('error', () => {}).unref()
      this.#thread = { worker, timer: setTimeout(() => this.#endIfIdle(), FETCHER_IDLE_MS).unref() }
    }
    this.#thread.timer.refresh()
    this.#thread.worker.postMessage({ download, port: port2, flags } satisfies Order, [port2])
    return { port: port1, flags }
  }

  #endIfIdle(): void {
    if (this.#unanswered > 0) return void this.#thread?.timer.refresh()
    void this.#thread?.worker.terminate()
    this.#thread = null
  }

  async #answerOf(port: MessagePort, keepsAlive: boolean): Promise<unknown> {
    this.#unanswered++
    const reply = await new Promise<Reply | undefined>((resolve) => {
      port.once('message', resolve).once('close', () => resolve(undefined))
      if (!keepsAlive) port.unref()
    })
    this.#unanswered--
    port.close()
    return valueOf(reply)
  }
}

function valueOf(reply: Reply | undefined): unknown {
  if (reply === undefined) {
    throw new RankzeroError(
      'UNAVAILABLE',
      'the thread that reads buckets did not start',
      'run rankzero doctor',
    )
  }
  for (const notice of reply.notices) say(notice)
  if (reply.error === undefined) return reply.value
  throw new RankzeroError(reply.error.code, reply.error.message, reply.error.remedy)
}
