/** What the ranks said, equal lines as one; only the lines on the screen are there. */
import { signal, type Signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { LinesAnswer } from '../types.ts'
import { client, go, isLive, news, runs, view } from './store.ts'
import { clock, count } from './words.ts'

/** As in page.css. */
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
}

/** Those that the view asks for, as they come. */
function useLines(run: string): Lines {
  const answer = useMemo(() => signal<LinesAnswer | null>(null), [run])
  const { filter, rank, step } = view.value
  const first = useMemo(() => signal<number | null>(null), [run, filter, rank, step])
  useEffect(() => {
    let isGone = false
    const load = async (): Promise<void> => {
      const asked = {
        text: filter,
        rank,
        first: first.value,
        step: first.value === null ? step : null,
        most: MOST,
      }
      try {
        const found = await client.lines(run, asked)
        if (isGone) return
        answer.value = found
        if (found.isPart) setTimeout(() => void load(), TYPED_MS)
      } catch {
        // The list of runs says what is wrong with the server.
      }
    }
    const timer = setTimeout(() => void load(), answer.peek() === null ? 0 : TYPED_MS)
    const stop = [
      first.subscribe((at) => {
        if (at !== null) void load()
      }),
      news.subscribe(() => {
        if (first.peek() === null && isLive(runs.peek().get(run))) void load()
      }),
    ]
    return () => {
      isGone = true
      clearTimeout(timer)
      for (const one of stop) one()
    }
  }, [run, filter, rank, step])
  return { answer, first }
}

export function Console({ run }: { run: string }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const { rank, step } = view.value
  const { answer, first } = useLines(run)
  const found = answer.value?.found ?? 0
  const height = Math.min(HEIGHT_PX_MAX, found * LINE_PX)
  const pxOf = (place: number): number => (found === 0 ? 0 : (place / found) * height)
  useEffect(() => {
    const { current } = box
    if (current !== null && first.peek() === null) {
      current.scrollTop = step === null ? current.scrollHeight : pxOf(answer.peek()?.first ?? 0)
    }
  }, [answer.value])
  const scroll = (): void => {
    const { scrollTop, clientHeight, scrollHeight } = box.current!
    const isAtEnd = scrollTop + clientHeight >= scrollHeight - LINE_PX
    if (isAtEnd && step === null) first.value = null
    else if (height > 0) first.value = Math.max(0, Math.floor((scrollTop / height) * found) - MOST / 4)
  }
  if (answer.value === null) return <p class="none">…</p>
  const { lines, total, isPart, isCut, first: begin } = answer.value
  const top = Math.min(pxOf(begin), Math.max(0, height - lines.length * LINE_PX))
  return (
    <section class="console">
      <div class="bar">
        <span>
          <b>{count(found)}</b> {found === 1 ? 'line' : 'lines'}
          {found < total && ` of ${count(total)}`}
          {isPart && ' …'}
        </span>
        {isCut && <span class="legend">truncated; run rankzero console {run} for all lines</span>}
        {rank !== null && (
          <button type="button" class="sorted" onClick={() => go({ rank: null })}>
            only rank {rank} ✕
          </button>
        )}
        {step !== null && (
          <button type="button" class="sorted" onClick={() => go({ step: null })}>
            from step {count(step)} ✕
          </button>
        )}
      </div>
      {total === 0 && !isPart && (
        <p class="none">
          No console output. To record it, use init(capture=True), run.text(…) or rankzero run --nproc.
        </p>
      )}
      <div class="said" ref={box} onScroll={scroll} tabIndex={0} role="log" aria-label="console output">
        <div style={{ height: `${Math.max(height, lines.length * LINE_PX)}px` }}>
          <div style={{ transform: `translateY(${top}px)` }}>
            {lines.map(({ time, step: at, ranks, stream, line }, place) => (
              <div class={stream === 'stderr' ? 'words stderr' : 'words'} key={begin + place} title={line}>
                <span>{clock(time)}</span>
                <span>{count(at)}</span>
                <b>{ranks.replaceAll('-', '–')}</b>
                <code>{line}</code>
              </div>
            ))}
          </div>
        </div>
      </div>
    </section>
  )
}
