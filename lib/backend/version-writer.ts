/** Brings versions of artifacts to a backend, one after another, as the registry has them at that time. */
import { setImmediate } from 'node:timers/promises'
import { digestReference } from '../artifact/core-names.ts'
import { isThere, storeOf } from '../artifact/index.ts'
import type { ArtifactFile, Registry, Version } from '../artifact/registry.ts'
import { monotonicMs } from '../base/clock.ts'
import { isUnavailable, messageOf, RankzeroError } from '../base/errors.ts'
import { ASSET_BATCH_BYTES, ASSET_SEND_MS } from '../artifact/limits.ts'
import { whenFetched } from '../ledger/fetcher.ts'
import { sourceOf } from '../ledger/source.ts'
import type { CompleteVersion } from '../record/artifact.ts'
import { ARTIFACT_STATS_AT_ONCE, OVERTAKE_AFTER_MS } from './limits.ts'
import { NewestFirst } from './newest-first.ts'
import type { Encoded, Outcome, StreamVersion, Writer } from './port.ts'

/** A version whose contents are all in the store. */
export interface StoredVersion {
  /** With its present aliases and tags. */
  version: Version
  files: readonly ArtifactFile[]
  /** It comes before older versions, and again in its turn. What needs their order waits for that. */
  isEarly?: true
}

/** How a backend takes one version. */
export interface VersionSink {
  /** Bytes so far, without what was sent again. An upload is not given up while this number grows. */
  readonly sentBytes: number
  /** No version may come early, because the tracker might take the last one for the latest. */
  readonly keepsOrder?: true
  open(): Promise<Outcome>
  /** Is called again for the same version after a failure or a kill, and by other runs that log it. */
  send(stored: StoredVersion, signal: AbortSignal): Promise<Outcome>
  /** Is called when the run has ended and all its versions are sent. */
  finish?(signal: AbortSignal): Promise<Outcome>
  /** As in `Writer`. */
  holdsEnd?(isStuck: boolean): boolean
}

export class VersionWriter implements Writer<StreamVersion> {
  readonly can = { rowsMax: 1, bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true, sendMs: ASSET_SEND_MS }
  private readonly sink: VersionSink
  private readonly parent: string
  /** The version that was told to wait: its many files are not looked for again at each turn. */
  private waiting: StoredVersion | null = null
  private endingAt: number | undefined
  private readonly order = new NewestFirst(async ({ name, version, digest }, signal) => {
    const outcome = await this.send(`${name}:${version}`, digest, signal, { isEarly: true })
    return outcome.is === 'done' || outcome
  })

  /** `parent`: the directory above that of the run, which has the store. */
  constructor(sink: VersionSink, parent: string) {
    this.sink = sink
    this.parent = parent
  }

  encode = ({ name, version, digest }: StreamVersion): Encoded =>
    ({ data: Buffer.from(`${name}:${version}@${digest}`), values: 1 })

  pack = (parts: readonly Uint8Array[]): Uint8Array => parts[0]!

  progress = (): { bytes: number; aside: number } => ({ bytes: this.sink.sentBytes, aside: 0 })

  open = (): Promise<Outcome> => this.sink.open()

  holdsEnd = (isStuck: boolean): boolean => this.sink.holdsEnd?.(isStuck) ?? true

  end = async (_: unknown, signal: AbortSignal): Promise<Outcome> =>
    await this.sink.finish?.(signal) ?? { is: 'done' }

  /** Nobody resumes from a tracker while the job runs, so the order changes only if its end has to wait. */
  prioritize(backlog: readonly CompleteVersion[], isEnding: boolean): CompleteVersion[] {
    if (!isEnding || this.sink.keepsOrder) return [...backlog]
    this.endingAt ??= monotonicMs()
    const isSlow = monotonicMs() - this.endingAt >= OVERTAKE_AFTER_MS
    return isSlow ? this.order.prioritize(backlog, true) : [...backlog]
  }

  write(data: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    const [reference = '', digest = ''] = Buffer.from(data).toString().split('@')
    return this.order.write((own) => this.send(reference, digest, own), signal)
  }

  private async send(
    reference: string, digest: string, signal: AbortSignal, more: Pick<StoredVersion, 'isEarly'> = {},
  ): Promise<Outcome> {
    const found = await this.find(reference, digest)
    const outcome = 'is' in found ? found : await this.sink.send({ ...found, ...more }, signal)
    this.waiting = outcome.is === 'wait' && !('is' in found) ? found : null
    if (outcome.is !== 'refused') return outcome
    return { is: 'refused', message: `version ${reference} was not delivered: ${outcome.message}` }
  }

  /** What is gone is refused, so that later versions do not wait. A run away from its store waits. */
  private async find(reference: string, digest: string): Promise<StoredVersion | Outcome> {
    const { parent } = this
    const refused = (message: string): Outcome => ({ is: 'refused', message })
    const { openRegistry } = await import('../artifact/registry.ts')
    const exact = digestReference(reference.split(':')[0]!, digest)
    let registry: Registry | undefined
    try {
      // Other machines may have logged it, or shards of it.
      const wanted = { is: 'version', parent, reference: exact, holder: 0 } as const
      await whenFetched(() => sourceOf(parent).download(wanted))
      registry = openRegistry(parent, { make: false })
      const version = registry.find(exact)
      if (version === null) {
        const removal = registry.audit().find((one) => one.what === 'remove' && one.detail.includes(digest))
        if (removal) return refused(`it was removed by ${removal.who}; see rankzero artifacts audit`)
        const message = `version ${reference} of this run is not in ${storeOf(parent)}. Move the run `
          + 'directory next to its original .assets directory, then run rankzero sync'
        return { is: 'later', stuck: true, message }
      }
      if (this.waiting?.version.digest === digest) return { version, files: this.waiting.files }
      const files = registry.files(version)
      const lost = await firstMissing(parent, files)
      return lost === null ? { version, files }
        : refused(`the content of ${lost.path} is missing from ${storeOf(parent)}; log the files again`)
    } catch (error) {
      if (error instanceof RankzeroError && error.code === 'DAMAGED') return refused(messageOf(error))
      if (isUnavailable(error)) return { is: 'later', message: messageOf(error) }
      throw error
    } finally {
      registry?.close()
    }
  }
}

async function firstMissing(parent: string, files: readonly ArtifactFile[]): Promise<ArtifactFile | null> {
  for (const [index, file] of files.entries()) {
    if (file.uri === undefined && !isThere(parent, { size: file.size!, sha256: file.sha256! })) return file
    if (index % ARTIFACT_STATS_AT_ONCE === 0) await setImmediate()
  }
  return null
}

/** `reference`: `net:3`. Null: the registry has no such version. @throws RankzeroError LEDGER. */
export async function findVersion(parent: string, reference: string): Promise<Version | null> {
  const { openRegistry } = await import('../artifact/registry.ts')
  const registry = openRegistry(parent, { make: false })
  try {
    return registry.find(reference)
  } finally {
    registry.close()
  }
}

/** With the aliases and tags that it has now: during a long upload, an alias may move to a newer version. */
export async function refreshed(parent: string, version: Version): Promise<Version> {
  const now = await findVersion(parent, `${version.name}:${version.version}`)
  return { ...version, aliases: now?.aliases ?? [], tags: now?.tags ?? version.tags }
}
