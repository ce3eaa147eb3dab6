/**
 * Decides whose view an address shows. The viewer's own settings follow them from page to page. A link with
 * other settings opens a temporary view, so that neither it nor later changes replace the viewer's own.
 */
import { batch, computed, signal } from '@preact/signals'
import { linkOf, USUAL, viewOf, type View } from '../../model/core-link.ts'
import { extrasOf, settingsOf, withSettings, type SavedView } from '../../model/core-views.ts'
import { selectionOf } from '../../model/core-workspace.ts'
import type { FirstProject } from '../../types.ts'
import { runQueries } from '../client.ts'
import {
  ownLayout,
  preference,
  replaceLayout,
  selectLayout,
  shownLayout,
  showTemporary,
  storage,
  syncPreferences,
  temporary,
  type Temporary,
} from '../preferences.ts'
import { errorText } from '../request.ts'
import { client, type HistoryEntry, linked, record, view, viewOfLocation } from '../store.ts'
import { loadSavedViews, savedViews } from './saved-views.ts'

const settings = preference('settings', settingsOf(USUAL))
let first: FirstProject = { project: '', isOnlyOne: true }

/** With one project, "All projects" is that project, so that its workspace stays when a second appears. */
const enter = ({ project }: View): void =>
  selectLayout(project || (first.isOnlyOne ? first.project || null : ''))

function withOwnSettings(place: View): View {
  enter(place)
  const own = viewOf(settings.peek())
  // Earlier releases stored the settings of the last project that was open.
  const fits = ['', place.project || first.project].includes(own.project)
  return { ...withSettings(place, fits ? own : USUAL), project: place.project }
}

const unopened = signal<{ why: string; shown: View } | null>(null)
/** Why a link's saved view was not opened, until the viewer goes on; '': it was. */
export const linkProblem = computed(() => (unopened.value?.shown === view.value ? unopened.value.why : ''))

/** Opens the address once the viewer's layout has arrived. Later calls retry storing its changes. */
export async function syncView(): Promise<void> {
  const isFirst = storage.peek() === null
  if (isFirst) first = await runQueries.firstProject(linked.peek()[0])
  await syncPreferences()
  if (!isFirst) return
  await openAddress(true)
  view.subscribe((now) => {
    if (temporary.peek() === null) settings.value = settingsOf(now)
  })
  temporary.subscribe(() => record('replaceState', location.hash))
}

/** Follows Back, Forward and an edited address. */
export function followAddress(): void {
  if (client.isSaved || storage.peek() === null) view.value = viewOfLocation()
  else void openAddress(false)
}

async function openAddress(isLoad: boolean): Promise<void> {
  const [entry, asked] = [history.state as HistoryEntry | null, viewOfLocation()]
  if (entry !== null) {
    // Back returns to a page, not to the settings of that time.
    return show(isLoad || entry.temporary !== null ? asked : withOwnSettings(asked), entry.temporary)
  }
  const { name, layout } = extrasOf(location.hash)
  if (layout !== null) return openLink({ name: '', link: location.hash }, 'replaceState')
  if (name !== null) return openByName(name)
  // Such as the links that `rankzero ui` prints. No filter may hide the runs that they name.
  const isPlain = isLoad && settingsOf(asked) === settingsOf(USUAL)
  const unfiltered = asked.runs.length > 1 && { runFilter: '', groupBy: '' }
  const isOpen = isPlain && asked.project === '' && !first.isOnlyOne
  const own = withOwnSettings(isOpen ? { ...asked, project: first.project } : asked)
  const next = isPlain ? { ...own, ...unfiltered } : asked
  const isOwn = asked.shown.length === 0 && settingsOf(next) === settingsOf(own)
  show(next, isOwn ? null : { name: '', layout: { ...ownLayout(), ...selectionIn(asked) } })
}

async function openByName(name: string): Promise<void> {
  let why = 'it was deleted, or saved for another runs directory'
  await loadSavedViews().catch((error: unknown) => (why = errorText(error)))
  const found = savedViews.peek().find((one) => one.name === name)
  if (found !== undefined) return openLink(found, 'replaceState')
  show(withOwnSettings(USUAL), null)
  unopened.value = { why: `Cannot open the view “${name}”, so this is your own: ${why}.`, shown: view.peek() }
}

const selectionIn = ({ shown }: View): object => (shown.length > 0 ? { selection: selectionOf(shown) } : {})

export function openLink({ name, link }: SavedView, how: 'pushState' | 'replaceState' = 'pushState'): void {
  const next = viewOf(link)
  show(next, { name, link, layout: { ...extrasOf(link).layout, ...selectionIn(next) } }, how, link)
}

function show(
  next: View,
  shown: Temporary | null,
  how: 'pushState' | 'replaceState' = 'replaceState',
  link = linkOf(next),
): void {
  batch(() => {
    if (!client.isSaved) enter(next)
    showTemporary(shown)
    record(how, link)
    view.value = next
  })
}

/** Opens the viewer's own view of a project, or with '' of all. */
export function openProject(project: string): void {
  const place = { ...USUAL, section: view.peek().section, project }
  batch(() => show(client.isSaved ? place : withOwnSettings(place), null, 'pushState'))
}

export const returnToOwnView = (): void =>
  show(withOwnSettings({ ...view.peek(), shown: [] }), null, 'pushState')

/** Replaces the viewer's own view with the temporary one. */
export function keepView(): void {
  replaceLayout({ ...shownLayout(), report: null })
  show({ ...view.peek(), shown: [] }, null)
}

/** Shows the current page with the default settings and layout, as a temporary view. */
export const showDefaultView = (): void =>
  show(
    { ...USUAL, section: view.peek().section, project: view.peek().project },
    { name: '', layout: {} },
    'pushState',
  )
