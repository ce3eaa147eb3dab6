/** Counts the bytes of uploads, so that a slow upload is not taken for a stalled one. */
import { monotonicMs } from '../base/clock.ts'
import { HTTP_RATE_MIN, HTTP_UNSENT_BYTES_MAX } from './limits.ts'

export class SentBytes {
  #written = 0
  #buffered = { bytes: 0, at: 0 }

  /** Assumes the slowest supported link, so it keeps rising while the kernel's buffers drain. */
  get total(): number {
    return Math.floor(this.#written - this.#bufferedNow())
  }

  async *count(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      yield part
      this.#written += part.length
      const bytes = Math.min(HTTP_UNSENT_BYTES_MAX, this.#bufferedNow() + part.length)
      this.#buffered = { bytes, at: monotonicMs() }
    }
  }

  /** The request is over, so nothing of it is buffered any more. */
  settle(): void {
    this.#buffered.bytes = 0
  }

  #bufferedNow(): number {
    const { bytes, at } = this.#buffered
    return Math.max(0, bytes - (monotonicMs() - at) * HTTP_RATE_MIN)
  }
}
