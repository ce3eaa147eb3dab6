/** Which files form a run, and which of their values TensorBoard or wandb would show. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { message, text } from '../../lib/backend/core-proto.ts'
import { scalarsRecord, versionRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { framed, LOG_HEAD } from '../../lib/backend/wandb/core-log.ts'
import { historyRecord, item, RUN, timesOf } from '../../lib/backend/wandb/core-records.ts'
import { importPaths } from '../../lib/importer/index.ts'
import { IMPORT_ROW_NAMES_MAX } from '../../lib/importer/limits.ts'
import { read, type RunReader } from '../../lib/read.ts'
import { Place } from '../scenario/harness.ts'
import { imported } from './kit.ts'

const START = 1_700_000_000_000

let place: Place
beforeEach(() => {
  place = new Place()
})
afterEach(() => place.dispose())

function put(name: string, content: Uint8Array | string): string {
  const path = join(place.root, name)
  fs.mkdirSync(dirname(path), { recursive: true })
  fs.writeFileSync(path, content)
  return path
}

type Scalar = [tag: string, step: number, value: number]
const curve = (tag: string, values: number[], first = 0): Scalar[] =>
  values.map((value, at) => [tag, first + at, value])

/** All files have the same clock, so their first records can be identical. */
function putEvents(dir: string, scalars: Scalar[], suffix = 1): string {
  const records = scalars.map(([tag, step, value], at) => scalarsRecord(START + at, step, [[tag, value]]))
  return put(`${dir}/events.out.tfevents.${suffix}`, Buffer.concat([versionRecord(START), ...records]))
}

function putWandb(dir: string, seconds: number, losses: number[], ...fields: Uint8Array[]): void {
  const run = message(RUN, text(1, 'abc'), message(17, Uint8Array.of(8, seconds)), ...fields)
  const rows = losses.map((loss, step) =>
    historyRecord(step, [item('loss', `${loss}`), ...timesOf(step, START + step, START)]),
  )
  put(`${dir}/run-abc.wandb`, Buffer.concat([LOG_HEAD, framed([run, ...rows], LOG_HEAD.length)]))
}

async function importOf(...paths: string[]): Promise<RunReader[]> {
  const options = { dir: place.dir, project: '', onProblem: (problem: string) => expect.fail(problem) }
  const runs: RunReader[] = []
  const absolute = paths.map((path) => join(place.root, path))
  for await (const { dir } of importPaths(absolute, options)) runs.push(read(dir))
  return runs
}

function curvesOf(run: RunReader): Record<string, (number | null)[]> {
  const curves: ReturnType<typeof curvesOf> = {}
  for (const { metric, value } of run.rows()) (curves[metric] ??= []).push(value)
  return curves
}

it('keeps the series and the runs whose files begin alike, also after a move', async () => {
  putEvents('logs/run', [])
  for (const slope of [1, 2]) {
    putEvents(`logs/run/acc_${slope}`, curve('acc', [0, slope]))
    putEvents(`logs/trial-${slope}`, curve('loss', [0, slope, slope]))
  }
  const expected = [{ 'acc/1': [0, 1], 'acc/2': [0, 2] }, { loss: [0, 1, 1] }, { loss: [0, 2, 2] }]
  expect((await importOf('logs')).map(curvesOf)).toEqual(expected)
  fs.renameSync(join(place.root, 'logs'), join(place.root, 'moved'))
  putEvents('moved/trial-2', curve('loss', [0, 2, 2, 5]))
  expect((await importOf('moved')).map(curvesOf)).toEqual(expected.with(2, { loss: [0, 2, 2, 5] }))
  expect(place.runs()).toHaveLength(3)
})

it('keeps two files of one directory that begin alike', async () => {
  putEvents('logs', [['loss', 0, 0], ...curve('a', [1])], 1)
  putEvents('logs', [['loss', 0, 0], ...curve('b', [2])], 2)
  expect((await importOf('logs')).map(curvesOf)).toEqual([{ loss: [0], a: [1], b: [2] }])
})

it('drops what each restart abandoned, for the tags that went back', async () => {
  putEvents('logs', [...curve('loss', [9, 9, 9, 9, 9, 9]), ...curve('val', [7], 5)], 1)
  putEvents('logs', curve('loss', [5, 5], 3), 2)
  putEvents('logs', curve('loss', [1], 2), 3)
  const { results } = await imported(place, 'logs')
  expect(curvesOf(read(results[0]!.dir))).toEqual({ loss: [9, 9, 1], val: [7] })
  expect(results[0]!.skipped).toEqual([{ what: 'values purged by a restart', count: 6, examples: ['loss'] }])
})

it('does not take the trials of a search for the series of add_scalars', async () => {
  putEvents('runs', curve('loss', [5]))
  putEvents('runs/lr_0.5', [...curve('lr', [0.5]), ...curve('loss', [1])])
  expect((await importOf('runs')).map(curvesOf)).toEqual([{ loss: [5] }, { lr: [0.5], loss: [1] }])
})

it('names runs by their path below the common parent of all paths', async () => {
  putEvents('logs/adam/train', curve('loss', [1]))
  putEvents('logs/sgd/train', curve('loss', [2]))
  const runs = await importOf('logs/adam', 'logs/sgd')
  expect(runs.map(({ status }) => status.name)).toEqual(['adam/train', 'sgd/train'])
})

it('imports every value of a run with more tags than a record holds', async () => {
  const tags = Array.from({ length: IMPORT_ROW_NAMES_MAX + 5 }, (_, at) => `layer${at}`)
  const scalars = [0, 1].flatMap((step) => tags.map((tag, at): Scalar => [tag, step, at + step]))
  putEvents('logs', scalars)
  const expected = Object.fromEntries(tags.map((tag, at) => [tag, [at, at + 1]]))
  expect((await importOf('logs')).map(curvesOf)).toEqual([expected])
})

it('continues a W&B run whose later file names the entity and is not marked as resumed', async () => {
  putWandb('wandb/first', 1, [9, 8])
  await importOf('wandb')
  putWandb('wandb/second', 2, [7], text(2, 'team'))
  expect((await importOf('wandb')).map(curvesOf)).toEqual([{ loss: [9, 8, 7] }])
  putWandb('other', 3, [1], text(2, 'rivals'))
  expect((await importOf('other')).map(curvesOf)).toEqual([{ loss: [1] }])
  expect(place.runs()).toHaveLength(2)
})

it('keeps all digits of a hyperparameter, and a large metric as a number', async () => {
  const json = '[15293476018273645519, 9007199254740991, 0.12345678901234568, 1e+22, "NaN 1"]'
  putWandb('wandb', 1, [2 ** 64], message(4, message(1, text(1, 'seeds'), text(16, json))))
  const [run] = await importOf('wandb')
  expect(run!.params).toEqual({
    seeds: ['15293476018273645519', 2 ** 53 - 1, 0.12345678901234568, 1e22, 'NaN 1'],
  })
  expect(curvesOf(run!)).toEqual({ loss: [2 ** 64] })
})

it('names every file that it skips', async () => {
  const [whole, copy] = [
    putEvents('logs/a', curve('loss', [1, 2]), 1),
    putEvents('logs/a', curve('loss', [1]), 2),
  ]
  const empty = putEvents('logs/b', [])
  const pointer = put(
    'logs/c/run-abc.wandb',
    'version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 9\n',
  )
  const link = join(place.root, 'logs/events.out.tfevents.9')
  fs.symlinkSync('nowhere', link)
  const { code, stderr, results } = await imported(place, 'logs')
  expect([code, results.length]).toEqual([1, 1])
  expect(stderr).toContain(`skipped: ${copy} is a copy of ${whole}`)
  expect(stderr).toContain(`skipped: ${empty} has no values`)
  expect(stderr).toContain(`${pointer} is a Git LFS pointer`)
  expect(stderr).toContain(`${link}: it is a broken link`)
})
