/** Layout choices that outlive the page: pins, collapsed sections, columns and visible runs. */
import { signal, type Signal } from '@preact/signals'
import { isSaved } from './saved.ts'

const PREFIX = 'rankzero.'
const known = new Map<string, Signal<unknown>>()

/**
 * A signal whose value is stored as JSON whenever it is assigned. Calls with the same key share one signal.
 *
 * @param initial The value until the user changes it. A stored value of another JSON type is ignored.
 */
export function preference<Value>(key: string, initial: Value): Signal<Value> {
  if (!known.has(key)) {
    const stored = read(key)
    const value = signal(kindOf(stored) === kindOf(initial) ? stored : initial)
    const first = value.peek()
    let isChanged = false
    value.subscribe((now) => {
      isChanged ||= now !== first
      if (isChanged) write(key, now)
    })
    known.set(key, value)
  }
  return known.get(key) as Signal<Value>
}

const kindOf = (value: unknown): string => Object.prototype.toString.call(value)

function read(key: string): unknown {
  try {
    return isSaved() ? undefined : JSON.parse(localStorage.getItem(PREFIX + key) ?? '')
  } catch {
    return undefined
  }
}

function write(key: string, value: unknown): void {
  try {
    if (!isSaved()) localStorage.setItem(PREFIX + key, JSON.stringify(value))
  } catch {
    // Storage is blocked or full; the choice lasts until the page is closed.
  }
}
