/** Many metrics of one run as a grid of metric by step, and which of them grew first. Pure. */
import { greatest } from '../../base/extremes.ts'
import { HEATMAP_COLUMNS_MAX } from '../limits.ts'
import type { Sent } from './core-frame.ts'
import type { Field } from './core-series.ts'

/** With `last`, the server sends every digit. */
export const HEATMAP_FIELDS: readonly Field[] = ['step', 'lastStep', 'low', 'high', 'last', 'rows', 'odd']
/** A metric has grown once it exceeds this multiple of its earlier median … */
export const GROWTH = 3
/** … for this many points in a row, so that one noisy step among thousands of metrics does not count. */
const SUSTAINED = 3
/** Fewer earlier points do not tell what is usual. */
const BASELINE_POINTS_MIN = 4

export interface Onset {
  row: number
  /** The steps within which the growth began. */
  step: number
  lastStep: number
  /** The multiple of the usual value that it reached there. Infinity for NaN or Inf, and if 0 is usual. */
  ratio: number
  /** The value there; Infinity for NaN or Inf. */
  peak: number
}

export interface Heatmap {
  /** One per row. */
  series: readonly Sent[]
  /** The first step of each column, and the steps that it covers. Steps without values have no column. */
  steps: Float64Array
  width: number
  /** Row by row: the value of the largest magnitude. Infinity if they end non-finite, and NaN for none. */
  cells: Float64Array
  /** The median magnitude of each row before it grew. */
  usual: Float64Array
  /** Of the rows that grew, earliest first. */
  onsets: Onset[]
}

/** Loss scaling overflows now and then in a healthy run, so an isolated NaN does not count for its bucket. */
const peaksOf = ({ columns: { low, high, last, rows, odd } }: Sent): Float64Array =>
  high.map((one, at) => {
    if (odd[at]! >= rows[at]! || !Number.isFinite(last[at])) return Infinity
    return -low[at]! > one ? low[at]! : one
  })

const byOnset = (a: Onset, b: Onset): number => a.step - b.step || b.ratio - a.ratio || a.row - b.row

function hasGrown(peaks: Float64Array, at: number, usual: number): boolean {
  const isHigh = (peak: number): boolean => peak === Infinity || Math.abs(peak) > GROWTH * usual
  return isHigh(peaks[at]!) && peaks.subarray(at, at + SUSTAINED).every(isHigh)
}

/** `at` is -1 if it never grew. */
function growthOf(peaks: Float64Array): { at: number; usual: number } {
  const sorted = new Float64Array(peaks.length)
  let length = 0
  const median = (): number => (length === 0 ? NaN : sorted[(length - 1) >> 1]!)
  for (const [at, peak] of peaks.entries()) {
    if (hasGrown(peaks, at, length < BASELINE_POINTS_MIN ? NaN : median())) {
      // Loss scaling also starts with overflows.
      if (length > 0 || peaks.at(-1) === Infinity) return { at, usual: median() }
    }
    if (!Number.isFinite(peak)) continue
    let place = length++
    for (; place > 0 && sorted[place - 1]! > Math.abs(peak); place--) sorted[place] = sorted[place - 1]!
    sorted[place] = Math.abs(peak)
  }
  return { at: -1, usual: median() }
}

function onsetAt({ columns }: Sent, row: number, at: number, peak: number, usual: number): Onset {
  const ratio = peak === Infinity ? peak : Math.abs(peak) / usual
  return { row, step: columns.step[at]!, lastStep: columns.lastStep[at]!, ratio, peak }
}

/** Metrics may be logged at different steps, so the columns are the union of their buckets. */
function columnsOf(series: readonly Sent[]): Pick<Heatmap, 'steps' | 'width'> {
  const all = new Set<number>()
  for (const { columns } of series) for (const step of columns.step) all.add(step)
  for (
    let width = greatest(
      series.map((one) => one.width),
      1,
    );
    ;
    width *= 2
  ) {
    const steps = new Set([...all].map((step) => Math.floor(step / width) * width))
    if (steps.size <= HEATMAP_COLUMNS_MAX) return { steps: Float64Array.from(steps).sort(), width }
  }
}

export function heatmapOf(series: readonly Sent[]): Heatmap {
  const { steps, width } = columnsOf(series)
  const columnOf = new Map(Array.from(steps, (step, at) => [step / width, at]))
  const cells = new Float64Array(series.length * steps.length).fill(NaN)
  const onsets: Onset[] = []
  const usual = Float64Array.from(series, (one, row) => {
    const peaks = peaksOf(one)
    for (const [at, peak] of peaks.entries()) {
      const cell = row * steps.length + columnOf.get(Math.floor(one.columns.step[at]! / width))!
      if (!(Math.abs(cells[cell]!) > Math.abs(peak))) cells[cell] = peak
    }
    const growth = growthOf(peaks)
    if (growth.at >= 0) onsets.push(onsetAt(one, row, growth.at, peaks[growth.at]!, growth.usual))
    return growth.usual
  })
  return { series, steps, width, cells, usual, onsets: onsets.sort(byOnset) }
}

/**
 * Narrows the earliest onsets down to single steps. In a long run, many of them share one column.
 *
 * @param load Returns the series of these metrics within these steps.
 */
export async function withExactOnsets(
  map: Heatmap,
  load: (metrics: string[], from: number, to: number) => Promise<readonly Sent[]>,
): Promise<Heatmap> {
  let { onsets } = map
  for (let span = Infinity; onsets.length > 0;) {
    const { step: from, lastStep: to } = onsets[0]!
    // A saved report has no finer buckets.
    if (to === from || to - from >= span) break
    span = to - from
    const tied = onsets.filter(({ step }) => step <= to)
    const nameOf = ({ row }: Onset): string => map.series[row]!.metric
    const loaded = await load(tied.map(nameOf), from, greatest(tied.map(({ lastStep }) => lastStep)))
    const finer = new Map(loaded.map((one) => [one.metric, one]))
    const narrowed = tied.map((onset) => narrow(onset, finer.get(nameOf(onset)), map.usual[onset.row]!))
    onsets = [...narrowed, ...onsets.slice(tied.length)].sort(byOnset)
  }
  return { ...map, onsets }
}

function narrow(onset: Onset, finer: Sent | undefined, usual: number): Onset {
  if (finer === undefined) return onset
  const peaks = peaksOf(finer)
  const sustained = peaks.findIndex((_, at) => hasGrown(peaks, at, usual))
  const at = sustained < 0 ? peaks.findLastIndex((peak) => Math.abs(peak) > GROWTH * usual) : sustained
  return at < 0 ? onset : onsetAt(finer, onset.row, at, peaks[at]!, usual)
}
