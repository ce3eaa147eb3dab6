/** Asks W&B to rewind a run. Not every server or plan has that feature, so a refusal is no fault. */
import { WANDB_REWIND_ATTEMPTS } from '../limits.ts'
import { CallError, type RunPath, type WandbServer } from './server.ts'

export class Rewinder {
  /** Why the server has not rewound the run; ''. */
  refusal = ''
  readonly #server: WandbServer
  #failures = 0
  #mayHaveRewound = false

  constructor(server: WandbServer) {
    this.#server = server
  }

  /**
   * Returns how many history lines are left, or null if the server keeps them all.
   * @param count How many it has now.
   * @throws CallError if the request is to be repeated.
   */
  async rewind(path: RunPath, step: number, count: number): Promise<number | null> {
    const left = await this.#server
      .rewind(path, step)
      .catch((error: unknown) => this.#afterFailure(CallError.from(error), path, count))
    this.#failures = 0
    this.#mayHaveRewound = false
    return left
  }

  async #afterFailure(failure: CallError, path: RunPath, count: number): Promise<number | null> {
    this.#mayHaveRewound ||= failure.outcome.is === 'unsure'
    if (failure.status !== 429) this.#failures++
    if (!failure.isLasting && this.#failures < WANDB_REWIND_ATTEMPTS) throw failure
    // This throws too during an outage or with a wrong login, neither of which is a refusal.
    const { history } = (await this.#server.storedLines(path)).counts
    if (this.#mayHaveRewound && history < count) return history
    this.refusal = failure.message
    return null
  }
}
