/** The run filter of the dashboard, the CLI and the readers. See docs/reference/filters.md. Pure. */
import {
  columnOf,
  fieldOf,
  flattened,
  missingName,
  numberOf,
  partsOf,
  quoted,
  textOf,
  type ListedRun,
} from './core-filter-fields.ts'
import { FilterError, termsOf, type Operator, type Token } from './core-filter-syntax.ts'

export { fieldOf, sortRuns, type ListedRun } from './core-filter-fields.ts'

export interface Filter {
  /** For an invalid filter, this behaves like the empty one. */
  matches: (run: ListedRun) => boolean
  /** What is wrong and where, or null. */
  error: FilterError | null
  /** The columns that the filter compares. */
  columns: string[]
}

type Test = (value: unknown) => boolean

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const NUMERIC_FIELDS = new Set(['startedAt', 'durationMs', 'ranks', 'points'])
const ORDERS: Partial<Record<Operator, (a: number, b: number) => boolean>> = {
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
}

/**
 * Compiles a filter. Archived runs match only if the filter compares `archived`, or with `withArchived`.
 * @param runs All runs. They decide what a name refers to, so that it means the same for each run.
 */
export function parseFilter(text: string, runs: readonly ListedRun[], withArchived = false): Filter {
  const columns: string[] = []
  const isListed = (run: ListedRun): boolean => withArchived || run.archived !== true
  try {
    const tests = termsOf(text).map(({ isNegated, name, comparison }) => {
      const word = name.text.toLowerCase()
      if (comparison === null) return (run: ListedRun) => searchTextOf(run).includes(word) !== isNegated
      const column = columnOf(name.text, runs)
      if (column === null) throw new FilterError(missingName(name.text, runs), name.at)
      columns.push(column)
      const { operator, values } = comparison
      const alternatives = values.map((value) => testOf(column, name.text, operator, value))
      const isInverted = isNegated !== (operator === '!=')
      return (run: ListedRun) => {
        const value = fieldOf(run, column)
        return alternatives.some((test) => test(value)) !== isInverted
      }
    })
    if (!columns.includes('archived')) tests.unshift(isListed)
    return { matches: (run) => tests.every((test) => test(run)), error: null, columns }
  } catch (error) {
    if (error instanceof FilterError) return { matches: isListed, error, columns: [] }
    throw error
  }
}

function testOf(column: string, name: string, operator: Operator, wanted: Token): Test {
  const { kind } = partsOf(column)
  const order = ORDERS[operator]
  if (operator === ':' && wanted.text === '*' && !wanted.isQuoted) {
    return (value) => (Array.isArray(value) ? value.length > 0 : value !== undefined && value !== null)
  }
  const isNumeric = kind === 'metric' || kind === 'last' || NUMERIC_FIELDS.has(column)
  if (kind === 'field' && !isNumeric) return fieldTest(column, operator, wanted)
  if (order === undefined && !isNumeric) return equalityTest(operator === ':', wanted)
  if (order === undefined && column === 'startedAt') {
    throw new FilterError(`compare ${quoted(name)} with <, <=, > or >=`, wanted.at)
  }
  const bound = boundOf(column, name, wanted)
  return (value) => {
    const number = numberOf(value)
    return number !== null && (order ?? isSame)(number, bound)
  }
}

const isSame = (a: number, b: number): boolean => a === b || Object.is(a, b)

function boundOf(column: string, name: string, { text, at }: Token): number {
  const fail = (expected: string): never => {
    throw new FilterError(`${quoted(name)} must be compared with ${expected}, not ${quoted(text)}`, at)
  }
  if (column === 'startedAt') {
    const [, day, time = 'T00:00'] = /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d(?::\d\d)?Z?)?$/.exec(text) ?? []
    const ms = day === undefined ? NaN : Date.parse(day + time)
    return Number.isNaN(ms) ? fail('a date such as 2026-03-01 or 2026-03-01T14:30') : ms
  }
  if (column !== 'durationMs') return numberOf(text) ?? fail('a number')
  const unit = UNIT_MS[text.slice(-1)]
  const amount = numberOf(unit === undefined ? text : text.slice(0, -1))
  return (amount ?? fail('a duration such as 90s, 5m, 2h or 1d')) * (unit ?? (name.endsWith('Ms') ? 1 : 1000))
}

/** Run fields are text, so `name=7` does not match the name `007`. */
function fieldTest(column: string, operator: Operator, { text, at }: Token): Test {
  if (operator in ORDERS) throw new FilterError(`'${column}' is not a number; use =, != or :`, at)
  const lower = text.toLowerCase()
  if (column === 'archived' && lower !== 'true' && lower !== 'false') {
    throw new FilterError(`'archived' is true or false, not ${quoted(text)}`, at)
  }
  // Other trackers call a live run "running".
  if (column === 'status' && lower === 'running') return (value) => value === 'live'
  return (value) => {
    if (Array.isArray(value)) return value.some((tag) => textOf(tag).toLowerCase() === lower)
    const actual = textOf(value ?? '').toLowerCase()
    return operator === ':' ? actual.includes(lower) : actual === lower
  }
}

function equalityTest(isSubstring: boolean, { text, isQuoted }: Token): Test {
  const lower = text.toLowerCase()
  const number = isQuoted ? null : numberOf(text)
  // Longer integers, such as 64-bit seeds, are stored as text and would collide as doubles.
  const isExact = !/^-?\d{16,}$/.test(text)
  const test: Test = (value) => {
    if (value === undefined) return false
    if (value === null) return !isQuoted && (lower === 'null' || lower === 'none')
    if (Array.isArray(value)) {
      return value.some(test) || textOf(value).toLowerCase() === lower.replaceAll(/,\s+/g, ',')
    }
    const actual = numberOf(value)
    if (number !== null && actual !== null && isExact) return isSame(actual, number)
    const shown = textOf(value).toLowerCase()
    return isSubstring && typeof value === 'string' ? shown.includes(lower) : shown === lower
  }
  return test
}

const searchTexts = new WeakMap<ListedRun, string>()

function searchTextOf(run: ListedRun): string {
  let text = searchTexts.get(run)
  if (text === undefined) {
    const { id, project, name, group, state, status, tags, notes, verdict } = run
    const params = [...flattened(run.params)].map(([key, value]) => `${key}=${textOf(value)}`)
    const parts = [id ?? run.run, project, name, group, state, status, tags, notes, verdict?.text, params]
    text = parts.flat().join('\n').toLowerCase()
    searchTexts.set(run, text)
  }
  return text
}
