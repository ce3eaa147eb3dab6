/** Which runs the workspace draws, in which colours, and how its charts are arranged. Pure. */
import { sortRuns } from '../../reader/core-filter-fields.ts'
import {
  COMBINED_LINES_MAX,
  HEATMAPS_OFFERED_MAX,
  RUNS_VISIBLE_AT_FIRST,
  RUNS_VISIBLE_MAX,
} from '../limits.ts'
import type { RunLine } from '../types.ts'
import { USUAL } from './core-link.ts'

export interface Selection {
  /** Which of the runs without an entry in `runs` are visible. `newest`: the first in the sort order. */
  others: 'newest' | 'all' | 'none'
  /** The runs that the user has shown or hidden, by ID. */
  runs: Record<string, boolean>
}

export const DEFAULT_SELECTION: Selection = { others: 'newest', runs: {} }

/** Exactly these runs. */
export const selectionOf = (ids: readonly string[]): Selection => ({
  others: 'none',
  runs: Object.fromEntries(ids.map((id) => [id, true])),
})

export const newestFirst = <Run extends Pick<RunLine, 'id' | 'startedAt'>>(runs: Iterable<Run>): Run[] =>
  [...runs].sort((a, b) => (b.startedAt ?? 0) - (a.startedAt ?? 0) || (a.id < b.id ? 1 : -1))

/**
 * Grouping shows all runs by default, since a group's mean needs all its runs.
 *
 * @param listed Newest first. So is the result, or live runs that overtake each other would reload charts.
 * @param sort Decides which runs come first.
 */
export function visibleOf(
  listed: readonly RunLine[],
  selection: Selection,
  isGrouped: boolean,
  sort = USUAL.sort,
): RunLine[] {
  const { others, runs } = selection
  const first = others === 'none' ? 0 : others === 'all' || isGrouped ? Infinity : RUNS_VISIBLE_AT_FIRST
  const sorted = sort === USUAL.sort ? listed : sortRuns(listed, sort)
  const wanted = sorted.filter(({ id }, at) => runs[id] ?? at < first)
  const byHand = wanted.filter(({ id }) => runs[id] === true)
  const kept = new Set(
    [...byHand, ...wanted.filter(({ id }) => runs[id] !== true)].slice(0, RUNS_VISIBLE_MAX),
  )
  return listed.filter((run) => kept.has(run))
}

/**
 * Gives every run a line style: `style % colours` is its colour, and the quotient its dash pattern.
 *
 * Runs take the colours in the order in which they started, so a new run changes no colour. Where visible
 * runs would share a colour, the one that was visible first keeps it, or else the newest. The others take
 * free styles.
 *
 * @param all The IDs of all runs, newest first.
 * @param before The styles of the runs that were visible until now.
 * @param chosen The colours that the user has given to runs. They may be equal.
 */
export function lineStyles(
  all: readonly string[],
  visible: ReadonlySet<string>,
  colours: number,
  before: ReadonlyMap<string, number> = new Map(),
  chosen: ReadonlyMap<string, number> = new Map(),
): Map<string, number> {
  const styles = new Map(all.map((id, at) => [id, chosen.get(id) ?? (all.length - 1 - at) % colours]))
  const shown = all.filter((id) => visible.has(id))
  const taken = new Set(shown.flatMap((id) => chosen.get(id) ?? []))
  const claim = (id: string, style: number | undefined): boolean => {
    if (style === undefined || taken.has(style)) return false
    taken.add(style)
    styles.set(id, style)
    return true
  }
  // A dashed line becomes solid again once there are enough colours for all.
  const keptOf = (id: string): number | undefined =>
    shown.length > colours || (before.get(id) ?? 0) < colours ? before.get(id) : undefined
  const added = shown.filter((id) => !chosen.has(id) && !claim(id, keptOf(id)))
  const clashing = added.filter((id) => !claim(id, styles.get(id)))
  for (const id of clashing) {
    const own = styles.get(id)!
    let style = own
    for (let n = 1; taken.has(style); n++) style = Math.floor(n / colours) * colours + ((own + n) % colours)
    claim(id, style)
  }
  return styles
}

/** Groups metric names by the text before their first `/`, keeping their order. No prefix gives ''. */
export function byPrefix(names: readonly string[]): Map<string, string[]> {
  const sections = new Map<string, string[]>()
  for (const name of names) {
    const prefix = name.slice(0, Math.max(0, name.indexOf('/')))
    if (!sections.has(prefix)) sections.set(prefix, [])
    sections.get(prefix)!.push(name)
  }
  return sections
}

/** The searches that show a large section as a heatmap: one per numbered family, or else the section. */
export function heatmapSearches(prefix: string, names: readonly string[]): string[] {
  if (names.length <= COMBINED_LINES_MAX) return []
  const families = [...Map.groupBy(names, (name) => name.replace(/[\d\s]+/g, '*'))]
    .filter(([, its]) => its.length > COMBINED_LINES_MAX)
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([search]) => search)
  if (families.length > 0) return families.slice(0, HEATMAPS_OFFERED_MAX)
  return prefix === '' ? [] : [`${prefix.replace(/\s+/g, '*')}/*`]
}
