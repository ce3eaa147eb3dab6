import { withBucketUrls } from './bucket-dir.ts'
import { monotonicMs } from './clock.ts'
import { PROGRESS_AFTER_MS } from './limits.ts'
import { printable } from './printable.ts'

/** One line that is redrawn in place on a terminal; nothing in a pipe. */
export interface Progress {
  show(text: string): void
  clear(): void
}

const REDRAW_MS = 100

/** The line appears only when the wait has lasted PROGRESS_AFTER_MS. */
export function progress(stream: NodeJS.WriteStream = process.stderr, afterMs = PROGRESS_AFTER_MS): Progress {
  if (!stream.isTTY) return { show: () => {}, clear: () => {} }
  const begun = monotonicMs()
  let drawnAt = 0
  return {
    show(text) {
      const now = monotonicMs()
      if (now - begun < afterMs || now - drawnAt < REDRAW_MS) return
      drawnAt = now
      const room = (stream.columns || 80) - 1
      const shown = printable(text)
      stream.write(`\r\u001b[2K${shown.length > room ? `${shown.slice(0, room - 1)}…` : shown}`)
    },
    clear() {
      if (drawnAt > 0) stream.write('\r\u001b[2K')
      drawnAt = 0
    },
  }
}

let clearLine = (): void => {}

/** Whoever keeps a line on the terminal clears it before we say something. */
export function beforeWeSay(clear: () => void): void {
  clearLine = clear
}

let wasUsed = false

/** Whether `say` was called. */
export const hasSaid = (): boolean => wasUsed

/** Our own voice: always stderr, always with our name. */
export function say(text: string): void {
  wasUsed = true
  clearLine()
  process.stderr.write(`rankzero: ${withBucketUrls(text).split('\n').map(printable).join('\n')}\n`)
}

export { count, plural } from './core-count.ts'

const HOUR_MS = 3_600_000

/** `412 ms`, `3.2 s`, `2 min 03 s`, `5 h 07 min`. */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`
  const two = (n: number): string => String(Math.floor(n)).padStart(2, '0')
  if (ms < HOUR_MS) return `${Math.floor(ms / 60_000)} min ${two(ms % 60_000 / 1000)} s`
  return `${Math.floor(ms / HOUR_MS)} h ${two(ms % HOUR_MS / 60_000)} min`
}

/** A metric's number for people: 6 significant digits; exact ones are in the JSON. */
export function brief(value: number | string | null): string {
  if (typeof value !== 'number') return value ?? '–'
  if (Number.isSafeInteger(value)) return String(value)
  const rounded = Number(value.toPrecision(6))
  // Zeros in place of the rounded digits would look exact.
  return Math.abs(rounded) >= 1e6 ? rounded.toExponential() : String(rounded)
}
