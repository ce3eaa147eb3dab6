/** What of a call is a number, a name, a step. Code of a value may run, and throw. */
import { NAME_CODEPOINTS_MAX, STEP_MAX } from './limits.ts'
import type { Cause } from './refusals.ts'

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
    case 'undefined': return 'undefined'
    case 'symbol': return 'symbol'
    default: break
  }
  if (value === null) return 'null'
  if (value instanceof Refused) return value.cause
  const isScalar = ArrayBuffer.isView(value) && !(value instanceof DataView)
    && (value as Float64Array).length === 1
  return isScalar ? Number((value as Float64Array)[0]) : 'object'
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
    const names = entriesOf(values).map(([name]) => name)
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

/** Name and value of each metric of a call. The metrics of a nested plain object are named `outer/inner`. */
export function entriesOf(values: object): [name: string, value: unknown][] {
  const entries: [string, unknown][] = []
  let isNested = false
  const add = (from: object, prefix: string, above: readonly object[]): void => {
    for (const key in from) {
      try {
        const value: unknown = Reflect.get(from, key)
        // A cycle stays a value, which is refused.
        if (typeof value === 'object' && value !== null && key !== '' && isPlainObject(value)
          && !above.includes(value) && above.length <= DEPTH_MAX) {
          isNested = true
          add(value, `${prefix}${key}/`, [...above, value])
        } else entries.push([key === '' ? '' : prefix + key, value])
      } catch {
        entries.push([prefix + key, new Refused('threw')])
      }
    }
  }
  add(values, '', [values])
  if (!isNested) return entries
  const seen = new Set<string>()
  return entries.map(([name, value]) =>
    [name, seen.size === seen.add(name).size ? new Refused('duplicate') : value])
}

export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || prototype === Object.prototype
}
