import * as fc from 'fast-check'
import { describe, expect, it, test } from 'vitest'
import { ALL_STEPS } from '../../lib/query/core-ranges.ts'
import { bucketsOf, Chart } from '../../lib/ui/model/core-chart.ts'
import { decodeMap, decodeSeries, encodeMap, encodeSeries } from '../../lib/ui/model/core-frame.ts'
import { whyNot, type Asked } from '../../lib/ui/model/core-guard.ts'
import { linkOf, USUAL, viewOf } from '../../lib/ui/model/core-link.ts'
import { RankMapBuilder } from '../../lib/ui/model/core-rank-map.ts'
import { cutOf } from '../../lib/ui/model/core-series.ts'

/** Adds one row per step. Rank 2 has a spike at the step `spike`. */
function grow(chart: Chart, from: number, to: number, valueAt: (step: number) => number, spike = -1): Chart {
  const column = (of: (step: number) => number): Float64Array =>
    Float64Array.from({ length: to - from }, (_, at) => of(from + at))
  const [steps, ones] = [column((step) => step), column(() => 1)]
  chart.replace(from, bucketsOf({
    length: to - from, firstStep: steps, lastStep: steps, firstTime: column((step) => 1.7e12 + step),
    rows: ones, finite: ones, mean: column(valueAt), min: column(valueAt),
    max: column((step) => step === spike ? 99 : valueAt(step)),
    maxRank: column((step) => step === spike ? 2 : 3),
  }), 1)
  return chart
}

describe('a chart', () => {
  it('averages no spike away, at any zoom, and knows whose it is', async () => {
    const sizes = [fc.integer({ min: 1, max: 5000 }), fc.nat(), fc.integer({ min: 4, max: 900 })] as const
    await fc.assert(fc.property(...sizes, (length, place, most) => {
      const spike = place % length
      const served = grow(new Chart(1024), 0, length, () => 1, spike).cut(ALL_STEPS, 1024)
      const { columns } = cutOf({ ...served, length: served.columns.step.length }, 0, Infinity, most)
      const at = columns.max.indexOf(99)
      expect(columns.step.length).toBeLessThanOrEqual(most)
      expect([at >= 0, columns.maxRank[at]]).toEqual([true, 2])
      expect(columns.step[at]).toBeLessThanOrEqual(spike)
      expect(columns.rows.reduce((sum, one) => sum + one, 0)).toBe(length)
    }), { numRuns: 30 })
  })

  it('shows what is closed as before when more has come, or another part is seen', () => {
    const chart = grow(new Chart(4096), 0, 1000, (step) => step % 7)
    const before = chart.cut([0, 799], 100)
    grow(chart, 1000, 1500, (step) => step % 7)
    expect(chart.cut([0, 799], 100)).toEqual(before)
    const wide = chart.cut(ALL_STEPS, 200)
    const part = chart.cut([256, 511], 200 / (1500 / 256))
    expect(part.width).toBe(wide.width)
    const from = wide.columns.step.indexOf(256)
    expect([...part.columns.value]).toEqual(
      Array.from(wide.columns.value.subarray(from, from + part.columns.value.length)),
    )
  })

  it('replaces new steps one by one, and older steps by whole buckets', () => {
    const chart = grow(new Chart(16), 0, 1000, () => 1)
    expect([chart.width, chart.boundary(1000), chart.boundary(999)]).toEqual([64, 1000, 960])
    grow(chart, 960, 965, () => 2)
    expect([963, 959, 100].map((step) => chart.boundary(step))).toEqual([963, 896, 0])
  })
})

test('numbers come over as they are', () => {
  const chart = grow(new Chart(64), 2 ** 40, 2 ** 40 + 9, (step) => step % 16 / 4)
  const { width, columns } = chart.cut(ALL_STEPS, 64)
  const sent = { run: 'r', metric: 'ä "x"', length: 9, width, columns }
  const none = { ...sent, metric: 'none', length: 0, columns: new Chart(1).cut([0, 1], 1).columns }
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

test('a link says all that is seen', async () => {
  const text = fc.string({ minLength: 1 })
  const step = fc.option(fc.nat(), { nil: null })
  await fc.assert(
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
        order: fc.constantFrom('rank', 'highest'),
        smooth: fc.constantFrom(0, 0.6, 0.97),
        isLog: fc.boolean(),
        section: fc.constantFrom('workspace', 'runs', 'sweep'),
        shown: fc.array(text),
        runFilter: fc.string(),
        groupBy: fc.string(),
        showArchived: fc.boolean(),
      }),
      (view) => {
        const artifact = view.runs.length === 0 ? view.artifact : null
        const section = view.runs.length === 0 && artifact === null ? view.section : 'workspace'
        // The home page has no table, so its link holds no selected rows.
        const isHome = view.runs.length === 0 && artifact === null && section === 'workspace'
        const table = isHome && { chosen: [] }
        const expected = { ...USUAL, ...view, artifact, section, ...table }
        expect(viewOf(linkOf({ ...USUAL, ...view }))).toEqual(expected)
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
    path: '/api/run-changes',
    host: 'localhost:1',
    site: '',
    mode: '',
    permission: 'read',
  }
  const open = { hasToken: false, hosts: ['localhost', '[::1]'] }
  const closed = { hasToken: true, hosts: [] }
  test.each([
    ['another method', { method: 'POST' }, closed, 405],
    ['another website', { site: 'cross-site', mode: 'no-cors' }, closed, 403],
    ['somebody without the token', { permission: 'none' as const }, closed, 403],
    ['a name that somebody else has pointed here', { host: 'evil.example:1' }, open, 403],
  ])('not %s', (_, change, rules, status) => {
    expect(whyNot({ ...good, ...change }, rules)?.status).toBe(status)
  })
  test.each([
    ['who has the token, through any proxy', { host: 'hub.example' }, closed],
    [
      'who opens a link of a chat: the page has no data',
      { path: '/', site: 'cross-site', mode: 'navigate', permission: 'none' as const },
      closed,
    ],
    ['this host', { host: '[::1]:7', permission: 'none' as const }, open],
  ])('%s', (_, change, rules) => {
    expect(whyNot({ ...good, ...change }, rules)).toBeNull()
  })
})
