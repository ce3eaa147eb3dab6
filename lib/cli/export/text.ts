/**
 * Tables as lines: JSON objects, or CSV.
 *
 * In: a table. Out: the text of each row, the same as of an object with its cells (jsonLine, csvLine), made
 * column by column, since a run may have millions of them.
 */
import { SPARSE } from '../../query/core-rows.ts'
import { cellsOf, type Column, type Table } from '../../query/tables/core-table.ts'
import { csvCell } from '../../record/csv.ts'
import { jsonText } from '../../record/row.ts'

type TextOf = (row: number) => string

/** So many lines are one text: a call for each costs more than the line. */
const LINES = 256

export function* jsonLines({ length, columns }: Table): Generator<string> {
  const cells = columns.map(jsonCells)
  for (let row = 0; row < length;) {
    let lines = ''
    for (const end = Math.min(length, row + LINES); row < end; row++) {
      let line = ''
      for (let i = 0; i < cells.length; i++) line += cells[i]!(row)
      lines += `{${line.slice(1)}}\n`
    }
    yield lines
  }
}

/** With a comma before it; empty where the column has nothing to say. */
function jsonCells(column: Column): TextOf {
  const head = `,${JSON.stringify(column.name)}:`
  const isSparse = SPARSE.has(column.name)
  if (column.type === 'dict') {
    const texts = column.values.map((value) => head + JSON.stringify(value))
    const none = isSparse ? '' : `${head}null`
    return (row) => texts[column.data[row]!] ?? none
  }
  if (column.type === 'bool') {
    const texts = [isSparse ? '' : `${head}false`, `${head}true`]
    return (row) => texts[column.data[row]!]!
  }
  const cell = cellsOf(column)
  return (row) => head + jsonText(cell(row))
}

export function* csvLines({ length, columns }: Table): Generator<string> {
  const cells = columns.map(csvCells)
  for (let row = 0; row < length;) {
    let lines = ''
    for (const end = Math.min(length, row + LINES); row < end; row++) {
      lines += cells[0]!(row)
      for (let i = 1; i < cells.length; i++) lines += `,${cells[i]!(row)}`
      lines += '\n'
    }
    yield lines
  }
}

function csvCells(column: Column): TextOf {
  if (column.type === 'dict') {
    const texts = column.values.map(csvCell)
    return (row) => texts[column.data[row]!] ?? ''
  }
  if (column.type === 'bool') {
    const texts = [SPARSE.has(column.name) ? '' : 'false', 'true']
    return (row) => texts[column.data[row]!]!
  }
  const cell = cellsOf(column)
  return (row) => csvCell(cell(row))
}
