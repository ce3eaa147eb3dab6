import { contentOf, contentPath, type Content } from '../../artifact/index.ts'
import { SentBytes } from '../../http/sent-bytes.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { AssetSink } from '../asset-writer.ts'
import type { Outcome, StreamAsset } from '../port.ts'
import { distinctNameOf, pathOf } from './core-names.ts'
import { logFacts } from './core-requests.ts'
import type { MlflowRun } from './run.ts'
import type { ArtifactStores } from './stores/index.ts'
import type { Holder, Source } from './stores/port.ts'

/** Files of a run. One that is sent again overwrites itself; a reference is a tag. */
export class MlflowFiles implements AssetSink {
  private readonly sent = new SentBytes()
  private readonly run: MlflowRun
  /** Of the store: the directory above that of the run. */
  private readonly parent: string
  private readonly stores: ArtifactStores

  constructor(run: MlflowRun, parent: string, stores: ArtifactStores) {
    this.run = run
    this.parent = parent
    this.stores = stores
  }

  get sentBytes(): number {
    return this.sent.total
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
    return this.upload(pathOf(asset), content, signal)
  }

  async upload(path: string, content: Content, signal: AbortSignal, holder?: Holder): Promise<Outcome> {
    const attempt = this.sent.begin(content.sha256, content.size)
    const chunks = (): AsyncIterable<Uint8Array> => attempt.count(contentOf(this.parent, content))
    const source = { length: content.size, chunks, file: contentPath(this.parent, content) }
    let outcome: Outcome | undefined
    try {
      return outcome = await this.store(path, source, signal, holder)
    } finally {
      attempt.end(outcome?.is === 'done')
    }
  }

  /** `path`: below the artifact root of `holder`, which is this run by default. */
  store(path: string, source: Source, signal: AbortSignal | null, holder?: Holder): Promise<Outcome> {
    holder ??= { id: this.run.id ?? '', root: this.run.files }
    return this.stores.put({ holder, path, source, signal })
  }
}
