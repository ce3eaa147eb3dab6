import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { RankzeroError } from '../../lib/base/errors.ts'
import { brief } from '../../lib/base/terminal.ts'
import { csvLine, csvRows } from '../../lib/record/csv.ts'
import { jsonLine } from '../../lib/record/row.ts'
import { duration, table, tell } from '../../lib/cli/io/output.ts'

describe('a JSON line', () => {
  test('gives every value back, -0 and null included; undefined is left out', async () => {
    const value = fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.string(), fc.boolean(),
      fc.constant(null), fc.constant(-0))
    await fc.assert(fc.property(fc.dictionary(fc.string(), value), (object) => {
      expect(Object.entries(JSON.parse(jsonLine(object)))).toEqual(Object.entries(object))
    }))
    expect(jsonLine({ a: -0, b: undefined, c: 'x\n' })).toBe('{"a":-0,"c":"x\\n"}\n')
    expect(jsonLine({ a: 2 ** 60, b: -(2 ** 60), c: 2 ** 53, d: 27021597764222970, e: 4.2e22 }))
      .toBe('{"a":1.152921504606847e+18,"b":-1.152921504606847e+18,"c":9007199254740992,'
        + '"d":27021597764222970,"e":4.2e+22}\n')
  })
})

/** As RFC 4180 reads one line. */
function cellsOf(line: string): string[] {
  const cells = [...line.slice(0, -1).matchAll(/(?:"((?:[^"]|"")*)"|([^",\r\n]*))(,|$)/gy)]
  // What is left at the end, after the last cell, is no cell.
  const end = cells.findIndex(([, , , comma]) => comma === '')
  return cells.slice(0, end + 1).map(([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? '')
}

describe('a CSV line', () => {
  test.each([
    [[1, 'a', null, undefined, true], '1,a,,,true\n'],
    [[-0, 'a,b', 'say "x"', 'two\nlines'], '-0,"a,b","say ""x""","two\nlines"\n'],
    [['Mac\rold', '"'], '"Mac\rold",""""\n'],
    [['=1+1', '@SUM(A1)', '+x', '-loss'], "'=1+1,'@SUM(A1),'+x,'-loss\n"],
    [[' =1', "'=1", '＝1', '=LINK("x","y")'], "' =1,''=1,'＝1,\"'=LINK(\"\"x\"\",\"\"y\"\")\"\n"],
    [[null], '""\n'], [['', ''], ',\n'],
    [[-1.5, '-Infinity', 'NaN', '-3', "'s", 'a=b'], "-1.5,-Infinity,NaN,-3,'s,a=b\n"],
  ])('%j', (values, line) => { expect(csvLine(values)).toBe(line) })

  test('is read again as it was written, as far as somebody wants it', async () => {
    const unit = fc.constantFrom('=', '-', "'", '"', ',', ' ', '\n', 'a', '1')
    const rows = fc.array(fc.array(fc.string({ unit }), { minLength: 1, maxLength: 4 }), { maxLength: 6 })
    await fc.assert(fc.property(rows, fc.integer({ min: 1, max: 6 }), (all, most) => {
      expect(csvRows(all.map(csvLine).join(''), most)).toEqual(all.slice(0, most))
    }))
    expect(csvRows('a,b\r\n1,"2', 9)).toEqual([['a', 'b']])
  })

  test('gives every text back, less the apostrophe that a spreadsheet needs', async () => {
    const unit = fc.constantFrom('=', '+', '-', '@', "'", '"', ',', ' ', '\r', '\n', '\t', 'a', '1', '＝')
    const bare = (text: string): string => /^''*\s*[=+\-@＝＋－＠]/.test(text) ? text.slice(1) : text
    await fc.assert(fc.property(fc.array(fc.string({ unit }), { minLength: 1 }), (all) => {
      const read = cellsOf(csvLine(all))
      expect(read.map(bare)).toEqual(all)
      for (const cell of read) if (/^\s*[=+\-@＝]/.test(cell)) expect(Number(cell)).not.toBeNaN()
    }))
  })
})

test('a table sets numbers to the right and text to the left', () => {
  expect(table(['name', 'points', 'lag'], [['a', '1,234', '3 ms'], ['long', 5, null]])).toBe([
    'name  points   lag', 'a      1,234  3 ms', 'long       5     –', '',
  ].join('\n'))
})

test.each([
  [0, '0 ms'], [999.4, '999 ms'], [1500, '1.5 s'], [61_000, '1 min 01 s'], [3_780_000, '1 h 03 min'],
])('%d ms is %s', (ms, text) => { expect(duration(ms)).toBe(text) })

test.each([
  [0.1 + 0.2, '0.3'], [1e-9, '1e-9'], [123456, '123456'], [null, '–'], ['NaN', 'NaN'],
  [2 ** 53, '9.0072e+15'], [12_582_912_000, '12582912000'],
])('%s is shown as %s', (value, text) => { expect(brief(value)).toBe(text) })

test('an error has its code, its remedy and its exit status', () => {
  const seen: string[] = []
  const write = process.stderr.write
  process.stderr.write = ((text: string) => seen.push(text) > 0) as typeof write
  try {
    expect(tell(new RankzeroError('COLLISION', "key 'k' is held", 'wait'))).toBe(75)
    expect(tell(new TypeError('x is undefined'))).toBe(1)
  } finally {
    process.stderr.write = write
  }
  expect(seen.slice(0, 2)).toEqual(["rankzero: key 'k' is held [COLLISION]\n", 'rankzero: to do: wait\n'])
  expect(seen[2]).toBe('rankzero: x is undefined\n')
})
