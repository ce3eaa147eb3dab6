import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { read, runs } from '../lib/read.ts'
import { writeRun } from './query/a-run.ts'

const [OLD, NEW] = ['20260101-000000.000-aaaaaa', '20260102-000000.000-bbbbbb']
const ROOT = join(import.meta.dirname, '..')
let dir: string

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-read-'))
  writeRun(dir, OLD)
  writeRun(dir, NEW)
})
afterAll(() => rmSync(dir, { recursive: true }))

describe('a run', () => {
  test('is found as on the command line', () => {
    expect(runs({ dir }).map(({ id }) => id)).toEqual([OLD, NEW])
    expect(read('latest', { dir }).id).toBe(NEW)
    for (const name of [OLD, '20260101', 'aaaaaa', join(dir, OLD)]) expect(read(name, { dir }).id).toBe(OLD)
    expect(() => read('nosuch', { dir })).toThrow(expect.objectContaining({ code: 'NO_SUCH_RUN' }))
    // A wrong directory is told, as by the command and in Python.
    expect(() => runs({ dir: join(dir, OLD, 'log') }))
      .toThrow(expect.objectContaining({ code: 'NO_SUCH_RUN' }))
  })
  test('has rows as objects and as columns', () => {
    const loss = read('latest', { dir }).rows('loss')
    expect([...loss]).toMatchObject([
      { metric: 'loss', step: 0, value: 0, minRank: 0, sealed: true },
      { value: NaN, mean: null, minRank: null },
      { step: 2, value: 2 / 3 },
    ])
    const { metric, step, value, minRank, sealed } = loss.columns()
    expect([metric, step, value]).toEqual([
      ['loss', 'loss', 'loss'], Float64Array.of(0, 1, 2), Float64Array.of(0, NaN, 2 / 3),
    ])
    expect([minRank, sealed]).toEqual([Float64Array.of(0, NaN, 1), Uint8Array.of(1, 1, 1)])
  })
  test('shares one table with the other runs of a list', () => {
    const { run, step } = runs({ dir, sort: '-id' }).rows('loss', { steps: [1, 2] }).columns()
    expect([run, [...step]]).toEqual([[NEW, NEW, OLD, OLD], [1, 2, 1, 2]])
    expect([...runs({ dir, limit: 1 }).rows('loss')])
      .toEqual([...read(OLD, { dir }).rows('loss')].map((row) => ({ run: OLD, ...row })))
    expect([...runs({ dir, limit: 0 }).rows('loss')]).toEqual([])
  })
  test('has a range of steps, or samples', () => {
    const run = read('latest', { dir })
    expect([...run.rows('loss', { steps: [1, null] }).columns().step]).toEqual([1, 2])
    expect([...run.points('loss', { steps: [null, 1] }).columns().step]).toEqual([0, 0, 1, 1])
    expect([...run.rows('loss', { samples: 2 }).columns().step]).toEqual([0, 2])
    expect([...run.points('loss', { rank: 1, samples: 1 })]).toMatchObject([{ step: 0, rank: 1 }])
    expect(() => run.rows('loss', { steps: [2, 1] })).toThrow(expect.objectContaining({ code: 'USAGE' }))
  })
  test('has points of every rank, texts, parameters, names of metrics and assets', () => {
    const run = read('latest', { dir })
    expect([...run.points(['lr', 'x*'])].map(({ rank, value, node }) => [rank, value, node]))
      .toEqual([0, 1, 2].map(() => [1, 0.5, null]))
    expect([...run.points('loss', { rank: 0 })]).toHaveLength(3)
    expect([...run.texts()])
      .toEqual([{ time: 1000, rank: 0, stream: null, line: 'naïve "text"\n', role: 'default' }])
    expect([run.metrics, run.params, run.assets, run.status.ranks]).toEqual([['loss', 'lr'], {}, [], 2])
  })
  test('that ended before its first entry has a status, and says what is not there', () => {
    const begun = '20260103-000000.000-cccccc'
    const place = join(dir, 'begun')
    mkdirSync(join(place, begun), { recursive: true })
    writeFileSync(join(place, begun, 'endpoint.json'), JSON.stringify({ run: begun }))
    expect(read('latest', { dir: place }).status).toMatchObject({ run: begun, state: 'interrupted' })
    const rows = read('latest', { dir: place }).rows()
    expect(() => [...rows]).toThrow(expect.objectContaining({ code: 'LEDGER' }))
  })
})

test('the package has this door, and the guide shows how to go through it', () => {
  const guide = readFileSync(join(ROOT, 'docs/guide/reading.md'), 'utf8')
  const [, code = ''] = /^```js\n([^]*?)^```$/m.exec(guide) ?? []
  const done = spawnSync(process.execPath, ['--input-type=module', '-e', `${code}\nconsole.log(step, value)`],
    { cwd: ROOT, env: { ...process.env, RANKZERO_DIR: dir }, encoding: 'utf8' })
  expect([done.stderr, done.stdout.trimEnd().split('\n')]).toEqual(['', [
    '0 0 0', '1 null null', '2 0.6666666666666666 0',
    'Float64Array(3) [ 0, 1, 2 ] Float64Array(3) [ 0, NaN, 0.6666666666666666 ]',
  ]])
})
