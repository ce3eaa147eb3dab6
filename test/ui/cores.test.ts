import fc from 'fast-check'
import { describe, expect, it, test } from 'vitest'
import { decodeMap, decodeSeries, encodeMap, encodeSeries } from '../../lib/ui/core-frame.ts'
import { whyNot, type Asked } from '../../lib/ui/core-guard.ts'
import { linkOf, USUAL, viewOf } from '../../lib/ui/core-link.ts'
import { chosenBy, differences, inOrder } from '../../lib/ui/core-list.ts'
import { RankMapBuilder } from '../../lib/ui/core-rank-map.ts'
import { Series } from '../../lib/ui/core-series.ts'
import type { RunLine } from '../../lib/ui/types.ts'
import type { Row } from '../../lib/record/row.ts'

const rowOf = (step: number, value: number, more: Partial<Row> = {}): Row => ({
  metric: 'loss',
  role: 'default',
  step,
  value,
  count: 4,
  expected: 4,
  mean: value,
  min: value - 1,
  max: value + 1,
  minRank: 0,
  maxRank: 3,
  std: 0,
  sum: 0,
  median: 0,
  p95: 0,
  last: 0,
  nan: 0,
  inf: 0,
  sealed: true,
  amended: false,
  ...more,
})

describe('a series', () => {
  it('averages no spike away, at any zoom, and knows whose it is', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 5000 }),
        fc.nat(),
        fc.integer({ min: 4, max: 900 }),
        (length, place, most) => {
          const series = new Series(1024)
          const spike = place % length
          for (let step = 0; step < length; step++) {
            series.add(rowOf(step, 1, step === spike ? { max: 99, maxRank: 2 } : {}), step)
          }
          const { columns } = series.cut(0, Infinity, most)
          const at = columns.max.indexOf(99)
          expect(columns.step.length).toBeLessThanOrEqual(most)
          expect([at >= 0, columns.maxRank[at]]).toEqual([true, 2])
          expect(columns.step[at]).toBeLessThanOrEqual(spike)
          expect(columns.rows.reduce((sum, one) => sum + one, 0)).toBe(length)
        },
      ),
    )
  })

  it('shows what is closed as before when more has come, or another part is seen', () => {
    const series = new Series(4096)
    for (let step = 0; step < 1000; step++) series.add(rowOf(step, step % 7), step)
    const before = series.cut(0, 799, 100)
    for (let step = 1000; step < 1500; step++) series.add(rowOf(step, step % 7), step)
    expect(series.cut(0, 799, 100)).toEqual(before)
    const wide = series.cut(0, Infinity, 200)
    const part = series.cut(256, 511, 200 / (1500 / 256))
    expect(part.width).toBe(wide.width)
    const from = wide.columns.step.indexOf(256)
    expect([...part.columns.value]).toEqual(
      Array.from(wide.columns.value.subarray(from, from + part.columns.value.length)),
    )
  })

  it('takes rows that come late or again, and counts what is not finite', () => {
    const series = new Series(64)
    for (const step of [0, 3, 1, 2]) series.add(rowOf(step, step), step)
    series.add(rowOf(1, 5, { amended: true }), 9)
    series.add(rowOf(4, 0, { value: 'NaN', min: null, max: null, minRank: null, maxRank: null, nan: 2 }), 10)
    const { step, value, odd } = series.cut(0, Infinity, 64).columns
    expect([[...step], [...value], [...odd]]).toEqual([
      [0, 1, 2, 3, 4],
      [0, 5, 2, 3, NaN],
      [0, 0, 0, 0, 2],
    ])
  })

  it('is smoothed from its first row on, whatever is seen of it', () => {
    const series = new Series(64)
    for (let step = 0; step < 50; step++) series.add(rowOf(step, 3), step)
    series.add(rowOf(50, 13), 50)
    const last = (from: number): number => series.cut(from, Infinity, 64, 0.9).columns.smooth.at(-1)!
    expect(series.cut(0, 0, 64, 0.9).columns.smooth[0]).toBe(3)
    expect(last(0)).toBeCloseTo(3 + 10 / ((1 - 0.9 ** 51) / 0.1), 9)
    expect(last(45)).toBe(last(0))
  })
})

test('numbers come over as they are', () => {
  const series = new Series(64)
  for (let step = 0; step < 9; step++) series.add(rowOf(2 ** 40 + step, step / 4), 1.7e12 + step)
  const { width, columns } = series.cut(0, Infinity, 64)
  const sent = { run: 'r', metric: 'ä "x"', length: 9, width, columns }
  const none = { ...sent, metric: 'none', length: 0, columns: new Series(1).cut(0, 1, 1).columns }
  const got = decodeSeries(encodeSeries([sent, none, sent], true).buffer as ArrayBuffer)
  expect(got).toEqual({ series: [sent, none, sent], isPart: true })
  const map = {
    metric: 'm',
    ranks: [0, 7],
    width: 2,
    steps: Float64Array.of(0, 2, 4),
    cells: new Float64Array(6).fill(0.5),
  }
  expect(decodeMap(encodeMap(map).buffer as ArrayBuffer)).toEqual(map)
})

describe('a map of ranks', () => {
  it('shows the slow one from where it is slow, and nobody where all are', () => {
    const builder = new RankMapBuilder(64, 'ratio')
    for (let step = 0; step < 1000; step++) {
      for (let rank = 0; rank < 8; rank++) {
        builder.add(step, rank, (step > 500 ? 20 : 10) * (rank === 5 && step >= 256 ? 1.5 : 1))
      }
    }
    const { ranks, steps, cells, width } = builder.map('time')
    expect([ranks, steps.length, width]).toEqual([[0, 1, 2, 3, 4, 5, 6, 7], 63, 16])
    for (const [row, rank] of ranks.entries()) {
      for (const [at, step] of steps.entries()) {
        expect(cells[row * steps.length + at]).toBeCloseTo(rank === 5 && step >= 256 ? 1.5 : 1, 9)
      }
    }
  })
})

test('a link says all that is seen', () => {
  const text = fc.string({ minLength: 1 })
  const step = fc.option(fc.nat(), { nil: null })
  fc.assert(
    fc.property(
      fc.record({
        runs: fc.uniqueArray(text),
        tab: fc.constantFrom('charts', 'ranks', 'console', 'system', 'artifacts', 'about'),
        artifact: fc.option(fc.string(), { nil: null }),
        page: fc.nat(),
        chosen: fc.array(text),
        filter: fc.string(),
        sort: text,
        x: text,
        from: step,
        to: step,
        rank: step,
        step,
        map: fc.string(),
        order: fc.constantFrom('rank', 'highest', 'host'),
        smooth: fc.constantFrom(0, 0.6, 0.97),
        isLog: fc.boolean(),
      }),
      (view) => {
        const artifact = view.runs.length === 0 ? view.artifact : null
        expect(viewOf(linkOf(view as typeof USUAL))).toEqual({ ...view, artifact })
      },
    ),
  )
  expect(linkOf(USUAL)).toBe('#/')
  expect(viewOf('#/run/%E0%A4%A?tab=other&from=x&smooth=9')).toMatchObject({
    runs: ['%E0%A4%A'],
    tab: 'charts',
    from: null,
    smooth: 0.99,
  })
})

describe('who may ask', () => {
  const good: Asked = {
    method: 'GET',
    path: '/api/runs',
    host: 'localhost:1',
    site: '',
    mode: '',
    isKnown: true,
  }
  const open = { hasToken: false, hosts: ['localhost', '[::1]'] }
  const closed = { hasToken: true, hosts: [] }
  test.each([
    ['another method', { method: 'POST' }, closed, 405],
    ['another website', { site: 'cross-site', mode: 'no-cors' }, closed, 403],
    ['somebody without the token', { isKnown: false }, closed, 403],
    ['a name that somebody else has pointed here', { host: 'evil.example:1' }, open, 403],
  ])('not %s', (_, change, rules, status) => {
    expect(whyNot({ ...good, ...change }, rules)?.status).toBe(status)
  })
  test.each([
    ['who has the token, through any proxy', { host: 'hub.example' }, closed],
    [
      'who opens a link of a chat: the page has no data',
      { path: '/', site: 'cross-site', mode: 'navigate', isKnown: false },
      closed,
    ],
    ['this host', { host: '[::1]:7', isKnown: false }, open],
  ])('%s', (_, change, rules) => {
    expect(whyNot({ ...good, ...change }, rules)).toBeNull()
  })
})

test('the list is filtered by all words, and sorted with the unknown last', () => {
  const line = (id: string, more: Partial<RunLine>): RunLine => ({
    id,
    run: id,
    state: 'ended',
    status: 'finished',
    project: 'p',
    name: '',
    group: null,
    tags: [],
    notes: null,
    startedAt: 0,
    durationMs: 0,
    ranks: 1,
    points: 0,
    verdict: { is: 'good', text: '' },
    metrics: [],
    params: {},
    ...more,
  })
  const runs = [
    line('a', { params: { lr: 0.1, seed: 1 }, metrics: [{ metric: 'loss', step: 1, value: 2 }] }),
    line('b', {
      params: { lr: 0.2, seed: 1 },
      tags: ['Best'],
      metrics: [{ metric: 'loss', step: 1, value: 1 }],
    }),
    line('c', { metrics: [{ metric: 'loss', step: 1, value: 'NaN' }] }),
  ]
  expect(runs.filter(chosenBy('best  lr=0.2')).map(({ id }) => id)).toEqual(['b'])
  expect(inOrder(runs, 'metric:loss').map(({ id }) => id)).toEqual(['b', 'a', 'c'])
  expect(inOrder(runs, '-metric:loss').map(({ id }) => id)).toEqual(['a', 'b', 'c'])
  expect(differences(runs.slice(0, 2))).toEqual([
    { key: 'lr', values: ['0.1', '0.2'], differs: true },
    { key: 'seed', values: ['1', '1'], differs: false },
  ])
})
