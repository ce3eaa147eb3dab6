/** Measures the progress of uploads, so that a slow one is not taken for a stalled one, nor the reverse. */
import { monotonicMs } from '../base/clock.ts'

type Parts = AsyncIterable<Uint8Array>

/** One attempt to upload a file. */
export interface Attempt {
  /** Wraps the file's content, from its start. */
  count: (parts: Parts) => Parts
  /** In place of `count`, if another process sends the file. */
  reach: (bytes: number) => void
  /** @param isStored If not, the next attempt makes progress only beyond this one. */
  end: (isStored: boolean) => void
}

/**
 * An attempt's position is its bytes, plus one for each second that it has awaited the response to all of
 * them. That wait is limited by the request's own timeout.
 */
export class SentBytes {
  #total = 0
  /** The furthest position of each file that has not been stored. */
  readonly #furthest = new Map<string, number>()
  readonly #open = new Set<() => void>()

  /** Without what was sent again. */
  get total(): number {
    for (const advance of this.#open) advance()
    return this.#total
  }

  /**
   * @param file The same for each attempt.
   * @param responseMs Limits the wait that counts, for a request without a timeout.
   */
  begin(file: string, size: number, responseMs = Infinity): Attempt {
    let bytes = 0
    let movedAt = monotonicMs()
    const advance = (): void => {
      const waitedMs = bytes < size ? 0 : Math.min(monotonicMs() - movedAt, responseMs)
      const position = bytes + Math.floor(waitedMs / 1000)
      const furthest = this.#furthest.get(file) ?? 0
      if (position <= furthest) return
      this.#total += position - furthest
      this.#furthest.set(file, position)
    }
    this.#open.add(advance)
    return {
      async *count(parts) {
        bytes = 0
        for await (const part of parts) {
          bytes += part.length
          movedAt = monotonicMs()
          yield part
        }
      },
      reach: (now) => {
        if (now !== bytes) movedAt = monotonicMs()
        bytes = now
      },
      end: (isStored) => {
        advance()
        this.#open.delete(advance)
        if (isStored) this.#furthest.delete(file)
      },
    }
  }
}
