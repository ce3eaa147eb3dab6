/** Running totals of stored bytes by name, run and type, and over time. Pure. */
import { StorageTotals } from '../../artifact/retention/core-storage.ts'
import { GROWTH_POINTS_MAX } from '../limits.ts'
import type { Grouping, Growth, StorageReport } from './types.ts'

export type Owner = Record<Grouping, string>
export const GROUPINGS: readonly Grouping[] = ['name', 'run', 'type']

/** Bytes that came or went, by time. */
export class Timeline extends Map<number, number> {
  add(at: number, bytes: number): void {
    this.set(at, (this.get(at) ?? 0) + bytes)
  }
}

export class Usage {
  readonly #by = { name: new StorageTotals(), run: new StorageTotals(), type: new StorageTotals() }

  has(digest: string): boolean {
    return this.#by.name.has(digest)
  }

  addVersion(owner: Owner): void {
    for (const by of GROUPINGS) this.#by[by].addVersions(owner[by], 1)
  }

  addContent(owner: Owner, digest: string, size: number): void {
    for (const by of GROUPINGS) this.#by[by].addContent(owner[by], digest, size)
  }

  totals(): StorageReport['by'] {
    const { name, run, type } = this.#by
    return { name: name.list(), run: run.list(), type: type.list() }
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
