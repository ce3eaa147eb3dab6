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
import {
  refuseForeignSyntax,
  refuseLoneSign,
  refuseNumberWithComma,
  refuseOperatorWord,
  statusesOf,
} from './core-filter-mistakes.ts'
import {
  expressionOf,
  FilterError,
  type Comparison,
  type Expression,
  type Operator,
  type Token,
} from './core-filter-syntax.ts'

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
type RunTest = (run: ListedRun) => boolean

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
 * @param runs All runs. They decide what a name refers to, so that it means the same within a project.
 */
export function parseFilter(text: string, runs: readonly ListedRun[], withArchived = false): Filter {
  const columns: string[] = []
  const isListed = (run: ListedRun): boolean => withArchived || run.archived !== true
  try {
    const test = compile(expressionOf(text), runs, columns)
    const matches = columns.includes('archived') ? test : (run: ListedRun) => isListed(run) && test(run)
    return { matches, error: null, columns }
  } catch (error) {
    if (error instanceof FilterError) return { matches: isListed, error, columns: [] }
    throw error
  }
}

/** Every name that `parseFilter` may look up. None if the syntax is invalid. */
export function namesInFilter(text: string): string[] {
  const namesIn = (expression: Expression): string[] => {
    if (expression.kind === 'word') return [expression.word.text]
    if (expression.kind === 'comparison') return [expression.name.text]
    return expression.kind === 'not' ? namesIn(expression.operand) : expression.operands.flatMap(namesIn)
  }
  try {
    return namesIn(expressionOf(text))
  } catch (error) {
    if (error instanceof FilterError) return []
    throw error
  }
}

/** Adds the columns that the expression compares to `columns`. */
function compile(expression: Expression, runs: readonly ListedRun[], columns: string[]): RunTest {
  if (expression.kind === 'word') return wordTest(expression.word, runs)
  if (expression.kind === 'comparison') return comparisonTest(expression, runs, columns)
  if (expression.kind === 'not') {
    const test = compile(expression.operand, runs, columns)
    return (run) => !test(run)
  }
  if (expression.kind === 'and') checkAdjacentWords(expression.operands, runs)
  const tests = expression.operands.map((operand) => compile(operand, runs, columns))
  const method = expression.kind === 'and' ? 'every' : 'some'
  return (run) => tests[method]((test) => test(run))
}

/** `name like base`, `name not like base` and `"best" in tags` are not searches for three words. */
function checkAdjacentWords(operands: readonly Expression[], runs: readonly ListedRun[]): void {
  const words = operands
    .map((operand) => (operand.kind === 'not' ? operand.operand : operand))
    .map((operand) => (operand.kind === 'word' ? operand.word : undefined))
  const isColumn = (word?: Token): boolean => word !== undefined && columnOf(word.text, runs) !== null
  for (const [at, word] of words.entries()) {
    if (word === undefined) continue
    if (isColumn(words[at - 1]) || (/^in$/i.test(word.text) && isColumn(words[at + 1])))
      refuseOperatorWord(word)
  }
}

function wordTest(word: Token, runs: readonly ListedRun[]): RunTest {
  const lower = word.text.toLowerCase()
  const test: RunTest = (run) => searchTextOf(run).includes(lower)
  refuseLoneSign(word)
  if (!runs.some((run) => test(run))) refuseForeignSyntax(word)
  return test
}

function comparisonTest(comparison: Comparison, runs: readonly ListedRun[], columns: string[]): RunTest {
  const { name } = comparison
  const column = columnOf(name.text, runs)
  if (column === null) throw new FilterError(missingName(name.text, runs), name.at)
  const test = columnTest(comparison, column, runs)
  columns.push(column)
  // `lr` may be a hyperparameter in one project, and only a metric in another.
  const byProject = new Map<string, RunTest>()
  for (const [project, own] of Map.groupBy(runs, (run) => run.project)) {
    const other = columnOf(name.text, own)
    if (other === null || other === column || comparison.values.some(({ text }) => numberOf(text) === null))
      continue
    byProject.set(project, columnTest(comparison, other, own))
    columns.push(other)
  }
  return (run) => (byProject.get(run.project) ?? test)(run)
}

function columnTest(
  { name, operator, values }: Comparison,
  column: string,
  runs: readonly ListedRun[],
): RunTest {
  refuseNumberWithComma(values)
  const alternatives = values.map((wanted) => {
    const test = testOf(column, name.text, operator, wanted)
    const hasOwnSyntax = operator === ':' && wanted.text === '*'
    const isText = !hasOwnSyntax && !(operator in ORDERS) && numberOf(wanted.text) === null
    if (isText && !runs.some((run) => test(fieldOf(run, column)))) refuseForeignSyntax(wanted)
    return test
  })
  return (run) => {
    const value = fieldOf(run, column)
    return alternatives.some((test) => test(value)) !== (operator === '!=')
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
function fieldTest(column: string, operator: Operator, wanted: Token): Test {
  const { text, at } = wanted
  if (operator in ORDERS) throw new FilterError(`'${column}' is not a number; use =, != or :`, at)
  const lower = text.toLowerCase()
  if (column === 'archived' && lower !== 'true' && lower !== 'false') {
    throw new FilterError(`'archived' is true or false, not ${quoted(text)}`, at)
  }
  if (column === 'status') {
    const statuses = statusesOf(wanted, operator === ':')
    return (value) => statuses.includes(String(value))
  }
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
    const { id, project, name, key: runKey, group, state, status, tags, notes, verdict } = run
    const params = [...flattened(run.params)].map(([key, value]) => `${key}=${textOf(value)}`)
    const labels = [id ?? run.run, project, name, runKey, group]
    const parts = [...labels, state, status, tags, notes, verdict?.text, params]
    text = parts.flat().join('\n').toLowerCase()
    searchTexts.set(run, text)
  }
  return text
}
