/** `rankzero import` of files that the real wandb wrote. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { imported, readerOf, seriesOf, type Series } from '../importer/kit.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { environment } from './environment.ts'

const METRICS = ['loss', 'nested.x', 'epoch', 'val/loss']

it('imports an offline run that was resumed', { timeout: 600_000 }, async () => {
  const python = await environment('wandb', 'newest')
  const place = new WheelPlace({ WANDB_ERROR_REPORTING: 'false' })
  onTestFinished(() => place.dispose())
  const written = await place.run([python, join(import.meta.dirname, 'import_wandb.py')])
  expect(written.code, written.stderr).toBe(0)
  const [first, second] = JSON.parse(written.stdout) as Record<string, number>[][]
  const rows = [...first!, ...second!.map((row): typeof row => ({ ...row, _step: row['_step']! + 401 }))]
  const expected: Series = {}
  for (const row of rows) {
    for (const name of METRICS.filter((one) => one in row)) {
      ;(expected[name] ??= []).push([row['_step']!, row[name]!, Math.round(row['_timestamp']! * 1000)])
    }
  }

  const { results, stderr } = await imported(place, 'wandb')
  expect(results).toMatchObject([{ result: 'imported', points: 1201 }])
  expect(stderr).toContain('artifacts: 1')
  const run = readerOf(results[0]!)
  expect(seriesOf(run)).toEqual(expected)
  const labels = { key: 'abc', project: 'p', name: 'n', group: 'g', tags: ['t'], notes: 'x' }
  expect(run.status).toMatchObject({ ...labels, status: 'failed', failed: [{ exit: 3 }] })
  expect(run.params).toMatchObject({ model: { depth: 2 }, lr: 0.5 })
  expect(JSON.stringify(run.params)).not.toContain('not-for-the-ledger')
  expect(run.status.summary).toEqual([
    { key: 'nested.x.max', value: 0 },
    { key: 'test', value: { acc: 0.9 } },
    { key: 'val/loss.min', value: 0 },
  ])
  const metrics = Object.fromEntries(run.status.metrics.map((one) => [one.metric, one]))
  expect(metrics['val/loss']).toMatchObject({ stepMetric: 'epoch', best: { step: 7, value: 0 } })
  expect(metrics['nested.x']).toMatchObject({ best: { step: 0 } })
  expect([...run.texts()]).toContainEqual(expect.objectContaining({ line: 'hello' }))
  expect([...run.histograms()]).toMatchObject([{ name: 'h', step: 400 }])
  expect(run.assets.map(({ name }) => name)).toEqual(['image.png', 'images/0.png', 'table.csv'])
  expect(readFileSync(run.assets[2]!.path!, 'utf8')).toBe('a,b\n1,x\n')
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  expect((await imported(place, 'wandb')).results).toMatchObject([{ result: 'unchanged' }])
})
