/**
 * Layout choices that outlive the page: pins, collapsed sections, columns and visible runs.
 *
 * The server stores them, so that they do not depend on its port. A viewer who may not write to the server
 * keeps them in the browser. A saved report keeps none.
 */
import { batch, signal, type Signal } from '@preact/signals'

const PREFIX = 'rankzero.'

interface Known {
  value: Signal<unknown>
  /** The value that storage has, or the default. */
  stored: unknown
}

const known = new Map<string, Known>()
let place: 'nowhere' | 'browser' | 'server' = 'nowhere'
let layout: Record<string, unknown> = {}
let isSending = false

/**
 * A signal whose value is stored as JSON whenever it is assigned. Calls with the same key share one signal.
 *
 * @param initial The value until the user changes it. A stored value of another JSON type is ignored.
 */
export function preference<Value>(key: string, initial: Value): Signal<Value> {
  if (!known.has(key)) {
    const one: Known = { value: signal(initial), stored: initial }
    known.set(key, one)
    restore(key, one)
    one.value.subscribe((now) => {
      if (now !== one.stored) void storeChanges()
    })
  }
  return known.get(key)!.value as Signal<Value>
}

/** Loads the layout on the first call, and later retries changes that did not reach the server. */
export async function syncPreferences(): Promise<void> {
  if (place !== 'nowhere') return void storeChanges()
  const response = await fetch('api/layout')
  if (!response.ok) throw new Error((await response.text()).trim())
  const answer = (await response.json()) as { layout: typeof layout | null }
  if (place !== 'nowhere') return
  place = answer.layout === null ? 'browser' : 'server'
  layout = answer.layout ?? {}
  batch(() => known.forEach((one, key) => restore(key, one)))
}

const kindOf = (value: unknown): string => Object.prototype.toString.call(value)

function restore(key: string, one: Known): void {
  const found = place === 'browser' ? readLocally(key) : layout[key]
  if (kindOf(found) === kindOf(one.stored)) one.value.value = one.stored = found
}

function readLocally(key: string): unknown {
  try {
    return JSON.parse(localStorage.getItem(PREFIX + key) ?? '')
  } catch {
    return undefined
  }
}

/** One request at a time, so that an earlier value cannot overtake a later one. */
async function storeChanges(): Promise<void> {
  const changed = [...known].flatMap(([key, { value, stored }]) =>
    value.peek() === stored ? [] : [[key, value.peek()] as const],
  )
  if (isSending || place === 'nowhere' || changed.length === 0) return
  isSending = true
  try {
    if (place === 'server') {
      const body = JSON.stringify(Object.fromEntries(changed))
      const headers = { 'content-type': 'application/json' }
      const response = await fetch('api/set-layout', { method: 'POST', headers, body })
      if (!response.ok) console.warn(`The layout was not saved: ${await response.text()}`)
    } else for (const [key, value] of changed) localStorage.setItem(PREFIX + key, JSON.stringify(value))
    for (const [key, value] of changed) known.get(key)!.stored = value
  } catch {
    // The server is away, or the browser's storage is blocked. The next sync tries again.
    return
  } finally {
    isSending = false
  }
  await storeChanges()
}
