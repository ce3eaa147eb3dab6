/** The run table's column widths. They follow the data: the rendered rows would shift them on scroll. */
import { computed, signal } from '@preact/signals'
import { greatest } from '../../../base/extremes.ts'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import { differenceOf } from '../../model/core-baseline.ts'
import { shownValue, unfinishedStatus } from '../../model/core-best.ts'
import { cellOf, isAveraged, statisticsOf, type TableColumn } from '../../model/core-run-table.ts'
import { widestOf } from '../ruler.ts'
import { labelWithin } from '../run-name.tsx'
import { baselineRun, filteredRuns } from '../store.ts'
import { formatValue } from '../words.ts'
import { columns, groups, winners } from './state.ts'
import { baselineValue, deltaLabel, paramLabel, shortParamLabel, spreadLabel } from './values.tsx'

const [CHARACTER_PX, PADDING_PX] = [7.6, 24]
/** As in table.css: the fonts, and the minimum width and the margin of a delta and of "best" or "last". */
const [BOLD, PLAIN, SMALL] = ['650 13px', '13px', '12px']
const [DELTA_PX, DELTA_GAP_PX, KIND_PX, KIND_GAP_PX] = [60, 6, 32, 4]
const SAMPLED_RUNS = 500
const FIELD_PX: Readonly<Record<string, number>> = { status: 108, startedAt: 100, durationMs: 92 }

/** An estimate is enough for text, which stays readable when it is cut. */
const textWidth = (texts: readonly string[], mostCharacters: number): number =>
  CHARACTER_PX * Math.min(mostCharacters, greatest(texts.map(({ length }) => length)))

const isNumber = (value: unknown): value is number => typeof value === 'number'

/** Numbers are measured, because one that loses its last digits or its exponent reads as another value. */
function numberWidth(labels: readonly string[], font: string): number {
  // The table's digits all have one width, so few distinct labels remain.
  const shapes = new Set(labels.map((label) => label.replace(/\d/g, '0')))
  return Math.ceil(widestOf([...shapes], `${font} system-ui, sans-serif`))
}

/** The width of a metric's values and group means with what follows them, and that of their deltas. */
function metricWidths(column: string): [number, number] {
  const { name } = partsOf(column)
  const runs = filteredRuns.value
  const statistics = groups.value.map((group) => statisticsOf(group.runs, column))
  const means = statistics.map(({ mean }) => mean)
  const values = [...runs.map((run) => cellOf(run, column)), ...means].filter(isNumber)
  // The example keeps the column from changing width with each new value of a live run.
  const labels = ['1.234e-5', ...values.map((value) => formatValue(value, name))]
  const best = winners.value.get(column)
  const isMixed = best?.kind === 'mixed'
  const ends = best === undefined ? [] : runs.flatMap((run) => unfinishedStatus(run) ?? [])
  const kinds = isMixed ? runs.map((run) => shownValue(run, name)?.kind ?? '') : []
  const spreads = groups.value.map((group, at) => spreadLabel(statistics[at]!, group.runs.length, column))
  const suffix = Math.max(
    isMixed ? KIND_GAP_PX + Math.max(KIND_PX, numberWidth(kinds, SMALL)) : 0,
    numberWidth(spreads, SMALL),
  )
  const endWidth = ends.length === 0 ? 0 : 2 * DELTA_GAP_PX + numberWidth(ends, SMALL)
  const from = baselineValue(column)
  const differences = values.flatMap((value) => differenceOf(value, from, null) ?? [])
  const deltas = differences.map(({ delta }) => deltaLabel(delta, name))
  return [
    numberWidth(['★ '], BOLD) + numberWidth(labels, BOLD) + suffix + endWidth,
    baselineRun.value ? DELTA_GAP_PX + Math.max(DELTA_PX, numberWidth(deltas, SMALL)) : 0,
  ]
}

function widthOf({ id, title }: TableColumn): number {
  if (id in FIELD_PX) return FIELD_PX[id]!
  const values = filteredRuns.value.slice(0, SAMPLED_RUNS).map((run) => cellOf(run, id))
  const texts = [`${title} ↓`, 'config', ...values.filter((value) => !isNumber(value)).map(paramLabel)]
  if (isAveraged(id)) {
    const [ofValues, ofDeltas] = metricWidths(id)
    return PADDING_PX + Math.max(textWidth(texts, 28), ofValues) + ofDeltas
  }
  // Group rows are bold, and show the hyperparameters that their runs share.
  const ofNumbers = numberWidth(
    values.filter(isNumber).map((value) => shortParamLabel(value, id)),
    groups.value.length > 0 ? BOLD : PLAIN,
  )
  return PADDING_PX + Math.max(textWidth(texts, id === 'verdict' ? 56 : 24), ofNumbers)
}

/** The first column also has a checkbox, a color, the end of the run ID and the baseline button. */
const NAME_CONTROLS_PX = 152 + PADDING_PX
/** The page's margins and the column of actions. */
const MARGINS_PX = 100
const NAME_CHARS = 36

const windowWidth = signal(innerWidth)
addEventListener('resize', () => (windowWidth.value = innerWidth))

const columnWidths = computed(() => columns.value.map(widthOf))

/** The width in pixels that a whole name may take: a share of the window, or what the other columns leave. */
export const nameRoom = computed(() => {
  const taken = columnWidths.value.reduce((sum, width) => sum + width, NAME_CONTROLS_PX + MARGINS_PX)
  return Math.max(NAME_CHARS * CHARACTER_PX, windowWidth.value / 4, windowWidth.value - taken)
})

/** The width in pixels of the name column, and then of each of `columns`. */
export const widths = computed(() => {
  const names = filteredRuns.value.slice(0, SAMPLED_RUNS).map(({ id }) => labelWithin(id, nameRoom.value))
  const labels = groups.value.slice(0, SAMPLED_RUNS).map(({ shortLabel }) => shortLabel)
  const measured = Math.min(nameRoom.value, widestOf(names, '500 13px system-ui, sans-serif'))
  const estimated = textWidth(['Name ↓', ...names, ...labels], NAME_CHARS)
  return [NAME_CONTROLS_PX + Math.max(Math.ceil(measured), estimated), ...columnWidths.value]
})
