/** Redacts a stream of console output on its way into a log file. All other bytes stay as they are. */
import { CONSOLE_PARTIAL_MS, CONSOLE_REDACTED_LINE_BYTES_MAX } from '../limits.ts'
import { withoutSecrets } from '../../record/secrets.ts'

/** A name and its value may arrive in separate reads, so an unfinished line waits a moment for its end. */
export class RedactedLog {
  readonly #write: (bytes: Buffer) => void
  readonly #secrets: readonly string[]
  /** One character per byte, whatever the encoding. */
  #unfinished = ''
  #timer: NodeJS.Timeout | null = null

  constructor(write: (bytes: Buffer) => void, secrets: readonly string[]) {
    this.#write = write
    this.#secrets = secrets
  }

  push(bytes: Buffer): void {
    const text = this.#unfinished + bytes.toString('latin1')
    const lineEnd = Math.max(text.lastIndexOf('\n'), text.lastIndexOf('\r')) + 1
    const end = text.length - lineEnd > CONSOLE_REDACTED_LINE_BYTES_MAX ? text.length : lineEnd
    if (end > 0) this.#emit(text.slice(0, end))
    this.#unfinished = text.slice(end)
    if (this.#unfinished !== '') this.#timer ??= setTimeout(() => this.flush(), CONSOLE_PARTIAL_MS).unref()
  }

  /** Writes the unfinished line. */
  flush(): void {
    if (this.#unfinished !== '') this.#emit(this.#unfinished)
    this.#unfinished = ''
  }

  #emit(text: string): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    this.#write(Buffer.from(withoutSecrets(text, this.#secrets), 'latin1'))
  }
}
