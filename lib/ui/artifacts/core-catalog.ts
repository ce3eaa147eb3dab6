/** The registry at one moment, without metrics and files: small enough to keep for all versions. Pure. */
import { isAbandoned, LATEST } from '../../artifact/core-names.ts'
import { collectionOf, labelerOf, lookupIn, type Lookup } from '../../artifact/core-projects.ts'
import type { Change, Input, NameRow, VersionRow } from './types.ts'

export interface Entry extends Omit<VersionRow, 'metrics'> {
  name: string
  version: number
  digest: string
  used: string[]
  /** All runs that have logged it: a run that logs equal files again makes no new version. */
  loggedBy: { run: string; at: number }[]
  isRemoved: boolean
}

export class Catalog {
  /** By id, the oldest first, with those that gc has removed. */
  readonly entries: ReadonlyMap<string, Entry>
  /** Those that are not removed, the newest first. */
  readonly versions: readonly Entry[]
  readonly lookup: Lookup<Entry>
  /** The newest first. */
  readonly history: readonly Change[]
  /** The versions of each name and project, the newest first. */
  readonly #collections: Entry[][]

  constructor(entries: ReadonlyMap<string, Entry> = new Map(), history: readonly Change[] = []) {
    this.entries = entries
    this.history = history
    this.versions = [...entries.values()].filter(({ isRemoved }) => !isRemoved).reverse()
    this.lookup = lookupIn([...entries.values()], ({ aliases }, alias) => aliases.includes(alias))
    this.#collections = [...indexBy(this.versions, (entry) => [collectionOf(entry)]).values()]
    for (const own of this.#collections) {
      own.find((entry) => entry.missing === '' && !isAbandoned(entry))?.aliases.unshift(LATEST)
    }
  }

  /** The name with the newest version is first. A name that projects share is listed as `project/name`. */
  names(): NameRow[] {
    const labelOf = labelerOf(this.versions)
    return this.#collections.map((own) => ({
      name: labelOf(own[0]!), type: own[0]!.type, at: own[0]!.at, versions: own.length,
      incomplete: own.filter(({ missing }) => missing !== '').length,
      aliases: own.flatMap(({ aliases, version }) => aliases.map((alias) => ({ alias, version }))),
    }))
  }

  kindOf(id: string): Input['kind'] {
    const entry = this.entries.get(id)
    if (entry === undefined) return 'external'
    return entry.isRemoved ? 'removed' : 'version'
  }
}

/** Lists each item under each of its keys, in the order given. */
export function indexBy<T>(items: Iterable<T>, keysOf: (item: T) => Iterable<string>): Map<string, T[]> {
  const index = new Map<string, T[]>()
  for (const item of items) {
    for (const key of keysOf(item)) {
      if (!index.has(key)) index.set(key, [])
      index.get(key)!.push(item)
    }
  }
  return index
}
