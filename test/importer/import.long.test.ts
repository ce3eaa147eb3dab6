/** Repeated, interrupted and damaged imports. The lab and framework tests use the real libraries. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { message, text } from '../../lib/backend/core-proto.ts'
import { masked, scalarsRecord, versionRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { framed, LOG_HEAD } from '../../lib/backend/wandb/core-log.ts'
import { exitRecord, historyRecord, item, RUN, timesOf } from '../../lib/backend/wandb/core-records.ts'
import { importPaths, type ImportResult } from '../../lib/importer/index.ts'
import { IMPORT_RECORD_BYTES_MAX } from '../../lib/importer/limits.ts'
import { listRuns } from '../../lib/reader/find-run.ts'
import { Place, until } from '../scenario/harness.ts'
import { imported, readerOf } from './kit.ts'

const START = 1_700_000_000_000
const EVENTS = 'logs/a/events.out.tfevents.1700000000.host'
const WANDB = 'wandb/offline-run-1/run-abc.wandb'

let place: Place
let problems: string[]
beforeEach(() => {
  place = new Place()
  problems = []
})
afterEach(() => place.dispose())

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i)
const events = (from: number, to: number): Buffer =>
  Buffer.concat([
    versionRecord(START + from),
    ...range(from, to).map((step) => scalarsRecord(START + step, step, [['loss', step]])),
  ])
const row = (step: number, ...more: Uint8Array[]): Uint8Array =>
  historyRecord(step, [item('loss', `${step}`), ...timesOf(step, START + step, START), ...more])
const runFile = (records: Uint8Array[], seconds = 0): Buffer => {
  const startTime = message(17, Uint8Array.of(8, 100 + seconds))
  return Buffer.concat([
    LOG_HEAD,
    framed([message(RUN, text(1, 'abc'), startTime), ...records], LOG_HEAD.length),
  ])
}
const history = (from: number, to: number): Buffer =>
  runFile([...range(from, to).map((step) => row(step)), exitRecord(0, 1)], from)

function put(name: string, content: Uint8Array | string): string {
  const path = join(place.root, name)
  fs.mkdirSync(dirname(path), { recursive: true })
  fs.writeFileSync(path, content)
  return path
}

async function importOf(...paths: string[]): Promise<ImportResult[]> {
  const options = { dir: place.dir, project: '', onProblem: (problem: string) => void problems.push(problem) }
  const results: ImportResult[] = []
  for await (const result of importPaths(
    paths.map((path) => join(place.root, path)),
    options,
  ))
    results.push(result)
  return results
}

const stepsOf = (result: ImportResult): number[] =>
  [...readerOf(result).points('loss')].map(({ step }) => step)
const runCount = (): number => listRuns(place.dir).length

const FORMATS = [
  { format: 'event', name: EVENTS, make: events },
  { format: '.wandb', name: WANDB, make: history },
]

it.each(FORMATS)('adds nothing for a copied, moved or older $format file', async ({ name, make }) => {
  const whole = make(0, 20)
  put(`first/${name}`, whole)
  const [{ run }] = (await importOf('first')) as [ImportResult]
  fs.renameSync(join(place.root, 'first'), join(place.root, 'moved'))
  put(`copy/${name}`, whole)
  put(`older/${name}`, whole.subarray(0, whole.length >> 1))
  for (const path of ['moved', 'copy', 'older']) {
    const [again] = await importOf(path)
    expect(again).toMatchObject({ run, result: 'unchanged' })
    expect(stepsOf(again!)).toEqual(range(0, 20))
  }
  expect(runCount()).toBe(1)
})

it.each(FORMATS)('reads a truncated $format file, and the rest once it has grown', async ({ name, make }) => {
  const whole = make(0, 20)
  put(`source/${name}`, whole.subarray(0, whole.length - 20))
  const [cut] = (await importOf('source')) as [ImportResult]
  expect(stepsOf(cut)).toEqual(range(0, 19))
  expect(cut.warnings).toEqual([expect.stringContaining('is truncated')])
  expect(readerOf(cut).findings.map((finding) => finding.message)).toEqual([
    expect.stringContaining('is truncated'),
  ])
  expect(await importOf('source')).toMatchObject([{ result: 'unchanged' }])

  put(`source/${name}`, whole)
  const [grown] = (await importOf('source')) as [ImportResult]
  expect(grown).toMatchObject({ run: cut.run, result: 'updated', warnings: [] })
  expect(stepsOf(grown)).toEqual(range(0, 20))
  expect(readerOf(grown).status).toMatchObject({ status: 'finished', findings: [] })
  expect(runCount()).toBe(1)
})

it.each(FORMATS)('continues after damage in the middle of a long $format file', async ({ name, make }) => {
  const [whole, damaged] = [make(0, 2000), make(0, 2000)]
  damaged[damaged.indexOf('loss', 1000)]! ^= 1
  put(`source/${name}`, damaged)
  const [result] = (await importOf('source')) as [ImportResult]
  expect(result.warnings).toEqual([expect.stringContaining('damaged')])
  expect(result.points).toBeLessThan(2000)
  expect(stepsOf(result)).toEqual(expect.arrayContaining([0, ...range(1000, 2000)]))
  put(`source/${name}`, whole)
  expect(await importOf('source')).toMatchObject([{ result: 'updated', points: 2000 }])
})

it('refuses absurd record lengths', async () => {
  const headerOf = (length: number): Buffer => {
    const header = Buffer.alloc(12)
    header.writeBigUInt64LE(BigInt(length))
    header.writeUInt32LE(masked(header.subarray(0, 8)), 8)
    return header
  }
  const path = put(EVENTS, Buffer.concat([events(0, 3), headerOf(IMPORT_RECORD_BYTES_MAX + 1)]))
  fs.truncateSync(path, fs.statSync(path).size + IMPORT_RECORD_BYTES_MAX + 5)
  fs.appendFileSync(path, Buffer.concat([events(3, 5), headerOf(2 ** 60)]))
  const [result] = (await importOf('logs')) as [ImportResult]
  expect(stepsOf(result)).toEqual(range(0, 5))
  expect(result.warnings).toEqual([
    expect.stringContaining('a record of more than'),
    expect.stringContaining('truncated'),
  ])
})

it('keeps event directories apart that were copied and then continued', async () => {
  for (const [name, next] of [
    ['a', 5],
    ['b', 7],
  ] as const) {
    put(`logs/${name}/events.out.tfevents.1`, events(0, 5))
    put(`logs/${name}/events.out.tfevents.2`, events(next, 9))
  }
  expect((await importOf('logs')).map(({ points }) => points)).toEqual([9, 7])
  expect(await importOf('logs')).toMatchObject([{ result: 'unchanged' }, { result: 'unchanged' }])
  expect(runCount()).toBe(2)
})

it('joins the files of a W&B run across imports, unless an earlier one is gone', async () => {
  for (const part of [0, 1, 2]) put(`part-${part}/run-abc.wandb`, history(5 * part, 5 * part + 5))
  await importOf('part-0')
  const [joined] = (await importOf('part-1')) as [ImportResult]
  fs.rmSync(join(place.root, 'part-0'), { recursive: true })
  expect(await importOf('part-2')).toEqual([])
  expect(problems).toEqual([expect.stringContaining('part-0/run-abc.wandb is now missing')])
  expect(stepsOf(joined)).toEqual(range(0, 10))
})

it('reads no media outside the run directory, and names what it skips', async () => {
  const outside = put('outside.png', 'outside')
  const inside = put('wandb/offline-run-1/files/inside.png', 'inside')
  fs.symlinkSync(outside, join(dirname(inside), 'link.png'))
  const paths = { absolute: outside, inside: 'inside.png', link: 'link.png', up: '../../../outside.png' }
  const images = Object.entries(paths).map(([name, path]) =>
    item(name, JSON.stringify({ _type: 'image-file', path })),
  )
  put(WANDB, runFile([row(0, ...images), row(1, item('bad', '{')), row(2, item('list', '[1]'))]))
  const [result] = (await importOf('wandb')) as [ImportResult]
  expect(readerOf(result).assets.map(({ name }) => name)).toEqual(['inside.png'])
  expect(result.skipped).toEqual([
    { what: 'unreadable media files', count: 3, examples: ['absolute', 'link', 'up'] },
    { what: 'malformed records', count: 1, examples: [] },
    { what: 'non-numeric values', count: 1, examples: ['list'] },
  ])
  expect(readerOf(result).status.status).toBe('lost')
})

it('warns of repeated steps and keeps the last value in the row', async () => {
  put(EVENTS, Buffer.concat([events(0, 3), scalarsRecord(START + 9, 2, [['loss', 7]])]))
  const [result] = (await importOf('logs')) as [ImportResult]
  expect([...readerOf(result).rows('loss')].map(({ value }) => value)).toEqual([0, 1, 7])
  expect(result.warnings).toEqual([expect.stringContaining('the 1 earlier ones')])
})

it('leaves no half run when it is killed', async () => {
  const steps = 20_000
  put(EVENTS, events(0, steps))
  const { child, ended } = place.start(['import', 'logs'])
  const ledger = join(place.dir, `.import-${process.getuid!()}/run/ledger.sqlite`)
  await until('the import has begun', 60_000, () => fs.existsSync(ledger) || child.exitCode !== null)
  child.kill('SIGKILL')
  await ended
  expect(listRuns(place.dir).filter(({ run }) => place.picture(run)?.books.admitted !== steps)).toEqual([])
  await importOf('logs')
  expect(runCount()).toBe(1)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true, ranks: [{ admitted: steps }] })
})

it('does not replace a run that was resumed after the import', async () => {
  put(WANDB, history(0, 5))
  const [result] = (await importOf('wandb')) as [ImportResult]
  const resumed = await place.run(['run', '--key', 'abc', '--resume', 'must', '--', 'true'])
  expect(resumed.code, resumed.stderr).toBe(0)
  put(WANDB, history(0, 9))
  const { code, stderr } = await imported(place, 'wandb')
  expect([code, stderr]).toEqual([1, expect.stringContaining('it was resumed after the import')])
  expect(stepsOf(result)).toEqual(range(0, 5))
})

it('fails for a path without logs, and for a file without readable data', async () => {
  put('empty/notes.txt', '')
  expect((await imported(place, 'empty')).stderr).toContain('no TensorBoard events or W&B runs in empty')
  put(WANDB, 'not a run file')
  put(EVENTS, events(0, 3))
  const { code, stderr, results } = await imported(place, 'wandb', 'logs')
  expect([code, stderr]).toEqual([1, expect.stringContaining('has no readable data')])
  expect(results).toMatchObject([{ result: 'imported', points: 3 }])
})
