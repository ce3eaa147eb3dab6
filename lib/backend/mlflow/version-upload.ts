/**
 * One attempt to bring a version to MLflow: its files into a run, and then a model into the registry.
 *
 * The files stay with the first run that began to send them, and other runs get a tag that points there.
 * A model version is looked for before it is made, and is made only when all files have arrived.
 */
import { dirname } from 'node:path/posix'
import { Readable } from 'node:stream'
import type { ArtifactFile } from '../../artifact/registry.ts'
import type { HttpRequest } from '../../http/index.ts'
import { bodyOf, listOf, objectOf, type Json } from '../core-json.ts'
import type { Outcome } from '../port.ts'
import { mustBeDone, resumed, type Receipt, type ReceiptFile } from '../receipt.ts'
import { refreshed, type StoredVersion } from '../version-writer.ts'
import { logFacts } from './core-requests.ts'
import {
  createModel, createModelVersion, filePathOf, findModelVersions, folderOf, getRun, listFiles, locationTag,
  remoteRootOf, setAlias, setModelTag, tagsOf,
} from './core-versions.ts'
import type { MlflowFiles } from './files.ts'
import type { MlflowRun } from './run.ts'
import type { Holder } from './stores/port.ts'

export interface UploadOptions extends StoredVersion {
  run: MlflowRun
  store: MlflowFiles
  /** The directory above that of the run. */
  parent: string
  receiptFile: ReceiptFile
  signal: AbortSignal
}

const REFERENCES = 'rankzero-references.json'

export class VersionUpload {
  private readonly options: UploadOptions
  /** Sizes of the files that the server has, by folder and path. */
  private readonly listings = new Map<string, Map<unknown, number>>()

  constructor(options: UploadOptions) {
    this.options = options
  }

  /** @throws CallFailed. */
  async send(): Promise<Outcome> {
    const { run, version, receiptFile } = this.options
    if (run.id === null) return { is: 'later', message: 'the MLflow backend is not open' }
    const own = { id: run.id, root: run.files }
    const isModel = version.type === 'model' && run.dialect.hasRegistry
    const found = isModel ? await this.call(findModelVersions(version)) : {}
    const models = listOf(found['model_versions'])
    const earlier = await this.holderOf(receiptFile.found?.holder ?? models[0]?.['run_id'], own)
    const holder = earlier ?? own
    const receipt = resumed(receiptFile.found, holder.id)
    receiptFile.save(receipt)
    const source = await this.sendFiles(holder, receipt, earlier !== null && run.dialect.hasFolders)
    await this.call(logFacts(own.id, [], [locationTag(version, source)]))
    // The registry numbers versions as they come, and takes the highest for the latest.
    if (isModel && !this.options.isEarly)
      await this.register(models.find((one) => one['run_id'] === holder.id), source, receipt)
    return { is: 'done' }
  }

  /** Null: there is no such run, it was deleted, or this user may not see it. */
  private async holderOf(id: unknown, own: Holder): Promise<Holder | null> {
    if (typeof id !== 'string') return null
    if (id === own.id) return own
    const { run } = await this.call(getRun(id), 'RESOURCE_DOES_NOT_EXIST', 403)
    const { lifecycle_stage: stage, artifact_uri: root } = objectOf(objectOf(run)['info'])
    return stage === 'deleted' || typeof root !== 'string' ? null : { id, root }
  }

  /** Returns the URI of the files. `mayHaveMore`: the server may have files that the receipt lacks. */
  private async sendFiles(holder: Holder, receipt: Receipt, mayHaveMore: boolean): Promise<string> {
    const { run: { dialect: { hasFolders } }, store, version, files, receiptFile, signal } = this.options
    const elsewhere = remoteRootOf(files)
    if (elsewhere !== null) return elsewhere
    const folder = folderOf(version)
    const contents = files.filter(({ uri }) => uri === undefined)
    for (const { path: name, size, sha256 } of contents.slice(receipt.sent)) {
      const path = `${folder}/${filePathOf(name, hasFolders)}`
      if (!mayHaveMore || await this.sizeThere(holder, path) !== size) {
        mustBeDone(await store.upload(path, { size: size!, sha256: sha256! }, signal, holder))
      }
      receipt.sent++
      receiptFile.save(receipt)
    }
    if (receipt.sent < files.length) {
      await this.sendReferences(holder, files.filter(({ uri }) => uri !== undefined))
      receipt.sent = files.length
      receiptFile.save(receipt)
    }
    return hasFolders ? `${holder.root}/${folder}` : holder.root
  }

  private async sendReferences(holder: Holder, references: readonly ArtifactFile[]): Promise<void> {
    const { store, version, signal } = this.options
    const bytes = Buffer.from(JSON.stringify(references, null, 2))
    const upload = { length: bytes.length, chunks: () => Readable.from([bytes]) }
    mustBeDone(await store.store(`${folderOf(version)}/${REFERENCES}`, upload, signal, holder))
  }

  private async sizeThere({ id }: Holder, path: string): Promise<number | undefined> {
    const folder = dirname(path)
    if (!this.listings.has(folder)) {
      const { run, signal } = this.options
      // A list that fails costs at most a second upload, which overwrites the first.
      const { got } = await run.send(listFiles(id, folder), 'artifacts/list', signal)
      const files = listOf(bodyOf(got)['files'])
      this.listings.set(folder, new Map(files.map((file) => [file['path'], Number(file['file_size'] ?? 0)])))
    }
    return this.listings.get(folder)!.get(path)
  }

  private async register(found: Json | undefined, source: string, receipt: Receipt): Promise<void> {
    const { parent, receiptFile } = this.options
    const version = await refreshed(parent, this.options.version)
    let model = found
    if (model === undefined) {
      receipt.aliases = []
      receiptFile.save(receipt)
      await this.call(createModel(version), 'RESOURCE_ALREADY_EXISTS')
      const made = await this.call(createModelVersion(version, receipt.holder, source))
      model = objectOf(made['model_version'])
    }
    const number = String(model['version'])
    const tags = new Map(listOf(model['tags']).map(({ key, value }) => [key, value]))
    for (const tag of tagsOf(version)) {
      if (tags.get(tag.key) !== tag.value) await this.call(setModelTag(version, number, tag))
    }
    for (const alias of version.aliases) {
      if (!receipt.aliases.includes(alias)) await this.call(setAlias(version, number, alias))
    }
    receiptFile.save({ ...receipt, aliases: version.aliases })
  }

  /** `harmless`: error codes and HTTP statuses that are no failure here. @throws CallFailed. */
  private async call(request: HttpRequest, ...harmless: unknown[]): Promise<Json> {
    const { run, signal } = this.options
    const what = request.path.split('?')[0]!.split('/').slice(-2).join('/')
    const { got, outcome } = await run.send(request, what, signal)
    const body = bodyOf(got)
    const status = 'status' in got ? got.status : null
    if (!harmless.includes(body['error_code']) && !harmless.includes(status)) mustBeDone(outcome)
    return body
  }
}
