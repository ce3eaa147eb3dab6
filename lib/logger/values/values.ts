/** What of a call is a number, a name, a step. Code of a value may run, and throw. */
import { NAME_CODEPOINTS_MAX, STEP_MAX } from '../limits.ts'
import type { Cause } from './refusals.ts'
import { isTensor, sizeOf } from './tensors.ts'
import type { Tensor } from '../types.ts'

const DEPTH_MAX = 16

/**
 * A value as a number, or the cause of its refusal. A BigInt is the nearest double, as all numbers of a
 * tracker are; typed arrays of one element are what runtimes give for a scalar.
 */
export function numberOf(value: unknown): number | Cause {
  switch (typeof value) {
    case 'number': return value
    case 'boolean':
    case 'bigint': return Number(value)
    case 'string': return 'string'
    case 'symbol': return 'symbol'
    default: break
  }
  if (value === null) return 'null'
  if (value instanceof Refused) return value.cause
  if (isTensor(value)) return numberOfTensor(value)
  const isScalar = ArrayBuffer.isView(value) && !(value instanceof DataView)
    && (value as Float64Array).length === 1
  return isScalar ? Number((value as Float64Array)[0]) : 'object'
}

function numberOfTensor(tensor: Tensor): number | Cause {
  if (sizeOf(tensor) !== 1) return 'tensor'
  try {
    // A complex number has two.
    const data = tensor.dataSync()
    return data.length === 1 ? numberOf(data[0]) : 'tensor'
  } catch {
    return 'threw'
  }
}

export function isName(name: unknown): name is string {
  if (typeof name !== 'string' || name === '') return false
  return name.length <= NAME_CODEPOINTS_MAX
    || (name.length <= 2 * NAME_CODEPOINTS_MAX && [...name].length <= NAME_CODEPOINTS_MAX)
}

/** A step given as any whole number, or -1. */
export function stepOf(step: unknown): number {
  const number = typeof step === 'bigint' ? Number(step) : step
  const isStep = typeof number === 'number' && number >= 0 && number <= STEP_MAX
    && Math.floor(number) === number
  // + 0 turns -0 into 0.
  return isStep ? number + 0 : -1
}

/** The metrics of a call that is refused as a whole; '' stands for a call without any. */
export function namesOf(values: unknown): string[] {
  try {
    if (typeof values !== 'object' || values === null || Array.isArray(values)) return ['']
    const names = entriesOf(values).flatMap(([name, value]) => value === undefined ? [] : name)
    return names.length > 0 ? names : ['']
  } catch {
    return ['']
  }
}

/** Stands for a value that is refused before it is looked at. */
class Refused {
  readonly cause: Cause

  constructor(cause: Cause) {
    this.cause = cause
  }
}

type Entry = [name: string, value: unknown]

/** Name and value of each metric of a call. The metrics of a nested object or map are named `outer/inner`. */
export function entriesOf(values: object): Entry[] {
  const entries: Entry[] = []
  let mayRepeat = values instanceof Map
  const addValue = (name: string, value: unknown, above: readonly object[]): void => {
    // A cycle stays a value, which is refused.
    if (name === '' || !isGroup(value) || above.includes(value) || above.length > DEPTH_MAX) {
      entries.push([name, value])
      return
    }
    mayRepeat = true
    const first = entries.length
    add(value, `${name}/`, [...above, value])
    if (isPlainObject(value) || value instanceof Map) return
    // An instance with other fields, such as a decimal or another library's tensor, is no group of metrics.
    if (entries.length > first && entries.slice(first).every(([, field]) => isMetric(field))) return
    entries.length = first
    entries.push([name, value])
  }
  const add = (from: object, prefix: string, above: readonly object[]): void => {
    if (from instanceof Map) {
      for (const [key, value] of from) addValue(nameOf(prefix, String(key)), value, above)
      return
    }
    for (const key in from) {
      try {
        addValue(nameOf(prefix, key), Reflect.get(from, key), above)
      } catch {
        entries.push([prefix + key, new Refused('threw')])
      }
    }
  }
  if (!isTensor(values)) add(values, '', [values])
  if (!mayRepeat) return entries
  const seen = new Set<string>()
  return entries.map(([name, value]) =>
    [name, value !== undefined && seen.size === seen.add(name).size ? new Refused('duplicate') : value])
}

const isMetric = (field: unknown): boolean =>
  field === undefined || isTensor(field) || typeof numberOf(field) === 'number'

const nameOf = (prefix: string, key: string): string => key === '' ? '' : prefix + key

/** Arrays, dates, errors and promises have a tag of their own. */
function isGroup(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  if (isPlainObject(value) || value instanceof Map) return true
  return Object.prototype.toString.call(value) === '[object Object]' && !isTensor(value)
}

export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || prototype === Object.prototype
}
