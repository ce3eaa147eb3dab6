/**
 * One viewer's layout: pins, collapsed sections, chart options, columns and visible runs.
 * Each project has its own. It starts from the one layout that earlier releases stored.
 *
 * The server stores it under an ID in a cookie, because a browser's own storage is tied to the port. The
 * browser keeps each change until the server has it, so a reload loses none. For a viewer who may not write,
 * that is for good. Changes are merged with those of other tabs. A saved report keeps nothing.
 */
import { batch, signal, type Signal } from '@preact/signals'
import { mergedValues, type LayoutChange } from '../model/core-merge.ts'
import { hasShapeOf, parseObject, type Layout, type ViewerAnswer } from '../model/core-views.ts'
import { errorText, request } from './request.ts'

/** Earlier releases kept each preference under a key of its own. */
const EARLIER_PREFIX = 'rankzero.'
const COOKIE = 'rankzero-viewer'
/** The longest that browsers allow (s). Each visit renews it. */
const COOKIE_AGE = 400 * 86_400
/** These are the same in all projects. */
const COMMON = new Set(['sidebar', 'sidebarWidth'])
const PROJECT_PREFIX = 'project:'
/** These are never part of a link or a saved view. */
const PERSONAL = new Set(['settings', ...COMMON])

interface Known {
  value: Signal<unknown>
  initial: unknown
  /** The value that the layout has, or the default. */
  recorded: unknown
}

/** A linked or saved view. It is shown instead of the viewer's own, which stays as it is. */
export interface Temporary {
  /** '' unless it is a saved view. */
  name: string
  /** What it was opened from, if that has a layout. */
  link?: string
  layout: Layout
}

/** Change it with `showTemporary`. */
export const temporary = signal<Temporary | null>(null)
/** Null until the layout is loaded. */
export const storage = signal<Pick<ViewerAnswer, 'isStored' | 'scope'> | null>(null)
/** Why the last change was not stored; '': it was. */
export const storageProblem = signal('')

const known = new Map<string, Known>()
let own: Layout = {}
const NO_CHANGE: LayoutChange = { values: {}, bases: {} }
let unsent = NO_CHANGE
/** What the stored keys of the current project begin with. */
let prefix = ''
let viewerId = ''
let isSending = false

/**
 * A signal whose value is stored as JSON whenever it is assigned. Calls with the same key share one signal.
 *
 * @param initial The value until the user changes it. A stored value of another shape is ignored.
 */
export function preference<Value>(key: string, initial: Value): Signal<Value> {
  if (!known.has(key)) {
    const recorded = valueOf(key, initial)
    const one: Known = { value: signal(recorded), initial, recorded }
    known.set(key, one)
    one.value.subscribe((now) => {
      if (now === one.recorded) return
      const before = one.recorded
      one.recorded = now
      const shown = temporaryFor(key)
      if (shown === null) changeOwn({ values: { [key]: now }, bases: { [key]: before } })
      else temporary.value = { ...shown, layout: { ...shown.layout, [key]: now } }
    })
  }
  return known.get(key)!.value as Signal<Value>
}

const temporaryFor = (key: string): Temporary | null => (PERSONAL.has(key) ? null : temporary.peek())

function valueOf(key: string, initial: unknown): unknown {
  const shown = temporaryFor(key)
  const found = shown === null ? own[prefix + key in own ? prefix + key : key] : shown.layout[key]
  return hasShapeOf(found, initial) ? found : initial
}

const shareable = (layout: Layout): Layout =>
  Object.fromEntries(Object.entries(layout).filter(([key, value]) => value !== null && !PERSONAL.has(key)))

export function ownLayout(): Layout {
  const entries = Object.entries(own)
  const earlier = entries.filter(([key]) => !key.startsWith(PROJECT_PREFIX))
  const ofProject = entries.flatMap(([key, value]) =>
    prefix !== '' && key.startsWith(prefix) ? [[key.slice(prefix.length), value] as const] : [],
  )
  return shareable(Object.fromEntries([...earlier, ...ofProject]))
}

/** Switches to a project's layout. '' is that of all projects, and null the one that each starts from. */
export function selectLayout(project: string | null): void {
  const next = project === null ? '' : `${PROJECT_PREFIX}${JSON.stringify(project)}:`
  if (next === prefix) return
  prefix = next
  showTemporary(temporary.peek())
}

/** What a link or a saved view needs to show the same. */
export const shownLayout = (): Layout => shareable(temporary.peek()?.layout ?? ownLayout())

/** Null returns to the viewer's own layout. */
export function showTemporary(next: Temporary | null): void {
  batch(() => {
    temporary.value = next
    for (const [key, one] of known) one.value.value = one.recorded = valueOf(key, one.initial)
  })
}

/** Replaces the viewer's own layout, and shows it. */
export function replaceLayout(layout: Layout): void {
  const cleared = Object.fromEntries(Object.keys(ownLayout()).map((key) => [key, null]))
  changeOwn({ values: { ...cleared, ...layout }, bases: {} })
  showTemporary(null)
}

/** One change that has the effect of two. */
function combined(first: LayoutChange, second: LayoutChange): LayoutChange {
  const bases = Object.entries({ ...second.bases, ...first.bases }).filter(([key]) =>
    [first, second].every((one) => key in one.bases || !(key in one.values)),
  )
  return {
    values: { ...first.values, ...mergedValues(first.values, second) },
    bases: Object.fromEntries(bases),
  }
}

const localChange = (): LayoutChange => ({ values: readLocally('layout'), bases: readLocally('bases') })

function writeLocalChange({ values, bases }: LayoutChange): void {
  writeLocally('layout', values)
  writeLocally('bases', bases)
}

function changeOwn({ values, bases }: LayoutChange): void {
  const prefixed = (layout: Layout): Layout =>
    Object.fromEntries(
      Object.entries(layout).map(([key, value]) => [COMMON.has(key) ? key : prefix + key, value]),
    )
  const change = { values: prefixed(values), bases: prefixed(bases) }
  own = { ...own, ...change.values }
  unsent = combined(unsent, change)
  if (storage.peek() === null) return
  const isLocal = storage.peek()?.isStored === false
  try {
    writeLocalChange(combined(localChange(), change))
    if (isLocal) queueMicrotask(() => adopt(readLocally('layout')))
  } catch (error) {
    if (isLocal) reportUnsaved(error)
  }
  void sendChanges()
}

/** Shows what merging has added. */
function adopt(values: Layout): void {
  const changed = Object.entries(values).filter(
    ([key, one]) => JSON.stringify(one) !== JSON.stringify(own[key]),
  )
  if (changed.length === 0) return
  own = { ...own, ...Object.fromEntries(changed) }
  showTemporary(temporary.peek())
}

function reportUnsaved(error: unknown): void {
  storageProblem.value = `Your settings were not saved: ${errorText(error)}`
}

/** Loads the layout on the first call, and later retries changes that did not reach the server. */
export async function syncPreferences(): Promise<void> {
  if (storage.peek() !== null) return void sendChanges()
  viewerId = identify()
  const { initial, own: served, isStored, scope } = await request<ViewerAnswer>(`viewer?id=${viewerId}`)
  storage.value = { isStored, scope }
  unsent = combined(localChange(), unsent)
  const earlier = isStored ? { ...earlierLayout(), ...initial } : { ...initial, ...earlierLayout() }
  own = { ...earlier, ...served, ...mergedValues(served, unsent) }
  showTemporary(temporary.peek())
}

/** '' if cookies are blocked. */
function identify(): string {
  const stored = (): string => new RegExp(`${COOKIE}=([0-9a-f]{32})`).exec(document.cookie)?.[1] ?? ''
  const random = Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => (byte % 16).toString(16))
  try {
    document.cookie = `${COOKIE}=${stored() || random.join('')}; Path=/; Max-Age=${COOKIE_AGE}; SameSite=Lax`
    return stored()
  } catch {
    return ''
  }
}

function earlierLayout(): Layout {
  try {
    const keys = Object.keys(localStorage).filter((key) => key.startsWith(EARLIER_PREFIX))
    return Object.fromEntries(
      keys.map((key) => [key.slice(EARLIER_PREFIX.length), JSON.parse(localStorage.getItem(key)!)]),
    )
  } catch {
    return {}
  }
}

const localKey = (part: string): string => `rankzero:${storage.peek()?.scope}:${part}`

/** What this browser has stored for this runs directory. */
export function readLocally(part: 'layout' | 'bases' | 'views'): Record<string, unknown> {
  try {
    return parseObject(localStorage.getItem(localKey(part)) ?? '') ?? {}
  } catch {
    return {}
  }
}

/** @throws If the browser's storage is blocked or full. */
export const writeLocally = (part: 'layout' | 'bases' | 'views', value: object): void =>
  localStorage.setItem(localKey(part), JSON.stringify(value))

/** One request at a time, so that an earlier value cannot overtake a later one. */
async function sendChanges(): Promise<void> {
  const change = unsent
  if (isSending || storage.peek()?.isStored !== true || Object.keys(change.values).length === 0) return
  isSending = true
  unsent = NO_CHANGE
  try {
    const { values } = await request<Pick<LayoutChange, 'values'>>(`set-viewer?id=${viewerId}`, change)
    storageProblem.value = ''
    adopt(Object.fromEntries(Object.entries(values).filter(([key]) => !(key in unsent.values))))
    const local = localChange()
    const isSent = ([key]: [string, unknown]): boolean => key in change.values && !(key in unsent.values)
    const left = (layout: Layout): Layout =>
      Object.fromEntries(Object.entries(layout).filter((one) => !isSent(one)))
    if (Object.entries(local.values).some(isSent))
      writeLocalChange({ values: left(local.values), bases: left(local.bases) })
  } catch (error) {
    // If the server is away, the next sync tries again.
    if (error instanceof TypeError) unsent = combined(change, unsent)
    else reportUnsaved(error)
    return
  } finally {
    isSending = false
  }
  await sendChanges()
}
