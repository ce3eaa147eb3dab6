/** The scrolling run table. Only the rows near the viewport are rendered, so it handles thousands of runs. */
import { useSignal, type Signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { isShortcut } from '../keys.tsx'
import { clearHighlight } from '../run-name.tsx'
import { GroupRow, HeaderRow, RunRow } from './rows.tsx'
import { openRuns, rows, toggleGroup, toggleSelected } from './state.ts'
import { widths } from './widths.ts'

/** The heights of a row and of the header, as in table.css. */
const [ROW_PX, HEADER_PX] = [36, 46]
/** Rows rendered beyond each edge of the viewport. The window moves by this many at a time. */
const OVERSCAN = 8
const ACTIONS_PX = 44

export function Grid(): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const top = useSignal(0)
  const visible = useSignal(Math.ceil(innerHeight / ROW_PX))
  const cursor = useSignal(-1)
  useEffect(() => {
    const measure = (): void => {
      visible.value = Math.ceil(innerHeight / ROW_PX)
    }
    const press = (event: KeyboardEvent): void => handleKey(event, box.current!, cursor)
    addEventListener('resize', measure)
    addEventListener('keydown', press)
    return () => {
      removeEventListener('resize', measure)
      removeEventListener('keydown', press)
      clearHighlight()
    }
  }, [])
  const all = rows.value
  const first = Math.max(0, Math.min(top.value, all.length - visible.value) - OVERSCAN)
  const last = Math.min(all.length, first + visible.value + 3 * OVERSCAN)
  const scroll = (): void => {
    top.value = Math.floor(box.current!.scrollTop / ROW_PX / OVERSCAN) * OVERSCAN
  }
  return (
    <div class="run-table" ref={box} onScroll={scroll} style={{ scrollPaddingLeft: `${widths.value[0]}px` }}>
      <table
        role="grid"
        aria-label="Runs"
        aria-rowcount={all.length + 1}
        style={{ minWidth: `${widths.value.reduce((sum, width) => sum + width, ACTIONS_PX)}px` }}
      >
        <colgroup>
          {widths.value.map((width, at) => (
            <col key={at} style={{ width: `${width}px` }} />
          ))}
          <col />
        </colgroup>
        <thead>
          <HeaderRow />
        </thead>
        <tbody>
          <tr aria-hidden="true" style={{ height: `${first * ROW_PX}px` }} />
          {all.slice(first, last).map((row, at) => {
            const place = { index: first + at, isCurrent: first + at === cursor.value }
            return 'run' in row ? (
              <RunRow key={row.run.id} run={row.run} {...place} />
            ) : (
              <GroupRow key={row.group.key} group={row.group} {...place} />
            )
          })}
          <tr aria-hidden="true" style={{ height: `${(all.length - last) * ROW_PX}px` }} />
        </tbody>
      </table>
    </div>
  )
}

const MOVES: Readonly<Record<string, number>> = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 }

function handleKey(event: KeyboardEvent, box: HTMLElement, cursor: Signal<number>): void {
  if (!isShortcut(event)) return
  const by = MOVES[event.key]
  const row = rows.peek()[cursor.peek()]
  const control = (event.target as Element).closest<HTMLElement>('a, button, input')
  if (by !== undefined) {
    // Otherwise Enter and Space would go to the link or header that was clicked last.
    control?.blur()
    cursor.value = Math.max(0, Math.min(rows.peek().length - 1, cursor.peek() + by))
    const offset = cursor.peek() * ROW_PX
    box.scrollTop = Math.max(Math.min(box.scrollTop, offset), offset + ROW_PX + HEADER_PX - box.clientHeight)
  } else if (row === undefined || control !== null) return
  else if (event.key === ' ') toggleSelected('run' in row ? [row.run] : row.group.runs)
  else if (event.key !== 'Enter') return
  else if ('run' in row) openRuns([row.run.id])
  else toggleGroup(row.group)
  event.preventDefault()
}
