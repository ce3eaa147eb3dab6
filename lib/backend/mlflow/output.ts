import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs } from '../../base/clock.ts'
import type { HttpRequest } from '../../http/index.ts'
import {
  MLFLOW_OUTPUT_AGE_MS, MLFLOW_OUTPUT_BATCH_BYTES, MLFLOW_OUTPUT_BATCH_LINES, MLFLOW_OUTPUT_GROWTH,
} from './limits.ts'
import { AppendFile } from '../append-file.ts'
import { ownedLine } from '../core-text.ts'
import type { Cursor, Outcome, StreamText, Writer } from '../port.ts'

const NAME = 'output.txt'

/** Stores bytes of a known length as a file of the run. */
export type Store = (
  name: string, upload: NonNullable<HttpRequest['upload']>, signal: AbortSignal | null,
) => Promise<Outcome>

/**
 * What ranks print, as one text file of the run: MLflow has no lines that grow. They are gathered in the run
 * directory, and the whole is stored again when it has grown by a part of itself, so that all that is sent
 * stays a few times its length.
 */
export class OutputWriter implements Writer<StreamText> {
  readonly can = {
    rowsMax: MLFLOW_OUTPUT_BATCH_LINES, bytesMax: MLFLOW_OUTPUT_BATCH_BYTES, ageMs: MLFLOW_OUTPUT_AGE_MS,
    amends: true,
  }

  private readonly path: string
  private readonly file: AppendFile
  private readonly store: Store
  private length = 0
  /** Of it, bytes that are stored. */
  private stored = 0
  private triedAt = -Infinity
  private sending: Promise<Outcome> | null = null

  constructor(dir: string, store: Store) {
    this.path = join(dir, `mlflow-${NAME}`)
    this.file = new AppendFile(this.path)
    this.store = store
  }

  encode = (text: StreamText): { data: Uint8Array; values: number } =>
    ({ data: Buffer.from(`${new Date(text.time).toISOString()} ${ownedLine(text)}`), values: 1 })

  pack = (parts: readonly Uint8Array[]): Uint8Array => Buffer.concat(parts)

  open(cursor: Cursor): Promise<Outcome> {
    this.length = Number(cursor?.['length'] ?? 0)
    return this.file.open(cursor)
  }

  /** It is kept here by then: a server that does not take it now gets it later, or at the end. */
  async write(bytes: Uint8Array): Promise<Outcome> {
    const outcome = await this.file.write(bytes)
    if (outcome.is !== 'done') return outcome
    this.length += bytes.length
    const isDue = monotonicMs() - this.triedAt >= MLFLOW_OUTPUT_AGE_MS
    if (isDue && this.length >= this.stored * MLFLOW_OUTPUT_GROWTH) void this.send(null)
    return outcome
  }

  async end(_: string, signal: AbortSignal): Promise<Outcome> {
    // What is being sent is from before.
    await this.sending
    const sent = await this.send(signal)
    return sent.is === 'done' ? this.file.close() : sent
  }

  private send(signal: AbortSignal | null): Promise<Outcome> {
    const { length } = this
    if (length === this.stored) return Promise.resolve({ is: 'done' })
    if (this.sending !== null) return this.sending
    this.triedAt = monotonicMs()
    const chunks = (): AsyncIterable<Uint8Array> => firstOf(this.path, length)
    this.sending = this.store(NAME, { length, chunks }, signal).then((outcome) => {
      if (outcome.is === 'done') this.stored = length
      return outcome
    }).finally(() => {
      this.sending = null
    })
    return this.sending
  }
}

/** So many bytes of a file, which may grow meanwhile. */
async function* firstOf(path: string, length: number): AsyncGenerator<Uint8Array> {
  const file = await open(path, 'r')
  try {
    for (let at = 0; at < length;) {
      const buffer = Buffer.allocUnsafe(Math.min(length - at, MLFLOW_OUTPUT_BATCH_BYTES))
      const { bytesRead } = await file.read(buffer, 0, buffer.length, at)
      if (bytesRead === 0) throw new Error(`${path} was truncated`)
      yield buffer.subarray(0, bytesRead)
      at += bytesRead
    }
  } finally {
    await file.close()
  }
}
