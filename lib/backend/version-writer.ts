/** Brings versions of artifacts to a backend, one after another, as the registry has them at that time. */
import { isThere, storeOf } from '../artifact/index.ts'
import type { ArtifactFile, Version } from '../artifact/registry.ts'
import { messageOf, RankzeroError } from '../errors.ts'
import { ASSET_BATCH_BYTES, ASSET_SEND_MS } from '../limits-asset.ts'
import type { Encoded, Outcome, StreamVersion, Writer } from './port.ts'

/** A version whose contents are all in the store. */
export interface StoredVersion {
  /** With its present digest, aliases and tags. */
  version: Version
  files: readonly ArtifactFile[]
}

/** How a backend takes one version. */
export interface VersionSink {
  /** Bytes so far. An upload is not given up while this number grows. */
  readonly sentBytes: number
  open(): Promise<Outcome>
  /** Is called again for the same version after a failure or a kill, and by other runs that log it. */
  send(stored: StoredVersion, signal: AbortSignal): Promise<Outcome>
}

export class VersionWriter implements Writer<StreamVersion> {
  readonly can = { rowsMax: 1, bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true, sendMs: ASSET_SEND_MS }
  private readonly sink: VersionSink
  private readonly parent: string

  /** `parent`: the directory above that of the run, which has the store. */
  constructor(sink: VersionSink, parent: string) {
    this.sink = sink
    this.parent = parent
  }

  encode = ({ name, version }: StreamVersion): Encoded =>
    ({ data: Buffer.from(`${name}:${version}`), values: 1 })

  pack = (parts: readonly Uint8Array[]): Uint8Array => parts[0]!

  progress = (): { bytes: number; aside: number } => ({ bytes: this.sink.sentBytes, aside: 0 })

  open = (): Promise<Outcome> => this.sink.open()

  end = async (): Promise<Outcome> => ({ is: 'done' })

  async write(data: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    const reference = Buffer.from(data).toString()
    const found = await this.find(reference)
    const outcome = 'is' in found ? found : await this.sink.send(found, signal)
    if (outcome.is !== 'refused') return outcome
    return { is: 'refused', message: `version ${reference} was not delivered: ${outcome.message}` }
  }

  /** What was removed is refused. What a person can bring back waits for `sync`. */
  private async find(reference: string): Promise<StoredVersion | Outcome> {
    const { parent } = this
    const lacks = (what: string): Outcome => ({
      is: 'later', stuck: true,
      message: `version ${reference} cannot be sent: ${what}. Restore ${storeOf(parent)} from where the run `
        + 'was made, then run rankzero sync',
    })
    const { hasRegistry, openRegistry } = await import('../artifact/registry.ts')
    if (!hasRegistry(parent)) return lacks('the registry is missing')
    const registry = openRegistry(parent)
    try {
      const version = registry.find(reference)
      if (version === null) {
        return { is: 'refused', message: `it was removed from ${parent}; see rankzero artifacts audit` }
      }
      const files = registry.files(version)
      const lost = files.find(({ uri, size, sha256 }) =>
        uri === undefined && !isThere(parent, { size: size!, sha256: sha256! }))
      return lost === undefined ? { version, files } : lacks(`${lost.path} (${lost.sha256}) is missing`)
    } catch (error) {
      if (error instanceof RankzeroError && error.code === 'DAMAGED') return lacks(messageOf(error))
      throw error
    } finally {
      registry.close()
    }
  }
}
