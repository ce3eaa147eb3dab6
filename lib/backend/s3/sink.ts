/** Pushes for the outboxes of a run, and tells them what became of it. The S3 client is loaded on demand. */
import type { ArtifactFile } from '../../artifact/core-files.ts'
import type { RemoteStore } from '../../artifact/remote/store.ts'
import type { Uploader } from '../../artifact/remote/uploader.ts'
import { RankzeroError } from '../../base/errors.ts'
import type { Connect } from '../../http/index.ts'
import { HTTP_MEND_MS } from '../../http/limits.ts'
import type { Bucket } from '../../s3/index.ts'
import { S3_LOCK_POLL_MS } from '../../s3/limits.ts'
import type { CallsStatus } from '../../record/run-status.ts'
import { noBucketError } from '../../s3/core-address.ts'
import { isTransient, S3Error } from '../../s3/core-error.ts'
import type { Outcome } from '../port.ts'
import type { StoredVersion, VersionSink } from '../version-writer.ts'

interface Options {
  /** `s3://bucket/prefix`, or '' if nobody has named one. */
  url: string
  /** Takes the place of `url` if that bucket does not exist, so that `sync` can correct a wrong name. */
  currentUrl: string
  run: string
  /** The parent of the run directories. */
  parent: string
  env: NodeJS.ProcessEnv
  connect: Connect
}

export class BucketSink implements VersionSink {
  sentBytes = 0
  warning = ''
  readonly #options: Options
  #store: RemoteStore<Bucket> | null = null
  #isPrepared = false

  constructor(options: Options) {
    this.#options = options
  }

  get calls(): CallsStatus | null { return this.#store?.bucket.connection.client?.calls.view() ?? null }

  /** A run without files never calls the server. */
  open = async (): Promise<Outcome> => ({ is: 'done' })

  send({ version }: StoredVersion, signal: AbortSignal): Promise<Outcome> {
    return this.attempt(signal, async (uploader) => {
      const { offersOf, pushVersions } = await import('../../artifact/remote/push.ts')
      const { openRegistry } = await import('../../artifact/registry.ts')
      const registry = openRegistry(uploader.parent)
      try {
        const { name, version: number } = (await pushVersions(uploader, offersOf(registry, [version])))[0]!
        if (number === version.version) return
        this.warning = `${name}:${version.version} is ${name}:${number} in ${uploader.store.uri}, because `
          + 'another store also uploads versions with that name'
      } finally {
        registry.close()
      }
    })
  }

  /** Validation may have been logged after a version was sent, and retention in the bucket ranks by it. */
  async finish(signal: AbortSignal): Promise<Outcome> {
    const { openRegistry } = await import('../../artifact/registry.ts')
    const { parent, run } = this.#options
    const registry = openRegistry(parent, { make: false })
    try {
      const versions = registry.list({ run }).filter(({ state }) => state === 'complete')
      if (versions.length === 0) return { is: 'done' }
      const { pushMetrics } = await import('../../artifact/remote/push.ts')
      return await this.attempt(signal, ({ store }) => pushMetrics(store, versions))
    } finally {
      registry.close()
    }
  }

  sendAssets(files: readonly ArtifactFile[], signal: AbortSignal): Promise<Outcome> {
    return this.attempt(signal, async (uploader) => {
      const { pushAssets } = await import('../../artifact/remote/assets.ts')
      await pushAssets(uploader, this.#options.run, files)
    })
  }

  close(): void {
    this.#store?.bucket.close()
  }

  async attempt(
    signal: AbortSignal, push: (uploader: Uploader) => Promise<Outcome | void>,
  ): Promise<Outcome> {
    const { openRemote } = await import('../../artifact/remote/store.ts')
    const { Uploader } = await import('../../artifact/remote/uploader.ts')
    const { url, currentUrl, env, connect, parent } = this.#options
    try {
      if (url === '') throw noBucketError()
      const store = (this.#store ??= openRemote(url, env, { connect })).withSignal(signal)
      if (!this.#isPrepared) await store.prepare()
      this.#isPrepared = true
      const uploader = new Uploader(store, parent, { onLocked: (error) => { throw error } })
      // Delivery gives up when this number stands still, so work that sends nothing counts as one byte.
      uploader.onAdvance = (bytes) => { this.sentBytes += bytes || 1 }
      return await push(uploader) ?? { is: 'done' }
    } catch (error) {
      if (error instanceof S3Error && error.reason === 'NoSuchBucket' && !['', url].includes(currentUrl)) {
        if (this.#options.url === url) {
          this.close()
          this.#store = null
          this.#options.url = currentUrl
        }
        return this.attempt(signal, push)
      }
      if (error instanceof RankzeroError) return outcomeOf(error)
      throw error
    }
  }
}

/** Nothing is given up for good: a push can always be repeated, so `sync` completes it after any failure. */
function outcomeOf(error: RankzeroError): Outcome {
  const message = `${error.message}; ${error.remedy}`
  if (error.code === 'LOCK_HELD') return { is: 'later', message, afterMs: S3_LOCK_POLL_MS }
  const mayPass = isTransient(error)
  return mayPass ? { is: 'later', message } : { is: 'later', message, afterMs: HTTP_MEND_MS, stuck: 'again' }
}
