import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { compressors } from './compressors.ts'
import { afterEach, describe, expect, test } from 'vitest'
import { openDerived } from '../../lib/derived/index.ts'
import { SEGMENTS, type Segments } from '../../lib/derived/segment-schema.ts'
import { inheritedChunks } from '../../lib/fork/history.ts'
import { SEGMENT_CELLS_MAX } from '../../lib/indexer/limits.ts'
import { segmentsPart } from '../../lib/indexer/segments.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { Collector, type CollectOptions } from '../../lib/query/core-records.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { historyOf, HistoryReader, selections, type History } from '../../lib/query/history.ts'
import { collect } from '../../lib/query/reading.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { Desk } from '../state/desk.ts'
import { deliver, launchOf } from '../state/resume-desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { randomRun, runsWithCuts } from './random-run.ts'
import { rounds } from '../setup/tier.ts'

const parts = [segmentsPart, snapshotsPart]
const opened: Ledger[] = []

afterEach(() => {
  for (const ledger of opened.splice(0)) {
    ledger.close()
    rmSync(dirname(ledger.path), { recursive: true })
  }
})

/** Indexes up to each cut in turn, in passes of `size` entries. */
async function indexed(entries: readonly Entry[], size: number, cuts = [Infinity]): Promise<Ledger> {
  const ledger = ledgerWith(mkdtempSync(join(tmpdir(), 'rz-segments-')), entries)
  opened.push(ledger)
  for (const upTo of cuts) await indexInPasses(ledger, size, { upTo, parts })
  return ledger
}

const segmentsOf = (ledger: Ledger): Segments['files'] => openDerived(ledger)!.section(SEGMENTS)!.data.files
const pathOf = (ledger: Ledger, { file }: { file: string }): string => join(dirname(ledger.path), file)

/** Everything that a collector holds, as text that keeps NaN and the sign of zero. */
function collected(
  ledger: Ledger,
  history: History,
  options: CollectOptions = {},
  pos = history.pos,
): string[] {
  const wanted = [...history.metrics.list, ...history.systems.list].filter(({ id }) => id !== 1)
  const collector = new Collector(wanted, history.members, options)
  Array.from(collect(ledger, { members: history.members, pos }, collector))
  return [...new Set(wanted.map(({ family }) => family))]
    .flatMap((family) => collector.of(family))
    .map(
      ({ member, n, steps, seqs, times, weights, columns }) =>
        member.instance +
        [steps, seqs, times, weights ?? new Float64Array(n).fill(NaN), ...columns]
          .map((column) =>
            Array.from(column?.subarray(0, n) ?? [], (value) => (Object.is(value, -0) ? '-0' : value)),
          )
          .join(';'),
    )
}

/** The positions of the entries that `read` takes from the ledger. */
function entriesRead(ledger: Ledger, read: () => void): number[] {
  const seen: number[] = []
  const entries = ledger.entries.bind(ledger)
  ledger.entries = function* (...args) {
    for (const entry of entries(...args)) {
      seen.push(entry.pos)
      yield entry
    }
  }
  read()
  ledger.entries = entries
  return seen
}

/** Two ranks with one batch per step. */
function steady(steps: number, values = (step: number): Record<string, number> => ({ loss: step })): Entry[] {
  const [desk, ranks] = [new Desk(), launchOf(2, 1000)]
  for (const one of ranks) desk.join(one)
  for (let step = 0; step < steps; step++) for (const one of ranks) desk.take(one.train(step, step, values))
  return desk.drain().ledger.list
}

describe('reads from segments and the tail', () => {
  const bound = fc.integer({ min: 0, max: 90 })

  test('give the records of the ledger, for any position and steps', async () => {
    const property = fc.property(
      runsWithCuts,
      fc.integer({ min: 15, max: 120 }),
      bound,
      bound,
      fc.nat(),
      async ({ entries, cuts }, size, from, length, place) => {
        const ledger = await indexed(entries, size, cuts)
        const [plain, history] = [withoutDerived(ledger), historyOf(ledger)]
        const only = new Set([from, length, from + length])
        for (const options of [{}, { from, to: from + length }, { only }, { share: 1 }]) {
          for (const pos of [history.pos, place % history.pos]) {
            expect(collected(ledger, history, options, pos)).toEqual(collected(plain, history, options, pos))
          }
        }
      },
    )
    await fc.assert(property, { numRuns: rounds(8) })
  })

  test('give the rows, points and damage reports of the ledger, also with little memory', async () => {
    await fc.assert(
      fc.property(runsWithCuts, bound, bound, async ({ entries, cuts }, first, length) => {
        const ledger = await indexed(entries, 60, cuts)
        const read = (from: Ledger, more: object = {}) => {
          const damages: string[] = []
          const options = { metric: '*', damaged: (what: string) => damages.push(what), ...more }
          return { rows: [...rows(from, options)], points: [...points(from, options)], damages }
        }
        const all = read(withoutDerived(ledger))
        expect(read(ledger)).toEqual(all)
        const isInside = ({ step }: { step: number }): boolean => step >= first && step <= first + length
        expect(read(ledger, { steps: [first, first + length], bytesMax: 30_000 })).toEqual({
          ...all,
          rows: all.rows.filter(isInside),
          points: all.points.filter(isInside),
        })
      }),
      { numRuns: rounds(6) },
    )
  })

  test('split a large metric at segment ends, with the same rows and samples', async () => {
    await fc.assert(
      fc.property(fc.nat(), bound, async (seed, first) => {
        const ledger = await indexed(randomRun(seed), 15)
        for (const more of [{}, { steps: [first, first + 60] as const }, { samples: 7 }]) {
          const options = { metric: ['loss', 'sys/cpu'], ...more }
          expect([...rows(ledger, { ...options, bytesMax: 4000 })]).toEqual([
            ...rows(withoutDerived(ledger), options),
          ])
        }
      }),
      { numRuns: rounds(2) },
    )
    const ledger = await indexed(steady(100), 50)
    const ends = [...selections(ledger, historyOf(ledger), { bytesMax: 12_000 })].map(
      (one) => one.collector.upTo,
    )
    expect(ends).toEqual([24, 49, 74, 99, Infinity])
  })

  test('give the same rows by mesh coordinate, merged points and forks', async () => {
    await fc.assert(
      fc.property(runsWithCuts, bound, async ({ entries, cuts }, step) => {
        const ledger = await indexed(entries, 40, cuts)
        const hasMesh = historyOf(ledger).members.list.some((one) => one.unpack().origin.mesh !== undefined)
        const fork = { run: 'fork', fork: { run: 'parent', step }, clock: () => 1, onAsset: () => {} }
        const split = hasMesh ? { by: 'dp' } : {}
        const read = (from: Ledger) => ({
          rows: [split, { ...split, samples: 5 }].map((options) => [...rows(from, options)]),
          points: [...points(from, { merged: true, steps: [step, Infinity] })],
          fork: [...inheritedChunks(from, fork)].flatMap((chunk) => chunk?.drafts ?? []),
        })
        expect(read(ledger)).toEqual(read(withoutDerived(ledger)))
      }),
      { numRuns: rounds(3) },
    )
  })

  test('do not replay what the segments cover', async () => {
    const ledger = await indexed(steady(100), 50)
    const history = historyOf(ledger)
    expect(entriesRead(ledger, () => collected(ledger, history))).toEqual([])
    expect(new Set(entriesRead(ledger, () => historyOf(ledger)))).toEqual(new Set([history.pos]))
  })

  test('do not touch segments outside the step range', async () => {
    const ledger = await indexed(steady(100), 50)
    const history = historyOf(ledger)
    for (const segment of segmentsOf(ledger)) if (segment.steps?.[0] !== 0) rmSync(pathOf(ledger, segment))
    for (const options of [{ from: 3, to: 9 }, { only: new Set([2, 5000]) }]) {
      expect(entriesRead(ledger, () => collected(ledger, history, options))).toEqual([])
    }
  })

  test('count every record once if the snapshots are gone, and while following a live run', async () => {
    const entries = steady(60)
    const ledger = await indexed(entries.slice(0, 100), 40, [90])
    const totalOf = ({ totals }: History): number[] => [...totals.values()]
    const reader = new HistoryReader(ledger)
    Array.from(reader.advance())
    ledger.append(entries.slice(100))
    const reading = reader.advance()
    let next = reading.next()
    while (next.done !== true) next = reading.next()
    expect(totalOf(next.value)).toEqual([120])
    const dir = join(dirname(ledger.path), 'derived')
    for (const name of readdirSync(dir)) if (name.startsWith('state-')) rmSync(join(dir, name))
    expect(totalOf(historyOf(ledger))).toEqual([120])
  })
})

describe('a damaged segment', () => {
  test('never changes a value, whichever byte is wrong', async () => {
    const ledger = await indexed(randomRun(5, 40), 30)
    const history = historyOf(ledger)
    const expected = collected(withoutDerived(ledger), history)
    const path = pathOf(ledger, segmentsOf(ledger).toSorted((a, b) => b.records - a.records)[0]!)
    const intact = readFileSync(path)
    for (let at = 0; at < intact.length; at += 29) {
      writeFileSync(
        path,
        intact.map((byte, i) => (i === at ? byte ^ 4 : byte)),
      )
      expect(collected(ledger, history)).toEqual(expected)
    }
  })

  test.each([
    ['missing', (path: string) => rmSync(path)],
    ['truncated', (path: string) => truncateSync(path, 100)],
    ['replaced', (path: string, other: string) => writeFileSync(path, readFileSync(other))],
  ])('is replayed alone if it is %s', async (_, damage) => {
    const ledger = await indexed(steady(100), 50)
    const [history, [other, segment]] = [historyOf(ledger), segmentsOf(ledger)]
    const expected = collected(ledger, history)
    damage(pathOf(ledger, segment!), pathOf(ledger, other!))
    const seen = entriesRead(ledger, () => expect(collected(ledger, history)).toEqual(expected))
    expect([seen[0], seen.at(-1)]).toEqual([segment!.first, segment!.last])
  })
})

describe('the Parquet files', () => {
  const bufferOf = (path: string): ArrayBuffer => new Uint8Array(readFileSync(path)).buffer

  test('have every point exactly once, with the documented columns', async () => {
    const renamed: Record<string, string> = { 'Loss#2': 'Loss', 'time#2': 'time', 'step#2': 'step' }
    for (const seed of [1, 2, 3]) {
      const ledger = await indexed(randomRun(seed), 200, [20, 30, 150, 160, Infinity])
      const found: string[] = []
      for (const name of readdirSync(pathOf(ledger, { file: 'points' }))) {
        const file = bufferOf(pathOf(ledger, { file: `points/${name}` }))
        for (const row of await parquetReadObjects({ file, compressors })) {
          const { step, rank, role, time, instance, seq, weight, ...values } = row
          expect(seq).toBeGreaterThan(0)
          for (const [column, value] of Object.entries(values).filter(([, one]) => one !== null)) {
            found.push([renamed[column] ?? column, step, rank, role, time, instance, weight, value].join())
          }
        }
      }
      const expected = [...points(withoutDerived(ledger), { metric: '*' })].map((point) => {
        const { metric, step, rank, role, time, instance, weight, value } = point
        return [metric, step, rank, role, time, instance, weight, value].join()
      })
      expect(found.sort()).toEqual(expected.sort())
    }
  })

  test('have the new rank of a pool process whose number a fixed rank has taken', async () => {
    const worker = new Sender(originOf('a'.repeat(32), 0, { pool: true, worldSize: 1 }))
    const desk = new Desk().join(worker)
    for (let step = 0; step < 20; step++) desk.take(worker.log({ reward: step }, step))
    const { list } = deliver(desk, [launchOf(1, 2000)[0]!.train(0, 0, () => ({ loss: 1 }))]).ledger
    const ledger = await indexed(list, 8)
    const ranks: unknown[] = []
    for (const segment of segmentsOf(ledger)) {
      const found = await parquetReadObjects({ file: bufferOf(pathOf(ledger, segment)), compressors })
      ranks.push(...found.filter(({ instance }) => instance === worker.instance).map(({ rank }) => rank))
    }
    expect(ranks).toEqual(Array(20).fill(1))
    expect(entriesRead(ledger, () => [...rows(ledger)]).filter((pos) => pos < list.length)).toEqual([])
  })

  test('use float32 only where that is exact', async () => {
    const ledger = await indexed(
      steady(3, (step) => ({ a: [0.5, NaN, -Infinity][step]!, b: step / 10 })),
      50,
    )
    const { schema } = parquetMetadata(bufferOf(pathOf(ledger, segmentsOf(ledger)[0]!)))
    expect(schema.slice(1).map(({ name, type }) => `${name} ${type}`)).toEqual([
      'step INT64',
      'rank INT32',
      'role BYTE_ARRAY',
      'time INT64',
      'instance BYTE_ARRAY',
      'seq INT64',
      'weight DOUBLE',
      'a FLOAT',
      'b DOUBLE',
    ])
  })

  test('continue a small last segment instead of adding one per resume', async () => {
    const ledger = await indexed(steady(200), 320, [10, 20, 30, 300, 310, Infinity])
    expect(segmentsOf(ledger).map(({ first }) => first)).toEqual([1, 301])
  })

  test('end early when constant values expand far beyond their batches', async () => {
    const [one] = launchOf(1, 1000)
    const values = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`m${i}`, 1]))
    const desk = new Desk().join(one!)
    const steps = Math.ceil(SEGMENT_CELLS_MAX / 500 / 100) * 100 + 100
    for (let step = 0; step < steps; step += 100) desk.take(one!.train(step, step + 99, () => values))
    const ledger = await indexed(deliver(desk, [one!]).ledger.list, 1000)
    expect(segmentsOf(ledger)).toHaveLength(2)
    expect([...rows(ledger, { metric: 'm7' })]).toHaveLength(steps)
  })
})
