/**
 * Which contents versions and leases need: manifests, and all that they name.
 *
 * Manifests never change, so each is read once, however many versions share it.
 */
import { RankzeroError } from '../../base/errors.ts'
import { parseManifest, type Descriptor, type Manifest } from '../oci/core-manifest.ts'
import { blobOf } from '../oci/manifests.ts'
import type { RegistryFile } from '../registry-file.ts'
import type { Version } from '../types.ts'

export interface Needs {
  now: number
  /** Whether a run still works, or may go on: what it leases stays beyond its time. */
  lives: (owner: string) => boolean
  /** Digests of contents that runs have logged as assets. */
  assets: ReadonlySet<string>
}

type Read = Omit<Manifest, 'files'> & { size: number }

export class Reach {
  readonly #file: RegistryFile
  readonly #read = new Map<string, Read>()

  constructor(file: RegistryFile) {
    this.#file = file
  }

  /** A manifest with all that it names, and their sizes, as far as it can be read. */
  of(manifest: string): Map<string, number> {
    try {
      const all = new Map<string, number>()
      this.#add(manifest, all)
      return all
    } catch (error) {
      if (error instanceof RankzeroError && error.code === 'DAMAGED') return new Map([[manifest, 0]])
      throw error
    }
  }

  /** Digests that are leased, and by whom. */
  leases(needs: Needs): Map<string, string> {
    return new Map(this.#leases(needs).filter(({ isHeld }) => isHeld)
      .map(({ digest, owner }) => [digest, owner]))
  }

  /** Leases that are over, and whose owner does not live. */
  leasesOver(needs: Needs): { owner: string; digest: string }[] {
    return this.#leases(needs).filter(({ isHeld }) => !isHeld)
  }

  #leases({ now, lives }: Needs): { owner: string; digest: string; isHeld: boolean }[] {
    const living = new Map<string, boolean>()
    return this.#file.all('SELECT owner, digest, until FROM leases').map((row) => {
      const owner = String(row['owner'])
      if (!living.has(owner)) living.set(owner, lives(owner))
      const isHeld = Number(row['until']) > now || living.get(owner)!
      return { owner, digest: String(row['digest']), isHeld }
    })
  }

  needed(versions: readonly Version[], needs: Needs): Set<string> {
    return new Set([...this.byVersions(versions), ...this.byOthers(needs)])
  }

  /** @throws RankzeroError DAMAGED: a manifest cannot be read, so that what it names is not known. */
  byVersions(versions: readonly Pick<Version, 'digest'>[]): Set<string> {
    const all = new Map<string, number>()
    for (const { digest } of versions) this.#add(digest, all)
    return new Set(all.keys())
  }

  /** By leases, and as assets of runs. A lease on a manifest is one on all that it names. */
  byOthers(needs: Needs): Set<string> {
    const leased = this.leases(needs)
    const manifests = this.#file.all('SELECT manifest FROM versions')
      .map((row) => (JSON.parse(String(row['manifest'])) as Descriptor).digest.replace('sha256:', ''))
    const whole = manifests.filter((digest) => leased.has(digest)).map((digest) => ({ digest }))
    return new Set([...needs.assets, ...leased.keys(), ...this.byVersions(whole)])
  }

  #add(digest: string, all: Map<string, number>): void {
    const { blobs, manifests, size } = this.#manifest(digest)
    all.set(digest, size)
    for (const [blob, bytes] of blobs) all.set(blob, bytes)
    for (const one of manifests) this.#add(one, all)
  }

  #manifest(digest: string): Read {
    const known = this.#read.get(digest)
    if (known !== undefined) return known
    const blob = blobOf(this.#file.parent, digest)
    const { blobs, manifests } = parseManifest(blob, digest)
    const read = { blobs, manifests, size: blob.length }
    this.#read.set(digest, read)
    return read
  }
}
