/**
 * Total conversions of whatever a user passes into JSON that can be written. Code of a value may run; it may
 * throw.
 */
import { Buffer } from 'node:buffer'
import { TEXT_BYTES_MAX } from '../limits.ts'
import { jsonNumber } from '../../record/index.ts'
import { isTensor, sizeOf } from './tensors.ts'

const DEPTH_MAX = 16
/** Values that are copied of one top-level entry. Ten times as many are copied in total. */
const NODES_MAX = 100_000
const WARNING_LENGTH_MAX = 1000
const TOO_LARGE = '[too large]'

/** Receives the name and the reason for each value that is replaced by a placeholder. */
export type Warn = (why: string) => void

/**
 * JSON-safe copy: numbers JSON lacks become words, a BigInt beyond 2^53 its digits,
 * functions and too deep values a note.
 */
export function plain(value: unknown, warn?: Warn): unknown {
  let [nodes, nodesMax] = [0, NODES_MAX]
  const above = new Set<object>()
  const path: string[] = []
  const lose = (placeholder: string, why: string): string => {
    // Without a path the whole value is lost, which its caller reports.
    if (path.length > 0) warn?.(`'${path.join('.')}' ${why}`)
    return placeholder
  }
  const cut = (): string => lose('[cut]', `is truncated at the limit of ${NODES_MAX} values`)
  const guarded = (read: () => unknown): unknown => {
    try {
      return read()
    } catch (error) {
      return lose('[threw]', `cannot be read (${reasonOf(error)})`)
    }
  }
  const copyEntry = (from: object, key: string, depth: number): [string, unknown] => {
    // One large value must not use up the limit of those after it.
    if (path.length === 0) nodesMax = Math.min(nodes + NODES_MAX, 10 * NODES_MAX)
    path.push(key)
    const out = nodes >= nodesMax ? cut() : guarded(() => copy(Reflect.get(from, key), depth))
    path.pop()
    return [key, out]
  }
  const copyItems = (list: ArrayLike<unknown>, depth: number): unknown[] => {
    const out: unknown[] = []
    for (let i = 0; i < list.length; i++) {
      if (nodes >= nodesMax) return [...out, cut()]
      out.push(guarded(() => copy(list[i], depth)))
    }
    return out
  }
  const copy = (from: unknown, depth: number): unknown => {
    nodes++
    if (typeof from === 'number') return jsonNumber(from)
    if (typeof from === 'bigint') return Number.isSafeInteger(Number(from)) ? Number(from) : from.toString()
    if (typeof from === 'function' || typeof from === 'symbol') return `[${typeof from}]`
    if (typeof from !== 'object' || from === null) return from
    if (isTensor(from)) return sizeOf(from) > NODES_MAX ? cut() : copy(from.arraySync(), depth)
    if (above.has(from)) return '[circular]'
    if (depth > DEPTH_MAX) return lose('[too deep]', `is nested more than ${DEPTH_MAX} levels deep`)
    above.add(from)
    try {
      const json = jsonOf(from)
      if (json !== from) return copy(json, depth + 1)
      if (from instanceof Set) return copyItems([...from], depth + 1).sort(inSetOrder)
      if (isList(from)) return copyItems(from, depth + 1)
      return Object.fromEntries(Object.keys(from).map((key) => copyEntry(from, key, depth + 1)))
    } finally {
      above.delete(from)
    }
  }
  return guarded(() => copy(value, 0))
}

function reasonOf(error: unknown): string {
  try {
    return String(error).split('\n', 1)[0]!
  } catch {
    return 'an exception'
  }
}

/** What a value says it is in JSON (dates, for one); itself when it says nothing. */
function jsonOf(from: object): unknown {
  if (from instanceof Map) return Object.fromEntries(from)
  if (from instanceof Error) return `${from.name}: ${from.message}`
  if (from instanceof RegExp) return String(from)
  const { toJSON } = from as { toJSON?: unknown }
  return typeof toJSON === 'function' ? toJSON.call(from) as unknown : from
}

const isList = (from: object): from is ArrayLike<unknown> =>
  Array.isArray(from) || (ArrayBuffer.isView(from) && !(from instanceof DataView))

/** Equal sets may have been filled in different orders. Numbers come first, then the rest as JSON. */
function inSetOrder(a: unknown, b: unknown): number {
  if (typeof a === 'number') return typeof b === 'number' ? a - b : -1
  return typeof b !== 'number' && (JSON.stringify(a) ?? '') < (JSON.stringify(b) ?? '') ? -1 : 1
}

export const placeholderWarning = (call: string, why: string): string =>
  `${call}: ${why.slice(0, WARNING_LENGTH_MAX)}. A placeholder is recorded for it; other values are kept.`

/** Replaces the largest values of a copy by placeholders until it takes at most `bytesMax`, if it can. */
export function shrink(copy: Record<string, unknown>, bytesMax: number, warn: Warn): void {
  let excess = jsonBytes(copy) - bytesMax
  if (excess <= 0) return
  const savings = Object.entries(copy)
    .map(([key, value]) => ({ key, saved: jsonBytes(value) - jsonBytes(TOO_LARGE) }))
  for (const { key, saved } of savings.sort((a, b) => b.saved - a.saved)) {
    if (excess <= 0 || saved <= 0) return
    copy[key] = TOO_LARGE
    excess -= saved
    warn(`'${key}' exceeds the config size limit of ${bytesMax} bytes`)
  }
}

/** Bytes of a value as JSON. */
export function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value) ?? '')
}

/** A text as it may be written: whole, or its beginning when its JSON would be over TEXT_BYTES_MAX. */
export function cutText(text: string): { line: string; cut?: true } {
  // Six bytes are the most that JSON makes of one UTF-16 unit.
  if (text.length * 6 + 2 <= TEXT_BYTES_MAX || jsonBytes(text) <= TEXT_BYTES_MAX) return { line: text }
  let line = text.slice(0, TEXT_BYTES_MAX)
  for (let bytes = jsonBytes(line); bytes > TEXT_BYTES_MAX; bytes = jsonBytes(line)) {
    line = line.slice(0, Math.floor(line.length * TEXT_BYTES_MAX / bytes))
    if (/[\uD800-\uDBFF]$/.test(line)) line = line.slice(0, -1)
  }
  return { line, cut: true }
}
