/** `RunReader.table()` of both readers, on the files of both writers. */
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { csvOf } from '../../lib/logger/assets/tabular.ts'
import { read, type RunReader } from '../../lib/read.ts'
import { Kind } from '../../lib/record/index.ts'
import { python } from '../python/kit.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

const dir = mkdtempSync(join(tmpdir(), 'rz-table-'))
mkdirSync(join(dir, '.assets'))
afterAll(() => rmSync(dir, { recursive: true }))

interface Log {
  content: string | Buffer
  name?: string
  type?: string
  step?: number
  rank?: number
}

let runs = 0
function runWith(...logs: Log[]): RunReader {
  const run = `20260101-000000.000-${String(runs++).padStart(6, '0')}`
  const desk = new Desk()
  const senders = [0, 1].map((rank) => new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 2 })))
  for (const sender of senders) desk.join(sender)
  for (const { content, name = 't.csv', type = 'table', step = 0, rank = 0 } of logs) {
    const sha256 = createHash('sha256').update(content).digest('hex')
    writeFileSync(join(dir, '.assets', sha256), content)
    desk.take(senders[rank]!.say(Kind.asset, { name, type, step, sha256, size: Buffer.byteLength(content) }))
  }
  mkdirSync(join(dir, run))
  const ledger = openLedger(join(dir, run, 'ledger.sqlite'))
  ledger.setMeta('run', run)
  ledger.append(desk.drain().ledger.list)
  ledger.close()
  return read(run, { dir })
}

const failure = (code: string, text: string): unknown =>
  expect.objectContaining({ code, message: expect.stringContaining(text) })

it.each([
  [[1, null, -3]],
  [[0.1, NaN, Infinity, -Infinity, -0, null, 1e-7, 1.2345678901234567e20, 1e300]],
  [[2n ** 64n + 1n, -1n, null]],
  [['007', '1']],
  [['+4930123']],
  [['12e45']],
  [['1e+999']],
  [['Nan', 'INF']],
  [['9007199254740993', '0.5']],
  [['1', ' 2']],
  [[null, null]],
])('returns the column %s as logged', (cells) => {
  const table = runWith({ content: csvOf({ a: cells }, undefined) }).table('t')
  expect(table.columns()).toEqual({ a: cells })
})

const utf16 = Buffer.from('\uFEFFa\tb\r\né\t2\r\n', 'utf16le')
it.each<[string, Log, Record<string, unknown[]>]>([
  ['repeated names', { content: 'a,a,a.1\n1,2,3\n' }, { a: [1], 'a.2': [2], 'a.1': [3] }],
  ['no header', { content: '5,6\n7,8\n' }, { 'Column 1': [5, 7], 'Column 2': [6, 8] }],
  ['uneven rows', { content: 'a\n1,2\n3' }, { a: [1, 3], 'Column 2': [2, null] }],
  ['no rows', { content: 'a,b\n' }, { a: [], b: [] }],
  ['no content', { content: '' }, {}],
  ['semicolons in its text', { content: 'a;b\nc;d\n' }, { 'a;b': ['c;d'] }],
  ['semicolons', { content: '\uFEFFa;b\n1,5;x,y\n', type: 'asset' }, { a: [1.5], b: ['x,y'] }],
  ['tabs', { content: utf16, name: 't.tsv', type: 'asset' }, { a: ['é'], b: [2] }],
  ['no extension', { content: 'a\ninf\n', name: 't', type: 'asset' }, { a: [Infinity] }],
])('reads a file with %s', (_, log, columns) => {
  const table = runWith(log).table('t')
  expect([table.names, table.columns()]).toEqual([Object.keys(columns), columns])
})

const version = (a: string, step: number, rank = 0): Log => ({ content: `a\n${a}\n`, step, rank })

it('selects a version after a resume, and when a rank is behind', () => {
  const run = runWith(version('x', 1), version('y', 9), version('z', 2), version('x', 2), version('x', 1, 1))
  const at = (step?: number): unknown => [...run.table('t.csv', step)]
  expect([at(), at(1), at(2), at(9)]).toEqual(['x', 'x', 'x', 'y'].map((a) => [{ a }]))
  expect([...runWith(version('new', 2, 1), version('old', 1)).table('t')]).toEqual([{ a: 'new' }])
})

it('warns only if ranks logged different tables', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const run = runWith(version('x', 1), version('x', 1, 1), version('z', 2, 1), version('y', 2))
  run.table('t', 1)
  expect([...run.table('t')]).toEqual([{ a: 'y' }])
  expect(warn.mock.calls).toEqual([[expect.stringContaining('only the table of rank 0')]])
  warn.mockRestore()
})

it('tells an absent table from an unreadable one', () => {
  const run = runWith(
    { content: 'gone\n', name: 'samples.csv', step: 3 },
    { content: Buffer.from('é\n', 'latin1'), name: 'latin.csv' },
    { content: 'a\n', name: 'a.png' },
  )
  rmSync(run.assets[0]!.path!)
  expect(() => run.table('sample')).toThrow(failure('NO_SUCH_ARTIFACT', "did you mean 'samples'"))
  expect(() => run.table('a.png')).toThrow(failure('NO_SUCH_ARTIFACT', 'no table'))
  expect(() => run.table('samples', 0)).toThrow(failure('NO_SUCH_ARTIFACT', 'steps are: 3'))
  expect(() => run.table('samples', 0.5)).toThrow(failure('USAGE', 'integer'))
  expect(() => run.table('samples')).toThrow(failure('NOT_READABLE', 'has not arrived'))
  expect(() => run.table('latin')).toThrow(failure('NOT_READABLE', 'UTF-8'))
})

const WRITE = String.raw`
import json, random
from rankzero._media.tabular import table_of
random.seed(1)
parts = list("''\"-+=@＝,;\t\r\n \x1f\x85\ufeff\u2028a1é😀") + ["\r\n", "-inf"]
text = lambda: "".join(random.choices(parts, k=random.randint(1, 4)))
logged = {
    "-" + text(): [text() for _ in range(999)],
    "step": [random.choice([None, random.randint(-2**70, 2**70)]) for _ in range(999)],
    "time": [random.choice([None, random.random() * 10.0 ** random.randint(-30, 30)]) for _ in range(999)],
}
`

it('Python and Node return the cells that Python logged', () => {
  const printed = python(`${WRITE}
texts = {name: [cell if cell is None else str(cell) for cell in cells] for name, cells in logged.items()}
print(json.dumps([table_of(logged).decode(), list(texts.items())]))`)
  const [content, texts] = JSON.parse(printed) as [string, [string, (string | null)[]][]]
  const types = [String, BigInt, Number]
  const logged = Object.fromEntries(
    texts.map(([name, cells], at) => [name, cells.map((cell) => (cell === null ? null : types[at]!(cell)))]),
  )
  const run = runWith({ content, step: 0 }, { content: 'a,b\nNaN,1\n,2\n-inf,3\n', step: 1 })
  expect(run.table('t', 0).columns()).toEqual(logged)
  expect(csvOf(logged, undefined).toString()).toBe(content)

  const cli = join(import.meta.dirname, '../../dist/cli/main.js')
  const answer = python(
    `${WRITE}
import os, rankzero
path, os.environ["RANKZERO_CLI"] = json.loads(input())
run = rankzero.read(path)
table, newest = run.table("t", step=0), run.table("t")
print(repr({name: table[name] for name in table.columns}) == repr(logged))
print(list(newest), newest.buffer("b").tolist())
try:
    run.table("absent")
except rankzero.RankzeroError as error:
    print(error.code)`,
    JSON.stringify([run.dir, cli]),
  )
  expect(answer.trimEnd().split('\n')).toEqual([
    'True',
    "[{'a': nan, 'b': 1}, {'a': None, 'b': 2}, {'a': -inf, 'b': 3}] [1.0, 2.0, 3.0]",
    'NO_SUCH_ARTIFACT',
  ])
})
