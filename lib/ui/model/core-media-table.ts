/** Reads and sorts a logged CSV table. Pure. */
import { previewText } from '../../record/decode.ts'
import { parseTable, type CsvTable } from '../../reader/core-csv-table.ts'
import { numberOf } from '../../reader/core-filter-fields.ts'
import { formatValue } from './core-units.ts'

export interface MediaTable extends CsvTable {
  /** By column: whether every cell that is not empty is a number. */
  isNumeric: boolean[]
}

export interface TableOrder {
  column: number
  isDescending: boolean
}

/** `isWhole`: false if `bytes` are only the start of the file, whose last line is then incomplete. */
export const tableOf = (bytes: Uint8Array, isWhole: boolean): MediaTable =>
  withTypes(parseTable(previewText(bytes), isWhole))

export function withTypes(table: CsvTable): MediaTable {
  const { head, rows, textColumns = [] } = table
  const isNumeric = (at: number): boolean =>
    !textColumns.includes(at) && rows.every((row) => !row[at] || numberOf(row[at]) !== null)
  return { ...table, isNumeric: head.map((_, at) => isNumeric(at)) }
}

/** Numbers come before text. Empty cells and NaN come last in both directions, and ties keep their order. */
export function sortedRows({ rows, textColumns = [] }: MediaTable, order: TableOrder | null): string[][] {
  if (order === null) return rows
  const collator = new Intl.Collator('en', { numeric: true })
  const keyed = rows.map((row) => {
    const text = row[order.column] ?? ''
    const number = textColumns.includes(order.column) ? null : numberOf(text)
    return { row, text, number, group: text === '' || Number.isNaN(number) ? 2 : Number(number === null) }
  })
  const direction = order.isDescending ? -1 : 1
  keyed.sort((a, b) => {
    if (a.group !== b.group || a.group === 2) return a.group - b.group
    // The text decides between integers that are too large for a double to tell apart.
    const byNumber = a.group === 0 && a.number !== b.number ? a.number! - b.number! : 0
    const isTie = a.group === 0 && Math.abs(a.number!) <= Number.MAX_SAFE_INTEGER
    const sign = a.group === 0 ? Math.sign(a.number!) : 1
    return direction * (byNumber !== 0 || isTie ? byNumber : sign * collator.compare(a.text, b.text))
  })
  return keyed.map(({ row }) => row)
}

/** A column has prose if one of its first cells is longer than this. */
const [PROSE_CHARS_MIN, PROSE_ROWS_SAMPLED] = [40, 100]

export const hasProse = ({ rows }: MediaTable, column: number): boolean =>
  rows.slice(0, PROSE_ROWS_SAMPLED).some((row) => (row[column]?.length ?? 0) > PROSE_CHARS_MIN)

/** A number with a fraction or an exponent is rounded. Integers may be IDs, and stay whole. */
export function roundedCell({ isNumeric }: MediaTable, column: number, cell: string): string {
  const value = isNumeric[column] === true && /[.e]/i.test(cell) ? numberOf(cell) : null
  if (value === null || !Number.isFinite(value)) return cell
  // A suffix such as M would round away whole digits.
  const isLarge = Math.abs(value) >= 1000 && Math.abs(value) < 1e15
  const rounded = isLarge ? Math.round(value).toLocaleString('en-US') : formatValue(value)
  return rounded.length < cell.length - 2 ? rounded : cell
}

/** The rows with a cell that contains the phrase, in any letter case. */
export function rowsWith(rows: string[][], search: string): string[][] {
  const plain = (text: string): string => text.toLowerCase().replace(/\s+/g, ' ')
  const phrase = plain(search).trim()
  return phrase === '' ? rows : rows.filter((row) => row.some((cell) => plain(cell).includes(phrase)))
}

/** The column that most likely identifies a row across steps: by its name, or else the first with text. */
export function keyColumnOf({ head, isNumeric }: MediaTable): number {
  const named = head.findIndex((name) => /^(prompt|question|input)s?$/i.test(name))
  return named >= 0 ? named : Math.max(0, isNumeric.indexOf(false))
}
