/** Files as spreadsheets and people write them give the numbers of a clean one, by each way into a run. */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { csvOf } from '../../lib/logger/assets/tabular.ts'
import { parseTable, typedColumns, type CsvTable } from '../../lib/reader/core-csv-table.ts'
import { tableOf } from '../../lib/ui/model/core-media-table.ts'
import { scratch } from '../journal/helpers.ts'

const FILES: [string, unknown[][]][] = [
  [
    'a;b\n0,5;1.200,25\n-3;1.200\n',
    [
      [0.5, -3],
      [1200.25, 1200],
    ],
  ],
  [
    'a;b\n0,5;1.200\n1;950\n',
    [
      [0.5, 1],
      ['1.200', '950'],
    ],
  ],
  [
    'a;b\nx;1.200\ny;3,5\n',
    [
      ['x', 'y'],
      ['1.200', '3,5'],
    ],
  ],
  [
    'a;b\nx;1.200\ny;1.200.000\n',
    [
      ['x', 'y'],
      [1200, 1_200_000],
    ],
  ],
  [
    'a;b\n0.25;1.200\n1;2\n',
    [
      [0.25, 1],
      [1.2, 2],
    ],
  ],
  ['a,b\nx,1.200\n', [['x'], [1.2]]],
  [
    'a, b, c\nx, 1, "u, v"\n  \ny, -2.5, w\n',
    [
      ['x', 'y'],
      [1, -2.5],
      ['u, v', 'w'],
    ],
  ],
  ['a; b\r\nx; 0,5\r\n', [['x'], [0.5]]],
  [
    'a,b,c\nx, 1, the\ny,2 ,"a, b"\n',
    [
      ['x', 'y'],
      [1, 2],
      [' the', 'a, b'],
    ],
  ],
]
const PYTHON = `import json, sys
from rankzero._media.tabular import table_of
print(json.dumps([table_of(text.encode()).decode() for text in json.load(sys.stdin)]))`

const columnsOf = (table: CsvTable) =>
  typedColumns(table).map(({ type, cells }) => (type === 'text' ? cells : cells.map(Number)))

function stored(text: string): string {
  const path = join(scratch(), 'table.csv')
  writeFileSync(path, text)
  return csvOf(path, undefined).toString()
}

it.each(FILES)('%j', (text, columns) => {
  const clean = stored(text)
  expect(columnsOf(parseTable(clean, true, 'stored'))).toEqual(columns)
  expect(columnsOf(parseTable(text, true))).toEqual(columns)
  for (const file of [text, clean])
    expect(tableOf(Buffer.from(file), true).isNumeric).toEqual(
      columns.map(([one]) => typeof one === 'number'),
    )
})

it('Python stores the same bytes', () => {
  const texts = FILES.map(([text]) => text)
  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, '../../lib/python') }
  const output = execFileSync('python3', ['-c', PYTHON], { input: JSON.stringify(texts), env })
  expect(JSON.parse(output.toString())).toEqual(texts.map((text) => stored(text)))
})
