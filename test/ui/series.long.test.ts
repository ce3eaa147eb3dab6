/** Charts, rank curves and heatmaps equal the export, with and without derived files, while a run grows. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, describe, expect, it, vi } from 'vitest'
import type { EntryDraft, Ledger } from '../../lib/ledger/index.ts'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { historyOf } from '../../lib/query/history.ts'
import * as query from '../../lib/query/index.ts'
import { pointTables, rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { isAccepted } from '../../lib/state/membership/members.ts'
import { RankMapBuilder } from '../../lib/ui/model/core-rank-map.ts'
import type { Cut } from '../../lib/ui/model/core-series.ts'
import { RunData } from '../../lib/ui/server/run-data.ts'
import type { SeriesAsked } from '../../lib/ui/types.ts'
import { runsWithCuts } from '../derived/random-run.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { rounds } from '../setup/tier.ts'

// Small limits let short runs take the paths of long ones.
vi.mock(import('../../lib/ui/limits.ts'), async (original) => ({
  ...(await original()),
  REPLAY_SLICE: { entries: 200, bytes: Infinity } as never,
  PRELOADED_BUCKETS: [64, 4096] as never,
  WINDOW_BYTES: 8192,
  MAP_POINTS_MAX: 2000 as never,
  MAP_SAMPLED_COLUMNS: 16 as never,
}))

const unused = (): never => {
  throw new Error('charts need no status')
}
const cleanups: (() => void)[] = []
const cleanUp = (): void => cleanups.splice(0).forEach((one) => one())
afterEach(cleanUp)

/** A run on disk and a dashboard that has it open. */
class Served {
  readonly run = { id: 'run', dir: mkdtempSync(join(tmpdir(), 'rz-ui-')) }
  readonly ledger = ledgerWith(this.run.dir, [])
  readonly data = new RunData({ dir: tmpdir(), list: () => [this.run], read: unused, status: unused })
  #written = 0

  constructor() {
    cleanups.push(() => {
      this.data.close()
      this.ledger.close()
      rmSync(this.run.dir, { recursive: true })
    })
  }

  growTo(entries: readonly EntryDraft[]): void {
    if (entries.length > this.#written) this.ledger.append(entries.slice(this.#written))
    this.#written = entries.length
  }

  async charts(metrics: string[], asked: Partial<SeriesAsked> = {}): Promise<Cut[]> {
    const all = { metrics, from: 0, to: Infinity, most: 16, rank: null, ...asked }
    const { series, isPart } = await this.data.series(this.run, all, Infinity)
    expect(isPart).toBe(false)
    return series
  }

  async chart(asked: Partial<SeriesAsked> = {}): Promise<Cut> {
    return (await this.charts(['loss'], asked))[0]!
  }
}

interface Exported {
  step: number
  value: number | null
  min: number
  max: number
  nan: number
  inf: number
}
interface LongRun {
  served: Served
  ranks: Sender[]
  train: (from: number, to: number) => void
}
interface Point {
  step: number
  rank: number
  value: number
  superseded?: boolean
  instance: string
}

const objects = <One>(tables: ReturnType<typeof rowTables>): One[] =>
  [...tables].flatMap((table) => [...objectsOf(table, (value) => value)] as One[])

const sealedRows = (ledger: Ledger, name: string): Exported[] =>
  objects<Exported & { sealed: boolean }>(rowTables(withoutDerived(ledger), { series: [name] })).filter(
    ({ sealed }) => sealed,
  )

/** The export also lists the points of processes that wait for a verdict, which are in no row yet. */
function countedPoints(ledger: Ledger, name: string): Point[] {
  const members = historyOf(ledger).members.list.filter((one) => isAccepted(one) && one.launch !== null)
  return objects<Point>(pointTables(withoutDerived(ledger), { series: [name], merged: true })).filter(
    ({ superseded, instance }) => !superseded && members.some((one) => one.instance === instance),
  )
}

const asRow = ({ step, value }: Point): Exported => ({
  step,
  value,
  min: value,
  max: value,
  nan: Number(!Number.isFinite(value)),
  inf: 0,
})

/** A bucket at the edge of a zoomed chart may also hold rows outside of the range. */
function expectRows({ width, columns }: Cut, rows: Exported[], [from, to] = [0, Infinity]): void {
  const bucketOf = (step: number): number => Math.floor(step / width)
  const inRange = rows.filter(({ step }) => step >= from && step <= to)
  const wanted = new Set(inRange.map(({ step }) => bucketOf(step)))
  const isInner = (bucket: number): boolean => bucket * width >= from && (bucket + 1) * width - 1 <= to
  const shown = [...columns.step].map(bucketOf)
  expect(shown.filter((bucket) => isInner(bucket) || wanted.has(bucket))).toEqual([...wanted])
  for (const [at, bucket] of shown.entries()) {
    if (!isInner(bucket)) continue
    const own = rows.filter(({ step }) => step >= bucket * width && step < (bucket + 1) * width)
    const finite = (name: 'value' | 'min' | 'max'): number[] =>
      own.map((row) => row[name] ?? NaN).filter((one) => Number.isFinite(one))
    const extreme = (name: 'min' | 'max'): number =>
      finite(name).length === 0 ? NaN : Math[name](...finite(name))
    const exact = [columns.step, columns.rows, columns.odd, columns.min, columns.max]
    expect(exact.map((one) => one[at]! + 0)).toEqual([
      own[0]!.step,
      own.length,
      own.reduce((sum, { nan, inf }) => sum + nan + inf, 0),
      extreme('min') + 0,
      extreme('max') + 0,
    ])
    const values = finite('value')
    const [low, high] = values.length === 0 ? [NaN, NaN] : [Math.min(...values), Math.max(...values)]
    const ends = [columns.lastStep, columns.last, columns.low, columns.high, columns.finite]
    expect(ends.map((one) => one[at]! + 0)).toEqual(
      [own.at(-1)!.step, own.at(-1)!.value ?? NaN, low, high, values.length].map((one) => one + 0),
    )
    const mean = values.reduce((sum, one) => sum + one / values.length, 0)
    const tolerance = own.length === 1 ? 0 : 1e-9 * (1 + Math.abs(mean))
    if (values.length === 0) expect(columns.value[at]).toBeNaN()
    else expect(Math.abs(columns.value[at]! - mean)).toBeLessThanOrEqual(tolerance)
  }
}

describe.each([
  ['with', true],
  ['without', false],
])('%s derived files', (_, isIndexed) => {
  it('serves the exported values at each point of a random run', async () => {
    const names = ['loss', 'acc', 'eval/loss', 'loss/role/actor']
    await fc.assert(
      fc.property(runsWithCuts, async ({ entries, cuts }) => {
        const served = new Served()
        for (const cut of [...cuts, entries.length]) {
          served.growTo(entries.slice(0, cut))
          if (isIndexed) await indexInPasses(served.ledger, 60, { upTo: Math.floor(0.9 * cut) })
          const whole = await served.charts(names)
          const zoomed = await served.charts(names, { from: 21, to: 77 })
          const ofRank = await served.charts(names, { rank: 1 })
          const { metrics } = historyOf(served.ledger)
          for (const [at, name] of names.entries()) {
            // The export knows the first role to log a name only by the plain name.
            if (name.endsWith('/actor') && metrics.get('loss')?.role === 'actor') continue
            const [rows, points] = [sealedRows(served.ledger, name), countedPoints(served.ledger, name)]
            expectRows(whole[at]!, rows)
            expectRows(zoomed[at]!, rows, [21, 77])
            expectRows(ofRank[at]!, points.filter(({ rank }) => rank === 1).map(asRow))
            const builder = new RankMapBuilder(512, 'value')
            for (const { step, rank, value } of points) builder.add(step, rank, value)
            expect(await served.data.map(served.run, name, 'value')).toEqual(builder.map(name))
          }
        }
        cleanUp()
      }),
      { numRuns: rounds(2), endOnFailure: true },
    )
  })

  /** Two ranks log in small batches. Rank 1 has a spike at step 1,234, and rank 0 NaN at step 777. */
  async function longRun(): Promise<LongRun> {
    const [served, desk] = [new Served(), new Desk()]
    const ranks = ['a', 'b'].map((id, rank) => new Sender(originOf(id.repeat(32), rank, { worldSize: 2 })))
    for (const one of ranks) desk.join(one)
    const train = (from: number, to: number): void => {
      for (let step = from; step < to; step++) {
        for (const [rank, one] of ranks.entries()) {
          const loss = step === 1234 && rank === 1 ? 99 : step === 777 && rank === 0 ? NaN : (step % 7) + rank
          one.log({ loss, lr: step }, step, { time: 1000 * step })
          if (step % 4 === 3 || step === to - 1) desk.take(one)
        }
        if (step % 64 === 63) desk.drain()
      }
      served.growTo(desk.drain().ledger.list)
    }
    train(0, 3000)
    if (isIndexed) await indexInPasses(served.ledger, 500, { upTo: 1400 })
    return { served, ranks, train }
  }

  it('keeps spikes, zooms to single steps, and follows growth and a rewind', async () => {
    const { served, ranks, train } = await longRun()
    const { width, columns } = await served.chart()
    const spike = columns.max.indexOf(99)
    expect([width, columns.step[spike], columns.maxRank[spike], columns.time[spike]]).toEqual([
      256, 1024, 1, 1024e3,
    ])
    const zoomed = await served.chart({ from: 1230, to: 1245 })
    expect([zoomed.width, zoomed.columns.step.length, zoomed.columns.max[4]]).toEqual([1, 16, 99])
    expect([...(await served.chart({ from: 1233, to: 1235, rank: 1 })).columns.value]).toEqual([2, 99, 4])
    const expectCurrent = async (): Promise<void> => {
      const rows = sealedRows(served.ledger, 'loss')
      expectRows(await served.chart(), rows)
      expectRows(await served.chart({ from: 2990 }), rows, [2990, Infinity])
      const points = countedPoints(served.ledger, 'loss').filter(({ rank }) => rank === 0)
      expectRows(await served.chart({ rank: 0 }), points.map(asRow))
    }
    for (const [from, to] of [
      [3000, 3001],
      [3001, 3070],
      [3070, 4200],
    ] as const) {
      train(from, to)
      await expectCurrent()
    }
    for (const one of ranks) one.say(Kind.resume, { step: 4 })
    train(5, 8)
    await expectCurrent()
    expect((await served.chart()).width).toBe(1)
  })

  it('reads few entries for an update, a zoom and another chart', async () => {
    const open = query.openToRead
    let read = 0
    vi.spyOn(query, 'openToRead').mockImplementationOnce((dir) => {
      const ledger = open(dir)
      const entries = ledger.entries.bind(ledger)
      return Object.assign(ledger, {
        *entries(...place: Parameters<Ledger['entries']>) {
          for (const entry of entries(...place)) {
            read++
            yield entry
          }
        },
      })
    })
    const { served, train } = await longRun()
    const cost = async (request: Promise<unknown>): Promise<number> => {
      await request
      const counted = read
      read = 0
      return counted
    }
    expect(await cost(served.chart())).toBeLessThan(isIndexed ? 500 : 7000)
    expect(await cost(served.chart())).toBe(0)
    expect(await cost(served.charts(['lr']))).toBeLessThan(200)
    expect(await cost(served.chart({ from: 1230, to: 1245 }))).toBeLessThan(300)
    for (let step = 3000; step < 3004; step++) {
      read = 0
      train(step, step + 1)
      await served.chart()
    }
    expect(read).toBeGreaterThan(0)
    expect(read).toBeLessThan(300)
  })

  it('samples the heatmap of a run with many points', async () => {
    const { served, train } = await longRun()
    for (const steps of [3000, 5000]) {
      if (steps > 3000) train(3000, steps)
      const { ranks, width, steps: columns, cells } = await served.data.map(served.run, 'lr', 'value')
      expect([ranks, columns.length]).toEqual([[0, 1], Math.ceil(steps / width)])
      expect(columns.length).toBeLessThanOrEqual(16)
      // `lr` is the step, so each cell is the mean of the steps that were read.
      const last = columns.length - 1
      expect(cells[last]! - columns[last]!).toBe((Math.ceil((width * 1000) / steps) - 1) / 2)
    }
  })

  it('places system metrics at the training steps of their time', async () => {
    const [served, desk] = [new Served(), new Desk()]
    const worker = new Sender(originOf('a'.repeat(32), 0, { worldSize: 1 }))
    const agent = new Sender(originOf('b'.repeat(32), 0, { role: 'agent' }))
    for (let step = 0; step < 1000; step++) worker.log({ loss: 1 }, step, { time: 5000 + 100 * step })
    for (let second = 0; second < 100; second++) {
      agent.log({ 'sys/cpu': second === 51 ? NaN : second }, second, { time: 5000 + 1000 * second })
    }
    served.growTo(desk.join(worker).join(agent).take(worker).take(agent).drain().ledger.list)
    if (isIndexed) await indexInPasses(served.ledger, 100)
    const [{ columns }] = (await served.charts(['sys/cpu'], { from: 500, to: 530 })) as [Cut]
    expect([[...columns.step], [...columns.value]]).toEqual([
      [500, 520, 530],
      [50, 52, 53],
    ])
  })
})
