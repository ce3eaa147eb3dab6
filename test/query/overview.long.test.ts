import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, describe, expect, it } from 'vitest'
import { openDerived, type Derived } from '../../lib/derived/index.ts'
import { Derived as DerivedFiles, pinDerived } from '../../lib/derived/manifest.ts'
import { PYRAMID } from '../../lib/derived/pyramid.ts'
import type { Part } from '../../lib/indexer/part.ts'
import { pyramidPart, type PyramidSizes } from '../../lib/indexer/pyramid.ts'
import { segmentsPart } from '../../lib/indexer/segments.ts'
import { snapshotsPart } from '../../lib/indexer/snapshots.ts'
import type { Entry, Ledger } from '../../lib/ledger/index.ts'
import { upTo } from '../../lib/ledger/prefix.ts'
import { changesSince, marksOf } from '../../lib/query/charts/changes.ts'
import { overlaps } from '../../lib/query/core-ranges.ts'
import { objectsOf } from '../../lib/query/tables/core-table.ts'
import { historyOf } from '../../lib/query/history.ts'
import { readOverviews, type Overview, type OverviewOptions } from '../../lib/query/charts/overview.ts'
import { openPyramid } from '../../lib/query/charts/pyramid.ts'
import { pointTables, rowTables } from '../../lib/query/tables/tables.ts'
import { Kind } from '../../lib/record/index.ts'
import { overviewOf } from './overview-kit.ts'
import { randomRun, runsWithCuts } from '../derived/random-run.ts'
import { indexInPasses, ledgerWith, withoutDerived } from '../indexer/indexed.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'
import { rounds } from '../setup/tier.ts'

const RUNS = 5
const SMALL: PyramidSizes = { recordsMin: 1, bucketPoints: 4, blockBuckets: 4 }
const partsWith = (sizes: PyramidSizes): Part<unknown>[] => [segmentsPart, pyramidPart(sizes), snapshotsPart]

const opened: Ledger[] = []
afterEach(() => {
  for (const ledger of opened.splice(0)) {
    ledger.close()
    rmSync(dirname(ledger.path), { recursive: true })
  }
})

function open(entries: readonly Entry[]): Ledger {
  opened.push(ledgerWith(mkdtempSync(join(tmpdir(), 'overview-')), entries))
  return opened.at(-1)!
}

function overviews(ledger: Ledger, options: readonly OverviewOptions[]): Overview[][] {
  const history = historyOf(ledger)
  return options.map((one) => {
    const reading = readOverviews(ledger, history, [...history.metrics.list, ...history.systems.list], one)
    for (;;) {
      const { done, value } = reading.next()
      if (done === true) return value
    }
  })
}

/** Distinguishes NaN, the infinities and -0 as `toEqual` does, in a fraction of its time. */
const exact = (value: unknown): string =>
  JSON.stringify(value, (_, one: unknown) => {
    if (one instanceof Float64Array) return [...one]
    return typeof one === 'number' && (!Number.isFinite(one) || Object.is(one, -0))
      ? `${one} ${1 / one}`
      : one
  })

type Cells = Record<string, number> & { metric: string; role: string; step: number }
const cellsIn = (tables: ReturnType<typeof rowTables>): Cells[] =>
  [...tables].flatMap((table) => [...objectsOf(table, (value) => value)] as Cells[])

const queries = fc.record(
  {
    buckets: fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 300 })),
    steps: fc
      .tuple(fc.nat(60), fc.constantFrom(3, 40, 200, 6000, Infinity))
      .map(([first, length]) => [first, first + length] as const),
    sealedOnly: fc.boolean(),
  },
  { requiredKeys: ['buckets'] },
)

/** What a bucket must say, from the rows that `export` gives. */
function summaryOf(rows: readonly Cells[]): Record<string, number> {
  const finite = rows.filter(({ value }) => Number.isFinite(value))
  const logged = rows.filter(({ count }) => count! > 0)
  const extreme = (all: readonly Cells[], key: string, sign: number): Cells | undefined =>
    all.toSorted((a, b) => sign * (a[key]! - b[key]!))[0]
  const [low, high] = [extreme(finite, 'value', 1), extreme(finite, 'value', -1)]
  const [min, max] = [extreme(logged, 'min', 1), extreme(logged, 'max', -1)]
  return {
    firstStep: rows[0]!.step,
    lastStep: rows.at(-1)!.step,
    rows: rows.length,
    finite: finite.length,
    low: low?.['value'] ?? NaN,
    lowStep: low?.step ?? -1,
    high: high?.['value'] ?? NaN,
    highStep: high?.step ?? -1,
    last: rows.at(-1)!['value'] ?? NaN,
    min: min?.['min'] ?? NaN,
    minRank: min?.['minRank'] ?? -1,
    max: max?.['max'] ?? NaN,
    maxRank: max?.['maxRank'] ?? -1,
    count: Math.min(...rows.map(({ count, nan, inf }) => count! + nan! + inf!)),
    expected: Math.max(...rows.map(({ expected }) => expected!)),
    odd: rows.reduce((sum, { nan, inf }) => sum + nan! + inf!, 0),
    oddStep: rows.find(({ nan, inf }) => nan! + inf! > 0)?.step ?? -1,
  }
}

function expectSummaryOf(all: readonly Cells[], overview: Overview, options: OverviewOptions): void {
  const [first, last] = options.steps ?? [0, Infinity]
  const inRange = all.filter(({ step }) => step >= first && step <= last)
  const rows = inRange.filter(({ sealed }) => sealed || !options.sealedOnly)
  const placesAt = (width: number): number[] => [...new Set(rows.map(({ step }) => Math.floor(step / width)))]
  const { width } = overview
  expect(overview.openFrom).toBe(inRange.find(({ sealed }) => !sealed)?.step ?? Infinity)
  expect(overview.length).toBe(placesAt(width).length)
  expect(overview.length).toBeLessThanOrEqual(options.buckets)
  expect(width === 1 || placesAt(width / 2).length > options.buckets).toBe(true)
  placesAt(width).forEach((place, i) => {
    const its = rows.filter(({ step }) => Math.floor(step / width) === place)
    const summary = summaryOf(its)
    const found = Object.keys(summary).map((name) => [name, overview[name as 'rows'][i]])
    expect(exact(Object.fromEntries(found))).toBe(exact(summary))
    const values = its.map(({ value }) => value!).filter(Number.isFinite)
    const error = values.reduce((rest, value) => rest - value / values.length, overview.mean[i]!)
    if (values.length === 0) expect(overview.mean[i]).toBeNaN()
    else expect(Math.abs(error)).toBeLessThanOrEqual(1e-12 * Math.max(...values.map(Math.abs)))
  })
}

describe('in random runs', () => {
  it('an overview summarizes the rows', async () => {
    await fc.assert(
      fc.property(runsWithCuts, queries, ({ entries, cuts }, options) => {
        const ledger = open(entries.slice(0, cuts.at(-1)))
        const [history, rows] = [historyOf(ledger), cellsIn(rowTables(ledger, { metric: '*' }))]
        for (const metric of [...history.metrics.list, ...history.systems.list]) {
          const its = rows.filter((row) => row.metric === metric.name && row.role === metric.role)
          expectSummaryOf(its, overviewOf(ledger, history, metric, options), options)
        }
      }),
      { numRuns: rounds(RUNS) },
    )
  })

  it('no row or point changes outside the reported steps', async () => {
    await fc.assert(
      fc.property(runsWithCuts, fc.nat(30), ({ entries, cuts }, ahead) => {
        const ledger = open(entries)
        const contentOf = (prefix: Ledger): Map<string, string> => {
          const content = new Map<string, string>()
          const all = [rowTables, pointTables].flatMap((read) => cellsIn(read(prefix, { metric: '*' })))
          for (const { metric, role, step, ...cells } of all.filter((one) => !one['rejected'])) {
            const key = JSON.stringify([metric, role, step])
            const text = exact({ ...cells, sealed: null, amended: null, attempt: null })
            if (!('time' in cells) || cells['superseded']) content.set(key, (content.get(key) ?? '') + text)
          }
          return content
        }
        for (const cut of cuts.slice(-2)) {
          const [early, late] = [upTo(ledger, cut), upTo(ledger, cut + 1 + ahead)]
          const [before, after, history] = [contentOf(early), contentOf(late), historyOf(late)]
          const changes = changesSince(late, JSON.parse(JSON.stringify(marksOf(historyOf(early)))), history)
          const missed = [...before.keys(), ...after.keys()].filter((key) => {
            const [name, role, step] = JSON.parse(key) as [string, string, number]
            const { family } = history.metrics.get(name, role) ?? history.systems.get(name)!
            return before.get(key) !== after.get(key) && !overlaps(changes(family), [step, step])
          })
          expect(missed).toEqual([])
        }
      }),
      { numRuns: rounds(RUNS) },
    )
  })

  it('the pyramid and the tail give the same bits as the ledger', async () => {
    const sizes = fc.record({
      recordsMin: fc.constantFrom(1, 100),
      bucketPoints: fc.constantFrom(1, 4, 16),
      blockBuckets: fc.constantFrom(1, 4, 256),
    })
    const several = fc.array(queries, { minLength: 3, maxLength: 3 })
    const property = fc.property(
      runsWithCuts,
      sizes,
      fc.integer({ min: 12, max: 80 }),
      several,
      async ({ entries, cuts }, size, passEntries, options) => {
        const ledger = open([])
        let stored = 0
        for (const cut of [...cuts.slice(-2), entries.length]) {
          ledger.append(entries.slice(stored, cut))
          stored = cut
          const expected = exact(overviews(withoutDerived(ledger), options))
          expect(exact(overviews(ledger, options))).toBe(expected)
          await indexInPasses(ledger, passEntries, { parts: partsWith(size) })
          expect(exact(overviews(ledger, options))).toBe(expected)
        }
      },
    )
    await fc.assert(property, { numRuns: rounds(RUNS) })
  })

  it('damaged files are not used, and the next pass replaces them', async () => {
    const entries = randomRun(1)
    const options = [{ buckets: 5 }, { buckets: 40 }]
    const ledger = open(entries.slice(0, -1))
    await indexInPasses(ledger, 40, { parts: partsWith(SMALL) })
    const expected = exact(overviews(withoutDerived(ledger), options))
    const { manifest } = openDerived(ledger)!
    const { index, layers } = openDerived(ledger)!.section(PYRAMID)!.data
    const pathOf = (file: string): string => join(dirname(ledger.path), file)
    for (const path of [index!, ...layers].map(({ file }) => pathOf(file))) {
      const bytes = readFileSync(path)
      const flips = [0.02, 0.3, 0.6, 0.999].map(
        (share) => () =>
          writeFileSync(
            path,
            bytes.map((byte, at) => (Math.abs(at - share * bytes.length) < 40 ? ~byte : byte)),
          ),
      )
      for (const damage of [...flips, () => truncateSync(path, bytes.length >> 1), () => rmSync(path)]) {
        damage()
        const reader = withoutDerived(ledger)
        pinDerived(reader, new DerivedFiles(manifest, pathOf))
        expect(exact(overviews(reader, options))).toBe(expected)
      }
      writeFileSync(path, bytes)
    }
    rmSync(pathOf(index!.file))
    const writer = ledgerWith(dirname(ledger.path), entries.slice(-1))
    await indexInPasses(writer, 40, { parts: partsWith(SMALL) })
    writer.close()
    const derived = openDerived(ledger)!
    expect(derived.read(derived.section(PYRAMID)!.data.index!)).not.toBeNull()
  })
})

/** Two ranks that log `loss`, in one batch each per call of `train`. */
class Training {
  readonly desk = new Desk()
  #ranks: Sender[] = []
  #started = 0

  launch(resumeAt?: number): this {
    for (const one of this.#ranks) this.desk.end(one)
    this.desk.now += 60_000
    this.#ranks = [0, 1].map(
      (rank) =>
        new Sender(
          originOf((++this.#started).toString(16).padStart(32, '0'), rank, {
            worldSize: 2,
            startedAt: this.desk.now,
          }),
        ),
    )
    for (const one of this.#ranks) this.desk.join(one)
    return resumeAt === undefined ? this : this.say(Kind.resume, { step: resumeAt })
  }

  say(kind: Parameters<Sender['say']>[0], body: Record<string, unknown>): this {
    for (const one of this.#ranks) one.say(kind, body, this.desk.now)
    return this
  }

  train(first: number, count: number, stride = 1): this {
    this.desk.now += 100
    for (const one of this.#ranks) {
      for (let i = 0; i < count; i++) {
        one.log({ loss: Math.fround(Math.sin(first + i + one.seq)) }, first + i * stride, {
          time: this.desk.now,
        })
      }
      this.desk.take(one)
    }
    this.desk.drain()
    return this
  }
}

/** The bytes that a reader takes from each directory of derived files. */
function bytesRead(ledger: Ledger, options: OverviewOptions): Record<string, number> {
  const [history, real] = [historyOf(ledger), openDerived(ledger)!]
  const bytes: Record<string, number> = { derived: 0, points: 0 }
  const counting = Object.assign(
    new DerivedFiles(real.manifest, (file) => join(dirname(ledger.path), file)),
    {
      readRange: (file, range) => {
        bytes[dirname(file.file)]! += range.bytes
        return real.readRange(file, range)
      },
    } satisfies Partial<Derived>,
  )
  const reader = withoutDerived(ledger)
  pinDerived(reader, counting)
  const metric = history.metrics.list[0]!
  expect(exact(overviewOf(reader, history, metric, options))).toBe(
    exact(overviewOf(withoutDerived(ledger), history, metric, options)),
  )
  return bytes
}

describe('in an ordinary run', () => {
  it('only new steps change, also after a restart and a rollback', () => {
    const training = new Training().launch().train(0, 1000)
    const changesOf = (act: () => void): unknown => {
      const marks = marksOf(historyOf(training.desk.ledger))
      act()
      const history = historyOf(training.desk.ledger)
      return changesSince(training.desk.ledger, marks, history)(history.metrics.list[0]!.family)
    }
    expect(changesOf(() => training.train(1000, 100))).toEqual([[999, 1099]])
    expect(changesOf(() => training.launch(900).train(900, 50))).toEqual([[900, 1099]])
    expect(changesOf(() => training.train(950, 50))).toEqual([[949, 999]])
    expect(changesOf(() => training.say(Kind.resume, { step: 980 }).train(980, 5))).toEqual([[980, 999]])
    expect(changesOf(() => training.train(985, 300))).toEqual([[984, 1284]])
    expect(changesOf(() => training.train(1285, 1))).toEqual([[1285, 1285]])
    expect(
      changesOf(() => training.say(Kind.define, { metric: 'loss', merge: 'sum' }).train(1285, 1)),
    ).toEqual([[1285, 1285]])
    expect(
      changesOf(() => training.say(Kind.define, { metric: 'loss', reduce: 'max' }).train(1286, 1)),
    ).toEqual([[0, Infinity]])
  })

  it('steps in no order are found in the ledger', () => {
    const { desk } = new Training()
    const one = new Sender(originOf('1'.padStart(32, '0'), 0))
    // A process of an earlier release has no passes, so its stretches do not show a step that comes late.
    desk.commit(desk.state.join(one.origin, 1, desk.now, { legacy: true }))
    for (const step of [10, 20, 30]) one.log({ loss: 1 }, step)
    const marks = marksOf(historyOf(desk.take(one).ledger))
    for (const step of [5, 20, 31]) one.log({ loss: 2 }, step)
    const history = historyOf(desk.take(one).ledger)
    expect(changesSince(desk.ledger, marks, history)(history.metrics.list[0]!.family)).toEqual([
      [5, 5],
      [20, 20],
      [30, 31],
    ])
  })

  it('the bucket width follows a change of stride', async () => {
    const training = new Training().launch().train(0, 250)
    for (let first = 250; first < 4000; first += 250) training.train(first * 1000, 250, 1000)
    const ledger = open(training.desk.ledger.list)
    await indexInPasses(ledger, 6, { parts: partsWith({ ...SMALL, bucketPoints: 32 }) })
    const { width } = openPyramid(openDerived(ledger))!.index.families[0]!
    expect(width).toBeGreaterThanOrEqual(8192)
    expect(bytesRead(ledger, { buckets: 50 })['points']).toBe(0)
  })

  it.each([1, 4_000_000])('charts read little, at a stride of %i', async (stride) => {
    const training = new Training().launch()
    for (let first = 0; first < 8000; first += 250) training.train(first * stride, 250, stride)
    const ledger = open(training.desk.ledger.list)
    await indexInPasses(ledger, 6, {
      parts: partsWith({ recordsMin: 1, bucketPoints: 16, blockBuckets: 32 }),
    })
    const { layers } = openDerived(ledger)!.section(PYRAMID)!.data
    const size = layers.reduce((sum, { bytes }) => sum + bytes, 0)
    expect(layers.length).toBeLessThanOrEqual(4)
    expect(size).toBeLessThan((100 * 16_000) / 16)
    const whole = bytesRead(ledger, { buckets: 20 })
    expect(whole['points']).toBe(0)
    expect(whole['derived']).toBeLessThan(size / 3)
    expect(bytesRead(ledger, { buckets: 600 })['points']).toBe(0)
    expect(
      bytesRead(ledger, { buckets: 600, steps: [100 * stride, 400 * stride] })['points'],
    ).toBeGreaterThan(0)
  })
})
