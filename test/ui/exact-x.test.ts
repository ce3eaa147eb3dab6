/** A drawn point that is one row has the x that `export --with-x` gives it, served or saved. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, it, onTestFinished, vi } from 'vitest'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { axisText, numberText } from '../../lib/ui/model/core-axis.ts'
import { decodeSeries, encodeSeries, LINE, type Sent } from '../../lib/ui/model/core-frame.ts'
import { RunData } from '../../lib/ui/server/run-data.ts'
import { withAxisValues } from '../../lib/ui/server/save-axes.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

interface Axis {
  at: (step: number, rank: number) => number | undefined
  reduce?: string
}

const AXES: Record<string, Axis> = {
  'an epoch at every step': { at: (step) => Math.floor(step / 98) },
  'a sparse axis that starts late': { at: (step) => (step > 150 && step % 5 === 0 ? step / 7 : undefined) },
  'an axis in bursts': { at: (step) => (step % 128 < 60 || step % 128 === 127 ? 1e9 + step : undefined) },
  'a constant axis with NaN': { at: (step) => (step % 3 === 0 ? NaN : 1) },
  'an axis that rank 0 logs less often': {
    at: (step, rank) => (rank === 1 || step % 20 === 0 ? step : undefined),
    reduce: 'rank0',
  },
}
const ZOOMS = [
  [0, Infinity],
  [190, 700],
  [290, 295],
] as const
const ASKED = { metrics: ['val', 'axis'], from: 0, to: Infinity, most: 16, rank: null }
const unused = (): never => {
  throw new Error('charts need no status')
}

function liveRun({ at, reduce = 'mean' }: Axis) {
  const run = { id: 'run', dir: mkdtempSync(join(tmpdir(), 'rz-ui-')) }
  const [ledger, desk] = [ledgerWith(run.dir, []), new Desk()]
  const data = new RunData({ dir: tmpdir(), list: () => [run], read: unused, status: unused })
  onTestFinished(() => {
    data.close()
    ledger.close()
    rmSync(run.dir, { recursive: true })
    vi.unstubAllGlobals()
  })
  const ranks = [0, 1].map(
    (rank) => new Sender(originOf('ab'.charAt(rank).repeat(32), rank, { worldSize: 2 })),
  )
  for (const one of ranks) desk.join(one.say(Kind.define, { metric: 'val', stepMetric: 'axis' }))
  for (const one of ranks) one.say(Kind.define, { metric: 'axis', reduce })
  let written = 0
  /** Rewinds first if `from` is not the next step. */
  const train = (from: number, to: number, offset = 0): void => {
    for (const [rank, one] of ranks.entries()) {
      if (offset > 0) one.say(Kind.resume, { step: from - 1 })
      for (let step = from; step < to; step++) {
        const x = at(step, rank)
        if (x !== undefined) one.log({ axis: x + rank + offset }, step)
        if (step % 98 === 97) one.log({ val: step }, step)
      }
      desk.take(one)
    }
    const { list } = desk.drain().ledger
    ledger.append(list.slice(written))
    written = list.length
  }
  const exported = () =>
    [...rowTables(ledger, { series: ['val'], x: true })].flatMap((table) => [
      ...objectsOf(table, (value) => value),
    ]) as { step: number; x: number | null }[]
  return { run, ledger, data, train, exported }
}

function openPage(series: Sent[] = []): void {
  const textContent = gzipSync(encodeSeries(series, false)).toString('base64')
  const getElementById = (id: string) => (id === 'saved-series' ? { textContent } : null)
  vi.stubGlobal('document', { getElementById, body: { dataset: {} } })
  vi.stubGlobal('location', new URL('http://127.0.0.1/'))
}

async function expectExact(series: Sent[], rows: { step: number; x: number | null }[]): Promise<void> {
  const { curvesOf } = await import('../../lib/ui/page/curves.ts')
  const shown = { runs: series.slice(0, 1), by: series.slice(1), axis: 'axis', rank: null, isLoading: false }
  const [curve] = curvesOf(shown).runs
  const steps = [...(series[0]?.columns.step ?? [])]
  const expected = rows.flatMap(({ step, x }) =>
    steps.includes(step) && x !== null && Number.isFinite(x) ? [{ step, x, text: numberText(x) }] : [],
  )
  const drawn = Array.from(curve?.columns.step ?? [], (step, at) => ({
    step,
    x: curve?.xs[at],
    text: axisText(curve?.axis, step),
  }))
  expect(steps).not.toEqual([])
  expect(drawn.toSorted((a, b) => a.step - b.step)).toEqual(expected)
  expect(curve?.approximate?.size).toBe(0)
}

it.each(Object.entries(AXES))('serves the exported x on %s, while the run changes', async (_, axis) => {
  const { run, ledger, data, train, exported } = liveRun(axis)
  openPage()
  const changes = [
    () => train(0, 400),
    () => train(400, 1000),
    () => indexInPasses(ledger, 60),
    () => train(250, 900, 0.25),
  ]
  for (const change of changes) {
    change()
    const rows = exported()
    for (const [from, to] of ZOOMS) {
      for (const rank of [null, 1]) {
        const { series } = await data.series(run, { ...ASKED, from, to, rank, x: 'axis' }, Infinity)
        await expectExact(decodeSeries(encodeSeries(series, false, LINE).buffer as ArrayBuffer).series, rows)
      }
    }
  }
})

it.each(Object.entries(AXES))('saves the exported x on %s, declared or not', async (_, axis) => {
  const { run, data, train, exported } = liveRun(axis)
  train(0, 1000)
  const kept = { series: (await data.series(run, ASKED, Infinity)).series, most: ASKED.most }
  for (const axes of [new Set(['axis']), new Set<string>()]) {
    openPage(await withAxisValues(data, run, kept, axes, axes.size > 0 ? 0 : 100))
    const client = (await import('../../lib/ui/page/saved.ts')).saved()
    for (const [from, to] of ZOOMS) {
      const { series } = await client.series([run.id], { ...ASKED, from, to, x: 'axis' }, LINE)
      await expectExact(series, exported())
    }
  }
})
