/**
 * Lets synchronous readers download from a bucket. A thread does the work (lib/bucket/downloads.ts) and puts
 * the result into the run directory, so a process that reads no bucket loads none of that code.
 *
 * Readers wait for the thread. An aggregator must not, so it gets `NotFetched` and starts its reading over.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { MessageChannel, receiveMessageOnPort, Worker, type MessagePort } from 'node:worker_threads'
import { isBucketDir } from '../base/bucket-dir.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { RankzeroError, type ErrorCode } from '../base/errors.ts'
import { ownFile } from '../base/package.ts'
import { say } from '../base/terminal.ts'
import { isBucketView } from './bucket-head.ts'
import { FETCH_RETRY_MS, FETCHER_IDLE_MS, FETCHER_START_MS, REFRESH_MS, REFRESH_SHARE } from './limits.ts'

/**
 * `dir` is a run directory, and `parent` the directory of the runs. The result is null, except: for `heads`,
 * the ID of the latest run; for `chunks`, the last position of a gap; for `blocks` and `media`, 'missing';
 * for `version`, its reference in the local store.
 */
export type Download =
  | { is: 'heads'; parent: string; run: string | null }
  | { is: 'chunks'; dir: string; pos: number; count: number }
  | { is: 'index'; dir: string }
  | { is: 'attachments'; dir: string }
  | { is: 'blocks'; dir: string; key: string; size: number; blocks: number[] }
  | { is: 'media'; parent: string; digests: string[] }
  | { is: 'version'; parent: string; reference: string; project?: string | undefined }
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

export class NotFetched extends Error {
  /** Rejects with UNAVAILABLE. */
  readonly fetched: Promise<unknown>

  constructor(fetched: Promise<unknown>) {
    super('earlier data of the run is being downloaded from its bucket')
    this.fetched = fetched
  }
}

const isUnavailable = (error: unknown): boolean =>
  error instanceof RankzeroError && error.code === 'UNAVAILABLE'

/** For code that takes any other failure of a read for a missing or damaged file. */
export function rethrowFromBucket(error: unknown): void {
  if (error instanceof NotFetched || isUnavailable(error)) throw error
}

let mayWait = true
let thread: { worker: Worker; timer: NodeJS.Timeout } | null = null
let gathered: Download[] | null = null
const running = new Map<string, Promise<unknown>>()
/** What the bucket lacks, which a reading that starts over must not ask for again. */
const lacking = new Map<string, unknown>()

/** From now on, a reading on this thread that needs a download throws `NotFetched`. */
export function neverWaitForBucket(): void {
  mayWait = false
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

/** @throws NotFetched; RankzeroError UNAVAILABLE. */
export function download(wanted: Download): unknown {
  const key = JSON.stringify(wanted)
  if (lacking.has(key)) return lacking.get(key)
  if (gathered !== null) {
    gathered.push(wanted)
    throw new NotFetched(Promise.resolve())
  }
  if (mayWait) return waitFor(wanted)
  const fetched = running.get(key) ?? ask(wanted).finally(() => running.delete(key))
  running.set(key, fetched)
  fetched.then(
    (value) => value === null || lacking.set(key, value),
    () => {},
  )
  throw new NotFetched(fetched)
}

/** Downloads in parallel what these readings need, by trying them. They must have no other effect. */
export function* downloadFor(readings: readonly (() => unknown)[]): Generator<void> {
  for (let left = readings; left.length > 0;) {
    const [downloads, again]: [Download[], (() => unknown)[]] = [[], []]
    for (const reading of left) {
      gathered = downloads
      try {
        reading()
      } catch (error) {
        if (!(error instanceof NotFetched)) throw error
        again.push(reading)
      } finally {
        gathered = null
      }
      yield
    }
    // If an object is missing, the readings find that out one by one.
    if (downloads.length > 0 && download({ is: 'all', downloads }) !== null) return
    left = again
  }
}

/** When each directory of runs, or single run, may be refreshed again. */
const freshUntil = new Map<string, number>()

/**
 * Updates the local view of a bucket's runs, unless that was just done. Does nothing for other directories.
 *
 * @param run A run ID or `latest`; null for all.
 */
export function refreshRuns(parent: string, run: string | null = null): void {
  if (!mayWait || !isBucketDir(parent)) return
  // A process that lists all runs would otherwise ask for each of them as it reads them.
  const wanted = freshUntil.has(parent) ? null : run
  const [key, begun] = [wanted === null ? parent : `${parent}/${wanted}`, monotonicMs()]
  const isFresh = (one: string): boolean => begun < (freshUntil.get(one) ?? 0)
  if (isFresh(key) || isFresh(`${parent}/${run}`)) return
  const found = download({ is: 'heads', parent, run: wanted })
  const until = monotonicMs() + Math.max(REFRESH_MS, (monotonicMs() - begun) / REFRESH_SHARE)
  freshUntil.set(key, until)
  if (typeof found === 'string') freshUntil.set(`${parent}/${found}`, until)
}

/** This process has updated the view of the run by itself, and goes on with that state. */
export function trustRun(dir: string): void {
  freshUntil.set(dir, Infinity)
}

/** Updates the view of a run before it is read. One that this machine writes is read without the bucket. */
export function refreshRun(dir: string): void {
  if (isBucketView(dir)) refreshRuns(dirname(dir), dir.slice(dirname(dir).length + 1))
}

/** Downloads the contents of a run's assets that this machine lacks. Does nothing outside a bucket. */
export function fetchMediaOf(dir: string, assets: readonly { sha256: string | null }[]): void {
  const parent = dirname(dir)
  const digests = isBucketDir(parent) ? assets.flatMap(({ sha256 }) => sha256 ?? []) : []
  const lacked = digests.filter((digest) => !existsSync(join(parent, '.assets', digest)))
  if (lacked.length > 0) download({ is: 'media', parent, digests: lacked })
}

function order(wanted: Download): Omit<Order, 'download'> {
  const { port1, port2 } = new MessageChannel()
  const flags = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT))
  if (thread === null) {
    // The loaders and debugger flags of a script are not meant for this thread.
    const worker = new Worker(ownFile(WORKER_FILE), {
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: '' },
    })
    worker.on('error', () => {}).unref()
    thread = { worker, timer: setTimeout(endIfIdle, FETCHER_IDLE_MS).unref() }
  }
  thread.timer.refresh()
  thread.worker.postMessage({ download: wanted, port: port2, flags } satisfies Order, [port2])
  return { port: port1, flags }
}

function endIfIdle(): void {
  if (running.size > 0) return void thread?.timer.refresh()
  void thread?.worker.terminate()
  thread = null
}

function waitFor(wanted: Download): unknown {
  const { port, flags } = order(wanted)
  if (Atomics.wait(flags, 0, 0, FETCHER_START_MS) !== 'timed-out') Atomics.wait(flags, 1, 0)
  const reply = receiveMessageOnPort(port)?.message as Reply | undefined
  port.close()
  return valueOf(reply)
}

function ask(wanted: Download): Promise<unknown> {
  const { port } = order(wanted)
  return new Promise<Reply | undefined>((resolve) => {
    port.once('message', resolve).once('close', () => resolve(undefined))
  }).then((reply) => {
    port.close()
    return valueOf(reply)
  })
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
