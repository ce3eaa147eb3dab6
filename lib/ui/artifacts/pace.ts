import { monotonicMs } from '../../base/clock.ts'
import { UI_SLICE_MS } from '../limits.ts'

/** Cuts long work into slices, so that the server answers other requests meanwhile, and can end. */
export class Pace {
  #begun = monotonicMs()
  #isStopped = false

  /** Lets others run if this slice is used up. @throws Error after `stop`. */
  async pause(): Promise<void> {
    if (monotonicMs() - this.#begun < UI_SLICE_MS) return
    await new Promise(setImmediate)
    if (this.#isStopped) throw new Error('the dashboard server has stopped')
    this.#begun = monotonicMs()
  }

  stop(): void {
    this.#isStopped = true
  }
}
