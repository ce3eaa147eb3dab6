/**
 * A view is what a viewer sees: the settings in the address, and a layout. A link can carry both, and a saved
 * view is a link with a name. Pure.
 */
import { VIEW_NAME_CHARS_MAX } from '../limits.ts'
import { linkOf, USUAL, type View } from './core-link.ts'

/** The page's preferences by key, such as pins, columns and visible runs. Null stands for the default. */
export type Layout = Record<string, unknown>

export interface SavedView {
  name: string
  /** The part of a link from `#` on. */
  link: string
}

/** `GET api/viewer?id=…` */
export interface ViewerAnswer {
  /** The one layout that earlier releases stored for all viewers. Each viewer starts from it. */
  initial: Layout
  own: Layout
  /** Whether the server stores this viewer's changes. Otherwise the browser does. */
  isStored: boolean
  /** Identifies the runs directory, since one address can serve several over time. */
  scope: string
}

/** The fields that say where the viewer is. Every other field is a setting, and stays on a page change. */
const PLACE: readonly (keyof View)[] = [
  'section',
  'runs',
  'shown',
  'tab',
  'artifact',
  'page',
  'chosen',
  'filter',
  'from',
  'to',
  'span',
  'rank',
  'rankRole',
  'step',
  'time',
  'map',
  'order',
  'rankGroup',
  'point',
  'mediaSteps',
  'versionSort',
  'showsAllMetrics',
]

/** The place of one view with the settings of another. */
export const withSettings = (place: View, settings: View): View => ({
  ...settings,
  ...Object.fromEntries(PLACE.map((field) => [field, place[field]])),
})

/** The settings alone, as a link to the home page. Each project has its own. */
export const settingsOf = (view: View): string => linkOf({ ...withSettings(USUAL, view), project: '' })

/** A link that opens the same view for any viewer. */
export function linkWithLayout(view: View, layout: Layout): string {
  const link = linkOf(view)
  const query = new URLSearchParams({ layout: JSON.stringify(layout) }).toString()
  return `${link}${link.includes('?') ? '&' : '?'}${query}`
}

/** A link that opens a view stored on the server, including later changes to it. */
export const linkToSaved = (name: string): string => `#/?${new URLSearchParams({ view: name }).toString()}`

/** What a link carries besides its `View`. */
export function extrasOf(link: string): { name: string | null; layout: Layout | null } {
  const query = new URLSearchParams(link.split('?', 2)[1])
  return { name: query.get('view'), layout: parseObject(query.get('layout') ?? '') }
}

/** Null unless the text is a JSON object. */
export function parseObject(text: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(text)
    return kindOf(value) === kindOf({}) ? (value as Record<string, unknown>) : null
  } catch {
    return null
  }
}

const kindOf = (value: unknown): string => Object.prototype.toString.call(value)

/** Whether a value from storage or from a link has the type and the fields of a preference's default. */
export function hasShapeOf<Value>(value: unknown, initial: Value): value is Value {
  if (kindOf(value) !== kindOf(initial)) return false
  if (kindOf(initial) !== kindOf({})) return true
  return Object.entries(initial as Layout).every(([key, one]) => hasShapeOf((value as Layout)[key], one))
}

/** Why a view cannot have this name, or null. */
export function whyNotViewName(name: string): string | null {
  if (name.trim() === '') return 'the view has no name; enter one'
  if (/\p{Cc}/u.test(name)) return 'the name contains a line break or control character; use one line of text'
  if (Array.from(name).length <= VIEW_NAME_CHARS_MAX) return null
  return `the name is too long; use at most ${VIEW_NAME_CHARS_MAX} characters`
}

/** Stored views are an object of links by name. */
export const viewsIn = (stored: Record<string, unknown>): SavedView[] =>
  Object.entries(stored).flatMap(([name, link]) => (typeof link === 'string' ? [{ name, link }] : []))

/** Adds or replaces a stored view, or deletes it if `link` is null. */
export const withView = (
  stored: Record<string, unknown>,
  name: string,
  link: string | null,
): Record<string, unknown> =>
  Object.fromEntries(Object.entries({ ...stored, [name]: link }).filter(([, one]) => one !== null))

export const STALE_VIEW =
  'someone has changed this view meanwhile, so it was not replaced; use another name, or replace it again'

/** @param replaces The link that the author has seen under this name; null if none, undefined for any. */
export const isStaleView = (stored: Record<string, unknown>, name: string, replaces: unknown): boolean =>
  replaces !== undefined && Object.hasOwn(stored, name) && stored[name] !== replaces
