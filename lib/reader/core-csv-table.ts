/** Parses the file of a logged table, for the dashboard and for `RunReader.table()`. Pure. */
import { cleanNumbers, isGrouped, withoutBlankLines, withoutSpacing } from '../record/csv-numbers.ts'
import { csvRows, delimiterOf, parseCsv, type Delimiter } from '../record/csv.ts'
import { numberOf } from './core-filter-fields.ts'

export interface CsvTable {
  head: string[]
  rows: string[][]
  /** The columns whose cells only look like numbers. Absent if there are none. */
  textColumns?: number[]
}

/** The cells stay text, because JSON can carry neither big integers nor NaN to Python. Null is empty. */
export interface TypedColumn {
  name: string
  type: 'integer' | 'float' | 'text'
  cells: (string | null)[]
}

/** Where `run.table()` has kept numbers as text, by quoting a cell that needs no quotes. */
function quotedColumns(text: string): Set<number> {
  const columns = new Set<number>()
  if (!/"\s*[-+]?\d+\.\d{3}\s*"/.test(text)) return columns
  for (const row of parseCsv(text, ',', () => ''))
    for (const [at, cell] of row.entries()) if (isGrouped(cell)) columns.add(at)
  return columns
}

/**
 * @param isWhole False if `content` is only the start of the file, whose last line is then incomplete.
 * @param format `stored`: `run.table()` has written it. Otherwise it is a user's file, with this delimiter or
 *   one that is detected.
 */
export function parseTable(content: string, isWhole: boolean, format?: Delimiter | 'stored'): CsvTable {
  const body = content.replace(/^sep=[,;\t]\r?\n/, '')
  const text = isWhole && /[^\r\n]/.test(body.slice(-1)) ? `${body}\n` : body
  const delimiter = format === 'stored' ? ',' : (format ?? delimiterOf(text))
  const isNumber = (cell: string): boolean => numberOf(cell) !== null
  const lines = csvRows(format === 'stored' ? text : withoutSpacing(text, delimiter), Infinity, delimiter)
  const width = lines.reduce((most, { length }) => Math.max(most, length), 0)
  const filled = width > 1 ? lines.filter((row) => row.length > 1 || row[0] !== '') : lines
  const rows = format === 'stored' ? filled : withoutBlankLines(filled)
  // The dashboard does not know who wrote a file. A program that quotes every cell begins with a quote.
  const mayBeStored = format === 'stored' || (delimiter === ',' && !text.startsWith('"'))
  const ambiguous = format === 'stored' ? [] : cleanNumbers(rows, delimiter)
  const textColumns = [...(mayBeStored ? quotedColumns(text) : ambiguous)]
  const [first = []] = rows
  // An array that is logged without `columns` has no header. pandas numbers unnamed columns from 0.
  const isData = first.every((cell) => isNumber(cell)) && first.some((cell, at) => cell !== `${at}`)
  if (!isData) rows.shift()
  const head = Array.from(
    { length: width },
    (_, at) => (isData ? undefined : first[at]) ?? `Column ${at + 1}`,
  )
  return { head, rows, ...(textColumns.length > 0 && { textColumns }) }
}

/** Only what programs write for a number, so that `007`, `+4930123` and the hash `12e45` stay text. */
const FINITE = /^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]\d+)?$/
const NOT_FINITE = /^(NaN|nan|-?(Infinity|inf))$/
/** `-0` is a float. */
const INTEGER = /^(0|-?[1-9]\d*)$/

const isFinite = (cell: string): boolean => FINITE.test(cell) && Number.isFinite(Number(cell))

/** Floats below 1e21 are stored without an exponent. Any other big integer would lose digits. */
function isFloat(cell: string): boolean {
  if (!isFinite(cell)) return NOT_FINITE.test(cell)
  const value = Number(cell)
  return !INTEGER.test(cell) || String(value) === cell || BigInt(value) === BigInt(cell)
}

function typeOf(cells: readonly (string | null)[]): TypedColumn['type'] {
  const filled = cells.filter((cell) => cell !== null)
  if (filled.length === 0) return 'text'
  if (filled.every((cell) => INTEGER.test(cell) && isFinite(cell))) return 'integer'
  return filled.every((cell) => isFloat(cell)) ? 'float' : 'text'
}

/** As in pandas, a repeated `a` becomes `a.1`, `a.2` and so on. */
function distinctNames(head: readonly string[]): string[] {
  const taken = new Set(head)
  const repeats = new Map<string, number>()
  return head.map((name) => {
    let count = repeats.get(name) ?? 0
    if (count > 0) while (taken.has(`${name}.${count}`)) count++
    repeats.set(name, count + 1)
    const distinct = count === 0 ? name : `${name}.${count}`
    taken.add(distinct)
    return distinct
  })
}

/** A table with the rows of several files. */
export interface JoinedTable<Source> extends CsvTable {
  /** In the order of their rows. */
  sources: { source: Source; rows: number }[]
}

/**
 * Joins the tables that have the same columns, in any order, and keeps the others apart. A table without rows
 * counts only if all are empty, since a rank without samples may not know the columns.
 */
export function joinTables<Source>(parts: readonly (readonly [Source, CsvTable])[]): JoinedTable<Source>[] {
  const filled = parts.filter(([, { rows }]) => rows.length > 0)
  const widest = parts.toSorted(([, a], [, b]) => b.head.length - a.head.length).slice(0, 1)
  const joined = new Map<string, JoinedTable<Source>>()
  for (const [source, table] of filled.length > 0 ? filled : widest) {
    const names = distinctNames(table.head)
    const key = JSON.stringify(names.toSorted())
    const all = joined.get(key) ?? { ...table, rows: [], sources: [] }
    joined.set(key, all)
    const order = distinctNames(all.head).map((name) => names.indexOf(name))
    const texts = (table.textColumns ?? []).map((at) => order.indexOf(at))
    if (texts.length > 0) all.textColumns = [...new Set([...(all.textColumns ?? []), ...texts])]
    const isInOrder = order.every((from, to) => from === to)
    for (const row of table.rows) all.rows.push(isInOrder ? row : order.map((at) => row[at] ?? ''))
    all.sources.push({ source, rows: table.rows.length })
  }
  return [...joined.values()]
}

export function typedColumns({ head, rows, textColumns = [] }: CsvTable): TypedColumn[] {
  return distinctNames(head).map((name, at) => {
    const cells = rows.map((row) => row[at] || null)
    return { name, type: textColumns.includes(at) ? 'text' : typeOf(cells), cells }
  })
}
