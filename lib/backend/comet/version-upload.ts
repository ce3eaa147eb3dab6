/**
 * One attempt to bring a version to Comet: open it, send its files, close it, and set its aliases.
 *
 * An upsert always names the number of the version. The server refuses a number that exists, so an upsert
 * whose answer was lost makes no second version: the first is then found by the digest in its metadata.
 */
import { setTimeout } from 'node:timers/promises'
import type { ArtifactFile } from '../../artifact/registry.ts'
import { COMET_GIVE_WAY_MS, COMET_REFERENCES_BATCH } from './limits.ts'
import { bodyOf, listOf, type Json } from '../core-json.ts'
import { isOpen } from '../core-steps.ts'
import type { Outcome } from '../port.ts'
import { CallFailed, mustBeDone, resumed, type Receipt, type ReceiptFile } from '../receipt.ts'
import { refreshed, type StoredVersion } from '../version-writer.ts'
import { codeOf } from './core-answer.ts'
import { readOf, type Handle, type Request } from './core-requests.ts'
import {
  closeVersion, cometVersionOf, fileIdOf, isCopyOf, listFiles, listVersions, majorOf, readVersion,
  setLabels, STATE_IS_FINAL, tagsOf, uploadFile, uploadReferences, upsert, VERSION_EXISTS, type CometVersion,
} from './core-versions.ts'
import type { Experiment } from './experiment.ts'

export interface UploadOptions extends StoredVersion {
  experiment: Experiment
  /** The directory above that of the run. */
  parent: string
  receiptFile: ReceiptFile
  signal: AbortSignal
}

/** A call that is done or refused for good. `code`: its `sdk_error_code`. */
interface Answered { outcome: Outcome; body: Json; code: number }

export class VersionUpload {
  private readonly options: UploadOptions
  /** This attempt has made the version, so the server has none of its files. */
  private isNew = false

  constructor(options: UploadOptions) {
    this.options = options
  }

  /** @throws CallFailed. */
  async send(): Promise<Outcome> {
    const { experiment: { handle }, receiptFile } = this.options
    if (handle === null) return { is: 'later', message: 'the Comet backend is not open' }
    const there = await this.findOrMake()
    const receipt = resumed(receiptFile.found, there.id)
    receiptFile.save(receipt)
    if (there.state !== 'CLOSED') {
      await this.sendFiles(handle, there, receipt)
      const { outcome, code } = await this.call(closeVersion(handle.key, there.id), 'artifacts/state')
      if (code !== STATE_IS_FINAL) mustBeDone(outcome)
    }
    return this.label(there, receipt)
  }

  private async findOrMake(): Promise<CometVersion> {
    const { found } = this.options.receiptFile
    const read = found === null ? null : await this.call(readVersion(found.holder), 'artifacts/version')
    const there = read?.outcome.is === 'done' ? cometVersionOf(read.body) : null
    return there === null || there.state === 'ERROR' ? this.make() : there
  }

  /** Version 3 becomes `3.0.0`. If another version has that number, it takes the next free one. */
  private async make(): Promise<CometVersion> {
    const { experiment: { key }, version } = this.options
    for (let number = `${version.version}.0.0`; ;) {
      const { outcome, body, code } = await this.call(upsert(key, version, number), 'artifacts/upsert')
      this.isNew = outcome.is === 'done'
      if (this.isNew) return cometVersionOf(body)
      if (code !== VERSION_EXISTS) throw new CallFailed(outcome)
      const listed = await this.call(listVersions(await this.workspace(), version), 'artifacts/get')
      const versions = listOf(listed.body['versions'])
      const copy = versions.find((one) => isCopyOf(one, version))
      if (copy !== undefined) return cometVersionOf(copy)
      const highest = versions.reduce((max, one) => Math.max(max, majorOf(one['version'])), majorOf(number))
      number = `${highest + 1}.0.0`
    }
  }

  private async sendFiles(handle: Handle, there: CometVersion, receipt: Receipt): Promise<void> {
    const { files, receiptFile } = this.options
    const contents = files.filter(({ uri }) => uri === undefined)
    const all = [...contents, ...files.filter(({ uri }) => uri !== undefined)]
    const arrived = this.isNew || receipt.sent === all.length ? new Set() : await this.fileIds(there)
    while (receipt.sent < all.length) {
      const { sent } = receipt
      const batch = all.slice(sent, sent + (sent < contents.length ? 1 : COMET_REFERENCES_BATCH))
      await this.sendBatch(handle, there.id, batch.filter((file) => !arrived.has(fileIdOf(there.id, file))))
      receipt.sent += batch.length
      receiptFile.save(receipt)
    }
  }

  /** One content, or many references. Old servers take references only one by one. */
  private async sendBatch(handle: Handle, id: string, files: readonly ArtifactFile[]): Promise<void> {
    if (files.length > 1) {
      const { outcome } = await this.call(uploadReferences(handle, id, files), 'assets/remote/batch')
      if (outcome.is === 'done') return
    }
    for (const file of files) {
      mustBeDone((await this.call(uploadFile(handle, id, file), `upload of ${file.path}`)).outcome)
    }
  }

  /** Empty if the server refuses to list an open version: the receipt alone then says where to go on. */
  private async fileIds({ number }: CometVersion): Promise<Set<unknown>> {
    const request = listFiles(await this.workspace(), this.options.version, number)
    const { body } = await this.call(request, 'artifacts/version/files')
    return new Set(listOf(body['files']).map((file) => file['assetId']))
  }

  private async label(there: CometVersion, receipt: Receipt): Promise<Outcome> {
    const { parent, receiptFile } = this.options
    const version = await refreshed(parent, this.options.version)
    const aliases = version.aliases.filter((alias) => !receipt.aliases.includes(alias))
    const hasTags = tagsOf(version).every((tag) => there.tags.includes(tag))
    if (aliases.length === 0 && hasTags) return { is: 'done' }
    const { outcome } = await this.call(setLabels(there, version, aliases), 'artifacts/version/labels')
    if (outcome.is === 'refused') {
      const message = `version ${version.name}:${version.version} was uploaded without its aliases and tags: `
      return { is: 'done', rejected: { part: 0, message: message + outcome.message } }
    }
    receiptFile.save({ ...receipt, aliases: version.aliases })
    return outcome
  }

  /** The settings need not name it: an API key has a default workspace. */
  private async workspace(): Promise<string> {
    const { outcome, body } = await this.call(readOf('metadata', this.options.experiment.key), 'metadata')
    mustBeDone(outcome)
    return String(body['workspaceName'])
  }

  /**
   * Waits here for the budget: an attempt that began anew each time would spend it all on finding its place.
   * @throws CallFailed when the call is to be tried again.
   */
  private async call(request: Request, what: string): Promise<Answered> {
    const { experiment, signal } = this.options
    for (;;) {
      const { outcome, got } = await experiment.send(request, what, signal)
      if ('waitMs' in got) await setTimeout(got.waitMs + COMET_GIVE_WAY_MS, null, { signal })
      else if (isOpen(outcome)) throw new CallFailed(outcome)
      else return { outcome, body: bodyOf(got), code: codeOf(got) }
    }
  }
}
