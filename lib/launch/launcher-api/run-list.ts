/**
 * The directories of a session's runs, one per line, after a line that names the supervisor. The file has no
 * name once the launcher has opened it, so it lasts as long as a follower may need it, and no longer.
 */
import { fstatSync, openSync, readSync, writeSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { messageOf } from '../../base/errors.ts'
import { isRunning, procStart } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { RUN_NAME_POLL_MS } from '../limits.ts'

export class RunList {
  /** Undefined if the file could not be created. */
  readonly path: string | undefined
  readonly #fd: number | undefined

  constructor(path: string) {
    try {
      this.#fd = openSync(path, 'wx', 0o600)
      this.path = path
    } catch (error) {
      say(`cannot list the session's runs, so following all of them will fail: ${messageOf(error)}`)
    }
    this.#append([process.pid, procStart(process.pid)])
  }

  add(dir: string): void {
    this.#append(dir)
  }

  #append(value: unknown): void {
    try {
      if (this.#fd !== undefined) writeSync(this.#fd, `${JSON.stringify(value)}\n`)
    } catch (error) {
      say(`cannot list a run of the session, so its followers miss it: ${messageOf(error)}`)
    }
  }
}

/** Yields each run directory once, until the supervisor has exited. */
export async function* runDirsIn(fd: number, signal: AbortSignal): AsyncGenerator<string, void> {
  const seen = new Set<string>()
  for (let [isOver, size] = [false, 0], supervisor: [number, number] | undefined; !isOver;) {
    // Before the read, which then has the last line.
    isOver = supervisor !== undefined && !isRunning(...supervisor)
    const bytes = Buffer.alloc(fstatSync(fd).size - size)
    const whole = bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, size)).lastIndexOf('\n') + 1
    size += whole
    for (const line of bytes.toString('utf8', 0, whole).split('\n').slice(0, -1)) {
      const value = JSON.parse(line) as string | [number, number]
      if (typeof value !== 'string') supervisor = value
      else if (!seen.has(value)) yield value
      if (typeof value === 'string') seen.add(value)
    }
    if (!isOver) await setTimeout(RUN_NAME_POLL_MS, undefined, { signal })
  }
}
