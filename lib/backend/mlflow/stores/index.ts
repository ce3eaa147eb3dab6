/** Puts each file of a run where MLflow's own client would put it, which the run's artifact root decides. */
import type { Failure } from '../../../http/core-answer.ts'
import type { Finding, Outcome } from '../../port.ts'
import type { MlflowRun } from '../run.ts'
import type { ClientStore } from './client.ts'
import { httpRootOf, isLocalRoot } from './core-roots.ts'
import { HttpStore, type Connections } from './http.ts'
import { LocalStore } from './local.ts'
import type { Transfer } from './port.ts'

export interface StoresOptions extends Connections {
  /** Only MLflow's client can log in to the tracking server, and so to the files that it proxies. */
  needsClient: boolean
  clientFor: (root: string) => ClientStore
}

export class ArtifactStores {
  private readonly run: MlflowRun
  private readonly options: StoresOptions
  private readonly http: HttpStore
  private readonly local: LocalStore
  private client: ClientStore | null = null
  /** The last file needed a presigned URL, so the client would fail again, perhaps slowly. */
  private prefersPresigned = false

  constructor(run: MlflowRun, options: StoresOptions) {
    this.run = run
    this.options = options
    this.http = new HttpStore(run, options)
    this.local = new LocalStore(run)
  }

  get warning(): string {
    return this.local.warning
  }

  async put(transfer: Transfer): Promise<Outcome> {
    const { root } = transfer.holder
    const { dialect, server } = this.run
    if (root === '') return { is: 'refused', message: 'the MLflow server names no artifact root for the run' }
    if (transfer.path.split('/').includes('..')) {
      return { is: 'refused', message: `${transfer.path} is not a path below the artifact root` }
    }
    if (isLocalRoot(root)) return this.local.put(transfer)
    if (!this.isForClient(root)) {
      // GitLab's packages have no directories.
      const path = dialect.hasFolders ? transfer.path : transfer.path.replaceAll('/', '-')
      return this.http.put(httpRootOf(root, server)!, { ...transfer, path })
    }
    return this.putInBucket(transfer)
  }

  /** Why files cannot reach the run's root, as far as that shows without storing one. Waits for the run. */
  async preflight(): Promise<Finding[]> {
    const holder = { id: await this.run.opened, root: this.run.files }
    const { root } = holder
    if (root === '' || isLocalRoot(root) || !this.isForClient(root)) return []
    const failure = await this.clientOf(root).ready()
    if (failure?.stuck === undefined) return []
    const presigned = this.mayPresign(root) ? await this.http.presign(holder, 'output.txt', null) : null
    return presigned?.outcome.is === 'done' ? [] : [{ level: 'error', what: failure.message, remedy: '' }]
  }

  close(): void {
    this.http.close()
    this.client?.close()
  }

  private async putInBucket(transfer: Transfer): Promise<Outcome> {
    const { root } = transfer.holder
    const first = this.prefersPresigned ? await this.putPresigned(transfer) : null
    if (first !== null) return first
    const client = this.clientOf(root)
    const failure = await client.ready()
    const outcome = failure === null ? await client.put(transfer) : pending(failure)
    if (outcome.is !== 'later' || !this.mayPresign(root)) return outcome
    const presigned = await this.putPresigned(transfer)
    if (presigned === null || !('message' in presigned)) return presigned ?? outcome
    return { ...presigned, message: `${outcome.message}; with a presigned URL, ${presigned.message}` }
  }

  private async putPresigned(transfer: Transfer): Promise<Outcome | null> {
    const outcome = await this.http.putPresigned(transfer)
    this.prefersPresigned = outcome?.is === 'done'
    return outcome
  }

  private isForClient(root: string): boolean {
    return this.options.needsClient || httpRootOf(root, this.run.server) === null
  }

  /** The server signs URLs only for S3. They serve nodes that have no client, or no access to the bucket. */
  private mayPresign(root: string): boolean {
    return root.startsWith('s3:')
  }

  private clientOf(root: string): ClientStore {
    return (this.client ??= this.options.clientFor(root))
  }
}

const pending = ({ message, stuck }: Failure): Outcome => ({ is: 'later', message, ...(stuck && { stuck }) })
