/**
 * Finds out why the agents that this process starts do not stay. Ported to _logger/agent_watch.py.
 *
 * Their stderr and exit statuses go to a file without a name. Unlike a pipe, it can be read in an exit hook,
 * and never blocks or breaks an agent that outlives this process. An agent that has reached its aggregator
 * leaves no status. No method throws.
 */
import { randomUUID } from 'node:crypto'
import { closeSync, fstatSync, openSync, readSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { hostName, SHARED_MEMORY } from '../base/platform.ts'
import { Evidence, evidenceFor, isSecretValue } from '../record/secret-names.ts'
import { withoutSecrets } from '../record/secrets.ts'
import {
  AGENT_ERROR_CHARS_MAX,
  AGENT_FAILURES_TOLD,
  AGENT_OUTPUT_BYTES_MAX,
  AGENT_WATCHES_MAX,
} from './limits.ts'
import { EXIT_LINE } from './spawn.ts'

type Env = Readonly<Record<string, string | undefined>>

let isTold = false
let toldRemedy: string | null = null

/** The user has been given this remedy, so an agent that fails with the same one is not reported again. */
export function noteRemedy(remedy: string): void {
  toldRemedy = remedy
}

export class AgentWatch {
  readonly #env: Env
  #fd: number | null = null
  #isClosed = false
  #offset = 0
  /** The heartbeat when an agent was last started. */
  #beat = 0
  /** Agents in a row that have failed. */
  #failures = 0
  #last: { error: string; at: number; isKilled: boolean } | null = null

  constructor(env: Env) {
    this.#env = env
  }

  /** Call for each start, with the last heartbeat. Returns `output` for `spawnDaemon`. */
  starting(beat: number): number | undefined {
    this.#poll()
    if (this.#hasWorked(beat)) this.#failures = 0
    this.#beat = beat
    if (!this.#isClosed) this.#fd ??= openUnnamed()
    return this.#fd ?? undefined
  }

  /** Whether an agent has failed, and none has written a heartbeat since. */
  hasFailed(beat: number): boolean {
    this.#poll()
    return this.#last !== null && this.#last.at >= beat
  }

  /**
   * The warning about failed agents, at most once per process.
   * @param isFinal No further start will be waited for, so a single failure is reported too.
   */
  takeWarning(beat: number, isFinal = false): string | null {
    if (isTold || !this.hasFailed(beat)) return null
    if (!isFinal && (this.#hasWorked(beat) || this.#failures < AGENT_FAILURES_TOLD)) return null
    if (toldRemedy !== null && this.#last?.error.includes(toldRemedy) === true) return null
    isTold = true
    return (
      `the agent on ${hostName()} failed, so this node's records are not delivered. ` +
      'Fix its error (rankzero doctor checks this node, and RANKZERO_CLI selects the command), ' +
      `then run rankzero sync --all here if the job has ended. ${this.#last?.error}`
    )
  }

  /** Frees the descriptor for good. What has been read is still reported. */
  close(): void {
    this.#poll()
    if (this.#fd !== null) closeSync(this.#fd)
    this.#fd = null
    this.#isClosed = true
  }

  /** An agent has run since the last start, and has not ended with an error of its own. */
  #hasWorked(beat: number): boolean {
    return beat !== this.#beat && (!this.hasFailed(beat) || this.#last?.isKilled === true)
  }

  #poll(): void {
    if (this.#fd === null) return
    try {
      const { size, mtimeMs } = fstatSync(this.#fd)
      const from = Math.max(this.#offset, size - AGENT_OUTPUT_BYTES_MAX)
      if (size <= from) return
      const buffer = Buffer.alloc(size - from)
      const bytes = buffer.subarray(0, readSync(this.#fd, buffer, 0, buffer.length, from))
      // Latin-1 keeps the offsets of the bytes.
      const text = bytes.toString('latin1')
      // A line that was cut could show the end of a secret without its name.
      let start = from > this.#offset ? Math.max(0, text.indexOf('\n')) : 0
      for (const { 0: line, 1: status, index } of text.matchAll(EXIT_LINE)) {
        const error = describe(Number(status), bytes.toString('utf8', start, index), this.#env)
        this.#failures = error === null ? 0 : this.#failures + 1
        this.#last = error === null ? null : { error, at: mtimeMs, isKilled: Number(status) > 128 }
        start = index + line.length
        this.#offset = from + start
      }
    } catch {
      // The wait at exit still reports what is not delivered.
    }
  }
}

/** Null for status 0: the agent had finished its work, or had lost the election to another one. */
function describe(status: number, output: string, env: Env): string | null {
  if (status === 0) return null
  const secrets = Object.entries(env)
    .filter(
      ([name, value = '']) => evidenceFor(name) <= Evidence.cryptic && isSecretValue(value, Evidence.long),
    )
    .flatMap(([, value]) => value ?? [])
    .sort((a, b) => b.length - a.length)
  const text = stripVTControlCharacters(withoutSecrets(output, secrets))
    .replace(/^ +at .*$|^rankzero: /gmu, '')
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(-AGENT_ERROR_CHARS_MAX)
  return `It exited with status ${status}${text === '' ? ' and no message.' : `: ${text}`}`
}

/** Not in the run directory or TMPDIR, which may be on a network disk that hangs. */
function openUnnamed(): number | null {
  for (const directory of [SHARED_MEMORY, '/tmp']) {
    const path = join(directory, `rankzero-${randomUUID()}`)
    let fd: number | null = null
    try {
      fd = openSync(path, 'ax+', 0o600)
      unlinkSync(path)
      return fd
    } catch {
      if (fd !== null) closeSync(fd)
    }
  }
  return null
}

const watches = new Map<string, AgentWatch>()

/** One agent serves all runs of a job, so they share a watch. */
export function agentWatchOf(job: string, env: Env): AgentWatch {
  const watch = watches.get(job) ?? new AgentWatch(env)
  watches.set(job, watch)
  for (const [name, old] of [...watches].slice(0, -AGENT_WATCHES_MAX)) {
    old.close()
    watches.delete(name)
  }
  return watch
}
