/** What the ranks said, equal lines as one; only the lines on the screen are there. */
import { signal, type Signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { greatest } from '../../base/extremes.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { rolePrefix } from '../../record/role-names.ts'
import { UI_TAIL_LINES } from '../limits.ts'
import type { LinesAnswer, PlacedLine } from '../types.ts'
import { type RunStep, RunStepText, useStepLabels } from './step/labels.tsx'
import { client, follow, go, view } from './store.ts'
import { clock, count } from './words.ts'

/** As in styles/ranks.css. */
const LINE_PX = 20
/** Browsers draw nothing that is higher (px): a longer console scrolls in larger steps. */
const HEIGHT_PX_MAX = 8_000_000
const MOST = 200
/** A search begins when nobody has typed for so long (ms). */
const TYPED_MS = 150

interface Lines {
  answer: Signal<LinesAnswer | null>
  /** Place of the first that is wanted; null: the last ones. */
  first: Signal<number | null>
  /** The place to scroll to once the next answer is rendered. */
  target: { current: number | null }
  loadEarlier: () => Promise<void>
}

const tailAfter = (size: number): number | null => UI_TAIL_LINES.find((one) => one > size) ?? null

/** The lines of the next larger tail around the start of this one, and the place of that start. */
async function readEarlier(run: string, tail: number): Promise<{ found: LinesAnswer; place: number }> {
  const all = { text: '', rank: null, first: null, step: null, most: MOST }
  const around = (await client.lines(run, { ...all, first: 0, tail, most: 1 })).lines[0]?.time ?? 0
  for (;;) {
    const found = await client.lines(run, { ...all, tail: tailAfter(tail), around })
    const place = found.first + found.lines.findIndex(({ time }) => time >= around)
    if (!found.isPart) return { found, place }
  }
}

/** Those that the view asks for, as they come. */
function useLines(run: string): Lines {
  const answer = useMemo(() => signal<LinesAnswer | null>(null), [run])
  const { filter, rank, step, time } = view.value
  const first = useMemo(() => signal<number | null>(null), [run, filter, rank, step, time])
  // A search, a rank and a step need the whole log.
  const isPlain = filter === '' && rank === null && step === null && time === null
  const tail = useMemo(() => signal(isPlain ? tailAfter(0) : null), [first])
  const target = useRef<number | null>(null)
  const activeTail = useRef(tail)
  activeTail.current = tail
  const loadEarlier = async (): Promise<void> => {
    const size = tail.peek()
    if (size === null) return
    const { found, place } = await readEarlier(run, size)
    if (activeTail.current !== tail) return
    tail.value = tailAfter(size)
    target.current = place
    first.value = found.first
    answer.value = found
  }
  useEffect(() => {
    // Answers can overtake each other, and none is wanted after the cleanup.
    let [requests, shown] = [0, 0]
    const load = async (): Promise<void> => {
      for (let isPart = true; isPart && shown < Infinity;) {
        const [request, at] = [++requests, first.peek()]
        const asked = { text: filter, rank, first: at, step, around: time, tail: tail.peek(), most: MOST }
        const found = await client.lines(run, asked)
        if (request < shown || asked.tail !== tail.peek()) return
        shown = request
        answer.value = found
        isPart = found.isPart
      }
    }
    let stop: (() => void)[] = []
    const begin = (): void => {
      let isScrolled = false
      // The list of runs says what is wrong with the server.
      stop = [follow(run, load), first.subscribe(() => void (isScrolled && load().catch(() => {})))]
      isScrolled = true
    }
    const timer = setTimeout(begin, answer.peek() === null ? 0 : TYPED_MS)
    return () => {
      shown = Infinity
      clearTimeout(timer)
      for (const one of stop) one()
    }
  }, [run, filter, rank, step, time])
  return { answer, first, target, loadEarlier }
}

export function Console({ run }: { run: string }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const { step, time } = view.value
  const isAtEnd = step === null && time === null
  const { answer, first, target, loadEarlier } = useLines(run)
  const labels = useLineLabels(run, answer.value?.lines ?? [])
  const found = answer.value?.found ?? 0
  // Lines can differ in height only while all of them are rendered.
  const wraps = found <= MOST && isAtEnd
  const height = Math.min(HEIGHT_PX_MAX, found * LINE_PX)
  const pxOf = (place: number): number => (found === 0 ? 0 : (place / found) * height)
  useEffect(() => {
    const { current } = box
    if (current !== null && target.current !== null) {
      current.scrollTop = pxOf(target.current) - current.clientHeight / 2
      target.current = null
      current.focus()
    } else if (current !== null && first.peek() === null) {
      const { first: begin = 0, lines = [] } = answer.peek() ?? {}
      const before = lines.filter((line) => line.time < (time ?? -Infinity)).length
      const margin = time === null ? 0 : current.clientHeight / 2
      current.scrollTop = isAtEnd ? current.scrollHeight : pxOf(begin + before) - margin
    }
  }, [answer.value])
  const scroll = (): void => {
    const { scrollTop, clientHeight, scrollHeight } = box.current!
    if (isAtEnd && scrollTop + clientHeight >= scrollHeight - LINE_PX) first.value = null
    else if (wraps) first.value = 0
    else if (height > 0) first.value = Math.max(0, Math.floor((scrollTop / height) * found) - MOST / 4)
  }
  if (answer.value === null) return <p class="none">Loading…</p>
  const { lines, total, isPart, hasEarlier, first: begin, progress = [] } = answer.value
  if (total === 0 && progress.length === 0 && !isPart && !hasEarlier) return <NoLogs />
  const top = Math.min(pxOf(begin), Math.max(0, height - lines.length * LINE_PX))
  return (
    <section class="console">
      <Summary run={run} answer={answer.value} loadEarlier={loadEarlier} />
      <div
        class={wraps ? 'said wraps' : 'said'} ref={box} onScroll={scroll} tabIndex={0} role="log"
        aria-label="Logs" style={labels.style}
      >
        <div class="words columns">
          {['Time', labels.name ?? 'Step', 'Ranks', 'Message'].map((one, at) => <span key={at}>{one}</span>)}
        </div>
        <div style={{ height: wraps ? 'auto' : `${Math.max(height, lines.length * LINE_PX)}px` }}>
          <div style={{ transform: `translateY(${top}px)` }}>
            {lines.map((line, place) => (
              <LogLine key={begin + place} before={lines[place - 1]} {...{ line, wraps, labels }} />
            ))}
          </div>
        </div>
      </div>
      {progress.map(({ time, ranks, role, stream, line }) => (
        <p class="open-line" key={`${role} ${ranks} ${stream}`} title="A line that has not ended">
          <span>{clock(time)}</span> <b>{rolePrefix(role)}rank {ranks}</b> <code>{line}</code>
        </p>
      ))}
    </section>
  )
}

interface LineLabels {
  name: string | null
  of: (line: PlacedLine) => string
  /** Widens the column for an axis. */
  style: Record<string, string> | undefined
}

/** The step column of log lines. */
export function useLineLabels(run: string, lines: readonly PlacedLine[]): LineLabels {
  const itemOf = ({ step, role = DEFAULT_ROLE, time }: PlacedLine): RunStep => ({ run, step, role, at: time })
  const { name, cell } = useStepLabels(lines.map(itemOf))
  const of = (line: PlacedLine): string => {
    const [{ step, stepIs }, text] = [line, cell(itemOf(line))]
    if (stepIs === 'before') return step === 0 ? '–' : `< ${text}`
    return stepIs === 'about' && !text.startsWith('≈') ? `≈ ${text}` : text
  }
  if (name === null) return { name, of, style: undefined }
  const chars = greatest(lines.map((line) => of(line).length), 1)
  return { name, of, style: { '--step-width': `${chars}ch`, '--axis-width': `${name.length + 1}ch` } }
}

export const startsLaunch = ({ launch, role }: PlacedLine, before: PlacedLine | undefined): boolean =>
  launch !== undefined && before?.role === role && launch > (before?.launch ?? Infinity)

function LogLine(
  props: { line: PlacedLine; before: PlacedLine | undefined; wraps: boolean; labels: LineLabels },
): JSX.Element {
  const { before, wraps, labels } = props
  const { time, ranks, stream, line, launch, role } = props.line
  const isFirst = startsLaunch(props.line, before)
  return (
    <div class={`words${stream === 'stderr' ? ' stderr' : ''}${isFirst ? ' launch' : ''}`}>
      <span>{clock(time)}</span>
      <span>{labels.of(props.line)}</span>
      <b title={rolePrefix(role) + ranks}>{ranks.replaceAll('-', '–')}</b>
      <code title={stream ?? undefined}>{wraps ? line : line.replaceAll('\n', ' ↵ ')}</code>
      {isFirst && <i role="separator">Attempt {launch}</i>}
    </div>
  )
}

const EARLIER_LABELS = { idle: 'Load earlier lines', loading: 'Loading…', failed: 'Loading failed. Retry' }

function LoadEarlier({ load }: { load: Lines['loadEarlier'] }): JSX.Element {
  const [state, setState] = useState<keyof typeof EARLIER_LABELS>('idle')
  const start = (): void => {
    setState('loading')
    load().then(() => setState('idle'), () => setState('failed'))
  }
  return <button type="button" disabled={state === 'loading'} onClick={start}>{EARLIER_LABELS[state]}</button>
}

function Summary(props: { run: string; answer: LinesAnswer } & Pick<Lines, 'loadEarlier'>): JSX.Element {
  const { run, answer, loadEarlier } = props
  const { rank, rankRole, step, time } = view.value
  const { found, total, isPart, isCut, hasEarlier } = answer
  return (
    <div class="bar">
      <span>
        {hasEarlier && 'Last '}
        <b>{count(found)}</b> {found === 1 ? 'line' : 'lines'}
        {found < total && ` of ${count(total)}`}
        {isPart && ' …'}
      </span>
      {hasEarlier && <LoadEarlier load={loadEarlier} />}
      {isCut && <span class="legend">Truncated; run rankzero console {run} for all lines</span>}
      {rank !== null && (
        <button type="button" class="sorted" onClick={() => go({ rank: null })}>
          Only rank {rank} ✕
        </button>
      )}
      {step !== null && (
        <button type="button" class="sorted" onClick={() => go({ step: null })}>
          From <RunStepText run={run} role={rankRole || undefined} step={step} /> ✕
        </button>
      )}
      {time !== null && (
        <button type="button" class="sorted" onClick={() => go({ time: null })}>
          Around {clock(time)} ✕
        </button>
      )}
    </div>
  )
}

function NoLogs(): JSX.Element {
  return (
    <div class="empty">
      <h2>No logs were recorded</h2>
      <p>
        This tab shows <code>run.text(…)</code> and what each rank prints after <code>init()</code>.
        Output is recorded under <code>rankzero run</code>, or with <code>RANKZERO_CAPTURE=yes</code>.
      </p>
    </div>
  )
}
