import { HTTP_RATE_MIN, HTTP_UNSENT_BYTES_MAX } from '../http/limits.ts'
import { S3_DRAIN_REPORT_MS } from './limits.ts'

/**
 * Sockets and proxies accept megabytes at once, and nothing shows how fast they pass them on. Like the HTTP
 * client's timeout, this assumes the slowest supported link, so that such a link is not taken for a stall.
 */
export class BufferedBytes {
  readonly #onDrain: () => void
  #bytes = 0
  #writes = 0
  #timer: NodeJS.Timeout | undefined

  /** @param onDrain Called regularly while bytes of an unanswered write may still be moving. */
  constructor(onDrain: () => void) {
    this.#onDrain = onDrain
  }

  add(bytes: number): void {
    this.#bytes = Math.min(this.#bytes + bytes, HTTP_UNSENT_BYTES_MAX)
  }

  /** Concurrent writes share the link, and so one estimate. */
  async during(write: Promise<unknown>): Promise<void> {
    if (this.#writes++ === 0) this.#timer = setInterval(() => this.#drain(), S3_DRAIN_REPORT_MS)
    try {
      await write
    } finally {
      if (--this.#writes === 0) {
        clearInterval(this.#timer)
        this.#bytes = 0
      }
    }
  }

  #drain(): void {
    this.#bytes = Math.max(0, this.#bytes - HTTP_RATE_MIN * S3_DRAIN_REPORT_MS)
    if (this.#bytes > 0) this.#onDrain()
  }
}
