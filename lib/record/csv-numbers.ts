/**
 * Gives a CSV file that a spreadsheet or a person has written the cells of a clean one. Pure.
 *
 * Python's counterpart is _media/csv_numbers.py.
 */

const NUMBER = /^([-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?|nan|)$/i
const WITH_COMMA = /^[-+]?(\d+|[1-9]\d{0,2}(\.\d{3})+),\d+(e[-+]?\d+)?$/i
const GROUPED = /^[-+]?[1-9]\d{0,2}(\.\d{3})+$/

/** Whether its points could group thousands. */
export const isGrouped = (cell: string): boolean => GROUPED.test(cell.trim())

/** If every separator of the first line has spaces after it, they belong to the separators. */
export function withoutSpacing(text: string, delimiter: string): string {
  const quoted = '"[^"]*(?:""[^"]*)*"'
  const [first = ''] = new RegExp(`^\\s*(?:${quoted}|[^\\r\\n])*`).exec(text) ?? []
  const [, ...later] = first.replaceAll(new RegExp(quoted, 'g'), '""').split(delimiter)
  if (later.length === 0 || !later.every((cell) => cell.startsWith(' '))) return text
  const spacing = `(?<![^${delimiter}\\r\\n])(${quoted})|(?<=${delimiter}) +(${quoted})?`
  return text.replaceAll(new RegExp(spacing, 'g'), '$1$2')
}

/** A line of spaces is a blank line, unless the table has only one column. */
export function withoutBlankLines(rows: string[][]): string[][] {
  const isBlank = (row: string[]): boolean => row.length === 1 && row[0]?.trim() === ''
  return rows.some(({ length }) => length > 1) ? rows.filter((row) => !isBlank(row)) : rows
}

/**
 * Rewrites the columns of numbers in place. Returns those that stay text, because a point as in `1.200` may
 * group thousands or begin a fraction. Only files with semicolons have decimal commas.
 */
export function cleanNumbers(rows: string[][], delimiter: string): Set<number> {
  const isLocal = (cell: string): boolean =>
    delimiter === ';' && (WITH_COMMA.test(cell) || GROUPED.test(cell))
  const isNumber = (cell: string): boolean => NUMBER.test(cell) || isLocal(cell)
  const width = rows.reduce((most, { length }) => Math.max(most, length), 0)
  const columns = Array.from({ length: width }, (_, at) => {
    const cells = rows.map((row) => row[at]?.trim() ?? '')
    return { at, cells: isNumber(cells[0] ?? '') ? cells : cells.slice(1) }
  }).filter(({ cells }) => cells.every((cell) => isNumber(cell)))
  const hasComma = (cell: string): boolean => cell.includes(',')
  const hasPoint = (cell: string): boolean => cell.includes('.') && !isLocal(cell)
  const all = columns.flatMap(({ cells }) => cells)
  const usesPoints = all.some((cell) => hasPoint(cell)) && !all.some((cell) => hasComma(cell))
  const ambiguous = new Set<number>()
  for (const { at, cells } of columns) {
    const hasGroups = cells.some((cell) => /\..*[.,]/.test(cell))
    const isPointed = usesPoints || cells.some((cell) => hasPoint(cell))
    const isOpen = hasGroups
      ? isPointed
      : !isPointed && cells.some((cell) => isLocal(cell) && !hasComma(cell))
    if (isOpen) ambiguous.add(at)
    for (const [i, cell] of isOpen ? [] : cells.entries()) {
      const row = rows[i + rows.length - cells.length] ?? []
      if (at < row.length) row[at] = (hasGroups ? cell.replaceAll('.', '') : cell).replace(',', '.')
    }
  }
  return ambiguous
}
