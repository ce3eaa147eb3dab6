/** Charts of a live run follow its rewinds and roles. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openLedger } from '../../lib/ledger/index.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { RunData } from '../../lib/ui/server/run-data.ts'
import { Desk } from '../state/desk.ts'
import { Trainer } from '../state/resume-desk.ts'
import { originOf, Sender } from '../state/sender.ts'

let run: { id: string; dir: string }
let data: RunData
let desk: Desk
beforeEach(() => {
  run = { id: 'run', dir: mkdtempSync(join(tmpdir(), 'rz-ui-')) }
  const unused = (): never => {
    throw new Error('nobody asks for this')
  }
  data = new RunData({ dir: tmpdir(), list: () => [run], read: unused, status: unused })
  desk = new Desk()
})
afterEach(() => {
  data.close()
  rmSync(run.dir, { recursive: true })
})

function deliver(...senders: Sender[]): void {
  const written = desk.ledger.list.length
  for (const one of senders) desk.join(one).take(one)
  const ledger = openLedger(join(run.dir, 'ledger.sqlite'))
  if (written === 0) open.push(ledger)
  ledger.append(desk.drain().ledger.list.slice(written))
  if (written > 0) ledger.close()
}
/** As an aggregator keeps the ledger open. */
const open: { close(): void }[] = []
afterEach(() => {
  for (const ledger of open.splice(0)) ledger.close()
})

const chart = (metric: string, rank: number | null = null): Promise<{ values: number[]; rows: number }> =>
  vi.waitFor(async () => {
    const asked = { metrics: [metric], from: 0, to: Infinity, most: 800, rank }
    const {
      series: [one],
      isPart,
    } = await data.series(run, asked)
    expect(isPart).toBe(false)
    return { values: [...one!.columns.value], rows: one!.columns.rows.reduce((sum, n) => sum + n, 0) }
  }, 30_000)

it.each([10, 4000])('drops the superseded rows of %i from an open chart', async (steps) => {
  const one = new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 }))
  for (let step = 0; step < steps; step++) one.log({ loss: step < 5 ? 1 : 9 }, step)
  deliver(one)
  expect((await chart('loss')).rows).toBe(steps)
  deliver(one.say(Kind.resume, { step: 4 }).log({ loss: 1 }, 5))
  await vi.waitFor(
    async () => expect(await chart('loss')).toEqual({ values: [1, 1, 1, 1, 1, 1], rows: 6 }),
    30_000,
  )
})

it('keeps one name in two roles apart, also per rank', async () => {
  deliver(
    new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 })).log({ loss: 1 }, 0),
    new Sender(originOf('b'.repeat(32), 0, { worldSize: 1, jobRole: 'eval' })).log({ loss: 2 }, 0),
  )
  for (const [name, value] of [
    ['loss', 1],
    ['loss/role/eval', 2],
  ] as const) {
    expect([(await chart(name)).values, (await chart(name, 0)).values]).toEqual([[value], [value]])
    expect([...(await data.map(run, name, 'value')).cells]).toEqual([value])
  }
})

it('gives each step the time at which its own role logged it last', async () => {
  const loss = (): Record<string, number> => ({ loss: 1 })
  const first = new Trainer(0, 1, 1000).train(0, 9, loss).train(0, 0, () => ({ epoch: 1 }))
  deliver(first)
  const second = new Trainer(0, 1, 2000).resume(2).train(2, 3, loss)
  deliver(second, new Trainer(0, 1, 3000, { jobRole: 'eval' }).train(1, 2, loss))
  const metrics = ['loss', 'loss/role/eval']
  const asked = { metrics, from: 0, to: Infinity, most: 99, rank: null }
  await vi.waitFor(async () => {
    const { series } = await data.series(run, asked)
    expect(series.map(({ columns }) => [...columns.time])).toEqual([
      [1001, 1002, 2002, 2003],
      [3001, 3002],
    ])
  }, 30_000)
})

it('withdraws superseded histograms from an open chart', async () => {
  const one = new Trainer(0, 1, 1000).train(0, 3, () => ({ loss: 1 }))
  for (let step = 0; step < 4; step++) one.say(Kind.counts, { name: 'w', step, histogram: histogramOf([1]) })
  const expectSteps = (steps: number[]): Promise<void> =>
    vi.waitFor(
      async () =>
        expect(await data.counts(run, { type: 'histogram', name: 'w', since: 0 })).toMatchObject({ steps }),
      20_000,
    )
  deliver(one)
  await expectSteps([0, 1, 2, 3])
  deliver(one.resume(1).train(2, 2, () => ({ loss: 1 })))
  await expectSteps([0, 1])
})
