/** Named views. The server stores them for all viewers; readers keep theirs in the browser. */
import { signal } from '@preact/signals'
import { linkWithLayout, viewsIn, whyNotViewName, withView, type SavedView } from '../../model/core-views.ts'
import { readLocally, shownLayout, storage, writeLocally } from '../preferences.ts'
import { request } from '../request.ts'
import { view } from '../store.ts'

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

async function store(name: string, link: string | null, isLocal: boolean): Promise<void> {
  const why = whyNotViewName(name)
  if (why !== null) throw new Error(why)
  if (isLocal) writeLocally('views', withView(readLocally('views'), name, link))
  else await request('set-view', { name, link })
}

/** Saves what is shown now, in place of any view of that name. */
export const saveView = (name: string): Promise<void> =>
  store(name, linkWithLayout({ ...view.peek(), chosen: [] }, shownLayout()), savesLocally())

export const deleteView = ({ name, isLocal }: ListedView): Promise<void> => store(name, null, isLocal)
