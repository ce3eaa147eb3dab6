/** The failures of one kind of request, and when it may be tried again. Times are monotonic, in ms. */
import { Retry } from '../../core-retry.ts'
import { WANDB_FAILURES_REPORTED } from '../limits.ts'
import type { CallError } from './server.ts'

export class Failures {
  /** Null after a success. */
  last: CallError | null = null
  readonly retry = new Retry(Math.random)
  #count = 0

  succeeded(now: number): void {
    this.last = null
    this.#count = 0
    this.retry.restart(now)
  }

  failed(error: CallError, now: number): void {
    this.last = error
    this.#count++
    const { outcome, message, isLasting } = error
    // For a rejected login, `afterMs` is our own guess and not the server's request.
    this.retry.failed(isLasting || outcome.is === 'refused' ? { is: 'later', message } : outcome, now)
  }

  /** The message, once it is clear that the failure will not pass by itself; else ''. */
  problem(hasWorked: boolean): string {
    const { last } = this
    if (last === null || this.#count < WANDB_FAILURES_REPORTED) return ''
    return last.isLasting || (!hasWorked && last.status !== 429) ? last.message : ''
  }
}
