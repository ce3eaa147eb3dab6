import { expect, test } from 'vitest'
import { sortedRows, tableOf } from '../../lib/ui/model/core-media-table.ts'
import {
  mediaAnswer,
  MediaCatalog,
  NO_STEP,
  type MediaAnswers,
  type MediaFile,
} from '../../lib/ui/model/core-media.ts'

const fileOf = (name: string, step: number, rank = 0): MediaFile => ({
  name,
  step,
  rank,
  ranks: 1,
  kind: name.endsWith('.csv') ? 'table' : 'image',
  sha256: `${rank}`,
  size: 1,
})
const sectionOf = (files: MediaFile[], asked = {}) =>
  mediaAnswer(
    new Map([['run', new MediaCatalog(files)]]),
    { show: 'section', ...asked },
    {
      hasMoreRuns: false,
      omitted: '',
    },
  ) as MediaAnswers['section']

test('the pages of a section hold every file once, and none exceeds the limit', () => {
  const files = ['a', 'b', 'c'].flatMap((name, at) =>
    Array.from({ length: [3, 130, 20][at]! }, (_, rank) => fileOf(`${name}.png`, 5, rank)),
  )
  const pages = Array.from({ length: sectionOf(files).pages }, (_, page) =>
    sectionOf(files, { page }).cards.flatMap(({ tiles }) => tiles.map(({ file }) => file)),
  )
  expect(pages.map(({ length }) => length)).toEqual([3, 48, 48, 34, 20])
  expect(pages.flat()).toEqual(files)
})

test('a file without a step needs a slider position only if its name has steps too', () => {
  const files = [fileOf('a.png', NO_STEP), fileOf('b.png', 3)]
  expect(sectionOf(files).steps).toEqual([3])
  expect(sectionOf([...files, fileOf('a.png', 7)]).steps).toEqual([NO_STEP, 3, 7])
})

test('a cell shows the image of its own rank and step, and a search still finds that image', () => {
  const cells = [fileOf('t/0/1.png', 1, 0), fileOf('t/0/1.png', 1, 1), fileOf('t/0/1.png', 2, 1)]
  const catalog = new MediaCatalog([fileOf('t.csv', 1), ...cells])
  expect(catalog.imageOfCell('t/0/1', 1, 1)).toBe(cells[1])
  expect([catalog.names(''), catalog.names('t/0')]).toEqual([['t.csv'], ['t/0/1.png']])
})

const CLEAN = 'name,loss\nä,1\n"b,c",2\n'
test.each([
  ['a byte order mark', Buffer.from(`\uFEFF${CLEAN}`)],
  ['UTF-16', Buffer.from(`\uFEFF${CLEAN}`, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(`\uFEFF${CLEAN}`, 'utf16le').swap16()],
  ['CRLF', Buffer.from(CLEAN.replaceAll('\n', '\r\n'))],
  ['CR', Buffer.from(CLEAN.replaceAll('\n', '\r'))],
  ['no final newline', Buffer.from(CLEAN.trimEnd())],
  ['blank lines', Buffer.from(`${CLEAN}\n\n`)],
])('a table with %s reads like a clean one', (_, bytes) => {
  const rows = [
    ['ä', '1'],
    ['b,c', '2'],
  ]
  expect(tableOf(bytes, true)).toEqual({ head: ['name', 'loss'], rows, isNumeric: [false, true] })
})

test.each([
  ['semicolons', 'name;loss\n"a;b";0,5\nc,d;0,25\n'],
  ['semicolons and a comma in the header', 'name, full;loss\n"a;b";0,5\nc,d;0,25\n'],
  ['the separator line of Excel', 'sep=;\r\nname;loss\r\n"a;b";0,5\r\nc,d;0,25\r\n'],
  ['tabs', 'name\tloss\na;b\t0.5\nc,d\t0.25\n'],
  ['commas', 'name;full,loss\na;b,0.5\n"c,d",0.25\n'],
])('a table with %s has two columns, and sorts by number', (_, text) => {
  const table = tableOf(Buffer.from(text), true)
  expect(table.isNumeric).toEqual([false, true])
  expect(sortedRows(table, { column: 1, isDescending: false }).map(([name]) => name)).toEqual(['c,d', 'a;b'])
})

test('no row is lost to a stray quote or a missing header, and a cut row is not shown', () => {
  expect(tableOf(Buffer.from('size\n5" disk\n"a"b\n3\n'), true).rows).toEqual([['5" disk'], ['"a"b'], ['3']])
  expect(tableOf(Buffer.from('5,6\n7,8\n'), true).rows).toHaveLength(2)
  expect(tableOf(Buffer.from('a\n10\n2'), false).rows).toEqual([['10']])
})

test('numbers sort by value, before text; empty cells and NaN are always last', () => {
  const big = ['9007199254740992', '9007199254740993']
  const ascending = ['-Infinity', '-2', '1e-3', '9', '10', ...big, 'Infinity']
  const table = tableOf(Buffer.from(`x\nNaN\nb10\n""\nb9\n${ascending.toReversed().join('\n')}\n`), true)
  const sorted = (isDescending: boolean) => sortedRows(table, { column: 0, isDescending }).flat()
  expect(sorted(false)).toEqual([...ascending, 'b9', 'b10', 'NaN', ''])
  expect(sorted(true)).toEqual([...ascending.toReversed(), 'b10', 'b9', 'NaN', ''])
})
