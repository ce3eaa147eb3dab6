/** CSV as RFC 4180 has it, which no spreadsheet runs. Python writes the same (media.py). Pure. */
import { withoutSpacing } from './csv-numbers.ts'

/**
 * What a spreadsheet takes for the beginning of a formula, also behind white space and in full width.
 * The control characters are white space to Python, whose apostrophes `csvRows` must remove too.
 */
const FORMULA = /^'*[\s\u001C-\u001F\u0085]*[=+\-@＝＋－＠]/
const NUMBER = /^[-+]?(Infinity|(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?)$/i

/** A cell that looks like a number, and is written in quotes so that it stays text. */
export class QuotedText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** A line of one empty cell has quotes: readers skip empty lines. */
export function csvLine(values: readonly unknown[]): string {
  const line = values.map(csvCell).join(',')
  return `${line === '' && values.length === 1 ? '""' : line}\n`
}

/**
 * Quoted only where needed; null is empty. A text that a spreadsheet would run as a formula has an apostrophe
 * before it, also when it has one of its own, so that taking one away gives the text back.
 */
export function csvCell(value: unknown): string {
  if (value === null || value === undefined) return ''
  if (value instanceof QuotedText) return `"${value.text}"`
  const text = Object.is(value, -0) ? '-0' : String(value)
  if (typeof value !== 'string') return text
  const safe = FORMULA.test(text) && !NUMBER.test(text) ? `'${text}` : text
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe
}

export type Delimiter = ',' | ';' | '\t'

/**
 * Splits CSV into rows. A blank line has no cells, and a line that has no end is left out. Quotes that do not
 * enclose a whole cell are text, so that no row of a hand-written file is lost.
 * @param readUnquoted Converts or refuses a cell that is not enclosed in quotes and begins at `offset`.
 */
export function* parseCsv(
  text: string, delimiter: Delimiter, readUnquoted = (cell: string, _offset: number): string => cell,
): Generator<string[]> {
  const cells = new RegExp(
    `(?:"([^"]*(?:""[^"]*)*)"|([^${delimiter}\\r\\n]*))(${delimiter}|\\r\\n?|\\n|$)`, 'gy')
  let row: string[] = []
  for (const { 0: all, 1: quoted, 2: plain = '', 3: end, index } of text.matchAll(cells)) {
    const isBlankLine = row.length === 0 && all === end && end !== delimiter
    if (!isBlankLine) row.push(quoted?.replaceAll('""', '"') ?? readUnquoted(plain, index))
    if (end === '') return
    if (end === delimiter) continue
    yield row
    row = []
  }
}

const withoutApostrophe = (cell: string): string =>
  cell.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell

/** The first rows, less the apostrophes that keep formulas text. A blank line is one empty cell. */
export function csvRows(text: string, most: number, delimiter: Delimiter = ','): string[][] {
  const rows: string[][] = []
  for (const row of parseCsv(text, delimiter)) {
    if (rows.push(row.length === 0 ? [''] : row.map(withoutApostrophe)) === most) break
  }
  return rows
}

/** Rows that decide between several delimiters in the first one. */
const SAMPLED_ROWS = 20

/** Commas come last, because they also occur in the numbers and sentences of other tables. */
export function delimiterOf(text: string): Delimiter {
  const candidates = (['\t', ';', ','] as const)
    .map((delimiter) => {
      const rows = csvRows(withoutSpacing(text, delimiter), SAMPLED_ROWS, delimiter)
        .filter((row) => row.join('').trim() !== '')
      return { delimiter, widths: rows.map(({ length }) => length) }
    })
    .filter(({ widths: [first = 0] }) => first > 1)
  const even = candidates.find(({ widths }) => widths.every((width) => width === widths[0]))
  return (even ?? candidates.at(-1))?.delimiter ?? ','
}
