/** Named views. The server stores them for all viewers; readers keep theirs in the browser. */
import { signal } from '@preact/signals'
import { reportLink } from '../../model/core-report.ts'
import {
  isStaleView,
  STALE_VIEW,
  viewsIn,
  whyNotViewName,
  withView,
  type SavedView,
} from '../../model/core-views.ts'
import { readLocally, shownLayout, storage, writeLocally } from '../preferences.ts'
import { request } from '../request.ts'
import { styles } from '../run-colours.ts'
import { allRuns, filteredRuns, isLoaded, isPaging, view, visibleRuns } from '../store.ts'
import { listedGroups } from '../workspace/groups.ts'

export interface ListedView extends SavedView {
  isLocal: boolean
}

/** The server's views, then the browser's, each by name. */
export const savedViews = signal<readonly ListedView[]>([])

/** Whether this viewer's new views go to the browser. */
export const savesLocally = (): boolean => storage.value?.isStored !== true

const listed = (views: readonly SavedView[], isLocal: boolean): ListedView[] =>
  views
    .map((one) => ({ ...one, isLocal }))
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))

export async function loadSavedViews(): Promise<void> {
  let served: SavedView[] = []
  try {
    served = await request<SavedView[]>('views')
  } finally {
    savedViews.value = [...listed(served, false), ...listed(viewsIn(readLocally('views')), true)]
  }
}

async function store(
  name: string,
  link: string | null,
  isLocal: boolean,
  replaces?: string | null,
): Promise<void> {
  const why = whyNotViewName(name)
  if (why !== null) throw new Error(why)
  if (isLocal && isStaleView(readLocally('views'), name, replaces)) throw new Error(STALE_VIEW)
  if (isLocal) writeLocally('views', withView(readLocally('views'), name, link))
  else await request('set-view', { name, link, replaces })
}

/** Saves what is shown now. `replaces`: see `isStaleView`. */
export async function saveView(
  name: string,
  followsFilter: boolean,
  replaces: string | null,
): Promise<SavedView> {
  if (!followsFilter && (!isLoaded.peek() || isPaging.peek())) {
    throw new Error('the runs are still loading, so the view was not saved; try again when all are listed')
  }
  // "All projects" stands for the only one, and must not take in those that appear later.
  const [only = '', other] = new Set(allRuns.peek().map(({ project }) => project))
  const project = view.peek().project || (followsFilter && other === undefined ? only : '')
  const screen = {
    view: { ...view.peek(), project },
    layout: shownLayout(),
    listed: filteredRuns.peek(),
    visible: visibleRuns.peek(),
    styles: styles.peek(),
    groups: listedGroups.peek(),
  }
  const link = reportLink(screen, name, Date.now(), followsFilter)
  await store(name, link, savesLocally(), replaces)
  return { name, link }
}

export const deleteView = ({ name, isLocal }: ListedView): Promise<void> => store(name, null, isLocal)
