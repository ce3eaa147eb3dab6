/** How uPlot draws the curves of a run's chart. */
import type uPlot from 'uplot'
import { aligned, isDeclared, metricOfAxis, type Plotted } from '../core-axis.ts'
import { placeOf, type Curve, type Curves } from './curves.ts'
import { brief, colourOf, COLOURS, count } from './words.ts'

export const HEIGHT_PX = 190
const MARK_PX = 4

export interface Looks {
  x: string
  isLog: boolean
  isSmooth: boolean
  /** Of the runs that are opened, in their order: it gives each its colour. */
  ids: readonly string[]
}

export interface Heard {
  /** A part of the x-axis was chosen. */
  chosen(from: number, to: number): void
  /** Where the pointer is; null: elsewhere. */
  pointed(x: number | null): void
  /** The run whose line is next to the pointer. */
  near(run: string | null): void
}

export const styleOf = (name: string): string =>
  getComputedStyle(document.documentElement).getPropertyValue(name).trim()

export const axisStyle = (): uPlot.Axis => ({
  stroke: styleOf('--dim'),
  grid: { stroke: styleOf('--grid'), width: 1 },
  ticks: { show: false },
  font: '11px system-ui',
})

/** All runs share one x-axis: where one has no row, it has null. */
export function dataOf({ runs, rank }: Curves, { isLog, isSmooth, ids }: Looks): uPlot.AlignedData {
  const shown = (column: Float64Array): (number | null)[] =>
    Array.from(column, (one) => (Number.isFinite(one) && !(isLog && one <= 0) ? one : null))
  if (ids.length > 1) {
    const tables = runs.map(
      ({ xs, columns }): Plotted => [xs, shown(isSmooth ? columns.smooth : columns.value)],
    )
    return aligned(tables)
  }
  const {
    xs,
    columns: { value, min, max, smooth },
  } = runs[0]!
  const hasBand = isWithin(runs[0]!)
  const none = Array.from(value, () => null)
  const one: Plotted = [
    xs,
    hasBand ? shown(max) : none,
    hasBand ? shown(min) : none,
    shown(value),
    ...(isSmooth ? [shown(smooth)] : []),
  ]
  return rank === null ? (one as uPlot.AlignedData) : aligned([one, [rank.xs, shown(rank.columns.value)]])
}

/** `curves`: as they are when it draws. */
export function optionsOf(
  curves: { peek(): Curves },
  width: number,
  looks: Looks,
  heard: Heard,
): uPlot.Options {
  const axis = axisStyle()
  const isMany = looks.ids.length > 1
  return {
    width,
    height: HEIGHT_PX,
    legend: { show: false },
    ...linesOf(curves.peek(), looks),
    padding: [8, 18, 0, 0],
    // uPlot has names for its numbers, but only for its own compiler.
    // oxlint-disable-next-line typescript/no-unsafe-enum-assignment
    scales: { x: { time: false, auto: false }, y: looks.isLog ? { distr: 3 } : {} },
    axes: [
      { ...axis, size: 26, space: 64, values: (_, ticks) => ticks.map((tick) => labelOf(tick, looks.x)) },
      { ...axis, size: 52, values: (_, ticks) => ticks.map((tick) => (tick === null ? '' : brief(tick))) },
    ],
    cursor: {
      sync: { key: isDeclared(looks.x) ? looks.x : 'run' },
      points: { size: 5, one: isMany },
      drag: { x: true, y: false, setScale: false },
      ...(isMany && { focus: { prox: 24 } }),
    },
    focus: { alpha: 0.25 },
    hooks: {
      setSelect: [
        (plot) => {
          const { left, width: chosen } = plot.select
          if (chosen < 4) return
          plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
          heard.chosen(plot.posToVal(left, 'x'), plot.posToVal(left + chosen, 'x'))
        },
      ],
      setCursor: [
        ({ cursor: { idx }, data: [xs] }) =>
          heard.pointed(typeof idx === 'number' ? (xs[idx] ?? null) : null),
      ],
      setSeries: [
        (_, at) => heard.near(at === null || !isMany ? null : (curves.peek().runs[at - 1]?.run ?? null)),
      ],
      draw: [(plot) => markOdd(plot, curves.peek().runs)],
    },
  }
}

/** Far into a run, the ticks of a zoomed axis differ only in digits that `brief` drops. */
function labelOf(tick: number, x: string): string {
  if (x === 'step' && !Number.isInteger(tick)) return ''
  const isExact = Math.abs(tick) < 1 || Number(brief(tick)) === tick
  return `${isExact ? brief(tick) : count(tick)}${x === 'time' ? ' s' : ''}`
}

function linesOf(
  { runs, rank }: Curves,
  { x, isSmooth, ids }: Looks,
): Pick<uPlot.Options, 'series' | 'bands'> {
  const plain = { points: { show: false }, spanGaps: true }
  // Values with the same x lie on one vertical line, so they get markers where there is room for them.
  const marked = metricOfAxis(x) === null ? plain : { ...plain, points: { size: MARK_PX } }
  if (ids.length > 1) {
    return {
      bands: [],
      series: [
        {},
        ...runs.map(({ run }): uPlot.Series => {
          const at = ids.indexOf(run)
          return {
            ...marked,
            stroke: colourOf(at),
            width: ids.length > COLOURS.length ? 1.1 : 1.6,
            ...(at >= COLOURS.length && { dash: [6, 4] }),
          }
        }),
      ],
    }
  }
  const [line, band, single] = ['--line', '--band', '--single'].map(styleOf)
  return {
    bands: isWithin(runs[0]!) ? [{ series: [1, 2], fill: band! }] : [],
    series: [
      {},
      { ...plain, stroke: band!, width: 1 },
      { ...plain, stroke: band!, width: 1 },
      { ...marked, stroke: isSmooth ? band! : line!, width: isSmooth ? 1 : 1.6 },
      ...(isSmooth ? [{ ...plain, stroke: line!, width: 1.8 }] : []),
      ...(rank === null ? [] : [{ ...plain, stroke: single!, width: 1.8 }]),
    ],
  }
}

/** A sum over ranks is beyond what each of them has: a band elsewhere would say nothing of the line. */
const isWithin = ({ columns: { value, min, max } }: Curve): boolean =>
  value.every(
    (one, at) =>
      !(
        one > max[at]! + 1e-6 * Math.abs(max[at]!) + 1e-12
        || one < min[at]! - 1e-6 * Math.abs(min[at]!) - 1e-12
      ),
  )

/** Where a value was NaN or infinite, so that nobody takes it for a gap. */
function markOdd(plot: uPlot, runs: readonly Curve[]): void {
  const { ctx, bbox } = plot
  ctx.fillStyle = styleOf('--bad')
  const size = MARK_PX * devicePixelRatio
  const foot = bbox.top + bbox.height
  for (const {
    xs,
    columns: { odd },
  } of runs) {
    for (const [at, x] of xs.entries()) {
      const left = odd[at] === 0 ? -1 : plot.valToPos(x, 'x', true)
      if (left < bbox.left || left > bbox.left + bbox.width) continue
      ctx.beginPath()
      ctx.moveTo(left - size, foot)
      ctx.lineTo(left + size, foot)
      ctx.lineTo(left, foot - 1.6 * size)
      ctx.fill()
    }
  }
}

/** Moves the cursor of all charts to the next bucket of this one, or the one before. */
export function moveCursor(plot: uPlot, by: number): void {
  const [xs] = plot.data
  const at = plot.cursor.idx ?? placeOf(Float64Array.from(xs), null)
  const next = Math.max(0, Math.min(xs.length - 1, at + by))
  plot.setCursor({ left: plot.valToPos(xs[next]!, 'x'), top: HEIGHT_PX / 3 })
}
