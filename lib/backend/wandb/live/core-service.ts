/** What the addresses and responses of a W&B server mean. Pure. */
import type { Json } from '../../core-json.ts'

const FORGE = 'https://forge.coreweave.com'

/** Where the pages are of the server whose API is at `root`. */
export function siteOf(root: string): string {
  const { hostname } = new URL(root)
  if (`https://${hostname.replace(/^api\./, '')}` === FORGE) return `${FORGE}/wandb`
  return root.replace('://api.', hostname.startsWith('api.wandb.') ? '://' : '://app.')
}

/** The `_step` of a run's last history line, or -1. Each source may be missing, or behind the others. */
export function lastStepOf({ historyTail, summaryMetrics }: Json, lineCount: number): number {
  if (lineCount === 0) return -1
  // The tail is a JSON list of lines. They and the summary may contain NaN, and so are not JSON themselves.
  const ofTail = [...String(historyTail).matchAll(/[{,]\s*\\"_step\\":\s*(\d+)/g)].at(-1)?.[1]
  const ofSummary = /[{,]\s*"_step":\s*(\d+)/.exec(String(summaryMetrics))?.[1]
  return Math.max(lineCount - 1, Number(ofTail ?? -1), Number(ofSummary ?? -1))
}

/** W&B's Stop button sets a flag, which may outlast the job it was meant for. So only a change counts. */
export class StopButton {
  /** The flag was set before this process saw it clear. */
  isStale = false
  /** Null: not seen yet. */
  #isSet: boolean | null
  #isPressed = false

  /** @param isNewRun This process creates the run, so the flag starts clear. */
  constructor(isNewRun: boolean) {
    this.#isSet = isNewRun ? false : null
  }

  /** @param stopped The field of a `file_stream` response. */
  see(stopped: unknown): void {
    // A response without the field must not make a flag look new that is known to be set.
    if (typeof stopped !== 'boolean' && this.#isSet === true) return
    const isSet = stopped === true
    this.isStale = isSet && (this.isStale || this.#isSet === null)
    this.#isPressed ||= isSet && this.#isSet === false
    this.#isSet = isSet
  }

  /** True once for each press. */
  take(): boolean {
    const isPressed = this.#isPressed
    this.#isPressed = false
    return isPressed
  }
}
