/** When a backend may be called again, after calls that failed or that it put off. Pure; times are ms. */
import { backoffMs } from '../base/backoff.ts'
import type { Outcome } from './port.ts'
import {
  OUTBOX_AGAIN_MS, OUTBOX_RETRY_AFTER_MS_MAX, OUTBOX_RETRY_MS_MAX, OUTBOX_RETRY_MS_MIN,
} from './limits.ts'

export class Retry {
  private readonly random: () => number
  private failures = 0
  /** … in a row that only a person can set right. */
  private refusals = 0
  private retryAt = -Infinity
  /** … as the server asked for. */
  private askedUntil = -Infinity
  /** … as the budget wanted, when it was last asked. */
  private budgetUntil = -Infinity

  /** `random`, in [0, 1), spreads retries. */
  constructor(random: () => number) {
    this.random = random
  }

  mayCall(now: number): boolean {
    return now >= this.retryAt
  }

  pauseMs(now: number): number {
    return Math.max(0, this.retryAt - now)
  }

  /** What is left of the pause that the server has asked for. */
  askedMs(now: number): number {
    return Math.max(0, this.askedUntil - now)
  }

  /** Whether server or budget want it to wait. */
  isAsked(now: number): boolean {
    return now < Math.max(this.askedUntil, this.budgetUntil)
  }

  /** What becomes of every call is told here first. A key that is refused once may be good the next time. */
  isStuck(outcome: Outcome): boolean {
    if (outcome.is === 'wait') return false
    const stuck = outcome.is === 'later' ? outcome.stuck : undefined
    this.refusals = stuck === 'again' ? this.refusals + 1 : 0
    return stuck === true || this.refusals > 1
  }

  budget(afterMs: number, now: number): void {
    this.retryAt = this.budgetUntil = now + afterMs
  }

  /** A server that says how long to wait is well: what is refused so is no failure, and nothing builds up. */
  failed(outcome: Extract<Outcome, { is: 'later' | 'unsure' }>, now: number): void {
    const { is } = outcome
    const afterMs = is === 'later' && this.refusals === 1 ? OUTBOX_AGAIN_MS : outcome.afterMs
    const isFailure = afterMs === undefined || is === 'unsure'
    const steps = backoffMs(isFailure ? this.failures++ : 0, OUTBOX_RETRY_MS_MIN, OUTBOX_RETRY_MS_MAX)
    const pause = Math.max(OUTBOX_RETRY_MS_MIN, steps * (0.5 + this.random() / 2))
    this.askedUntil = now + Math.min(afterMs ?? 0, OUTBOX_RETRY_AFTER_MS_MAX)
    this.retryAt = Math.max(now + pause, this.askedUntil)
  }

  went(): void {
    this.failures = 0
  }

  /** The end of a run has a bound, so our own pauses begin anew; what the server asked for holds. */
  restart(now: number): void {
    this.failures = 0
    this.budgetUntil = -Infinity
    this.retryAt = Math.min(this.retryAt, Math.max(now, this.askedUntil))
  }
}
