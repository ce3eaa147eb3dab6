/** The pure parts of charts with several metrics: search, heatmap, outliers, marks and options. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { SEARCH_CHARS_MAX, SEARCH_WORDS_MAX } from '../../lib/ui/limits.ts'
import { withOptions } from '../../lib/ui/model/core-chart-options.ts'
import type { Sent } from '../../lib/ui/model/core-frame.ts'
import { groupCurve } from '../../lib/ui/model/core-group-curve.ts'
import { heatmapOf, withExactOnsets } from '../../lib/ui/model/core-heatmap.ts'
import { linkOf, USUAL, viewOf, type View } from '../../lib/ui/model/core-link.ts'
import { inSight, mostCommonFirst } from '../../lib/ui/model/core-list.ts'
import { marksOf } from '../../lib/ui/model/core-marks.ts'
import { fencesOf } from '../../lib/ui/model/core-outliers.ts'
import { globMatcher } from '../../lib/record/glob.ts'
import { parseSearch } from '../../lib/ui/model/core-search.ts'
import { cutOf, newColumns } from '../../lib/ui/model/core-series.ts'
import { loadOfSpan, type Load } from '../../lib/ui/model/core-span.ts'

/** One row every `every` steps, logged at 1000 ms times its step. */
function seriesOf(metric: string, length: number, valueAt: (step: number) => number, every = 1): Sent {
  const columns = newColumns(length)
  for (let at = 0; at < length; at++) {
    const value = valueAt(at * every)
    columns.step[at] = columns.lastStep[at] = at * every
    columns.time[at] = columns.lastTime[at] = 1000 * at * every
    columns.value[at] = columns.low[at] = columns.high[at] = columns.last[at] = value
    columns.rows[at] = columns.finite[at] = 1
    columns.odd[at] = Number(Number.isNaN(value))
  }
  return { run: 'run', metric, length, width: 1, columns }
}

function cut(whole: Sent, from: number, to: number, most: number): Sent {
  const part = cutOf(whole, from, to, most)
  return { ...whole, ...part, length: part.columns.step.length }
}

describe('the metric search', () => {
  const NAMES = ['train/loss', 'val/loss', 'val/acc', 'eval/loss', 'Layers/1/grad_norm', 'a.b', 'a+b']
  it.each([
    ['val/*', ['val/loss', 'val/acc']],
    ['layers/*/GRAD_NORM', ['Layers/1/grad_norm']],
    ['*/loss val', ['val/loss', 'eval/loss']],
    ['a.*', ['a.b']],
    ['', NAMES],
  ])('finds %j', (search, expected) => {
    expect(NAMES.filter(parseSearch(search).matches)).toEqual(expected)
  })

  it('matches globs as the command line does', async () => {
    const text = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 7 })
    await fc.assert(
      fc.property(text('a', 'b', '*'), text('a', 'b'), (glob, name) => {
        expect(globMatcher(glob)(name)).toBe(
          new RegExp(
            `^${glob
              .split('*')
              .map((part) => RegExp.escape(part))
              .join('.*')}$`,
            's',
          ).test(name),
        )
      }),
      { numRuns: 500 },
    )
  })

  it('answers a pattern that backtracking would never finish', () => {
    const { matches, error } = parseSearch(`${'*a'.repeat(SEARCH_CHARS_MAX / 2 - 2)}*b*`)
    expect([error, matches('a'.repeat(1024)), matches(`${'a'.repeat(1023)}b`)]).toEqual(['', false, true])
  })

  it.each(['a'.repeat(SEARCH_CHARS_MAX + 1), 'a '.repeat(SEARCH_WORDS_MAX + 1)])(
    'refuses excess %#',
    (text) => {
      const { matches, error } = parseSearch(text)
      expect([error, matches(text)]).toEqual(['A search can have at most 200 characters and 8 words.', false])
    },
  )

  it('sorts numbers by value', () => {
    const sorted = ['loss', 'h/1/w', 'h/2/w', 'h/2/w9', 'h/2/w10', 'h/10/w', 'h/x']
    expect(inSight(sorted.toReversed())).toEqual(sorted)
    expect(mostCommonFirst(new Map(sorted.toReversed().map((name) => [name, 1])))).toEqual(sorted)
  })
})

describe('a heatmap', () => {
  const growing = (metric: string, size: number, onset: number, factor: number): Sent =>
    seriesOf(metric, 1000, (step) => size * (1 + Math.sin(step) / 4) * (step < onset ? 1 : factor))

  it('names the first metric to grow, not the largest, a spike, a warmup or an overflow', () => {
    const { onsets } = heatmapOf(
      [
        growing('large', 1e3, 700, 1e6),
        growing('first', 1e-6, 400, -8),
        seriesOf('spike', 1000, (step) => (step === 100 ? 50 : 1)),
        seriesOf('warmup', 1000, (step) => Math.min(step + 10, 200)),
        seriesOf('frozen', 1000, () => 0),
        growing('nan', 1, 800, NaN),
        seriesOf('overflows', 1000, (step) => (step < 40 || step % 100 === 7 ? NaN : 1)),
      ].map((one) => cut(one, 0, Infinity, 128)),
    )
    expect(onsets.map(({ row, step }) => [row, step])).toEqual([
      [1, 400],
      [0, 696],
      [5, 800],
    ])
  })

  it('finds the first step among metrics that grow within one column', async () => {
    const whole = [growing('steep', 1, 406, 1e3), growing('first', 1, 403, 6)]
    const coarse = heatmapOf(whole.map((one) => cut(one, 0, Infinity, 128)))
    expect(coarse.onsets[0]).toMatchObject({ row: 0, step: 400, lastStep: 407 })
    const load = async (_: string[], from: number, to: number) => whole.map((one) => cut(one, from, to, 128))
    const { onsets } = await withExactOnsets(coarse, load)
    expect(onsets).toMatchObject([
      { row: 1, step: 403, lastStep: 403 },
      { row: 0, step: 406 },
    ])
    expect((await withExactOnsets(coarse, async () => coarse.series)).onsets).toEqual(coarse.onsets)
  })

  it('aligns metrics that are logged at different steps', () => {
    const { steps, cells } = heatmapOf([seriesOf('a', 3, Number, 10), seriesOf('b', 2, Number, 20)])
    expect([[...steps], [...cells]]).toEqual([
      [0, 10, 20],
      [0, 10, 20, 0, NaN, 20],
    ])
  })
})

it.each([false, true])('fences off diverged runs and spikes (log scale: %s)', (isLog) => {
  const curve = (valueAt: (step: number) => number) => seriesOf('', 100, valueAt).columns.value
  const healthy = curve((step) => (step === 50 ? 1e4 : 3 - step / 50))
  const [always, late] = [curve(() => 1e6), curve((step) => (step < 60 ? 2 : 1e6))]
  for (const lines of [[healthy], [healthy, late], [healthy, healthy, always]]) {
    const [low, high] = fencesOf(lines, isLog)
    expect([low < 1, high > 3, high < 1e4]).toEqual([true, true, true])
  }
})

it('keeps the band of a group within its runs', () => {
  const runs = [1, 2, 3, 1000].map((value) => ({ xs: Float64Array.of(0), values: Float64Array.of(value) }))
  const { low, high, mean, std } = groupCurve(runs)
  expect([low[0], high[0]]).toEqual([1, mean[0]! + std[0]!])
})

it('marks the restarts and rewinds of a metric, once each and only within the curve', () => {
  const { columns } = seriesOf('loss', 10, Number, 10)
  const run = {
    metrics: [{ metric: 'loss', role: 'a', step: 0, value: 0 }],
    restarts: [
      { role: 'a', at: 25_000 },
      { role: 'b', at: 45_000 },
      { role: 'a', at: 75_000 },
    ],
    rewinds: [
      { role: 'a', at: 26_000, step: 22 },
      { role: 'a', at: 55_000, step: 50, metrics: ['val/*'] },
      { role: 'a', at: 95_000, step: 500 },
    ],
  }
  expect(marksOf(run, 'loss', { xs: columns.step, columns }, true).map(({ x, text }) => [x, text])).toEqual([
    [22, 'Restarted and rewound to step 22'],
    [80, 'Restarted'],
  ])
  const restarts = run.restarts.map((one) => ({ ...one, changed: `lr at ${one.at}` }))
  expect(marksOf({ ...run, restarts }, 'loss', { xs: columns.step, columns }, true)).toMatchObject([
    { x: 22, kind: 'change', text: 'Restarted and rewound to step 22. Changed lr at 25000' },
    { x: 80, kind: 'change', text: 'Restarted. Changed lr at 75000' },
  ])
})

it.each([
  [
    'tokens',
    [
      [4000, 4021],
      [1000, 1005],
    ],
  ],
  [
    'time',
    [
      [4000, 4021],
      [3000, 3021],
    ],
  ],
])('loads each run at its own steps for a zoom by %s', async (axis, expected) => {
  const whole = {
    small: seriesOf('tokens', 5000, Number),
    large: seriesOf('tokens', 5000, (step) => 4 * step),
  }
  const load: Load = async (ids, _, { from, to, most }) => ({
    series: ids.map((run) => ({ ...cut(whole[run as 'small'], from, to, most), run })),
    isPart: false,
    isLost: false,
  })
  const runs = [
    { id: 'small', startedAt: 0 },
    { id: 'large', startedAt: -1e6 },
  ]
  const within = await loadOfSpan(load, [axis, 4000, 4021], runs, ['tokens'], 100)
  const asked = { from: 0, to: Infinity, most: 100 }
  const { series } = await within(['small', 'large'], ['tokens'], asked, null, [])
  expect(series.map(({ columns: { step } }) => [step[0], step.at(-1)])).toEqual(expected)
})

it('keeps chart options in the link, and drops what is invalid', () => {
  const charts = withOptions([], '__proto__?&', { with: ['a,b', '"'], min: 0, isLog: undefined })
  const view: View = {
    ...USUAL,
    charts,
    patterns: ['h/* w'],
    ignoresOutliers: true,
    from: 1,
    span: ['\0epoch', 1, 2],
    rank: 1,
    rankRole: 'rollout',
  }
  expect(viewOf(linkOf(view))).toEqual(view)
  expect(withOptions(charts, '__proto__?&', { with: [] })).toEqual([])
  expect(viewOf('#/?chart=null&chart={&chart={"name":"a","min":"1","with":[1]}&span=["x",2,1]')).toEqual({
    ...USUAL,
    charts: [{ name: 'a' }],
  })
})
