/** What a saved view records so that it stays as its author saw it: runs, colors, title and date. Pure. */
import { pageOf, type View } from './core-link.ts'
import { hasShapeOf, linkWithLayout, type Layout } from './core-views.ts'
import { DEFAULT_SELECTION, selectionOf, type Selection } from './core-workspace.ts'

/** The styles are those of `lineStyles`. */
type SavedRun = [id: string, style: number, groupStyle: number]

/** Stored in the layout under `report`. Views of earlier releases have none, and follow their filter. */
export interface Report {
  title: string
  /** In ms since 1970; 0: this is no report. */
  savedAt: number
  /** The query that `runs` is the fixed result of; '': the view follows its filter. */
  query: string
  groupBy: string
  /** The visible ones come first. */
  runs: SavedRun[]
}

export const NO_REPORT: Report = { title: '', savedAt: 0, query: '', groupBy: '', runs: [] }

type Runs = readonly { id: string }[]

/** What is on the author's screen. */
export interface Screen {
  view: View
  layout: Layout
  listed: Runs
  visible: Runs
  styles: ReadonlyMap<string, number>
  groups: readonly { runs: Runs; style: number }[]
}

const queryOf = ({ project, runFilter, showArchived }: View): string =>
  JSON.stringify([project, runFilter, showArchived])

const isStyle = (value: unknown): value is number => Number.isInteger(value) && Number(value) >= 0

/** Skips what is malformed, since a link can hold anything. */
export function reportOf(stored: unknown): Report {
  if (!hasShapeOf(stored, NO_REPORT)) return NO_REPORT
  const runs = stored.runs.filter((run) => Array.isArray(run) && isStyle(run[1]) && isStyle(run[2]))
  return { ...stored, runs }
}

export const storedSelection = ({ selection }: Layout): Selection =>
  hasShapeOf(selection, DEFAULT_SELECTION) ? selection : DEFAULT_SELECTION

/** A workspace keeps its visible runs, and the run table and Sweep all that they list. */
export function reportLink(screen: Screen, title: string, savedAt: number, followsFilter: boolean): string {
  const { view, layout, listed, styles, groups } = screen
  const visible = screen.visible.map(({ id }) => id)
  const hasList = !followsFilter && !['workspace', 'run'].includes(pageOf(view))
  const ids = new Set([...visible, ...(hasList ? listed.map(({ id }) => id) : [])])
  const groupStyles = new Map(groups.flatMap(({ runs, style }) => runs.map(({ id }) => [id, style] as const)))
  const report: Report = {
    title,
    savedAt,
    query: followsFilter ? '' : queryOf(view),
    groupBy: view.groupBy,
    runs: [...ids].map((id) => [id, styles.get(id) ?? 0, groupStyles.get(id) ?? 0]),
  }
  const own = storedSelection(layout)
  // A selection of single runs would never admit a new one.
  const following = own.others === 'none' ? DEFAULT_SELECTION : own
  const selection = followsFilter ? following : selectionOf(visible)
  return linkWithLayout({ ...view, chosen: [], shown: [] }, { ...layout, selection, report })
}

/** A viewer who changes the filter searches all runs again. */
export const isFixed = (report: Report, view: View): boolean => report.query === queryOf(view)

/** The runs of a fixed report, even if they no longer match its filter, and those that the link names. */
export function runsOfReport<Run extends { id: string }>(
  report: Report,
  all: readonly Run[],
  named: readonly string[],
): Run[] {
  const ids = new Set([...report.runs.map(([id]) => id), ...named])
  return all.filter(({ id }) => ids.has(id))
}

/** The styles that `lineStyles` must not change: the report's, unless the user has chosen a color. */
export function fixedStyles(
  report: Report,
  visible: ReadonlySet<string>,
  chosen: object,
  colors: number,
): Map<string, number> {
  const styles = new Map<string, number>()
  const taken = new Set<number>()
  for (const [id, style] of report.runs) {
    // A run that was hidden when the report was saved may have the style of a visible one.
    if (visible.has(id) && taken.has(style)) continue
    if (visible.has(id)) taken.add(style)
    styles.set(id, style)
  }
  for (const [id, at] of Object.entries(chosen)) if (isStyle(at) && at < colors) styles.set(id, at)
  return styles
}

/**
 * Groups take the styles that they have in the report, or else without the filter.
 *
 * @param unfiltered The groups of all runs of the project.
 */
export function withGroupStyles<Group extends { runs: Runs }>(
  groups: readonly Group[],
  report: Report,
  groupBy: string,
  unfiltered: readonly { runs: Runs }[] = [],
): (Group & { style: number })[] {
  const saved = new Map(
    report.groupBy === groupBy
      ? report.runs.map(([id, , style]) => [id, style])
      : unfiltered.flatMap(({ runs }, style) => runs.map(({ id }) => [id, style] as const)),
  )
  const [reserved, taken] = [new Set(saved.values()), new Set<number>()]
  let free = 0
  return groups.map((group) => {
    while (reserved.has(free)) free++
    const style = group.runs.flatMap(({ id }) => saved.get(id) ?? []).find((one) => !taken.has(one)) ?? free++
    taken.add(style)
    return { ...group, style }
  })
}
