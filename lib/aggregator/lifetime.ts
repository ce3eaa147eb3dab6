/** What every stage of an aggregator shares: its log, its events, its answer to the starter and its exit. */
import { EventEmitter } from 'node:events'
import { logPath } from '../ledger/run-paths.ts'
import { openDiary, type Diary } from '../daemon/log.ts'
import type { State } from '../state/index.ts'
import type { AggregatorOptions } from './options.ts'

/** They go from the ledger and the session, which exist first, to what is built on them. */
interface Events {
  /** The session needs a note in the ledger. */
  sessionNote: [body: unknown, done: () => void]
  /** Why another run may hold the key; null once the key is surely ours again. */
  keyInDoubt: [why: string | null]
  applied: Parameters<State['apply']>
  /** Why the ledger cannot be written; null once it can again. */
  fault: [why: string | null]
  /** A backend or the bucket has something new to report. */
  deliveryChanged: []
  /** A peer of another release was refused. */
  mixedReleases: [warning: string]
  /** The next tick should come within this time. */
  wake: [ms: number]
}

export class Lifetime extends EventEmitter<Events> {
  #resolve: (status: number) => void = () => {}
  /** The exit status of the process. */
  readonly exitStatus = new Promise<number>((resolve) => (this.#resolve = resolve))
  /** Another process holds the run, so nothing more may be written, not even the status. */
  isFenced = false
  isAnswered = false
  readonly #reply: AggregatorOptions['tell']
  #writeLog = openDiary('aggregator', null)

  constructor(reply: AggregatorOptions['tell']) {
    super()
    this.#reply = reply
  }

  readonly log: Diary = (line) => this.#writeLog(line)
  readonly #logDeath = (error: Error): void => this.log(`fatal error: ${error.stack ?? error.message}`)

  logInto(dir: string): void {
    this.#writeLog = openDiary('aggregator', logPath(dir, 'aggregator'))
    process.on('uncaughtExceptionMonitor', this.#logDeath)
  }

  /** Tells the starter how the start went. It listens only once. */
  answer(line: object): void {
    if (!this.isAnswered) this.#reply(line)
    this.isAnswered = true
  }

  stop(status: number): void {
    this.#resolve(status)
  }

  /** The run continues elsewhere, for example because this process was suspended until it lost its lock. */
  leave(why: string): void {
    if (this.isFenced) return
    this.isFenced = true
    this.log(`releasing the run: ${why}`)
    this.stop(1)
  }

  close(): void {
    process.off('uncaughtExceptionMonitor', this.#logDeath)
  }
}
