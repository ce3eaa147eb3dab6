import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { contentOf, contentPath, type Content } from '../../artifact/index.ts'
import { monotonicMs } from '../../base/clock.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { AssetSink } from '../asset-writer.ts'
import type { Outcome, StreamAsset } from '../port.ts'
import { distinctNameOf, pathOf } from './core-names.ts'
import { logFacts } from './core-requests.ts'
import type { MlflowRun } from './run.ts'
import { patienceFor } from './stores/core-roots.ts'
import type { ArtifactStores } from './stores/index.ts'
import { STORE_ESTIMATE_MS } from './stores/limits.ts'
import type { Holder, Source } from './stores/port.ts'

/** Files of a run. One that is sent again overwrites itself; a reference is a tag. */
export class MlflowFiles implements AssetSink {
  private counted = 0
  /** An upload is within its time although no bytes are counted: since when, and for how long (ms). */
  private waiting: { since: number; ms: number } | null = null
  private readonly run: MlflowRun
  /** Of the store: the directory above that of the run. */
  private readonly parent: string
  private readonly stores: ArtifactStores

  constructor(run: MlflowRun, parent: string, stores: ArtifactStores) {
    this.run = run
    this.parent = parent
    this.stores = stores
  }

  /** Also grows by one per second of waiting: the end of a run gives up a delivery that stands still. */
  get sentBytes(): number {
    const { since, ms } = this.waiting ?? { since: 0, ms: 0 }
    return this.counted + Math.floor(Math.min(monotonicMs() - since, ms) / 1000)
  }

  open(): Promise<Outcome> {
    return this.run.open()
  }

  async send(asset: StreamAsset, signal: AbortSignal): Promise<Outcome> {
    const { id } = this.run
    if (id === null) return { is: 'later', message: 'the MLflow backend is not open' }
    const content = contentOfAsset(asset)
    if (content === null) {
      const tag = { key: distinctNameOf(`asset ${asset.name}`), value: asset.uri ?? '' }
      return (await this.run.send(logFacts(id, [], [tag]), 'log-batch of tags', signal)).outcome
    }
    return this.store(pathOf(asset), this.uploadOf(content), signal)
  }

  uploadOf(content: Content): Source {
    const read = (): AsyncIterable<Uint8Array> => contentOf(this.parent, content)
    return {
      length: content.size,
      chunks: () => this.counting(read(), content.size),
      file: {
        path: contentPath(this.parent, content),
        verify: () => finished(Readable.from(read()).resume()),
        count: (bytes) => {
          this.counted += bytes
          this.waiting = { since: monotonicMs(), ms: STORE_ESTIMATE_MS }
        },
      },
    }
  }

  /** `path`: below the artifact root of `holder`, which is this run by default. */
  async store(path: string, source: Source, signal: AbortSignal | null, holder?: Holder): Promise<Outcome> {
    holder ??= { id: this.run.id ?? '', root: this.run.files }
    try {
      return await this.stores.put({ holder, path, source, signal })
    } finally {
      if (source.file !== undefined) this.waiting = null
    }
  }

  private async* counting(parts: AsyncIterable<Uint8Array>, size: number): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      yield part
      this.counted += part.length
    }
    // The bytes leave the socket's buffers, and then the server stores them.
    this.waiting = { since: monotonicMs(), ms: 2 * patienceFor(size) }
  }
}
