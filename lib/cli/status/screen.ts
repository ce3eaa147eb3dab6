/**
 * `status --watch` on a terminal: as much of a run as the window holds.
 *
 * In: a status, the size of the window. Out: at most so many lines, none longer than the window is wide.
 * Invariant: what needs a look comes first: state, health, ranks; then metrics; then what hardly changes.
 */
import truncate from 'cli-truncate'
import wrap from 'wrap-ansi'
import { count } from '../../base/terminal.ts'
import type { ShownStatus } from '../../reader/live-status.ts'
import { style } from '../io/output.ts'
import type { AxisLabel } from './axes.ts'
import {
  fieldLine, fieldsOf, LISTED_MAX, memberTable, metricTable, noMetric, type Field,
} from './text.ts'

export interface Size { rows: number; columns: number }

/** They come first, in this order. */
const FIRST = [
  'run', 'state', 'fault', 'refused', 'to do', 'findings', 'health', 'failed', 'damaged', 'ranks', 'points',
  'replaced',
]
/** With ranks there are always some metrics: an empty line, the head, two of them. */
const METRIC_LINES_MIN = 4
const LABEL_CELLS = 11

export function statusScreen(
  status: ShownStatus, now: number, size: Size, glob?: string, x?: AxisLabel,
): string {
  const { members, failed, metrics, metricCount } = status
  // The last line stays free: a line end there would move all up.
  let room = Math.max(1, size.rows - 1)
  const take = (lines: readonly string[]): string[] => {
    const taken = lines.slice(0, room)
    room -= taken.length
    return taken
  }
  const groups = groupsOf(fieldsOf(status, now), size.columns)
  const first = FIRST.flatMap((name) => groups.filter((one) => one.name === name))
  const rest = groups.filter((one) => !first.includes(one))
  const top = take(first.flatMap(({ lines }) => lines).slice(0, Math.max(2, Math.ceil(room / 2))))
  const ranks = take(tableLines(members.length, 'ranks',
    Math.min(room - (metrics.length > 0 ? METRIC_LINES_MIN : 0), LISTED_MAX + 3),
    (listed) => memberTable(members, failed, listed)))
  const all = Math.max(metricCount, metrics.length)
  const values = take(glob !== undefined && all === 0 ? ['', noMetric(glob)]
    : tableLines(all, 'metrics', room, (listed) => metricTable(status, listed, x),
      glob === undefined ? '; filter with --metric GLOB' : ''))
  const more = rest.flatMap(({ lines }) => lines.length <= room ? take(lines) : [])
  return [...top, ...more, ...ranks, ...values].map((line) => `${truncate(line, size.columns)}\n`).join('')
}

/** An empty line, the head, and as many rows as fit into `room`; what is left out is counted in the last. */
function tableLines(
  all: number, what: string, room: number, table: (listed: number) => string, hint = '',
): string[] {
  const rows = room - 2
  if (all === 0 || rows < 1) return []
  if (all <= rows) return ['', ...linesOf(table(all))]
  const listed = Math.max(0, rows - 1)
  return ['', ...linesOf(table(listed)), style('dim', `… ${count(all - listed)} more ${what}${hint}`)]
}

const linesOf = (text: string): string[] => text.split('\n').slice(0, -1)

/** Fields with what goes on with them, each line at most `columns` wide. */
function groupsOf(fields: readonly Field[], columns: number): { name: string; lines: string[] }[] {
  const groups: { name: string; lines: string[] }[] = []
  for (const [name, text] of fields) {
    const [head = '', ...tail] = wrap(text, Math.max(20, columns - LABEL_CELLS), { hard: true }).split('\n')
    const lines = [fieldLine([name, head]), ...tail.map((line) => `${' '.repeat(LABEL_CELLS)}${line}`)]
    if (name === '' && groups.length > 0) groups.at(-1)!.lines.push(...lines)
    else groups.push({ name, lines })
  }
  return groups
}
