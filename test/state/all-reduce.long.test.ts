/** A row's value equals NumPy's result over the same values and weights, in every place that shows it. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { pointsOf } from '../../lib/backend/core-series.ts'
import { historyOf } from '../../lib/query/history.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { jsonNumber, Kind, REDUCES, type Mesh } from '../../lib/record/index.ts'
import { decodeTable, linesOf } from '../bucket/kit.ts'
import { indexInPasses, ledgerWith } from '../indexer/indexed.ts'
import { NpmPlace, ok } from '../packages/npm.ts'
import { BIN, WheelPlace } from '../packages/wheel.ts'
import { python, script, VENV_PYTHON } from '../python/kit.ts'
import { overviewOf } from '../query/overview-kit.ts'
import type { Place } from '../scenario/harness.ts'
import { newSeed } from '../setup/seed.ts'
import { deliver, finalRows, newDesk, Trainer } from './resume-desk.ts'

const [RANKS, STEPS] = [4, 300]
const MESH: Mesh = [
  ['dp', 2],
  ['tp', 2],
]

// Reads [step][rank][call] = [value, weight]; prints the values by metric and step.
const NUMPY = `
import json, sys, numpy as np
np.seterr(all="ignore")
calls = np.array(json.load(sys.stdin), dtype=object).astype(float)
def mean(x, w):
    return np.average(x[w > 0], weights=w[w > 0]) if w.any() else np.mean(x)
REDUCES = dict(mean=mean, sum=lambda x, w: x.sum(), min=lambda x, w: x.min(), max=lambda x, w: x.max(),
               last=lambda x, w: x[-1], rank0=lambda x, w: x[0])
def inputs(step):
    x, w = step[:, -1].T
    yield "plain", x, w
    yield "merged", np.array([mean(*rank.T) for rank in step]), step[:, :, 1].sum(axis=1)
    yield "mesh", np.array([mean(x[:2], w[:2]), mean(x[2:], w[2:])]), w.reshape(2, 2).mean(axis=1)
out = {}
for step in calls:
    for kind, x, w in inputs(step):
        for name, reduce in REDUCES.items():
            out.setdefault(kind + "/" + name, []).append(repr(float(reduce(x, w))).replace("inf", "Infinity"))
print(json.dumps(out))
`

const value = fc.oneof(
  { weight: 8, arbitrary: fc.integer({ min: -9, max: 9 }) },
  { weight: 1, arbitrary: fc.constantFrom(NaN, Infinity, -Infinity) },
)
const call = fc.tuple(value, fc.constantFrom(0, 0, 0.5, 1, 3))
const aStep = fc.array(fc.array(call, { minLength: 2, maxLength: 2 }), { minLength: RANKS, maxLength: RANKS })
const KINDS = { plain: {}, merged: { merge: 'mean' }, mesh: { over: ['dp'] } }
const METRICS = Object.entries(KINDS).flatMap(([kind, more]) =>
  REDUCES.map((reduce) => ({ metric: `${kind}/${reduce}`, reduce, best: 'min', ...more })),
)
const rounded = (number: unknown): number => Number(Number(number).toFixed(9)) + 0

test('rows, best values, Parquet, charts and backends agree with NumPy', async () => {
  const seed = newSeed()
  const steps = await fc.sample(fc.noBias(aStep), { seed, numRuns: STEPS })
  const input = JSON.stringify(steps, (_, one: unknown) => (typeof one === 'number' ? String(one) : one))
  const expected = JSON.parse(python(NUMPY, input, VENV_PYTHON)) as Record<string, string[]>

  const launch = Array.from({ length: RANKS }, (_, rank) => {
    const trainer = new Trainer(rank, RANKS, 1000, { propagatesNonfinite: true, mesh: MESH })
    for (const definition of METRICS) trainer.say(Kind.define, definition)
    for (const [step, ranks] of steps.entries()) {
      for (const [number, weight] of ranks[rank] ?? []) {
        trainer.log(Object.fromEntries(METRICS.map(({ metric }) => [metric, number])), step, { weight })
      }
    }
    return trainer
  })
  const desk = deliver(newDesk(), launch)
  const exported = finalRows(desk)

  const dir = mkdtempSync(join(tmpdir(), 'rz-reduce-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const ledger = ledgerWith(dir, desk.ledger.list)
  onTestFinished(() => ledger.close())
  await indexInPasses(ledger, 1000, { plainRanks: 1 })
  const files = readdirSync(join(dir, 'rows')).map((name) => readFileSync(join(dir, 'rows', name)))
  expect(linesOf((await Promise.all(files.map(decodeTable))).flat())).toEqual(linesOf([...rows(desk.ledger)]))

  const sent = new Map<string, number | string>()
  for (const row of readRows(desk.ledger, 1)) {
    if (row === 'idle') break
    if (row !== 'busy')
      for (const [name, one] of pointsOf(row, 'none')) sent.set(`${name} ${row.row.step}`, one)
  }
  const history = historyOf(ledger)
  for (const metric of history.metrics.list) {
    const [name, label] = [metric.name, `${metric.name}, seed ${seed}`]
    const wanted = (expected[name] ?? []).map(rounded)
    const values = exported.filter(([one]) => one === name).map((row) => rounded(row[2]))
    expect(values, label).toEqual(wanted)
    expect(steps.map((_, step) => rounded(sent.get(`${name} ${step}`)))).toEqual(wanted)
    const { best } = desk.state.metrics(100).find((one) => one.metric === name) ?? {}
    expect(rounded(best?.value), label).toBe(Math.min(...wanted.filter(Number.isFinite)))

    const chart = overviewOf(ledger, history, metric, { buckets: 4096 })
    expect(Array.from(chart.last, rounded), label).toEqual(wanted)
    if (!name.startsWith('plain')) continue
    const logged = steps.map((ranks) => ranks.map((calls) => calls[1]?.[0] ?? NaN))
    const finite = logged.map((all) => all.filter(Number.isFinite))
    expect([...chart.max]).toEqual(finite.map((all) => (all.length > 0 ? Math.max(...all) : NaN)))
    expect([...chart.oddStep]).toEqual(finite.map((all, step) => (all.length < RANKS ? step : -1)))
  }
  expect(history.metrics.list).toHaveLength(METRICS.length)
})

test('a launch of an earlier release keeps its rows and its best value beside a later launch', () => {
  const launchOf = (step: number, propagatesNonfinite?: true): Trainer[] =>
    [1 - step, NaN].map((loss, rank) =>
      new Trainer(rank, 2, 1000 * (step + 1), {
        meeting: `job-${step}`,
        ...(propagatesNonfinite && { propagatesNonfinite }),
      })
        .say(Kind.define, { metric: 'loss', best: 'min' })
        .log({ loss }, step),
    )
  const desk = deliver(newDesk(), launchOf(0))
  expect(desk.state.metrics(1)).toMatchObject([{ value: 1 }])
  expect(finalRows(deliver(desk, launchOf(1, true))).map((row) => row[2])).toEqual([1, jsonNumber(NaN)])
  expect(desk.state.metrics(1)).toMatchObject([{ best: { step: 0, value: 1 } }])
})

test.each([
  [0, []],
  [1, [{ metric: 'loss', rank: 1 }]],
])('a NaN with weight %d is reported as %j', (weight, reported) => {
  const launch = [6, NaN].map((loss, rank) =>
    new Trainer(rank, 2, 1000, { propagatesNonfinite: true }).log({ loss }, 0, { weight: rank ? weight : 2 }),
  )
  const found = deliver(newDesk(), launch).state.loggedNonfinite()
  expect(found.map(({ metric, ranks }) => ({ metric, rank: ranks[0] }))).toEqual(reported)
})

function expectJobRows(place: Place, stderr: string): void {
  expect(stderr).not.toMatch(/weight|not a number/)
  expect(place.rows().map((row) => row.value)).toEqual([6, 6, 'NaN', 4])
  expect(place.points()).toHaveLength(8)
}

test('the wheel applies weights of 0 and propagates NaN', async () => {
  const place = new WheelPlace()
  onTestFinished(() => place.dispose())
  const trainer = `
import math, rankzero
run = rankzero.init()
others = [(0, 0), (math.nan, 0), (math.nan, 1), (2, 0)]
for step, (loss, weight) in enumerate(others if run.rank else [(6, 2), (6, 2), (6, 2), (6, 0)]):
    run.log({"loss": loss}, step=step, weight=weight)
`
  const done = await place.run(['run', '--nproc', '2', '--', join(BIN, 'python'), script(place, trainer)])
  expectJobRows(place, ok(done).stderr)
})

test('the npm package does the same, and skips undefined values', async () => {
  const place = new NpmPlace()
  onTestFinished(() => place.dispose())
  const trainer = `
import { init } from 'rankzero'
const run = init()
const calls = run.rank ? [[0, 0], [NaN, 0], [NaN, 1], [2, 0]] : [[6, 2], [6, 2], [6, 2], [6, 0]]
calls.forEach(([loss, weight], step) => run.log({ loss, accuracy: undefined }, { step, weight }))
await run.end()
`
  expectJobRows(place, ok(await place.node(trainer, 'train.js', ['run', '--nproc', '2', '--'])).stderr)
})
