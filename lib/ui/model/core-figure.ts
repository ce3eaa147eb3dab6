/** A line chart as a standalone SVG figure: white, with real text and no styles or scripts. Pure. */
import { greatest } from '../../base/extremes.ts'
import { exitsOf, type Range } from './core-scale.ts'

export interface FigureAxis {
  label: string
  range: Range
  isLog: boolean
  ticks: readonly { value: number; text: string }[]
}

export interface FigureLine {
  label: string
  colour: string
  dash: readonly number[]
  isBold: boolean
  xs: Float64Array
  ys: Float64Array
  /** The values before smoothing. */
  raw: Float64Array | null
  band: { low: Float64Array; high: Float64Array } | null
  /** The x values at which the line starts anew. */
  restarts: readonly number[]
}

export interface Figure {
  title: string
  /** What changes or hides values, such as smoothing. */
  note: string
  x: FigureAxis
  y: FigureAxis
  lines: readonly FigureLine[]
}

/** In pixels. */
const [WIDTH, TOP, PLOT_HEIGHT, RIGHT, FOOT, ROW, SWATCH, CHAR] = [640, 48, 320, 24, 52, 18, 24, 7]
const BOTTOM = TOP + PLOT_HEIGHT
const [INK, DIM, GRID] = ['#1b1f24', '#5b6470', '#e6e8ec']

/** XML cannot hold most control characters, even as references. */
const escaped = (text: string): string =>
  text
    .replace(/[\p{Cc}\p{Cs}\uFFFE\uFFFF]/gu, '\uFFFD')
    .replace(/[<>&"]/g, (one) => `&#${one.charCodeAt(0)};`)

const short = (position: number): number => Number(Math.max(-1e6, Math.min(1e6, position)).toFixed(3))

function element(name: string, attributes: Record<string, string | number>, content = ''): string {
  const list = Object.entries(attributes).map(([key, value]) => ` ${key}="${escaped(String(value))}"`)
  return `<${name}${list.join('')}${content === '' ? '/>' : `>${content}</${name}>`}`
}

const text = (content: string, attributes: Record<string, string | number>): string =>
  content === '' ? '' : element('text', attributes, escaped(content))

const group = (attributes: Record<string, string | number>, children: readonly string[]): string =>
  element('g', attributes, `\n${children.filter((child) => child !== '').join('\n')}\n`)

/** NaN for a value that has no position. */
type Scale = (value: number) => number

function scaleOf({ range, isLog }: FigureAxis, from: number, to: number): Scale {
  const linear = isLog ? Math.log10 : Number
  const [low, high] = [linear(range[0]), linear(range[1])]
  return (value) => {
    const share = (linear(value) - low) / (high - low)
    return Number.isFinite(share) ? short(from + share * (to - from)) : NaN
  }
}

export function svgOf(figure: Figure): string {
  const { title, note, x, y, lines } = figure
  const left = Math.ceil(
    40 +
      CHAR *
        greatest(
          y.ticks.map((tick) => tick.text.length),
          2,
        ),
  )
  const right = WIDTH - RIGHT
  const [xOf, yOf] = [scaleOf(x, left, right), scaleOf(y, BOTTOM, TOP)]
  const entry =
    SWATCH +
    20 +
    CHAR *
      greatest(
        lines.map(({ label }) => label.length),
        1,
      )
  const columns = Math.max(1, Math.floor((right - left) / entry))
  const [width, height] = [Math.ceil(Math.max(WIDTH, left + entry)), BOTTOM + FOOT + 8]
  const size = { width, height: height + ROW * Math.ceil(lines.length / columns) }
  const area = { x: left, y: TOP, width: right - left, height: PLOT_HEIGHT }
  const legend = lines.map((line, at) => {
    const [start, top] = [short(left + (at % columns) * entry), height + ROW * Math.floor(at / columns)]
    const swatch = element('path', { d: `M${start} ${top}h${SWATCH}`, ...strokeOf(line) })
    return swatch + text(line.label, { x: short(start + SWATCH + 6), y: top + 4 })
  })
  const middle = { 'text-anchor': 'middle', 'font-size': 13 }
  const content = [
    element('rect', { ...size, fill: '#fff' }),
    element('clipPath', { id: 'plot' }, element('rect', area)),
    text(title, { x: left, y: note === '' ? 32 : 22, 'font-size': 15, 'font-weight': 'bold' }),
    text(note, { x: left, y: 37, 'font-size': 10, fill: DIM }),
    ...axes(figure, xOf, yOf, left),
    text(x.label, { x: (left + right) / 2, y: BOTTOM + 38, ...middle }),
    text(y.label, { transform: `translate(20 ${TOP + PLOT_HEIGHT / 2}) rotate(-90)`, ...middle }),
    group(
      { id: 'lines', 'clip-path': 'url(#plot)' },
      lines.toReversed().map((one) => drawn(one, xOf, yOf)),
    ),
    ...lines.flatMap((line) => exits(line, xOf, yOf)),
    group({ id: 'legend' }, legend),
  ]
  const font = { 'font-family': 'Helvetica, Arial, sans-serif', 'font-size': 12, fill: INK }
  const root = { xmlns: 'http://www.w3.org/2000/svg', ...size, viewBox: `0 0 ${width} ${size.height}` }
  return `${element('svg', { ...root, ...font }, `\n${content.filter(Boolean).join('\n')}\n`)}\n`
}

function axes({ x, y }: Figure, xOf: Scale, yOf: Scale, left: number): string[] {
  const right = WIDTH - RIGHT
  const grid = [
    ...x.ticks.map(({ value }) => `M${xOf(value)} ${TOP}V${BOTTOM}`),
    ...y.ticks.map(({ value }) => `M${left} ${yOf(value)}H${right}`),
  ]
  return [
    element('path', { d: grid.join(''), stroke: GRID, fill: 'none' }),
    element('path', { d: `M${left} ${TOP}V${BOTTOM}H${right}`, stroke: INK, fill: 'none' }),
    group(
      { id: 'x-ticks', 'text-anchor': 'middle' },
      x.ticks.map((tick) => text(tick.text, { x: xOf(tick.value), y: BOTTOM + 18 })),
    ),
    group(
      { id: 'y-ticks', 'text-anchor': 'end' },
      y.ticks.map((tick) => text(tick.text, { x: left - 6, y: yOf(tick.value), dy: 4 })),
    ),
  ]
}

const strokeOf = ({ colour, dash, isBold }: FigureLine): Record<string, string | number> => ({
  fill: 'none',
  stroke: colour,
  'stroke-width': isBold ? 2.75 : 1.5,
  'stroke-linejoin': 'round',
  ...(dash.length > 0 && { 'stroke-dasharray': dash.join(' ') }),
})

function drawn(line: FigureLine, xOf: Scale, yOf: Scale): string {
  const { xs, ys, raw, band, restarts, colour, label } = line
  const piecesOf = (values: Float64Array, fallback = NaN): string[][] => {
    const pieces: string[][] = [[]]
    for (const [at, value] of values.entries()) {
      const x = xs[at] ?? NaN
      if (restarts.includes(x)) pieces.push([])
      const top = Number.isFinite(value) && Number.isNaN(yOf(value)) ? fallback : yOf(value)
      if (!Number.isNaN(top)) pieces.at(-1)?.push(`${xOf(x)},${top}`)
    }
    return pieces
  }
  const strokes = (values: Float64Array, style: Record<string, string | number>): string[] =>
    piecesOf(values)
      .filter(({ length }) => length > 0)
      .map((points) => {
        const [cx = '', cy = ''] = points[0]?.split(',') ?? []
        if (points.length === 1) return element('circle', { cx, cy, r: 3, ...style, fill: colour })
        return element('polyline', { points: points.join(' '), ...style })
      })
  const lower = band === null ? [] : piecesOf(band.low, BOTTOM)
  const bands = (band === null ? [] : piecesOf(band.high)).map((upper, at) => {
    const points = [...upper, ...(lower[at] ?? []).toReversed()].join(' ')
    return element('polygon', { points, fill: colour, stroke: colour, 'stroke-width': 0.5, opacity: 0.18 })
  })
  const faint = raw === null ? [] : strokes(raw, { class: 'raw', fill: 'none', stroke: colour, opacity: 0.2 })
  const values = strokes(ys, { class: 'values', ...strokeOf(line) })
  return group({}, [element('title', {}, escaped(label)), ...bands, ...faint, ...values])
}

/** An arrow at the edge where a line leaves the y range. */
function exits({ xs, ys, colour }: FigureLine, xOf: Scale, yOf: Scale): string[] {
  const points = Array.from(ys, (value, at) => [xOf(xs[at] ?? NaN), yOf(value)] as const).filter(
    ([, top]) => !Number.isNaN(top),
  )
  const arrows = (edge: number, outwards: 1 | -1): string[] =>
    exitsOf(points, edge, outwards).map(
      (left) => `M${short(left)} ${edge}h4l-4 ${6 * outwards}l-4 ${-6 * outwards}z`,
    )
  const all = [...arrows(TOP, -1), ...arrows(BOTTOM, 1)]
  return all.length === 0 ? [] : [element('path', { d: all.join(''), fill: colour })]
}
