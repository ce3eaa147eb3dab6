/**
 * Pictures of a result: a page with all of it, and the README's figure, drawn by ECharts.
 *
 * In: a result of run.js. Out: text of an HTML page and of an SVG, each light or dark as its reader is. Pure.
 */
import * as echarts from 'echarts'
import { REFERENCE, format, keyOf, median, ratios, rounded, spread } from './figures.js'
import { describeMachine, FIGURE_TITLE, referencesOf, twoDigits } from './report.js'
import { curvesOf, RANKS, ranksText, RATES } from './steady.js'

const WIDTH = 720
const BAR = 26
const MARGIN = { top: 58, bottom: 30, left: 130, right: 60 }
/** Each stands for what it is in the light; a reader in the dark sees the other. */
const COLOURS = {
  '#1f2328': '#e6edf3', '#8c959f': '#7d8590', '#d0d7de': '#30363d', '#0969da': '#4493f8',
  '#ffffff': '#0d1117', '#bc4c00': '#f0883e', '#1a7f37': '#3fb950',
}
const [INK, BARS, GRID, OURS, PAPER, ORANGE, GREEN] = Object.keys(COLOURS)
const TEXT = { color: INK, fontFamily: 'system-ui, sans-serif', fontSize: 13 }
const DARK = Object.entries(COLOURS).map(([light, dark]) => (
  `[fill="${light}"]{fill:${dark}}[stroke="${light}"]{stroke:${dark}}`)).join('')

const isOurs = (peer) => /^(node-)?rankzero$/.test(peer)
const escape = (text) => text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`)

/**
 * Bars of one measure over peers, shortest first. Their lengths are in proportion to the values, however far
 * these are apart: a logarithmic axis has no zero to begin at. What is too short to be seen has its number.
 */
function chartOf(title, rows) {
  const known = rows.filter((row) => median(row.samples) !== null)
    .toSorted((a, b) => median(b.samples) - median(a.samples))
  const chart = echarts.init(null, null, {
    renderer: 'svg', ssr: true, width: WIDTH, height: MARGIN.top + MARGIN.bottom + BAR * known.length,
  })
  chart.setOption({
    animation: false, textStyle: TEXT, grid: MARGIN, backgroundColor: PAPER,
    title: {
      text: title, textStyle: { ...TEXT, fontSize: 15 }, left: 0, padding: [6, 8],
    },
    xAxis: {
      type: 'value', min: 0, axisLabel: { ...TEXT, formatter: format, hideOverlap: true },
      splitLine: { lineStyle: { color: GRID } },
    },
    yAxis: {
      type: 'category', data: known.map(({ peer }) => peer), axisLabel: TEXT, axisTick: { show: false },
      axisLine: { lineStyle: { color: GRID } },
    },
    series: [{
      type: 'bar', barWidth: BAR * 0.6, silent: true, label: {
        show: true, position: 'right', ...TEXT,
        formatter: ({ dataIndex }) => format(rounded(known[dataIndex].samples)),
      },
      data: known.map(({ peer, samples }) => ({
        value: median(samples), itemStyle: { color: isOurs(peer) ? OURS : BARS },
        label: isOurs(peer) ? { color: OURS, fontWeight: 'bold' } : {},
      })),
    }],
  })
  const svg = chart.renderToSVGString()
  chart.dispose()
  return svg
}

const LINES = {
  rankzero: [OURS, 'circle'], wandb: [ORANGE, 'rect'], comet: [GREEN, 'triangle'], jsonl: [BARS, 'diamond'],
}
const PANEL = { top: 112, height: 270, width: 284 }
const leftOf = (panel) => 72 + 372 * panel

function lineOf({ peer, points }, panel) {
  const [color, symbol] = LINES[peer]
  return {
    type: 'line', name: peer, xAxisIndex: panel, yAxisIndex: panel, symbol, symbolSize: 9, silent: true,
    z: isOurs(peer) ? 4 : 3, itemStyle: { color }, lineStyle: { width: isOurs(peer) ? 3.5 : 1.5 },
    data: points.map(({ rate, cpu }) => [rate, cpu]),
  }
}

/** The lines below a panel: where rankzero takes more CPU than a peer. */
function notesOf(curves) {
  const own = curves.find(({ peer }) => isOurs(peer)).points
  const note = (start, texts) => texts.length > 0 ? [`${start} ${texts.join(', ')} steps/s`] : []
  return curves.flatMap(({ peer, points }) => note(`rankzero loses to ${peer} at`,
    points.filter(({ cpu }, i) => cpu < own[i].cpu).map(({ rate }) => twoDigits(rate))),
  ).map((line) => line.replace(' 1 steps', ' 1 step'))
}

/** CPU against the logging rate, with a panel for each number of ranks. It turns dark with its page. */
export function figureOf(result, source) {
  const panels = RANKS.map((ranks) => curvesOf(result, ranks))
  const notes = panels.map(notesOf)
  const powers = panels.flat().flatMap(({ points }) => points.map(({ cpu }) => Math.log10(cpu)))
  const [min, max] = [10 ** Math.floor(Math.min(...powers)), 10 ** Math.ceil(Math.max(...powers))]
  const notesTop = PANEL.top + PANEL.height + 52
  const height = notesTop + 18 * Math.max(...notes.map(({ length }) => length)) + 40
  const title = (text, left, top, fontSize = 12, fontWeight = 'normal') => (
    { text, left, top, padding: 0, textStyle: { ...TEXT, fontSize, fontWeight, lineHeight: 18 } })
  const axes = (unit, more) => RANKS.map((_, gridIndex) => ({
    type: 'log', gridIndex, axisLabel: { ...TEXT, formatter: (value) => twoDigits(value) + unit },
    axisLine: { show: false }, axisTick: { show: false }, splitLine: { lineStyle: { color: GRID } }, ...more,
  }))
  const chart = echarts.init(null, null, { renderer: 'svg', ssr: true, width: 760, height })
  chart.setOption({
    animation: false, textStyle: TEXT, backgroundColor: PAPER,
    title: [
      title(FIGURE_TITLE, 8, 8, 15, 'bold'), title(source, 8, 30),
      title('Each peer runs on every rank. Most wandb users log from one rank, as on the left.',
        8, height - 28),
      ...RANKS.flatMap((ranks, i) => [
        title(`${ranksText(ranks)} × 10 metrics`, leftOf(i), PANEL.top - 26, 13, 'bold'),
        title(notes[i].join('\n'), leftOf(i) - 30, notesTop),
      ]),
    ],
    legend: { top: 54, textStyle: TEXT, itemGap: 24 },
    grid: RANKS.map((_, i) => ({ ...PANEL, left: leftOf(i) })),
    xAxis: axes('', {
      min: RATES[0], max: RATES.at(-1), name: 'steps per second', nameLocation: 'middle', nameGap: 26,
      nameTextStyle: TEXT,
    }),
    yAxis: axes('%', { min, max, splitNumber: 8 }),
    series: panels.flatMap((curves, i) => curves.map((curve) => lineOf(curve, i))),
  })
  const svg = chart.renderToSVGString()
  chart.dispose()
  return svg.replace(/(<svg[^>]*>)/, `$1<style>@media (prefers-color-scheme: dark){${DARK}}</style>`)
}

function tableOf(rows, times, reference) {
  const cells = rows.map((row) => {
    const [least, most] = spread(row.samples) ?? [null, null]
    const numbers = [median(row.samples), least, most, times.get(keyOf(row)).median].map(format)
    return `<tr${isOurs(row.peer) ? ' class="ours"' : ''}><th>${escape(row.peer)}</th>`
      + `${numbers.map((number) => `<td>${number}</td>`).join('')}</tr>`
  })
  const head = ['peer', 'median', 'min', 'max', `× ${reference}`].map((name) => `<th>${name}</th>`).join('')
  return `<table><thead><tr>${head}</tr></thead><tbody>${cells.join('')}</tbody></table>`
}

function sectionOf(trial, result, times) {
  const rows = result.rows.filter((row) => row.trial === trial.name)
  const parts = Object.keys(trial.measures).map((measure) => {
    const own = rows.filter((row) => row.measure === measure && median(row.samples) !== null)
    const reference = trial.reference ?? REFERENCE
    if (own.length === 0) return ''
    const chart = chartOf(`${measure} [${own[0].unit}]`, own)
    return `<figure>${chart}${tableOf(own, times, reference)}</figure>`
  })
  return `<section><h2>${escape(trial.title)}</h2>${parts.join('')}</section>`
}

const CSS = `
:root { color-scheme: light dark; --ink: #1f2328; --paper: #fff; --line: #d0d7de; --ours: #0969da }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e6edf3; --paper: #0d1117; --line: #30363d; --ours: #4493f8 } ${DARK} }
body { max-width: 760px; margin: 2rem auto; padding: 0 1rem; font: 15px/1.5 system-ui, sans-serif;
  color: var(--ink); background: var(--paper) }
figure { margin: 1.5rem 0 2.5rem } svg { max-width: 100%; height: auto }
table { border-collapse: collapse; font-variant-numeric: tabular-nums }
th { text-align: left; font-weight: 500 }
th, td { padding: .15rem .9rem .15rem 0; border-bottom: 1px solid var(--line) } td { text-align: right }
.ours th, .ours td { color: var(--ours); font-weight: 600 } pre { white-space: pre-wrap }`

export function pageOf(result) {
  const times = ratios(result.rows, referencesOf(result))
  const versions = Object.entries(result.versions).map((pair) => pair.join(' ')).join(', ')
  const sections = result.trials.map((trial) => sectionOf(trial, result, times))
  return `<!doctype html><html lang="en"><meta charset="utf-8"><title>rankzero: benchmarks</title>
<meta name="viewport" content="width=device-width"><style>${CSS}</style>
<h1>rankzero: benchmarks</h1>
<pre>${escape(describeMachine(result))}\n${escape(versions)}</pre>
<p>How each peer is configured, and what a measure means: bench/details.md.
Shorter bars are better, except for rates.</p>
${sections.join('\n')}</html>
`
}
