/**
 * Running totals of stored bytes by name, run and type, and over time. Pure.
 *
 * The totals are those of `storageBy`. That function needs the contents of all versions at once; a live page
 * adds one version at a time, and keeps each content only once.
 */
import type { Storage } from '../../artifact/core-storage.ts'
import { GROWTH_POINTS_MAX } from '../limits.ts'
import type { Grouping, Growth, StorageReport } from './types.ts'

export type Owner = Record<Grouping, string>
export const GROUPINGS: readonly Grouping[] = ['name', 'run', 'type']

/** Most contents belong to one group, and then need no set. */
type Holders = Record<Grouping, Storage | Set<Storage> | null>

/** Bytes that came or went, by time. */
export class Timeline extends Map<number, number> {
  add(at: number, bytes: number): void {
    this.set(at, (this.get(at) ?? 0) + bytes)
  }
}

export class Usage {
  readonly #groups: Record<Grouping, Map<string, Storage>> =
    { name: new Map(), run: new Map(), type: new Map() }
  readonly #contents = new Map<string, Holders>()

  has(digest: string): boolean {
    return this.#contents.has(digest)
  }

  addVersion(owner: Owner): void {
    for (const by of GROUPINGS) this.#groupOf(owner, by).versions++
  }

  addContent(owner: Owner, digest: string, size: number): void {
    let holders = this.#contents.get(digest)
    if (holders === undefined) this.#contents.set(digest, holders = { name: null, run: null, type: null })
    for (const by of GROUPINGS) {
      const [group, others] = [this.#groupOf(owner, by), holders[by]]
      if (others === group || (others instanceof Set && others.has(group))) continue
      group.bytes += size
      if (others === null) {
        group.own += size
        holders[by] = group
      } else if (others instanceof Set) others.add(group)
      else {
        others.own -= size
        holders[by] = new Set([others, group])
      }
    }
  }

  /** The largest first. */
  totals(): StorageReport['by'] {
    const sorted = (by: Grouping): Storage[] => [...this.#groups[by].values()]
      .map((group) => ({ ...group })).sort((a, b) => b.bytes - a.bytes || (a.group < b.group ? -1 : 1))
    return { name: sorted('name'), run: sorted('run'), type: sorted('type') }
  }

  #groupOf(owner: Owner, by: Grouping): Storage {
    const [groups, group] = [this.#groups[by], owner[by]]
    if (!groups.has(group)) groups.set(group, { group, versions: 0, bytes: 0, own: 0 })
    return groups.get(group)!
  }
}

/** Sums over time. Of changes that are closer together than a chart can show, only the last is a point. */
export function growthOf(stored: Timeline, logged: Timeline): Growth {
  const times = [...new Set([...stored.keys(), ...logged.keys()])].sort((a, b) => a - b)
  const width = (times.at(-1)! - times[0]!) / GROWTH_POINTS_MAX
  const columnOf = (at: number): number => Math.ceil((at - times[0]!) / width)
  const growth: Growth = { at: [], stored: [], logged: [] }
  let [storedSum, loggedSum] = [0, 0]
  for (const [i, at] of times.entries()) {
    storedSum += stored.get(at) ?? 0
    loggedSum += logged.get(at) ?? 0
    if (i + 1 < times.length && columnOf(times[i + 1]!) === columnOf(at)) continue
    growth.at.push(at)
    growth.stored.push(storedSum)
    growth.logged.push(loggedSum)
  }
  return growth
}
