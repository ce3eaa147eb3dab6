/** A saved view for `rankzero ui --view`: its link, and the runs that a report of it needs. */
import { wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { parseFilter } from '../../reader/core-filter.ts'
import { RUNS_VISIBLE_AT_FIRST } from '../limits.ts'
import { groupRuns } from '../model/core-groups.ts'
import { pageOf, viewOf } from '../model/core-link.ts'
import {
  fixedStyles,
  isFixed,
  reportLink,
  reportOf,
  runsOfReport,
  storedSelection,
  withGroupStyles,
  type Screen,
} from '../model/core-report.ts'
import { extrasOf, linkWithLayout, type SavedView } from '../model/core-views.ts'
import { lineStyles, newestFirst, selectionOf, visibleOf } from '../model/core-workspace.ts'
import type { RunLine } from '../types.ts'
import { RunData } from './run-data.ts'
import type { RunSource } from './run-index.ts'
import { UserState } from './user-state.ts'
import { ViewStore } from './view-store.ts'

/** @throws RankzeroError USAGE if the directory has no view of this name. */
export function findView(dir: string, name: string): SavedView {
  const views = new ViewStore(new UserState(dir), dir).views() ?? []
  const found = views.find((one) => one.name === name)
  if (found !== undefined) return found
  const names = views.map((one) => JSON.stringify(one.name)).join(', ')
  const remedy = names === '' ? 'save one in the dashboard first' : `specify one of: ${names}`
  throw new RankzeroError('USAGE', `there is no saved view ${JSON.stringify(name)} for ${dir}`, remedy)
}

/** What the dashboard shows when it opens this link. */
export function screenOf(link: string, runs: readonly RunLine[]): Screen {
  const [view, layout, all] = [viewOf(link), extrasOf(link).layout ?? {}, newestFirst(runs)]
  const report = reportOf(layout['report'])
  const named = view.runs.length > 0 ? view.runs : view.shown
  const { matches } = parseFilter(view.runFilter, all, view.showArchived)
  const isOfProject = (run: RunLine): boolean => ['', run.project].includes(view.project)
  const listed = isFixed(report, view)
    ? runsOfReport(report, all, named)
    : all.filter((run) => named.includes(run.id) || (isOfProject(run) && matches(run)))
  const selection = named.length > 0 ? selectionOf(named) : storedSelection(layout)
  const visible = visibleOf(listed, selection, view.groupBy !== '', view.sort)
  const [ids, colors] = [new Set(visible.map(({ id }) => id)), RUNS_VISIBLE_AT_FIRST]
  const fixed = fixedStyles(report, ids, layout['colours'] ?? {}, colors)
  const styles = lineStyles(
    all.map(({ id }) => id),
    ids,
    colors,
    new Map(),
    fixed,
  )
  const unfiltered = groupRuns(all.filter(isOfProject), view.groupBy)
  const groups = withGroupStyles(groupRuns(listed, view.groupBy), report, view.groupBy, unfiltered)
  return { view, layout, listed, visible, styles, groups }
}

/**
 * A view that follows its filter is fixed as it is now. `runs` has only those that it shows, because a report
 * is passed on.
 */
export async function reportOfView(
  source: RunSource,
  saved: SavedView,
): Promise<{ link: string; runs: Set<string> }> {
  const view = viewOf(saved.link)
  const link = isFixed(reportOf(extrasOf(saved.link).layout?.['report']), view)
    ? saved.link
    : reportLink(screenOf(saved.link, await linesOf(source)), saved.name, wallMs(), false)
  if (pageOf(view) === 'artifacts') return { link: withoutRuns(link), runs: new Set() }
  const { runs } = reportOf(extrasOf(link).layout?.['report'])
  return { link, runs: new Set([...runs.map(([id]) => id), ...view.runs, view.baseline]) }
}

/** The Artifacts page shows no run, so its report must not name those of the workspace. */
function withoutRuns(link: string): string {
  const report = { ...reportOf(extrasOf(link).layout?.['report']), runs: [] }
  return linkWithLayout({ ...viewOf(link), baseline: '' }, { report })
}

async function linesOf(source: RunSource): Promise<RunLine[]> {
  const data = new RunData(source)
  try {
    for (;;) {
      const { runs, isPart } = await data.runs(0)
      if (!isPart) return runs
    }
  } finally {
    data.close()
  }
}
