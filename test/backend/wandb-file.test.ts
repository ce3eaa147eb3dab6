/** The file that backend wandb writes, whatever cuts it off or damages it. */
import {
  appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { whole } from '../../lib/backend/core-proto.ts'
import { Message } from '../../lib/backend/core-proto-read.ts'
import { PROTO_FIELDS_MAX } from '../../lib/backend/limits.ts'
import { packSteps, stepPartOf } from '../../lib/backend/wandb/core-batches.ts'
import { LOG_HEAD, LogReader } from '../../lib/backend/wandb/core-log.ts'
import {
  exitRecord, headerRecord, HISTORY, historyRecord, item, rowItem, summaryRecord,
} from '../../lib/backend/wandb/core-records.ts'
import { pointsIn } from '../../lib/backend/wandb/live/core-read.ts'
import { rewriteHistory } from '../../lib/backend/wandb/rewrite.ts'
import { RunFile } from '../../lib/backend/wandb/run-file.ts'
import { WandbRun } from '../../lib/backend/wandb/run.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'

let dir: string
let path: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-wandb-'))
  path = join(dir, 'run-1.wandb')
})
afterEach(() => {
  rmSync(dir, { recursive: true })
})

const DONE = { is: 'done' }
const opened = (): RunFile => new RunFile(path, () => [headerRecord()])
/** A value of a metric at a step, as item `n` of its stream; `size`: digits of the value. */
const batch = (n: number, step: number, metric = 'loss', size = 1): Uint8Array =>
  packSteps([stepPartOf(n, step, 1000, [item(metric, '1'.repeat(size))]).data], 0)

/** Steps in the order of the file, each with its metrics. */
function history(): string[] {
  const steps: string[] = []
  for (const { data } of new LogReader(LOG_HEAD.length).read(readFileSync(path).subarray(LOG_HEAD.length))) {
    for (const body of new Message(data).messages(HISTORY)) {
      const values = new Map(Array.from(body.messages(1), (one) => [one.text(1), one.text(16)]))
      const metrics = [...values.keys()].filter((name) => !/^(_|rankzero\/step)/.test(name))
      steps.push(`${values.get('_step')} ${metrics.join()}`)
    }
  }
  return steps
}

const finish = (file: RunFile, status = 'finished'): Promise<unknown> => file.finish({
  status, rewrite: async (read, out) => {
    await out.add(headerRecord())
    return rewriteHistory(read, LOG_HEAD.length, out).then(() => ({}))
  },
  last: () => ({ before: summaryRecord([]), exit: [exitRecord(0, 1)] }),
})

it('knows a batch that comes again, and what was cut off in the middle', async () => {
  const file = opened()
  expect(await file.write('rows', batch(1, 0))).toEqual({ is: 'done', cursor: { n: 1 } })
  expect(await file.write('texts', batch(7, 1))).toMatchObject(DONE)
  await file.close()
  const { length } = readFileSync(path)
  // Killed while it wrote the next one, of several blocks.
  const next = opened()
  await next.write('rows', batch(2, 2, 'loss', 100_000))
  await next.close()
  for (const cut of [length + 3, length + 40_000, length + 99_000]) {
    truncateSync(path, cut)
    const again = opened()
    expect(await again.open('rows', { n: 1 })).toEqual(DONE)
    expect(await again.write('rows', batch(1, 0))).toMatchObject(DONE)
    expect(history()).toEqual(['0 loss', '1 loss'])
    await again.write('rows', batch(2, 2, 'loss', 100_000))
    await again.close()
    expect(history()).toEqual(['0 loss', '1 loss', '2 loss'])
  }
})

it('has each step once when it ends, in order, and goes on after that', async () => {
  const file = opened()
  let n = 0
  for (const logged of ['0a', '1a', '0b', '5a', '1b', '3c', '0a']) {
    await file.write('rows', batch(++n, Number(logged[0]), logged[1]))
  }
  expect(await finish(file)).toEqual(DONE)
  const ended = readFileSync(path)
  expect(history()).toEqual(['0 a,b', '1 a,b', '3 c', '5 a'])
  writeFileSync(`${path}.synced`, '')
  expect(await finish(file)).toEqual(DONE)
  expect(readFileSync(path).equals(ended) && existsSync(`${path}.synced`)).toBe(true)
  await file.close()
  const next = opened()
  expect(await next.open('rows', { n })).toEqual(DONE)
  await next.write('rows', batch(++n, 2, 'a'))
  expect(existsSync(`${path}.synced`)).toBe(false)
  expect(history()).toEqual(['0 a,b', '1 a,b', '3 c', '5 a', '2 a'])
  await next.pause({ before: summaryRecord([]), exit: [exitRecord(1, 1)] })
  await finish(next, 'failed')
  await next.close()
  expect(history()).toEqual(['0 a,b', '1 a,b', '2 a', '3 c', '5 a'])
})

it('finds its end behind a record of megabytes, and says when something is missing', async () => {
  const file = opened()
  await file.write('rows', batch(1, 0))
  await file.write('rows', batch(2, 1, 'long', 3_000_000))
  await file.close()
  appendFileSync(path, Buffer.alloc(50_000, 7))
  const next = opened()
  expect(await next.open('rows', { n: 2 })).toEqual(DONE)
  await next.write('rows', batch(3, 2))
  await next.close()
  expect(history()).toEqual(['0 loss', '1 long', '2 loss'])
  writeFileSync(path, 'something else, of somebody who has this file in an editor')
  const other = opened()
  const message = expect.stringContaining('has only 0 of the 3 rows') as string
  expect(await other.open('rows', { n: 3 })).toMatchObject({ is: 'later', message })
  await other.close()
  expect(readFileSync(`${path}.damaged`, 'utf8')).toMatch(/^something else/)
})

it('stays closed, whatever is told of the run after its end', async () => {
  const connect = (): never => { throw new Error('nobody is to be called') }
  const place = { dir, id: '1', at: '1000' }
  vi.stubEnv('WANDB_MODE', 'offline')
  onTestFinished(() => { vi.unstubAllEnvs() })
  const access = { key: { value: '' }, server: 'http://127.0.0.1:9', connect }
  const run = new WandbRun(place, access)
  const picture = {
    run: 'r', key: 'r', project: 'default', name: 'r', host: 'h', ranks: 1, startedAt: 1000, endedAt: null,
    updatedAt: 2000,
    status: null, params: [], metrics: [], failed: [],
  } as unknown as RunStatus
  run.status(picture)
  expect(await run.file.write('rows', batch(1, 0))).toMatchObject(DONE)
  expect(await run.end('finished')).toEqual(DONE)
  const ended = readFileSync(path)
  run.status({ ...picture, status: 'finished', name: 'another', state: 'ended' })
  run.close()
  await run.file.close()
  expect(readFileSync(path).equals(ended)).toBe(true)
})

it('reads back a step with more fields than an imported message may have', () => {
  // Numbers take a fraction of the time that as many items would.
  const filler = Buffer.alloc(2 * PROTO_FIELDS_MAX, whole(3, 0))
  expect(pointsIn([historyRecord(0, [filler, rowItem('loss', '1', 7, false)])])).toBe(7)
})
