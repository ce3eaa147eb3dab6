/** The key-value items of W&B's history, config and summary records. Pure. */
import { Malformed, type Message } from '../backend/core-proto-read.ts'
import { IMPORT_DEPTH_MAX } from './limits.ts'

export type Tree = Record<string, unknown>

const ITEM = { key: 1, nestedKey: 2, json: 16 } as const
/** A history item may hold its value in one of these fields instead. */
const TYPED = { none: 3, boolean: 4, integer: 5, number: 6, text: 7, json: 8 } as const
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?Infinity|NaN|-?\d[\d.e+-]*/gi
const NEEDS_QUOTES = /NaN|Infinity|(?<![.\d])\d{16}/

export const isTree = (value: unknown): value is Tree =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Without a prototype, so that any key is only a key. */
export const newTree = (): Tree => Object.create(null) as Tree

/**
 * Python's JSON, whose NaN and infinities become strings. So do integers that a double cannot hold, as in
 * `run.params()`, unless `isMetric`.
 */
export function parseJson(text: string, isMetric = false): unknown {
  const isTooLong = (token: string): boolean => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))
  const quote = (token: string): string =>
    /^-?[IN]/.test(token) || (!isMetric && isTooLong(token)) ? `"${token}"` : token
  try {
    return JSON.parse(NEEDS_QUOTES.test(text) ? text.replace(TOKEN, quote) : text)
  } catch {
    throw new Malformed('a value is not valid JSON')
  }
}

export function pathOf(item: Message): string[] {
  const path = item.has(ITEM.nestedKey) ? item.texts(ITEM.nestedKey) : [item.text(ITEM.key)]
  if (path.length <= IMPORT_DEPTH_MAX) return path
  return [...path.slice(0, IMPORT_DEPTH_MAX - 1), path.slice(IMPORT_DEPTH_MAX - 1).join('/')]
}

export function valueOf(item: Message, isMetric = false): unknown {
  if (item.has(ITEM.json)) return parseJson(item.text(ITEM.json), isMetric)
  if (item.has(TYPED.json)) return parseJson(item.text(TYPED.json), isMetric)
  if (item.has(TYPED.text)) return item.text(TYPED.text)
  const field = [TYPED.boolean, TYPED.integer, TYPED.number].find((one) => item.has(one))
  return field === undefined ? null : item.number(field)
}

/** Sets a nested key, or removes it if `value` is undefined. */
export function setPath(root: Tree, path: readonly string[], value: unknown): void {
  let tree = root
  for (const key of path.slice(0, -1)) {
    const child = tree[key]
    if (!isTree(child) && value === undefined) return
    const isOwn = isTree(child) && Object.getPrototypeOf(child) === null
    tree = tree[key] = isOwn ? child : Object.assign(newTree(), isTree(child) ? child : {})
  }
  const last = path.at(-1) ?? ''
  if (value === undefined) Reflect.deleteProperty(tree, last)
  else tree[last] = value
}

/** Undefined if the value is no number. */
export function numberOf(value: unknown): number | undefined {
  const isNonfinite = value === 'NaN' || value === 'Infinity' || value === '-Infinity'
  return typeof value === 'number' || typeof value === 'boolean' || isNonfinite ? Number(value) : undefined
}
