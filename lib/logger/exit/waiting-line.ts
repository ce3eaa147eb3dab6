/**
 * One line on a terminal that is rewritten while a process waits; nothing anywhere else. As lib/launch has
 * it, but written at once: no event loop runs in an exit hook.
 */
import { writeSync } from 'node:fs'
import { monotonicMs } from '../../base/clock.ts'
import { PROGRESS_AFTER_MS } from '../../base/limits.ts'

const REDRAW_MS = 100
const CLEAR = '\r\u001b[2K'

export class WaitingLine {
  #drawAt: number
  #isDrawn = false

  /** It appears when the wait has lasted PROGRESS_AFTER_MS. */
  constructor(mayShow: boolean) {
    this.#drawAt = mayShow && process.stderr.isTTY ? monotonicMs() + PROGRESS_AFTER_MS : Infinity
  }

  show(text: string): void {
    if (monotonicMs() < this.#drawAt) return
    this.#drawAt = monotonicMs() + REDRAW_MS
    this.#isDrawn = true
    const room = (process.stderr.columns || 80) - 1
    write(CLEAR + (text.length > room ? `${text.slice(0, room - 1)}…` : text))
  }

  clear(): void {
    if (this.#isDrawn) write(CLEAR)
    this.#isDrawn = false
  }
}

function write(text: string): void {
  try {
    writeSync(2, text)
  } catch {
    // The terminal has gone.
  }
}
