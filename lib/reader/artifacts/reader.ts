import type { Checked } from '../../artifact/references/check.ts'
import { diffOf, type Diff } from '../../artifact/core-diff.ts'
import { lineageOf, type Lineage } from '../../artifact/core-lineage.ts'
import { referenceOf } from '../../artifact/core-names.ts'
import { layOut, type LaidOut } from '../../artifact/store/lay-out.ts'
import type { ArtifactFile, AuditLine, Registry, Version } from '../../artifact/registry.ts'
import { readConfig } from '../../config/layers.ts'
import { sourceOf } from '../../ledger/source.ts'
import { versionOf, whoAmI, withRegistry } from './open.ts'
import { RemoteArtifacts } from './remote.ts'
import { checkReferences, type CheckOptions } from './references.ts'

/**
 * The local artifact store, returned by `artifacts()`. A reference is `net` (the latest complete version),
 * `net:3` or `net:production`; `vision/net` also specifies the project. Methods throw `NO_SUCH_ARTIFACT` if
 * nothing matches, and `USAGE` for invalid arguments.
 */
export class Artifacts {
  /** Directory that contains the runs. */
  readonly dir: string
  /** Project that bare names belong to. */
  readonly project: string | undefined

  constructor(dir: string, project?: string) {
    this.dir = dir
    this.project = project
  }

  /**
   * Lists versions, sorted by name and version number.
   * @param filter.name Include only this artifact.
   * @param filter.run Include only versions logged by this run ID.
   * @param filter.type Include only this artifact type.
   */
  list(filter: { name?: string; run?: string; type?: string } = {}): Version[] {
    const { name, ...rest } = filter
    return this.#ask((registry) => {
      if (name === undefined) return registry.list(rest)
      const scope = registry.scopeOf(name, this.project)
      return registry.list({ ...rest, name: scope.name })
        .filter(({ project }) => scope.projects.includes(project))
    })
  }

  /**
   * Returns the version that a reference resolves to.
   * @param reference The version to look up.
   */
  find(reference: string): Version {
    return this.#ask((registry) => this.#find(registry, reference))
  }

  /**
   * Lists the files of a version.
   * @param reference The version to list.
   */
  files(reference: string): ArtifactFile[] {
    return this.#ask((registry) => registry.files(this.#find(registry, reference)))
  }

  /**
   * Copies the files of a version into a directory and verifies their digests. Either all files are written
   * or none.
   * @param reference The version to copy.
   * @param out Destination directory, which must be empty or not exist.
   * @returns The absolute path `out`, the number of `files` and `bytes`, and the `references`, which are not
   *   copied.
   */
  get(reference: string, out: string): LaidOut {
    return this.#ask((registry) => {
      const [found, parent] = [this.#find(registry, reference), this.dir]
      sourceOf(parent).download({ is: 'version', parent, reference: referenceOf(found), holder: process.pid })
      return layOut(parent, registry.files(found), out)
    })
  }

  /**
   * Points an alias at a version, and returns the updated version.
   * @param reference The target version.
   * @param alias The alias to create or move.
   */
  alias(reference: string, alias: string): Version {
    return this.#change(reference, { alias }, (registry, { name, version }) =>
      registry.alias(name, version, alias, whoAmI()))
  }

  /**
   * Sets tags on a version, and returns the updated version.
   * @param reference The version to tag.
   * @param tags Values by key. A null value removes the tag.
   */
  tag(reference: string, tags: Readonly<Record<string, string | null>>): Version {
    return this.#change(reference, { tags }, (registry, { name, version }) => {
      for (const [key, value] of Object.entries(tags)) registry.tag(name, version, key, value, whoAmI())
    })
  }

  /**
   * Compares the files of two versions.
   * @param before The base version.
   * @param after The version to compare with it.
   * @returns The `added`, `removed` and `changed` files, and the number that are the `same`.
   */
  diff(before: string, after: string): Diff {
    return this.#ask((registry) =>
      diffOf(registry.files(this.#find(registry, before)), registry.files(this.#find(registry, after))))
  }

  /**
   * Checks whether referenced external data has changed. By default it checks the latest and aliased
   * versions, and the most recent use of each URI by a run.
   * @param options Set `version` to check the references of one version, or `run` to check the inputs of one
   *   run.
   * @returns For each `uri`, a `state` of `same`, `changed` or `unknown`.
   */
  check(options: CheckOptions = {}): Promise<Checked[]> {
    return checkReferences(this.dir, options, this.project)
  }

  /**
   * Returns the inputs of a version (`madeFrom`) and what was derived from it (`usedBy`).
   * @param reference The version to trace.
   */
  lineage(reference: string): Lineage {
    return this.#ask((registry) => lineageOf(this.#find(registry, reference), registry.list()))
  }

  /** Returns the audit log of the store. */
  audit(): AuditLine[] {
    return this.#ask((registry) => registry.audit())
  }

  /**
   * Opens the artifact store in an S3 bucket.
   * @param url `s3://BUCKET/PREFIX`. Defaults to the `s3Url` setting.
   */
  remote(url?: string): RemoteArtifacts {
    const sources = { env: process.env, layers: readConfig(process.env).layers }
    return new RemoteArtifacts(this.dir, url, sources, this.project)
  }

  #find(registry: Registry, reference: string): Version {
    return versionOf(registry, reference, this.project)
  }

  #ask<T>(work: (registry: Registry) => T): T {
    return withRegistry(this.dir, work)
  }

  #change(reference: string, label: object, work: (registry: Registry, version: Version) => void): Version {
    return this.#ask((registry) => {
      const found = this.#find(registry, reference)
      sourceOf(this.dir).download({ is: 'label', parent: this.dir, digest: found.digest, ...label })
      work(registry, found)
      return versionOf(registry, referenceOf(found))
    })
  }
}
