import { contentOf, type Content } from '../../artifact/index.ts'
import type { HttpClient, HttpRequest } from '../../http/index.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { AssetSink } from '../asset-writer.ts'
import type { Outcome, StreamAsset } from '../port.ts'
import { nameOf, pathOf } from './core-names.ts'
import { logFacts, putFile, putPackage } from './core-requests.ts'
import type { MlflowRun } from './run.ts'

type Upload = NonNullable<HttpRequest['upload']>

/** Files of a run, through the server. One that is sent again overwrites itself; a reference is a tag. */
export class MlflowFiles implements AssetSink {
  sentBytes = 0
  private readonly run: MlflowRun
  /** Of the store: the directory above that of the run. */
  private readonly parent: string
  private readonly connectTo: (root: string) => HttpClient
  /** Where files have a place beside the API. */
  private beside: HttpClient | null = null

  constructor(run: MlflowRun, parent: string, connectTo: (root: string) => HttpClient) {
    this.run = run
    this.parent = parent
    this.connectTo = connectTo
  }

  open(): Promise<Outcome> {
    return this.run.open()
  }

  async send(asset: StreamAsset, signal: AbortSignal): Promise<Outcome> {
    const { id } = this.run
    if (id === null) return { is: 'later', message: 'the MLflow backend is not open' }
    const content = contentOfAsset(asset)
    if (content === null) {
      const tag = { key: nameOf(`asset ${asset.name}`), value: asset.uri ?? '' }
      return (await this.run.send(logFacts(id, [], [tag]), 'log-batch of tags', signal)).outcome
    }
    return this.store(pathOf(asset), this.uploadOf(content), signal)
  }

  uploadOf(content: Content): Upload {
    return { length: content.size, chunks: () => this.counted(contentOf(this.parent, content)) }
  }

  /** `path`: below `files`, the URI of the artifacts of a run. */
  async store(
    path: string, upload: Upload, signal: AbortSignal | null, files = this.run.files,
  ): Promise<Outcome> {
    const { dialect, server } = this.run
    const what = `upload of ${path}`
    const request = putFile(files, path)
    if (request !== null) return (await this.run.send({ ...request, upload }, what, signal)).outcome
    const aside = dialect.hasFolders ? null : putPackage(server, files, path.replaceAll('/', '-'))
    if (aside !== null) {
      this.beside ??= this.connectTo(new URL(server).origin)
      return (await this.run.send({ ...aside, upload }, what, signal, this.beside)).outcome
    }
    const remedy = dialect.isDatabricks ? 'the files remain in the run directory'
      : 'start the server with --artifacts-destination'
    const message = `MLflow stores artifacts in ${files}, which its server does not proxy: ${remedy}`
    return { is: 'refused', message }
  }

  close(): void {
    this.beside?.close()
  }

  private async* counted(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      yield part
      this.sentBytes += part.length
    }
  }
}
