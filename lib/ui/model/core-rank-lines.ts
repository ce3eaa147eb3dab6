/** The lines and axes of the rank heatmap. Pure. */
import type { RankMap } from './core-frame.ts'
import { groupRanks, type RankPlace } from './core-rank-groups.ts'

/** Lines that have room for a label each. Beyond this, a group of ranks becomes one line. */
const LABELLED_MAX = 32
/** Lines of an ungrouped heatmap, two pixels each. Beyond this, neighboring ranks share a line. */
const LINES_MAX = 256
/** The height of the heatmap (px), and the bounds on that of a labelled line. */
const [HEIGHT_PX, LINE_PX_MIN, LINE_PX_MAX] = [512, 16, 24]
const STEP_TICKS = 8

export interface MapLine {
  /** Rows of the map. Of several, each cell shows the highest. */
  rows: number[]
  label: string
  /** Set on the first line of each group. */
  group?: string
}

/** @param ranks In display order, each with its row in the map. */
export function linesOf(
  ranks: readonly (RankPlace & { row: number })[],
  groupBy: string,
): { lines: MapLine[]; linePx: number } {
  const rowsOf = (some: typeof ranks): number[] => some.map(({ row }) => row)
  if (groupBy === '' && ranks.length > LABELLED_MAX) {
    const shared = Math.ceil(ranks.length / LINES_MAX)
    const length = Math.ceil(ranks.length / shared)
    const linePx = Math.floor(HEIGHT_PX / length)
    const every = 2 ** Math.ceil(Math.log2(LINE_PX_MAX / linePx))
    const lines = Array.from({ length }, (_, at) => ({
      rows: rowsOf(ranks.slice(at * shared, (at + 1) * shared)),
      label: at % every === 0 ? String(ranks[at * shared]!.rank) : '',
    }))
    return { lines, linePx }
  }
  const single = ({ row, rank }: (typeof ranks)[number]): MapLine => ({ rows: [row], label: String(rank) })
  const lines =
    groupBy === ''
      ? ranks.map(single)
      : groupRanks(ranks, groupBy).flatMap(({ label: group, members }): MapLine[] =>
          ranks.length > LABELLED_MAX
            ? [{ rows: rowsOf(members), label: `×${members.length}`, group }]
            : members.map((one, at) => ({ ...single(one), ...(at === 0 && { group }) })),
        )
  const linePx = Math.max(LINE_PX_MIN, Math.min(LINE_PX_MAX, Math.floor(HEIGHT_PX / lines.length)))
  return { lines, linePx }
}

/** The row with the highest value in a column; the first if none has a value. */
export function highestRow(
  { steps, cells }: Pick<RankMap, 'steps' | 'cells'>,
  rows: readonly number[],
  column: number,
): number {
  let [found, highest] = [rows[0]!, -Infinity]
  for (const row of rows) {
    const value = cells[row * steps.length + column]!
    if (value > highest) [found, highest] = [row, value]
  }
  return found
}

/** Round steps, each with its position from 0 to 1. Columns are equally wide even where steps have gaps. */
export function stepTicks({
  steps,
  width,
}: Pick<RankMap, 'steps' | 'width'>): { step: number; at: number }[] {
  if (steps.length === 0) return []
  const [first, end] = [steps[0]!, steps.at(-1)! + width]
  const rough = Math.max(1, (end - first) / STEP_TICKS)
  const unit = 10 ** Math.floor(Math.log10(rough))
  const gap = unit * [1, 2, 5, 10].find((factor) => factor * unit >= rough)!
  const ticks: { step: number; at: number }[] = []
  for (let index = 0; index <= STEP_TICKS; index++) {
    const round = (Math.ceil(first / gap) + index) * gap
    const column = steps.findIndex((step) => step + width > round)
    if (column < 0) break
    const step = Math.max(round, steps[column]!)
    const at = (column + (step - steps[column]! + 0.5) / width) / steps.length
    if (at - (ticks.at(-1)?.at ?? -1) > 0.5 / STEP_TICKS) ticks.push({ step, at })
  }
  return ticks
}
