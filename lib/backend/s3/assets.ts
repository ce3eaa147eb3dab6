/** Brings assets to a bucket in batches, because each push rewrites the index of the bucket. */
import type { ArtifactFile } from '../../artifact/core-files.ts'
import { ASSET_SEND_MS } from '../../artifact/limits.ts'
import { S3_ASSETS_BYTES } from '../../s3/limits.ts'
import { S3_ASSETS_MAX, S3_ASSETS_WAIT_MS } from './limits.ts'
import { AssetWriter } from '../asset-writer.ts'
import type { Cursor, Encoded, Outcome, StreamAsset, Writer } from '../port.ts'
import type { BucketSink } from './sink.ts'

/** With number and step, a file name stays below the 255 bytes that file systems allow. */
const NAME_BYTES_MAX = 200

/** Assets may share name and step, so the path begins with their place in the run. */
function fileOf({ n, name, step, size, sha256, uri, rank }: StreamAsset): ArtifactFile {
  const flat = Buffer.from(name.replace(/[/\\\p{Cc}]/gu, '_')).subarray(-NAME_BYTES_MAX).toString()
  const path = `${String(n).padStart(6, '0')}-${step === null ? '' : `step${step}-`}${flat}`
  return { path, size, sha256, rank, uri }
}

export class AssetBatchWriter implements Writer<StreamAsset> {
  readonly can = {
    rowsMax: S3_ASSETS_MAX, bytesMax: S3_ASSETS_BYTES, ageMs: S3_ASSETS_WAIT_MS, amends: true,
    sendMs: ASSET_SEND_MS,
  }

  readonly #sink: BucketSink
  /** Puts aside the assets whose content is on another node, and adds the others to `#ready`. */
  readonly #sorter: AssetWriter
  readonly #ready: ArtifactFile[] = []
  #cursor: Cursor = null

  constructor(sink: BucketSink, parent: string) {
    this.#sink = sink
    const send = async (asset: StreamAsset): Promise<Outcome> => {
      this.#ready.push(fileOf(asset))
      return { is: 'done' }
    }
    this.#sorter = new AssetWriter({ sentBytes: 0, open: sink.open, send }, parent)
  }

  get warning(): string { return this.#sorter.warning }

  encode = (asset: StreamAsset): Encoded => ({ data: Buffer.from(`${JSON.stringify(asset)}\n`), values: 1 })

  pack = (parts: readonly Uint8Array[]): Uint8Array => Buffer.concat(parts)

  progress(): { bytes: number; aside: number } {
    return { ...this.#sorter.progress(), bytes: this.#sink.sentBytes }
  }

  open(cursor: Cursor): Promise<Outcome> {
    this.#cursor = cursor
    return this.#sorter.open(cursor)
  }

  async write(batch: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    let sorted = await this.#sorter.open(this.#cursor)
    for (const line of Buffer.from(batch).toString().trimEnd().split('\n')) {
      if (sorted.is === 'done') sorted = await this.#sorter.write(Buffer.from(line), signal)
    }
    return this.#push(sorted, signal)
  }

  async end(status: string, signal: AbortSignal): Promise<Outcome> {
    await this.#sorter.open(this.#cursor)
    return this.#push(await this.#sorter.end(status, signal), signal)
  }

  async #push(sorted: Outcome, signal: AbortSignal): Promise<Outcome> {
    const files = this.#ready.splice(0)
    const pushed = files.length === 0 ? null : await this.#sink.sendAssets(files, signal)
    if (pushed !== null && pushed.is !== 'done') {
      await this.#sorter.open(this.#cursor)
      return pushed
    }
    if (sorted.is === 'done') this.#cursor = sorted.cursor ?? null
    return sorted
  }
}
