import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { writeRun } from '../query/a-run.ts'

const CLI = join(import.meta.dirname, '../../dist/cli/main.js')
const RUN = '20260101-000000.000-aaaaaa'
let dir: string

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-columns-'))
  writeRun(dir, RUN)
})
afterAll(() => rmSync(dir, { recursive: true }))

interface Head extends Partial<Record<'nulls' | 'bool' | 'same', true>> {
  name: string
  type: string
  values?: string[]
  bytes?: number
  like?: number
}
interface Frame { length: number; columns: Head[]; json?: unknown; end?: true }

/** By the description of the stream alone, as a reader in another language does. */
function read(...options: string[]): { tables: Record<string, unknown[]>[]; last: Frame; json: unknown } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [CLI, 'columns', ...options, '--dir', dir])
  expect([status, stderr.toString()]).toEqual([0, ''])
  const tables: Record<string, unknown[]>[] = []
  let json: unknown
  let last!: Frame
  for (let at = 0; at < stdout.length;) {
    const size = stdout.readUInt32LE(at)
    expect((4 + size) % 8).toBe(0)
    last = JSON.parse(stdout.toString('utf8', at + 4, at + 4 + size)) as Frame
    at += 4 + size
    const take = (bytes: number): Buffer => {
      const from = at
      at += Math.ceil(bytes / 8) * 8
      return stdout.subarray(from, from + bytes)
    }
    if (last.json !== undefined) json = last.json
    if (last.columns === undefined) continue
    const buffers: Buffer[] = []
    const cells = last.columns.map((head) => [head.name, cellsOf(head, last.length, take, buffers)] as const)
    tables.push(Object.fromEntries(cells))
  }
  return { tables, last, json }
}

function cellsOf(head: Head, length: number, take: (bytes: number) => Buffer, buffers: Buffer[]): unknown[] {
  const size = head.type === 'f64' ? 8 : 4
  const bytes = buffers[head.like ?? -1] ?? take(head.bytes ?? (head.same === true ? size : length * size))
  buffers.push(bytes)
  if (head.type === 'utf8') return JSON.parse(bytes.toString()) as string[]
  const numbers = Array.from({ length }, (_, i) =>
    size === 8 ? bytes.readDoubleLE(8 * i % bytes.length) : bytes.readInt32LE(4 * i % bytes.length))
  if (head.type === 'dict') return numbers.map((place) => place < 0 ? null : head.values![place])
  const nulls = head.nulls === true ? take(length) : null
  return numbers.map((n, i) => nulls?.[i] === 1 ? null : head.bool === true ? n === 1 : n)
}

describe('the stream of columns', () => {
  test('has merged rows, null and NaN told apart', () => {
    const { tables: [rows], last } = read('--what', 'rows')
    expect(last).toEqual({ end: true })
    expect(rows).toMatchObject({
      metric: ['loss', 'loss', 'loss', 'lr', 'lr', 'lr'], step: [0, 1, 2, 0, 1, 2],
      value: [0, NaN, 2 / 3, null, null, null], mean: [0, NaN, 2 / 3, 0.5, 0.5, 0.5],
      count: [2, 0, 2, 1, 1, 1], nan: [0, 2, 0, 0, 0, 0], minRank: [0, null, 1, 1, 1, 1],
      sealed: [true, true, true, true, true, true], amended: [false, false, false, false, false, false],
    })
  })
  test('has the points of one rank, of metrics that any glob names', () => {
    const { tables: [points] } = read('--what', 'points', '--metric', 'l?ss', '--metric', 'l*', '--rank', '0')
    expect(points).toMatchObject({
      metric: ['loss', 'loss', 'loss'], rank: [0, 0, 0], weight: [2, 2, 2], attempt: [1, 1, 1],
      rejected: [null, null, null], instance: Array(3).fill('0'.repeat(32)),
    })
  })
  test('has the columns also where there is no row', () => {
    const { tables } = read('--what', 'points', '--rank', '7')
    expect(tables).toEqual([expect.objectContaining({ metric: [], step: [], value: [] })])
  })
  test('has texts as they were logged', () => {
    expect(read('--what', 'texts').tables).toEqual([
      { time: [1000], rank: [0], stream: [null], line: ['naïve "text"\n'], role: ['default'] },
    ])
  })
  test('has status and runs as JSON', () => {
    expect(read('--what', 'status').json).toMatchObject({ run: RUN, ranks: 2, metricCount: 2 })
    expect(read('--what', 'packed-runs').json).toMatchObject({ runs: [{ run: RUN }] })
  })
  test('has no end when something fails, and the exit status of export', () => {
    const [one, other] = [['columns', '--what', 'rows'], ['export']].map((words) =>
      spawnSync(process.execPath, [CLI, ...words, 'nosuch', '--dir', dir], { encoding: 'utf8' }))
    expect([one!.status, one!.stdout, one!.stderr]).toEqual([3, '', other!.stderr])
    expect(other!.status).toBe(3)
  })
})
