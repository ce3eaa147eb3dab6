/**
 * Starts the aggregators of a job's runs: a process for the first that is wanted, which serves the others as
 * well, as long as it lives. Short runs in a row cost no process each.
 */
import { monotonicMs } from '../../base/clock.ts'
import { HEADS_PATIENCE_MS } from '../limits.ts'
import { spawnDaemon, type Daemon } from '../../daemon/spawn.ts'

export class Heads {
  readonly #cli: readonly string[]
  readonly #env: NodeJS.ProcessEnv
  #process: Daemon | null = null
  /** When the process was asked for each run, ms. */
  readonly #asked = new Map<string, number>()

  constructor(cli: readonly string[], env: NodeJS.ProcessEnv) {
    this.#cli = cli
    this.#env = env
  }

  /** `args` of the command `aggregator`; an aggregator that is not needed leaves by itself. */
  start(meeting: string, args: readonly string[]): void {
    const now = monotonicMs()
    const asked = this.#asked.get(meeting)
    if (asked === undefined) this.#asked.set(meeting, now)
    if (this.#process !== null && asked === undefined && this.#process.tell({ serve: args })) return
    // It has many to begin with. Where it hangs, a process of its own is worth its price.
    if (this.#process !== null && asked !== undefined && now - asked < HEADS_PATIENCE_MS) return
    const more = ['aggregator', ...args, '--more']
    const started = spawnDaemon(this.#cli, more, { env: this.#env, ready: true })
    this.#process = started
    // The other runs that are overdue go to this process too, instead of getting one each.
    this.#asked.clear()
    this.#asked.set(meeting, now)
    void this.#listen(started)
  }

  /** To its end, so that its pipe is known to be closed. */
  async #listen(started: Daemon): Promise<void> {
    for await (const _ of started.lines) { /* How it went, the meeting file tells. */ }
    if (this.#process === started) this.#process = null
  }
}
