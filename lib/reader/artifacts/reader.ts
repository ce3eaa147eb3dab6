import type { Checked } from '../../artifact/check.ts'
import { diffOf, type Diff } from '../../artifact/core-diff.ts'
import { lineageOf, type Lineage } from '../../artifact/core-lineage.ts'
import { layOut, type LaidOut } from '../../artifact/lay-out.ts'
import type { ArtifactFile, AuditLine, Registry, Version } from '../../artifact/registry.ts'
import { readConfig } from '../../config/layers.ts'
import { versionOf, whoAmI, withRegistry } from './open.ts'
import { RemoteArtifacts } from './remote.ts'
import { checkReferences, type CheckOptions } from './references.ts'

/**
 * Versions of a directory, as `rankzero artifacts` has them. A reference is `net` (the newest complete one),
 * `net:3` or `net:production`; `vision/net` names the project as well.
 * Each call throws RankzeroError NO_SUCH_ARTIFACT for what is not there, USAGE for what cannot be.
 */
export class Artifacts {
  /** Parent of the run directories. */
  readonly dir: string
  /** The project in which a bare name is looked up first. */
  readonly project: string | undefined

  constructor(dir: string, project?: string) {
    this.dir = dir
    this.project = project
  }

  /** By name and number. `run`: all that it has said. */
  list(filter: { name?: string; run?: string; type?: string } = {}): Version[] {
    const { name, ...rest } = filter
    return this.#ask((registry) => {
      if (name === undefined) return registry.list(rest)
      const scope = registry.scopeOf(name, this.project)
      return registry.list({ ...rest, name: scope.name })
        .filter(({ project }) => scope.projects.includes(project))
    })
  }

  find(reference: string): Version {
    return this.#ask((registry) => this.#find(registry, reference))
  }

  files(reference: string): ArtifactFile[] {
    return this.#ask((registry) => registry.files(this.#find(registry, reference)))
  }

  /** Its files in a directory that is empty or not there, each checked against its digest; all, or none. */
  get(reference: string, out: string): LaidOut {
    return this.#ask((registry) => layOut(this.dir, registry.files(this.#find(registry, reference)), out))
  }

  alias(reference: string, alias: string): Version {
    return this.#change(reference, (registry, { name, version }) =>
      registry.alias(name, version, alias, whoAmI()))
  }

  /** null removes a tag. */
  tag(reference: string, tags: Readonly<Record<string, string | null>>): Version {
    return this.#change(reference, (registry, { name, version }) => {
      for (const [key, value] of Object.entries(tags)) registry.tag(name, version, key, value, whoAmI())
    })
  }

  diff(before: string, after: string): Diff {
    return this.#ask((registry) =>
      diffOf(registry.files(this.#find(registry, before)), registry.files(this.#find(registry, after))))
  }

  /** Lists references again, and tells for each whether it is `same`, `changed` or `unknown`. */
  check(options: CheckOptions = {}): Promise<Checked[]> {
    return checkReferences(this.dir, options, this.project)
  }

  lineage(reference: string): Lineage {
    return this.#ask((registry) => lineageOf(this.#find(registry, reference), registry.list()))
  }

  audit(): AuditLine[] {
    return this.#ask((registry) => registry.audit())
  }

  /** The versions in `s3://bucket/prefix`. The default is the setting s3Url. */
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

  #change(reference: string, work: (registry: Registry, version: Version) => void): Version {
    return this.#ask((registry) => {
      const found = this.#find(registry, reference)
      work(registry, found)
      return versionOf(registry, `${found.name}:${found.version}`)
    })
  }
}
