/**
 * Tells the exiting processes of a job that files are still being uploaded, so that their container stays up.
 * The agent and the aggregator each keep a file in shared memory. `_logger/uploads.py` reads them too.
 */
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { readOwn } from '../base/files.ts'
import { JSON_FILE_BYTES_MAX, UPLOAD_SHOWN_MS, UPLOAD_STALL_MS, VERSION_STALL_MS } from '../base/limits.ts'
import { replaceFile } from '../base/temporary.ts'

export interface Upload {
  /** What is left, in words. */
  line: string
  /** Since when it counts as stalled (see `stalledMs`), in ms since the epoch. */
  at: number
  /** An exit waits until then, even beyond the default exit timeout. 0 if the user has set a timeout. */
  until: number
}

/** For the last commit after a stall (ms). */
const SPARE_MS = 4000
const WRITE_MS = 500
const INTERRUPTED = '.interrupted'

/** A rank that has failed must not delay its restart. One that SIGTERM has ended may have just saved. */
export const waitsForUploads = (exit: number | null | undefined): boolean => exit === 0 || exit === 128 + 15

/**
 * How much of UPLOAD_STALL_MS is used up after `idleMs` without progress. A version's longer limit delays the
 * start of that period, so the report of a killed process still expires quickly.
 */
export const stalledMs = (idleMs: number, retriesVersion: boolean): number =>
  retriesVersion ? Math.max(0, idleMs - (VERSION_STALL_MS - UPLOAD_STALL_MS)) : idleMs

/** The end of a progress line, which explains why the exit takes long. */
export const retryNote = (idleMs: number, retriesVersion: boolean): string =>
  retriesVersion && idleMs >= UPLOAD_SHOWN_MS
    ? `; no progress for ${Math.floor(idleMs / 1000)} s, retrying until ${VERSION_STALL_MS / 1000} s`
    : ''

export const uploadsPath = (shm: string, job: string): string => join(shm, `${job}.uploads`)

/** Where an agent posts notices about files that stay on its node. */
export const fileNoticesPath = (shm: string, job: string): string => join(shm, `${job}.files`)

/** No method throws. */
export class UploadReport {
  readonly #folder: string
  readonly #path: string
  readonly #mayExtend: boolean
  #writtenAt = 0

  constructor(folder: string, name: string, mayExtend: boolean) {
    this.#folder = folder
    this.#path = join(folder, `${name}.json`)
    this.#mayExtend = mayExtend
  }

  /** @param idleMs See `stalledMs`. */
  show(line: () => string, idleMs: number): void {
    const now = wallMs()
    if (Math.abs(now - this.#writtenAt) < WRITE_MS) return
    this.#writtenAt = now
    const at = now - idleMs
    const upload: Upload = { line: line(), at, until: this.#mayExtend ? at + UPLOAD_STALL_MS + SPARE_MS : 0 }
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 })
      replaceFile(this.#path, JSON.stringify(upload), { mode: 0o600 })
    } catch {
      // The exit timeout applies.
    }
  }

  /** Whether an exiting process has got a signal since. */
  get isInterrupted(): boolean {
    return this.#writtenAt !== 0 && existsSync(this.#path + INTERRUPTED)
  }

  clear(): void {
    if (this.#writtenAt === 0) return
    this.#writtenAt = 0
    try {
      for (const path of [this.#path, this.#path + INTERRUPTED]) rmSync(path, { force: true })
      rmdirSync(this.#folder)
    } catch {
      // Another process is still uploading.
    }
  }
}

/** Tells the processes that report uploads that the job has got a signal. */
export function interruptUploads(folder: string): void {
  try {
    for (const name of reportsIn(folder)) writeFileSync(join(folder, name + INTERRUPTED), '')
  } catch {
    // One has just ended.
  }
}

const reportsIn = (folder: string): string[] =>
  existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith('.json')) : []

/** Without those of processes that were killed. */
export function readUploads(folder: string): Upload[] {
  try {
    const all = reportsIn(folder).map(
      (name) => JSON.parse(readOwn(join(folder, name), JSON_FILE_BYTES_MAX).toString()) as Upload,
    )
    return all.filter(({ at }) => wallMs() - at < UPLOAD_STALL_MS + SPARE_MS)
  } catch {
    return [] // One has just ended.
  }
}

/** The side of a process that waits at its exit. */
export class UploadWait {
  /** As of the last poll. */
  uploads: Upload[] = []
  readonly #say: (line: string) => void
  #until = 0
  #shownAt = wallMs()

  constructor(say: (line: string) => void) {
    this.#say = say
  }

  /** Prints the progress now and then. Returns how much longer the exit has to wait (ms). */
  poll(folders: readonly string[]): number {
    const now = wallMs()
    this.uploads = folders.flatMap((folder) => readUploads(folder))
    for (const { until } of this.uploads) this.#until = Math.max(this.#until, until)
    if (now - this.#shownAt >= UPLOAD_SHOWN_MS) {
      for (const { line } of this.uploads) if (line !== '') this.#say(`uploading ${line}`)
      this.#shownAt = now
    }
    return this.#until - now
  }
}
