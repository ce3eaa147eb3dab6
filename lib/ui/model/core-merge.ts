/** Merges the changes that two tabs have made to one layout. Pure. */
import type { Layout } from './core-views.ts'

/** `POST api/set-viewer?id=…`. The answer has the merged `values`. */
export interface LayoutChange {
  values: Layout
  /** What the tab had before. A key without one replaces the stored value. */
  bases: Layout
}

export const mergedValues = (stored: Layout, { values, bases }: LayoutChange): Layout =>
  Object.fromEntries(
    Object.entries(values).map(([key, mine]) => [
      key,
      Object.hasOwn(bases, key) && Object.hasOwn(stored, key) ? merged(bases[key], mine, stored[key]) : mine,
    ]),
  )

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a ?? null) === JSON.stringify(b ?? null)

const isRecord = (value: unknown): value is Layout =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** A three-way merge. Where both have changed one value, `mine` wins, except that both texts are kept. */
function merged(base: unknown, mine: unknown, theirs: unknown, key = ''): unknown {
  if (isSame(base, mine)) return theirs
  if (isSame(base, theirs) || isSame(mine, theirs)) return mine
  if (key === 'text' && typeof mine === 'string' && typeof theirs === 'string') {
    if (theirs.includes(mine)) return theirs
    return mine.includes(theirs) ? mine : `${theirs}\n\n${mine}`
  }
  if (Array.isArray(mine) && Array.isArray(theirs))
    return mergedLists(Array.isArray(base) ? base : [], mine, theirs)
  // One has deleted what the other has changed.
  if (mine === undefined) return theirs
  if (!isRecord(mine) || !isRecord(theirs)) return mine
  const before = isRecord(base) ? base : {}
  const entries = Object.keys({ ...theirs, ...mine }).map(
    (name) => [name, merged(before[name], mine[name], theirs[name], name)] as const,
  )
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
}

/** Items are the same if they have the same `id`, or else if they are equal. */
function mergedLists(...lists: [base: unknown[], mine: unknown[], theirs: unknown[]]): unknown[] {
  const idOf = (item: unknown): string => JSON.stringify(isRecord(item) ? (item['id'] ?? item) : item)
  const byId = (list: unknown[]): Map<string, unknown> => new Map(list.map((item) => [idOf(item), item]))
  const [base, mine, theirs] = [byId(lists[0]), byId(lists[1]), byId(lists[2])]
  const keepsOrder = isSame(
    [...mine.keys()].filter((id) => base.has(id)),
    [...base.keys()].filter((id) => mine.has(id)),
  )
  const ids = new Set(keepsOrder ? [...theirs.keys(), ...mine.keys()] : [...mine.keys(), ...theirs.keys()])
  return [...ids]
    .map((id) => merged(base.get(id), mine.get(id), theirs.get(id)))
    .filter((one) => one !== undefined)
}
