/** The table of `rankzero runs` on a terminal: the most useful columns that fit its width. Pure. */
import truncate from 'cli-truncate'
import widthOf from 'string-width'
import { greatest } from '../base/extremes.ts'
import { printable } from '../base/printable.ts'
import { brief, count, plural } from '../base/terminal.ts'
import type { LastValue } from '../reader/catalog/core-packed.ts'
import { flattened } from '../reader/core-filter-fields.ts'
import { runLabels, titleOf } from '../reader/core-labels.ts'
import { scriptFirst } from '../reader/core-metric-order.ts'
import { differingNames, mergedParams } from '../reader/core-params.ts'
import type { RunSummary } from '../reader/run-summary.ts'
import { duration, style, table } from './io/output.ts'
import { keyCell, ranksCell, stateCell, userCellOf, valueCell, type Cells } from './runs-cells.ts'

export interface Column {
  head: string
  cells: Cells
}

const GAP = 2
const NAME_CHARS_MIN = 12
/** The random part of a generated run ID, which other commands accept in its place. */
const ID_SUFFIX = /^\d{8}-[\d.]+-([0-9a-f]{6})$/
/** More cannot fit any terminal, so their cells are not computed. */
const CANDIDATES_MAX = 50

/**
 * @param runs With the metrics to show.
 * @param asked The columns that `--filter` and `--sort` name. They come first.
 * @param hasNamedMetrics Whether `--metric` chose the metrics, which then come before the hyperparameters.
 */
export function fittedTable(
  runs: readonly RunSummary[],
  asked: readonly Column[],
  width: number,
  hasNamedMetrics = false,
): string {
  const column = (head: string, cellOf: (run: RunSummary) => string | null | undefined): Column => ({
    head: printable(head),
    cells: runs.map((run) => printable(cellOf(run) ?? '') || null),
  })
  const metrics = namesIn(runs, (run) => run.metrics.map(({ metric }) => metric)).map((name) =>
    metricColumn(name, runs),
  )
  const paramColumns = (names: string[]): Column[] =>
    names
      .slice(0, CANDIDATES_MAX)
      .map((name) => column(name, (run) => valueCell(flattened(run.params).get(name))))
  const candidates = [
    ...asked,
    ...metrics.filter(({ isDeclared }, at) => hasNamedMetrics || isDeclared || at === 0),
    ...paramColumns([...mergedParams(runs).keys()]),
    column('time', ({ durationMs }) => (durationMs === null ? null : duration(durationMs))),
    ...metrics,
    ...namesIn(runs, (run) => Object.keys(run.summary)).map((name) =>
      column(`${name} (summary)`, (run) => valueCell(run.summary[name])),
    ),
    ...paramColumns(differingNames(runs)),
    column('key', keyCell),
    column('user', userCellOf(runs)),
    column('group', (run) => run.group),
    column('ranks', ranksCell),
    column('points', (run) => count(run.books?.logged ?? 0)),
  ].filter(
    ({ head, cells }, at, all) =>
      cells.some((cell) => cell !== null) && all.findIndex((other) => other.head === head) === at,
  )
  const hasProjects = new Set(runs.map(({ project }) => project)).size > 1
  const names = column('name', (run) =>
    [hasProjects || titleOf(run) === '' ? run.project : '', titleOf(run)].filter(Boolean).join(' · '),
  )
  const fixed = [{ head: 'run', cells: shortIds(runs) }, column('state', stateCell)]
  let room = width + GAP - fixed.reduce((sum, one) => sum + cellsOf(one), 0)
  // Names take half of the room, and then whatever no other column uses.
  const half = Math.max(NAME_CHARS_MIN + GAP, Math.floor(room / 2))
  const isLabeled = cellsOf(names) > half || !areDistinct(names.cells)
  const labelsWithin = labelerOf(isLabeled ? runs : [])
  const nameRoom = Math.min(cellsOf(isLabeled ? labelsWithin(half) : names), half)
  room -= nameRoom
  const shown = candidates.filter((one) => cellsOf(one) <= room && (room -= cellsOf(one)) >= 0)
  room += nameRoom
  const all = [...fixed, isLabeled ? labeled(labelsWithin(room), names, room) : names, ...shown]
  const text = table(
    all.map(({ head }) => head),
    runs.map((_, row) => all.map(({ cells }) => cells[row])),
  )
  const hidden = candidates.length - shown.length
  const note = style('dim', `${plural(hidden, 'more column')} would not fit; see --json or rankzero ui`)
  const notes = hidden === 0 ? [] : [note]
  const lines = [...text.split('\n').slice(0, -1), ...notes].map((line) => truncate(line, width))
  const problems = runs.flatMap(({ run, why }) => (why === undefined ? [] : printable(`${run}: ${why}`)))
  return [...lines, ...problems].map((line) => `${line}\n`).join('')
}

const cellsOf = ({ head, cells }: Column): number =>
  GAP +
  greatest(
    cells.map((cell) => widthOf(cell ?? '')),
    widthOf(head),
  )

/** In order of first appearance, with `torch/*` last. */
const namesIn = (runs: readonly RunSummary[], namesOf: (run: RunSummary) => string[]): string[] =>
  scriptFirst([...new Set(runs.flatMap(namesOf))]).slice(0, CANDIDATES_MAX)

function metricColumn(name: string, runs: readonly RunSummary[]): Column & { isDeclared: boolean } {
  const values = runs.map((run): LastValue | undefined => run.metrics.find(({ metric }) => metric === name))
  const kindOf = ({ best, isOverall }: LastValue): string => (best ? 'best' : isOverall ? 'overall' : 'last')
  const kinds = new Set(values.flatMap((one) => (one === undefined ? [] : kindOf(one))))
  return {
    head: printable(`${name} (${[...kinds].toSorted().join(' or ')})`),
    cells: values.map((one) => (one === undefined ? null : brief(one.best?.value ?? one.value))),
    isDeclared: values.some((one) => one?.goal !== undefined),
  }
}

function shortIds(runs: readonly RunSummary[]): string[] {
  const ids = runs.map(({ run }) => printable(ID_SUFFIX.exec(run)?.[1] ?? run))
  return new Set(ids).size === ids.length ? ids : runs.map(({ run }) => printable(run))
}

const areDistinct = (cells: Cells): boolean => new Set(cells).size === cells.length

/** The labels for a column of a given width. A name is shortened only if it does not fit. */
function labelerOf(runs: readonly RunSummary[]): (room: number) => Column {
  const [wholes, shorts] = [runLabels(runs, [], true), runLabels(runs)]
  return (room) => ({
    head: 'name',
    cells: runs.map(({ run }) => {
      const whole = printable(wholes.get(run) ?? '')
      return (widthOf(whole) + GAP <= room ? whole : printable(shorts.get(run) ?? '')) || null
    }),
  })
}

/** The full names if they fit after all, or else the labels, cut in the middle unless some become equal. */
function labeled(labels: Column, names: Column, room: number): Column {
  if (cellsOf(names) <= room && areDistinct(names.cells)) return names
  const cells = labels.cells.map((label) => label && cutMiddle(label, room - GAP))
  return areDistinct(cells) ? { ...labels, cells } : labels
}

function cutMiddle(text: string, width: number): string {
  if (widthOf(text) <= width) return text
  const letters = Array.from(text)
  let tail = ''
  while (widthOf(letters.at(-1)! + tail) <= width / 2) tail = letters.pop()! + tail
  return truncate(`${letters.join('')}…`, width - widthOf(tail)) + tail
}
