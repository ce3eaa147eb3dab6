/** The one CSV parser, as `table()` uses it for a file and as readers use it for a stored table. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { csvOf } from '../../lib/logger/assets/tabular.ts'
import { csvRows } from '../../lib/record/csv.ts'

function logged(text: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'rz-table-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'table.csv'), text)
  return csvOf(join(dir, 'table.csv'), undefined).toString()
}

it.each([
  ['a last line without an end', 'a,b\n1,', 'a,b\n1,\n', [['a', 'b']]],
  ['a blank line', 'a\n\r\nb\r', 'a\nb\n', [['a'], [''], ['b']]],
  ['a line of one empty cell', 'a\n""\n', 'a\n""\n', [['a'], ['']]],
  ['a line of two empty cells', ',\n', ',\n', [['', '']]],
  ['a quote inside a cell', '5" disk,b\n', '"5"" disk",b\n', [['5" disk', 'b']]],
  ['-inf, which only quotes keep text', '-inf,"-inf"\n', "-Infinity,'-inf\n", [['-inf', '-inf']]],
  ['an apostrophe before a formula', "'=1\n", "''=1\n", [['=1']]],
])('parses %s', (_, text, stored, rows) => {
  expect(logged(text)).toBe(stored)
  expect(csvRows(text, Infinity)).toEqual(rows)
})

it.each(['"b', '"b" c'])('refuses to log the cell %s, which a reader takes as text', (cell) => {
  const text = `"a\na"\n${cell}\n`
  expect(() => logged(text)).toThrow('line 3 of the file has unbalanced quotes')
  expect(csvRows(text, Infinity)).toEqual([['a\na'], [cell]])
})
