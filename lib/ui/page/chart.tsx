/** The card of one metric: its title, buttons and plot, and the dialog that enlarges them. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { OddValue } from '../../record/run-status.ts'
import { Actions } from './chart/actions.tsx'
import { PlotArea } from './chart/area.tsx'
import { linesOf, looksOf, type ChartGroup } from './chart/lines.ts'
import { isLogFor, optionsFor } from './chart/options.ts'
import { Title } from './chart/title.tsx'
import { curvesOf } from './curves.ts'
import { xRangeOf, yRangeOf, type Scene } from './plot.ts'
import { isDark } from './run-colours.ts'
import { SIGHT, type Rows } from './series.ts'
import { view } from './store.ts'

interface Props {
  metric: string
  rows: Rows
  /** The metric's first NaN or infinity. */
  odd?: OddValue | undefined
  /** Draws a mean line and a band for each of these, in place of a line for each run. */
  groups?: readonly ChartGroup[] | undefined
}

export function Chart({ metric, rows, odd, groups }: Props): JSX.Element {
  const card = useRef<HTMLElement>(null)
  const [isExpanded, setExpanded] = useState(false)
  useEffect(() => {
    let isSeen = false
    const see = (now: boolean): void => {
      // `Rows` counts the charts of a metric, and a pinned metric may have two.
      if (now !== isSeen) rows.show(metric, (isSeen = now))
    }
    const sight = new IntersectionObserver((entries) => see(entries.at(-1)!.isIntersecting), SIGHT)
    sight.observe(card.current!)
    return () => {
      sight.disconnect()
      see(false)
    }
  }, [metric, rows])
  const scene = useScene(metric, rows, groups)
  const isLoading = rows.rows(metric).value.isLoading
  const content = (isInDialog: boolean, toggleExpanded: () => void): JSX.Element => (
    <>
      <Title scene={scene} isComparison={rows.ids.length > 1} odd={odd} />
      <Actions scene={scene} isLoading={isLoading} isExpanded={isInDialog} toggleExpanded={toggleExpanded} />
      <PlotArea scene={scene} isLoading={isLoading} />
    </>
  )
  return (
    <section ref={card} class="chart chart-card" aria-busy={isLoading}>
      {content(false, () => setExpanded(true))}
      {isExpanded && (
        <Expanded label={metric} onClose={() => setExpanded(false)}>
          {(close) => content(true, close)}
        </Expanded>
      )}
    </section>
  )
}

function useScene(metric: string, rows: Rows, groups: Props['groups']): Scene {
  const shown = rows.rows(metric).value
  const { from, to } = view.value
  const { min, max } = optionsFor(metric).value
  const isLog = isLogFor(metric)
  const curves = useMemo(() => curvesOf(shown), [shown.runs])
  const looks = looksOf(rows.ids, groups)
  // The run list changes with every step of a live run; only a change of names or colors needs a new picture.
  const key = JSON.stringify([looks, isDark.value])
  const lines = useMemo(() => linesOf(metric, curves, looks, shown.isSmooth === true), [curves, key])
  const { axis } = curves
  return useMemo(
    () => ({
      metric,
      axis,
      lines,
      isLog,
      x: xRangeOf(lines, axis, from, to),
      y: yRangeOf(lines, isLog, { min, max }),
    }),
    [metric, lines, isLog, from, to, min, max],
  )
}

interface ExpandedProps {
  label: string
  onClose: () => void
  children: (close: () => void) => ComponentChildren
}

function Expanded({ label, onClose, children }: ExpandedProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    dialog.current!.showModal()
    dialog.current!.querySelector<HTMLElement>('.plot')?.focus()
  }, [])
  // `close()` returns the focus to the button that opened the dialog.
  const close = (): void => dialog.current!.close()
  return (
    <dialog
      ref={dialog}
      class="chart-dialog"
      aria-label={label}
      onClose={onClose}
      onMouseDown={({ target }) => target === dialog.current && close()}
      onKeyDown={(event) => event.key === 'Escape' && event.stopPropagation()}
    >
      <div class="chart-card">{children(close)}</div>
    </dialog>
  )
}
