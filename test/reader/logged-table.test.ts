/** `RunReader.table()` of both readers, on the files of both writers. */
import { createHash } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, onTestFinished, vi } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { csvOf } from '../../lib/logger/assets/tabular.ts'
import { read, type RunReader } from '../../lib/read.ts'
import { Kind } from '../../lib/record/index.ts'
import { openToRead } from '../../lib/query/index.ts'
import { tablesOf } from '../../lib/ui/model/core-ranks-table.ts'
import { mediaAnswer, type MediaAnswers } from '../../lib/ui/model/core-media.ts'
import { RunMedia } from '../../lib/ui/server/run-media.ts'
import { python } from '../python/kit.ts'
import { Desk } from '../state/desk.ts'
import { launchOf } from '../state/resume-desk.ts'
import type { Sender } from '../state/sender.ts'

const dir = mkdtempSync(join(tmpdir(), 'rz-table-'))
mkdirSync(join(dir, '.assets'))
afterAll(() => rmSync(dir, { recursive: true }))

interface Log {
  content: string | Buffer
  name?: string
  type?: string
  step?: number | null
  rank?: number
  /** A later launch, which has two ranks of the first one's three. */
  isRestarted?: boolean
}

let runs = 0
function runWith(...logs: Log[]): RunReader {
  const run = `20260101-000000.000-${String(runs++).padStart(6, '0')}`
  const desk = new Desk()
  const launches = [launchOf(3, desk.now), launchOf(2, desk.now + 60_000)]
  let senders: Sender[] = []
  for (const { content, name = 't.csv', type = 'table', step = 0, rank = 0, isRestarted } of logs) {
    const launch = launches[isRestarted ? 1 : 0]!
    if (launch !== senders) {
      for (const sender of senders) desk.end(sender)
      if (isRestarted) desk.now += 60_000
      for (const sender of (senders = launch)) desk.join(sender)
    }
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

/** The rows of each table that the dashboard shows at the newest step. */
async function shownRows(run: RunReader): Promise<string[]> {
  const [media, ledger] = [new RunMedia(), openToRead(run.dir)]
  Array.from(media.read(ledger))
  ledger.close()
  const notes = { hasMoreRuns: false, omitted: '' }
  const answer = mediaAnswer(new Map([['run', media.catalog]]), { show: 'section' }, notes)
  const { tiles } = (answer as MediaAnswers['section']).cards[0]!
  expect(tiles).toHaveLength(1)
  const tables = await tablesOf(tiles[0]!.file!, async (one) =>
    readFileSync(join(dir, '.assets', one.sha256)),
  )
  return tables.map(({ rows }) => rows.join(' '))
}

/** `1:a/x/y` is rank 1's table with the column `a` and two rows. `|` is a restart. */
it.each([
  ['2:a/z 0:a/x/x 1:a/y', ['x x y z']],
  ['0:a/x 1:a/y 2:a/x', ['x y']],
  ['0:a/x/y 1:a/y/z', ['x y y z']],
  ['0:a/old 1:a/y 0:a/x', ['x y']],
  ['0:a,b/x,1 1:b,a/2,y', ['x,1 y,2']],
  ['0: 1:a/y 2:b', ['y']],
  ['0:a/1 1:a/007', ['1 007']],
  ['0:a/x 1:b/y 2:a/z', ['x z', 'y']],
  ['0:a/old 1:a/older 2:a/oldest | 1:a/y 0:a/x', ['x y']],
  ['0:a/old 1:a/older | 1:a/y', ['y']],
])('joins the tables %s as %s, also in the dashboard', async (history, expected) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  for (const step of [7, null]) {
    const logs = history.split(' | ').flatMap((launch, at) =>
      launch.split(' ').map((log) => {
        const content = log.slice(2).replaceAll('/', '\n')
        return { content, step, rank: Number(log[0]), isRestarted: at > 0 }
      }),
    )
    const run = runWith(...logs)
    warn.mockClear()
    expect([...run.table('t', step)].map((row) => Object.values(row)).join(' ')).toBe(expected[0])
    const omission = expect.stringContaining('different columns: the result omits the rows of rank 1;')
    expect(warn.mock.calls).toEqual(expected.length > 1 ? [[omission]] : [])
    expect(await shownRows(run)).toEqual(expected)
  }
})

it('takes the newest table from the latest launch, even if a rank that is gone came further', () => {
  const run = runWith(version('old', 9, 2), { ...version('new', 3), isRestarted: true })
  expect([...run.table('t')]).toEqual([{ a: 'new' }])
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
