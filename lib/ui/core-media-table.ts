/** Reads and sorts a logged CSV table. Pure. */
import { numberOf } from '../reader/core-filter-fields.ts'
import { csvRows } from '../record/csv.ts'

export interface MediaTable {
  head: string[]
  rows: string[][]
  /** By column: whether every cell that is not empty is a number. */
  isNumeric: boolean[]
}

export interface TableOrder {
  column: number
  isDescending: boolean
}

/** `isWhole`: false if `bytes` are only the start of the file, whose last line is then incomplete. */
export function tableOf(bytes: Uint8Array, isWhole: boolean): MediaTable {
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()] ?? 'utf-8'
  const text = new TextDecoder(encoding).decode(bytes)
  const lines = csvRows(isWhole && /[^\r\n]/.test(text.slice(-1)) ? `${text}\n` : text, Infinity)
  const width = lines.reduce((most, { length }) => Math.max(most, length), 0)
  const rows = width > 1 ? lines.filter((row) => row.length > 1 || row[0] !== '') : lines
  const [first = []] = rows
  // An array that is logged without `columns` has no header. pandas numbers unnamed columns from 0.
  const isData = first.every((cell) => numberOf(cell) !== null) && first.some((cell, at) => cell !== `${at}`)
  if (!isData) rows.shift()
  const head = Array.from(
    { length: width },
    (_, at) => (isData ? undefined : first[at]) ?? `Column ${at + 1}`,
  )
  const isNumeric = head.map((_, at) => rows.every((row) => !row[at] || numberOf(row[at]) !== null))
  return { head, rows, isNumeric }
}

/** Numbers come before text. Empty cells and NaN come last in both directions, and ties keep their order. */
export function sortedRows({ rows }: MediaTable, order: TableOrder | null): string[][] {
  if (order === null) return rows
  const collator = new Intl.Collator('en', { numeric: true })
  const keyed = rows.map((row) => {
    const text = row[order.column] ?? ''
    const number = numberOf(text)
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
