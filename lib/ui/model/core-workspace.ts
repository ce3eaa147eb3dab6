/** Which runs the workspace draws, in which colours, and how its charts are arranged. Pure. */
import { RUNS_VISIBLE_AT_FIRST, RUNS_VISIBLE_MAX } from '../limits.ts'
import type { RunLine } from '../types.ts'

export interface Selection {
  /** Which of the runs without an entry in `runs` are visible. */
  others: 'newest' | 'all' | 'none'
  /** The runs that the user has shown or hidden, by ID. */
  runs: Record<string, boolean>
}

export const DEFAULT_SELECTION: Selection = { others: 'newest', runs: {} }

export const newestFirst = <Run extends Pick<RunLine, 'id' | 'startedAt'>>(runs: Iterable<Run>): Run[] =>
  [...runs].sort((a, b) => (b.startedAt ?? 0) - (a.startedAt ?? 0) || (a.id < b.id ? 1 : -1))

/** `listed` is newest first. Grouping shows all runs by default, since a group's mean needs all its runs. */
export function visibleOf(listed: readonly RunLine[], selection: Selection, isGrouped: boolean): RunLine[] {
  const { others, runs } = selection
  const first = others === 'none' ? 0 : others === 'all' || isGrouped ? Infinity : RUNS_VISIBLE_AT_FIRST
  const wanted = listed.filter(({ id }, at) => runs[id] ?? at < first)
  if (wanted.length <= RUNS_VISIBLE_MAX) return wanted
  const byHand = wanted.filter(({ id }) => runs[id] === true)
  const kept = new Set(
    [...byHand, ...wanted.filter(({ id }) => runs[id] !== true)].slice(0, RUNS_VISIBLE_MAX),
  )
  return wanted.filter((run) => kept.has(run))
}

/**
 * Gives every run a line style: `style % colours` is its colour, and the quotient its dash pattern.
 *
 * Runs take the colours in the order in which they started, so a new run changes no colour. Where visible
 * runs would share a colour, the newest keeps it and the others take free styles.
 *
 * @param all The IDs of all runs, newest first.
 */
export function lineStyles(
  all: readonly string[],
  visible: ReadonlySet<string>,
  colours: number,
): Map<string, number> {
  const styles = new Map(all.map((id, at) => [id, (all.length - 1 - at) % colours]))
  const taken = new Set<number>()
  const clashing: string[] = []
  for (const [id, style] of styles) {
    if (!visible.has(id)) continue
    if (taken.has(style)) clashing.push(id)
    taken.add(style)
  }
  for (const id of clashing) {
    const own = styles.get(id)!
    let style = own
    for (let n = 1; taken.has(style); n++) style = Math.floor(n / colours) * colours + ((own + n) % colours)
    taken.add(style)
    styles.set(id, style)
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
