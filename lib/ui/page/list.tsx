/** All runs of the directory. Only the lines on the screen are made, however many there are. */
import { computed, signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { chosenBy, commonMetrics, inOrder, METRIC } from '../core-list.ts'
import type { RunLine } from '../types.ts'
import { isTyping } from './keys.tsx'
import { go, runs, view } from './store.ts'
import { brief, count, duration, sign, since, titleOf } from './words.ts'

/** As in page.css. */
const LINE_PX = 34
const BESIDE = 12
const METRICS_SHOWN = 4
/** So many curves can still be told apart, and so many runs still fit a link. */
const COMPARED_MAX = 100

const all = computed(() => [...runs.value.values()])
const listed = computed(() => inOrder(all.value.filter(chosenBy(view.value.filter)), view.value.sort))
const metrics = computed(() => commonMetrics(all.value, METRICS_SHOWN))
const top = signal(0)
/** The line that the keyboard is at; -1: none yet. */
const here = signal(-1)
const height = signal(800)

export function List(): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  useEffect(() => {
    const measure = (): void => {
      height.value = box.current?.clientHeight ?? 800
    }
    measure()
    const press = (event: KeyboardEvent): void => walk(event, box.current!)
    addEventListener('resize', measure)
    addEventListener('keydown', press)
    return () => {
      removeEventListener('resize', measure)
      removeEventListener('keydown', press)
    }
  }, [])
  const { chosen } = view.value
  const lines = listed.value
  const first = Math.max(0, Math.floor(top.value / LINE_PX) - BESIDE)
  const last = Math.min(lines.length, Math.ceil((top.value + height.value) / LINE_PX) + BESIDE)
  return (
    <main class="list" style={{ '--metrics': metrics.value.length }}>
      <div class="bar">
        <b>{count(lines.length)}</b> {lines.length === 1 ? 'run' : 'runs'}
        {lines.length < all.value.length && ` of ${count(all.value.length)}`}
        <button type="button" disabled={chosen.length < 1} onClick={() => go({ runs: chosen, filter: '' })}>
          {chosen.length < 2 ? 'select runs to compare' : `compare ${chosen.length} runs`}
        </button>
        {lines.length > 1 && lines.length <= COMPARED_MAX && chosen.length < lines.length && (
          <button type="button" onClick={() => go({ chosen: lines.map(({ id }) => id) })}>
            select all {lines.length}
          </button>
        )}
        {chosen.length > 0 && (
          <button type="button" onClick={() => go({ chosen: [] })}>
            clear selection
          </button>
        )}
      </div>
      <Head />
      <div
        class="lines"
        ref={box}
        role="grid"
        aria-rowcount={lines.length}
        onScroll={(event) => {
          top.value = event.currentTarget.scrollTop
        }}
      >
        <div style={{ height: `${lines.length * LINE_PX}px` }}>
          <div style={{ transform: `translateY(${first * LINE_PX}px)` }}>
            {lines.slice(first, last).map((run, at) => (
              <Line
                run={run}
                key={run.id}
                isChosen={chosen.includes(run.id)}
                isHere={first + at === here.value}
              />
            ))}
          </div>
        </div>
      </div>
    </main>
  )
}

const MOVES: Readonly<Record<string, number>> = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 }

/** Up and down, to choose, and to open. */
function walk(event: KeyboardEvent, box: HTMLElement): void {
  if (isTyping(event) || event.ctrlKey || event.metaKey || event.altKey) return
  const by = MOVES[event.key]
  const run = listed.peek()[here.peek()]
  if (by !== undefined) {
    here.value = Math.max(0, Math.min(listed.peek().length - 1, here.peek() + by))
    const line = here.peek() * LINE_PX
    if (line < box.scrollTop) box.scrollTop = line
    else if (line + LINE_PX > box.scrollTop + box.clientHeight)
      box.scrollTop = line + LINE_PX - box.clientHeight
  } else if (run === undefined || event.target instanceof HTMLButtonElement) return
  else if (event.key === ' ') choose(run.id)
  else if (event.key === 'Enter') go({ runs: [run.id], filter: '' })
  else return
  event.preventDefault()
}

function choose(id: string): void {
  const { chosen } = view.peek()
  go({ chosen: chosen.includes(id) ? chosen.filter((one) => one !== id) : [...chosen, id] })
}

const COLUMNS = [
  ['state', ''],
  ['name', 'run'],
  ['verdict', 'status'],
  ['startedAt', 'started'],
  ['durationMs', 'duration'],
  ['ranks', 'ranks'],
  ['points', 'points'],
] as const

function Head(): JSX.Element {
  const { sort } = view.value
  const column = sort.replace(/^-/, '')
  const cell = (by: string, title: string): JSX.Element => (
    <button
      type="button"
      key={by}
      title={title}
      aria-label={`sort by ${title || by}`}
      class={by === column ? 'sorted' : ''}
      onClick={() => go({ sort: sort === `-${by}` ? by : `-${by}` })}
    >
      {title}
      {by === column && (sort.startsWith('-') ? ' ↓' : ' ↑')}
    </button>
  )
  return (
    <div class="line head">
      <span />
      {COLUMNS.map(([by, title]) => cell(by, title))}
      {metrics.value.map((metric) => cell(`${METRIC}${metric}`, metric))}
    </div>
  )
}

function Line({ run, isChosen, isHere }: { run: RunLine; isChosen: boolean; isHere: boolean }): JSX.Element {
  const { id, verdict, startedAt, durationMs, ranks, points } = run
  const { text, kind } = sign(run.state, run.status)
  const open = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey) return
    event.preventDefault()
    go({ runs: [id], filter: '' })
  }
  return (
    <div class={isHere ? 'line here' : 'line'} role="row" aria-selected={isChosen}>
      <input type="checkbox" checked={isChosen} onChange={() => choose(id)} aria-label={`select ${id}`} />
      <span class={`sign ${kind}`} title={run.status ?? run.state}>
        {text}
      </span>
      <a href={`#/run/${encodeURIComponent(id)}`} onClick={open} title={id}>
        {titleOf(run)} <small>{id.slice(-6)}</small>
      </a>
      <span class={`verdict ${verdict.is}`} title={verdict.text}>
        {verdict.text}
      </span>
      <span>{since(startedAt)}</span>
      <span>{duration(durationMs)}</span>
      <span>{ranks === 0 ? '' : count(ranks)}</span>
      <span>{count(points)}</span>
      {metrics.value.map((metric) => (
        <span key={metric}>{brief(run.metrics.find((one) => one.metric === metric)?.value)}</span>
      ))}
    </div>
  )
}
