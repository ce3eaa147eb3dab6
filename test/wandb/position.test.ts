/** A live run that an earlier build has left in the middle of an outage. See README.md. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { packSteps, stepPartOf } from '../../lib/backend/wandb/core-batches.ts'
import { rowItem } from '../../lib/backend/wandb/core-records.ts'
import { STEP_AXIS } from '../../lib/backend/wandb/core-step.ts'
import { positionPath } from '../../lib/backend/wandb/live/position.ts'
import { WandbRun } from '../../lib/backend/wandb/run.ts'
import { HttpClient, type Connect } from '../../lib/http/index.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { scratchDirectories } from '../setup/scratch.ts'
import { chartOf, curvesOf } from './curves.ts'
import { API_KEY, FakeRun, FakeWandb } from './server.js'

const ID = 'odux7a4r'
const connect: Connect = (options) => new HttpClient({ ...options, env: {} })

interface Continued {
  run: WandbRun
  server: FakeWandb
  stored: FakeRun
  end: () => Promise<void>
}

/** @param edit Changes the copy of the folder. */
async function continued(folder: string, edit: (dir: string) => void = () => {}): Promise<Continued> {
  const dir = mkdtempSync(join(tmpdir(), 'rz-wandb-'))
  scratchDirectories.push(dir)
  cpSync(join(import.meta.dirname, folder), dir, { recursive: true })
  edit(dir)
  vi.stubEnv('WANDB_MODE', 'online')
  const server = await FakeWandb.start()
  const stored = new FakeRun('digits', ID)
  const confirmed = (count: number): object => ({ offset: 0, content: Array(count).fill('{}') })
  stored.stream({ files: { 'wandb-history.jsonl': confirmed(6), 'output.log': confirmed(1) } })
  server.runs.push(stored)
  const place = { dir, id: ID, at: '10000', upload: 'live' }
  const run = new WandbRun(place, { key: { value: API_KEY }, server: server.url, connect })
  onTestFinished(() => {
    run.close()
    server.close()
    vi.unstubAllEnvs()
  })
  const times = { startedAt: 10_000, endedAt: 80_000 }
  const names = { run: 'run', key: 'run', project: 'digits', name: 'run', host: 'node0' }
  run.status({ ...times, ...names, ranks: 1, params: [], metrics: [], failed: [] } as unknown as RunStatus)
  const end = (): Promise<void> =>
    expect.poll(() => run.end('finished'), { interval: 1, timeout: 30_000 }).toEqual({ is: 'done' })
  return { run, server, stored, end }
}

const upTo = (count: number): Record<number, number> => ({ ...[...Array(count).keys()] })

it('continues from a position of format 1', async () => {
  const { run, server, stored, end } = await continued('position-1')
  await end()
  const history = stored.history.slice(6)
  const steps = Array.from({ length: 14 }, (_, at) => 6 + at)
  expect(history.map(({ _step, loss, epoch }) => [_step, loss, epoch])).toEqual(
    steps.map((at) => [at, at, 0]),
  )
  expect(history.filter((line) => 'val' in line).map((line) => line['val/step'])).toEqual([0, 1, 2, 3])
  expect(stored).toMatchObject({ violations: [], exitcode: 0, axes: { loss: 'epoch', val: 'val/step' } })
  expect(stored.files.get('model.txt')?.toString()).toBe('weights')
  expect([run.receipt('points'), run.receipt('assets')]).toEqual([{ pending: 0 }, { pending: 0 }])
  // Without the position, it would have asked.
  expect(server.requests.map(({ operation }) => operation)).not.toContain('RunResumeStatus')
})

const edited = (from: string, to: string) => (dir: string) => {
  const text = readFileSync(positionPath(dir), 'utf8')
  expect(text).toContain(from)
  writeFileSync(positionPath(dir), text.replace(from, to))
}

it.each([
  ['a step is corrected', undefined, { 2: 102 }],
  ['it has split a metric', edited('"series":"val"', '"series":"val/late"'), {}],
  ['it has skipped a value', edited('"skipped":{"points":0', '"skipped":{"points":1'), {}],
  ['it is lost', (dir: string) => rmSync(positionPath(dir)), {}],
])('sends the lines of format 1 again with their true steps if %s', async (_, edit, corrections) => {
  const { run, stored, end } = await continued('position-1', edit)
  for (const [step, value] of Object.entries(corrections)) {
    const { data } = stepPartOf(1000, Number(step), 90_000, [rowItem('loss', `${value}`, 1, true)])
    await run.write('rows', packSteps([data], 10_000))
  }
  await end()
  const lines = stored.history.filter((line) => STEP_AXIS in line)
  expect(curvesOf(lines)['loss']).toEqual({ ...upTo(20), ...corrections })
  expect([chartOf(stored, 'val'), stored.violations]).toEqual([upTo(4), []])
  expect(stored).toMatchObject({ axes: { loss: 'epoch' }, summary: { loss: 19, val: 3 } })
  expect(run.receipt('points')).toEqual({ pending: 0 })
})

it('continues from a position of format 2', async () => {
  const { run, stored, end } = await continued('position-2')
  await end()
  const { loss, val } = curvesOf(stored.history)
  expect([Object.values(loss!), val]).toEqual([Object.values(upTo(20)).slice(6), upTo(4)])
  expect(stored).toMatchObject({ violations: [], exitcode: 0, axes: { loss: 'epoch', val: STEP_AXIS } })
  expect(stored.history.slice(6).filter((line) => 'loss' in line && line['epoch'] !== 0)).toEqual([])
  expect([run.receipt('points'), stored.files.get('model.txt')?.toString()]).toEqual([
    { pending: 0 },
    'weights',
  ])
})
