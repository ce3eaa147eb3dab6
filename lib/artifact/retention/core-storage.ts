/** Who needs how much of a store in which equal bytes are there once. */

export interface Holder {
  group: string
  versions: number
  /** Digests with sizes. */
  contents: ReadonlyMap<string, number>
}

export interface Storage {
  group: string
  versions: number
  /** Of its contents, each once. */
  bytes: number
  /** Of those that nobody else needs. */
  own: number
}

/** Running totals by group, which keep each content only once. */
export class StorageTotals {
  readonly #groups = new Map<string, Storage>()
  /** Most contents belong to one group, and then need no set. */
  readonly #holders = new Map<string, Storage | Set<Storage>>()

  has(digest: string): boolean {
    return this.#holders.has(digest)
  }

  addVersions(name: string, count: number): void {
    this.#groupOf(name).versions += count
  }

  addContent(name: string, digest: string, size: number): void {
    const [group, others] = [this.#groupOf(name), this.#holders.get(digest)]
    if (others === group || (others instanceof Set && others.has(group))) return
    group.bytes += size
    if (others === undefined) {
      group.own += size
      this.#holders.set(digest, group)
    } else if (others instanceof Set) others.add(group)
    else {
      others.own -= size
      this.#holders.set(digest, new Set([others, group]))
    }
  }

  /** The largest first. */
  list(): Storage[] {
    return [...this.#groups.values()]
      .map((group) => ({ ...group })).sort((a, b) => b.bytes - a.bytes || (a.group < b.group ? -1 : 1))
  }

  #groupOf(group: string): Storage {
    if (!this.#groups.has(group)) this.#groups.set(group, { group, versions: 0, bytes: 0, own: 0 })
    return this.#groups.get(group)!
  }
}

export function storageBy(holders: readonly Holder[]): Storage[] {
  const totals = new StorageTotals()
  for (const { group, versions, contents } of holders) {
    totals.addVersions(group, versions)
    for (const [digest, size] of contents) totals.addContent(group, digest, size)
  }
  return totals.list()
}
