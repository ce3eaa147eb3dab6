/** The time of a run as one line: when ranks began, died and came back, and how many of them logged. */
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import type { FullStatus, Moment } from '../types.ts'
import type { Rows } from './series.ts'
import { clock } from './words.ts'

const SIGNS: Record<Moment['is'], string> = { begin: '├', again: '↻', bad: '✕', odd: '▲', end: '┤' }
/** Parts of the line that are told apart. */
const PARTS = 120

export function Strip({ status, rows }: { status: FullStatus; rows: Rows }): JSX.Element | null {
  const { moments, startedAt, endedAt, updatedAt, metrics } = status
  // All ranks log it, if any metric is logged by all.
  const common = [...metrics].sort((a, b) => b.expected - a.expected || b.count - a.count)[0]?.metric ?? ''
  useEffect(() => {
    if (common === '') return undefined
    rows.show(common, true)
    return () => rows.show(common, false)
  }, [common, rows])
  if (startedAt === 0) return null
  const begin = Math.min(startedAt, ...moments.map(({ at }) => at))
  const end = Math.max(endedAt ?? updatedAt, ...moments.map(({ at }) => at), begin + 1)
  const placeOf = (at: number): string => `${(100 * (at - begin)) / (end - begin)}%`
  /** What is said of it has no room to the right. */
  const isLate = (at: number): boolean => at - begin > (end - begin) / 2
  const parts = coverageOf(rows, common, begin, end)
  const least = Math.min(1, ...parts.filter((part) => part !== null))
  return (
    <div class="strip" aria-label="run timeline">
      <div class="coverage" title={least < 1 ? 'darker: some ranks did not log' : 'all ranks logged'}>
        {parts.map((part, at) => (
          <i
            key={at}
            style={{ opacity: part === null ? 0 : 1 }}
            class={part !== null && part < 1 ? 'part' : ''}
          />
        ))}
      </div>
      <ol>
        {moments.map(({ at, is, text }) => (
          <li
            key={`${at} ${text}`}
            class={isLate(at) ? `${is} late` : is}
            style={{ left: placeOf(at) }}
            tabIndex={0}
          >
            {SIGNS[is]}
            <span>
              {clock(at)} {text}
            </span>
          </li>
        ))}
      </ol>
    </div>
  )
}

/** The part of the ranks that logged, from 0 to 1, by time; null: no row closed then. */
function coverageOf(rows: Rows, metric: string, begin: number, end: number): (number | null)[] {
  const parts: (number | null)[] = Array.from({ length: PARTS }, () => null)
  const [sent] = rows.rows(metric).value.runs
  if (sent === undefined) return parts
  const { time, count, expected } = sent.columns
  let last = -1
  for (const [row, at] of time.entries()) {
    const place = Math.max(0, Math.min(PARTS - 1, Math.floor((PARTS * (at - begin)) / (end - begin))))
    const part = count[row]! / Math.max(1, expected[row]!)
    parts[place] = Math.min(parts[place] ?? 1, part)
    // Rows that are further apart than parts cover those between them.
    for (let between = last + 1; last >= 0 && between < place; between++) parts[between] ??= part
    last = place
  }
  return parts
}
