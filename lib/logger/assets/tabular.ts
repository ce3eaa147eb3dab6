/** Converts rows, columns and CSV files to CSV, with the same bytes as rankzero/_media/tabular.py. */
import { Buffer } from 'node:buffer'
import { closeSync, fstatSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import { openPlain } from '../../base/files.ts'
import { ASSET_BYTES_MAX } from '../../artifact/limits.ts'
import { csvLine, delimiterOf, parseCsv, QuotedText, type Delimiter } from '../../record/csv.ts'
import { cleanNumbers, isGrouped, withoutBlankLines, withoutSpacing } from '../../record/csv-numbers.ts'
import { decodeText } from '../../record/decode.ts'
import { plain } from '../values/plain.ts'
import type { TableSource } from '../types.ts'
import { withHome } from '../../base/home.ts'

type Columns = readonly string[] | undefined
interface Table { header: Columns; rows: unknown[][] }

const DELIMITERS: Readonly<Record<string, Delimiter>> = { '.csv': ',', '.tsv': '\t' }

/** The delimiter is found in this much of a file. */
const SAMPLE_CHARS = 1024 * 1024

/** @throws Error if `data` is not a table. */
export function csvOf(data: TableSource, columns: Columns): Buffer {
  const { header, rows } = parse(data, columns)
  const lines = rows.map((row) => csvLine(row.map(cellOf)))
  return Buffer.from((header === undefined ? '' : csvLine(header)) + lines.join(''))
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null
const isList = (value: unknown): value is Iterable<unknown> =>
  Array.isArray(value) || value instanceof Set || (ArrayBuffer.isView(value) && Symbol.iterator in value)

function parse(data: unknown, columns: Columns): Table {
  if (typeof data === 'string') return { header: columns, rows: readFile(data) }
  if (!isObject(data) || data instanceof Promise) {
    throw new Error('expected an iterable of rows, an object of columns or the path of a CSV file')
  }
  const isRows = Symbol.iterator in data && !(data instanceof Map)
  return isRows ? fromRows([...data as Iterable<unknown>], columns) : fromColumns(data, columns)
}

const keysOf = (row: object): string[] =>
  row instanceof Map ? Array.from(row.keys(), String) : Object.keys(row)

/** Getters of a class count, but not what every object inherits, such as `constructor`. */
function fieldOf(row: object, name: string): unknown {
  return name in Object.prototype && !Object.hasOwn(row, name) ? undefined : Reflect.get(row, name)
}

const recordOf = (row: object): object => row instanceof Map ? Object.fromEntries(row) as object : row

function fromRows(rows: readonly unknown[], columns: Columns): Table {
  if (!rows.every(isObject)) throw new Error('each row must be an array or an object')
  const records = rows.filter((row) => !isList(row))
  if (columns === undefined && records.length > 0 && records.length < rows.length) {
    throw new Error('only some rows have column names: pass `columns`, or an object for every row')
  }
  const header = columns ?? (records.length > 0 ? [...new Set(records.flatMap(keysOf))] : undefined)
  const cellsOf = (row: object): unknown[] => (header ?? []).map((name) => fieldOf(row, name))
  return { header, rows: rows.map((row) => isList(row) ? [...row] : cellsOf(recordOf(row))) }
}

/** An object of columns, or else one row. */
function fromColumns(data: object, columns: Columns): Table {
  const record = recordOf(data)
  if (!Object.values(record).every(isList)) return fromRows([data], columns)
  const header = columns ?? keysOf(data)
  const cells = header.map((name) => {
    const column = fieldOf(record, name)
    if (!isList(column)) throw new Error(`it has no column '${name}'`)
    return [...column]
  })
  const lengths = [...new Set(cells.map(({ length }) => length))]
  if (lengths.length > 1) throw new Error(`its columns must have the same length, not ${lengths.join(', ')}`)
  return { header, rows: (cells[0] ?? []).map((_, at) => cells.map((column) => column[at])) }
}

function readFile(path: string): unknown[][] {
  const delimiter = DELIMITERS[extname(path).toLowerCase()]
  const refusal = `'${path.slice(0, 200)}' is not a .csv or .tsv file of at most 2 GiB`
  if (delimiter === undefined) throw new Error(refusal)
  const file = openPlain(withHome(path))
  try {
    if (fstatSync(file).size > ASSET_BYTES_MAX) throw new Error(refusal)
    const text = decodeText(readFileSync(file))
    const [hint = '', named] = /^sep=([,;\t])\r?\n/.exec(text) ?? []
    const found = named as Delimiter | undefined
      ?? (delimiter === ',' ? delimiterOf(`${text.slice(0, SAMPLE_CHARS)}\n`) : delimiter)
    const rows = withoutBlankLines(readCsv(withoutSpacing(text.slice(hint.length), found), found))
    const ambiguous = cleanNumbers(rows, found)
    const isText = (cell: string, at: number): boolean => ambiguous.has(at) && isGrouped(cell)
    if (ambiguous.size === 0) return rows
    return rows.map((row) => row.map((cell, at) => isText(cell, at) ? new QuotedText(cell) : cell))
  } finally {
    closeSync(file)
  }
}

/** Refuses unbalanced quotes, because the file's rows would be stored split in the wrong places. */
function readCsv(text: string, delimiter: Delimiter): string[][] {
  const rows = parseCsv(`${text}\n`, delimiter, (cell, offset) => {
    if (!cell.startsWith('"')) return cell === '-inf' ? '-Infinity' : cell
    throw new Error(`line ${text.slice(0, offset).split('\n').length} of the file has unbalanced quotes`)
  })
  return [...rows].filter((row) => row.length > 0)
}

/** A nested value becomes JSON, and a date ISO 8601. */
function cellOf(value: unknown): unknown {
  if (!isObject(value) || value instanceof QuotedText) return value
  const text = jsonOf(value, [])
  return text.startsWith('"') || text === 'null' ? JSON.parse(text) : text
}

/** Unlike plain(), this keeps big integers as numbers and cuts nothing off. */
function jsonOf(value: unknown, parents: readonly object[]): string {
  if (typeof value === 'bigint') return value.toString()
  if (!isObject(value) || value instanceof Error || typeof Reflect.get(value, 'toJSON') === 'function') {
    return JSON.stringify(plain(value) ?? null)
  }
  if (parents.includes(value)) return '"[circular]"'
  const path = [...parents, value]
  if (isList(value)) return `[${Array.from(value, (each) => jsonOf(each, path)).join(',')}]`
  const fields = Object.entries(recordOf(value)).filter(([, each]) => each !== undefined)
  return `{${fields.map(([key, each]) => `${JSON.stringify(key)}:${jsonOf(each, path)}`).join(',')}}`
}
