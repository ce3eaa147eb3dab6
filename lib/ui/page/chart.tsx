/**
 * One metric: the mean over ranks as a line, lowest to highest rank as a band around it; of several runs, a
 * line each.
 */
import { computed, signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { OddValue } from '../../record/run-status.ts'
import { isDeclared, metricOfAxis } from '../core-axis.ts'
import { curvesOf, placeAt, type Curve, type Curves } from './curves.ts'
import { cursorOf, Drawing } from './drawing.ts'
import { SIGHT, type Rows } from './series.ts'
import { runs, view } from './store.ts'
import { brief, colourOf, count } from './words.ts'

/** Values in a title; of more runs, the one next to the pointer. */
const VALUES_SHOWN = 6

export function Chart({
  metric,
  rows,
  odd,
}: {
  metric: string
  rows: Rows
  odd: OddValue | undefined
}): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const near = useMemo(() => signal<string | null>(null), [metric])
  const hasFocus = useMemo(() => signal(false), [metric])
  const curves = useMemo(() => computed(() => curvesOf(rows.rows(metric).value)), [metric, rows])
  const drawing = useRef<Drawing | null>(null)
  useEffect(() => {
    const its = (drawing.current = new Drawing(box.current!, curves, near))
    const sight = new IntersectionObserver(([one]) => rows.show(metric, one!.isIntersecting), SIGHT)
    sight.observe(box.current!)
    return () => {
      sight.disconnect()
      rows.show(metric, false)
      its.close()
    }
  }, [metric, rows])
  const press = (event: KeyboardEvent): void => {
    const by = { ArrowLeft: -1, ArrowRight: 1, PageUp: -50, PageDown: 50, Home: -Infinity, End: Infinity }[
      event.key
    ]
    if (by === undefined) return
    event.preventDefault()
    drawing.current?.move(by)
  }
  return (
    <section class="chart">
      <Title metric={metric} curves={curves.value} near={near.value} isRead={hasFocus.value} odd={odd} />
      <div
        ref={box}
        class="plot"
        role="img"
        tabIndex={0}
        aria-label={`chart of ${metric}`}
        onKeyDown={press}
        onFocus={() => {
          hasFocus.value = true
        }}
        onBlur={() => {
          hasFocus.value = false
        }}
      />
    </section>
  )
}

/** What is under the cursor, or the newest values: nobody has to point at anything to read a number. */
function Title({
  metric,
  curves,
  near,
  isRead,
  odd,
}: {
  metric: string
  curves: Curves
  near: string | null
  isRead: boolean
  odd: OddValue | undefined
}): JSX.Element {
  const { axis, runs: all, rank } = curves
  const pointed = cursorOf(axis).value
  const isOne = view.value.runs.length === 1
  return (
    <h3 title={metric} aria-live={isRead ? 'polite' : 'off'}>
      <span class="metric">{metric}</span>
      {isDeclared(axis) && <small class="axis">by {metricOfAxis(axis)}</small>}
      {isOne && all[0] !== undefined && <Values curve={all[0]} axis={axis} odd={odd} />}
      {rank !== null && (
        <span class="single">
          rank {view.value.rank}: {brief(rank.columns.value[placeAt(rank, pointed)])}
        </span>
      )}
      {!isOne
        && all
          .filter(({ run }, at) => (near === null ? at < VALUES_SHOWN : run === near))
          .map((curve) => (
            <span key={curve.run}>
              <i class="colour" style={{ background: colourOf(view.value.runs.indexOf(curve.run)) }} />{' '}
              {near !== null && `${runs.value.get(curve.run)?.name || curve.run} `}
              {brief(curve.columns.value[placeAt(curve, pointed)])}
            </span>
          ))}
      {!isOne && near === null && all.length > VALUES_SHOWN && (
        <small>and {all.length - VALUES_SHOWN} more</small>
      )}
    </h3>
  )
}

function Values({
  curve,
  axis,
  odd: first,
}: {
  curve: Curve
  axis: string
  odd: OddValue | undefined
}): JSX.Element {
  const { xs, columns } = curve
  const at = placeAt(curve, cursorOf(axis).value)
  const { value, min, max, minRank, maxRank, step, odd, count: ranks, expected } = columns
  const of = (rank: number): string => (rank < 0 ? '' : ` (rank ${rank})`)
  return (
    <>
      <b>{brief(value[at])}</b>
      <small>
        {isDeclared(axis) && `${metricOfAxis(axis)} ${brief(xs[at])} · `}
        step {count(Math.floor(step[at]!))}
        {ranks[at]! < expected[at]! && ` · ${ranks[at]} of ${expected[at]} ranks`}
        {odd[at]! > 0 && <em> · {odd[at]} NaN or Inf</em>}
        {first !== undefined && (
          <em>
            {' '}
            · first {first.kind}: {first.originUnknown !== true && `rank ${first.rank}, `}step{' '}
            {count(first.step)}
          </em>
        )}
        {max[at]! > min[at]!
          && ` · ${brief(min[at])}${of(minRank[at]!)} – ${brief(max[at])}${of(maxRank[at]!)}`}
      </small>
    </>
  )
}
