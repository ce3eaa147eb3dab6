/** Histograms over steps, and confusion matrices: a chart for each name. */
import { signal, type Signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { CountsOf } from '../../record/index.ts'
import type { ShownConfusion, ShownHistogram } from '../model/core-counts.ts'
import { useCounts } from './counted.ts'
import { cursor } from './drawing.ts'
import { columnOf, outlineOf, paintHeat, reachOf, type Reach } from './heat.ts'
import { isDark } from './run-colours.ts'
import { Slider } from './slider.tsx'
import { inRun, useStepLabels } from './step/labels.tsx'
import { client, go, view } from './store.ts'
import { brief, count } from './words.ts'

/** A longer class name would widen its column of a confusion matrix, so the names are written vertically. */
const CELL_CHARS = 5

/** So many classes fit into one column of charts, and into two. */
const [NARROW_MAX, DOUBLE_MAX] = [5, 12]

interface Of {
  run: string
  of: CountsOf
}

export const Counts = ({ run, of }: Of): JSX.Element =>
  of.type === 'histogram' ? <Histogram run={run} of={of} /> : <Confusion run={run} of={of} />

/** A report has no further steps. */
function zoomAround(step: number | undefined, width: number): void {
  if (step === undefined || width === 1 || client.isSaved) return
  go({ from: Math.max(0, step - width), to: step + 2 * width, span: null })
}

function LeftOut({ width, step }: { width: number; step: number | undefined }): JSX.Element | null {
  if (width === 1) return null
  const text = `showing 1 of every ${count(width)} steps`
  return client.isSaved ? (
    <span>{text}</span>
  ) : (
    <button
      type="button"
      class="quiet"
      title="Zoom in around this step"
      onClick={() => zoomAround(step, width)}
    >
      {text}
    </button>
  )
}

function useZoomed<One extends { step: number }>(all: readonly One[]): readonly One[] {
  const { from, to } = view.value
  return useMemo(
    () => all.filter(({ step }) => step >= (from ?? 0) && step <= (to ?? Infinity)),
    [all, from, to],
  )
}

/** Of the last that is not beyond `step`; of the first, if all are. */
const placeAt = (all: readonly ShownHistogram[], step: number | null): number =>
  step === null ? all.length - 1 : Math.max(0, all.findLastIndex((one) => one.step <= step))

function Histogram({ run, of }: Of): JSX.Element {
  const box = useRef<HTMLElement>(null)
  const own = useMemo(() => signal<number | null>(null), [run, of.name])
  const hasFocus = useMemo(() => signal(false), [run, of.name])
  const { all, width } = useCounts<ShownHistogram>(run, of, box).value
  const { x } = view.value
  const shown = useZoomed(all)
  const reach = useMemo(() => reachOf(shown), [shown])
  // Where charts go by steps, all of them have one cursor.
  const pointed = x === 'step' || x === '' ? cursor : own
  const one = shown[placeAt(shown, pointed.value)]
  const labels = useStepLabels([shown[0], one, shown.at(-1)].map((each) => inRun(run, each)))
  return (
    <section class={labels.name === null ? 'chart' : 'chart on-axis'} ref={box}>
      <h3 title={of.name} aria-live={hasFocus.value ? 'polite' : 'off'}>
        <span class="metric">{of.name}</span>
        {one !== undefined && <Facts one={one} at={labels.text(inRun(run, one))} />}
      </h3>
      <div class="counts">
        <div class="side">
          <span>{brief(reach.high)}</span>
          <span>{brief(reach.low)}</span>
        </div>
        <Heat
          name={of.name}
          {...{ shown, reach, pointed, hasFocus }}
          zoom={() => zoomAround(one?.step, width)}
        />
        <svg class="bins" viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
          {one !== undefined && one.counts.length > 0 && <path d={outlineOf(one)} />}
        </svg>
        <p class="foot">
          <span>{labels.cell({ run, step: reach.from })}</span>
          <LeftOut width={width} step={one?.step} />
          <span>{labels.cell({ run, step: reach.to })}</span>
        </p>
        <p class="foot">
          <span>{brief(one?.min)}</span>
          <span>{brief(one?.max)}</span>
        </p>
      </div>
    </section>
  )
}

function Heat({
  name,
  shown,
  reach,
  pointed,
  hasFocus,
  zoom,
}: {
  name: string
  shown: readonly ShownHistogram[]
  reach: Reach
  pointed: Signal<number | null>
  hasFocus: Signal<boolean>
  zoom: () => void
}): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null)
  useEffect(() => {
    const paint = new ResizeObserver(() => paintHeat(canvas.current!, shown, reach))
    paint.observe(canvas.current!)
    return () => paint.disconnect()
  }, [shown, isDark.value])
  const at = placeAt(shown, pointed.value)
  const move = (event: MouseEvent): void => {
    const { left, width } = canvas.current!.getBoundingClientRect()
    const part = (event.clientX - left) / width
    pointed.value = shown.findLast((_, place) => columnOf(shown, place)[0] <= part)?.step ?? null
  }
  const press = (event: KeyboardEvent): void => {
    if (event.key === 'Enter') return zoom()
    const by = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity }[event.key]
    if (by === undefined) return
    event.preventDefault()
    pointed.value = shown[Math.max(0, Math.min(shown.length - 1, at + by))]?.step ?? null
  }
  const focus = (is: boolean) => (): void => {
    hasFocus.value = is
  }
  return (
    <div
      class="heat"
      role="img"
      tabIndex={0}
      aria-label={`histogram of ${name} over ${shown.length} steps`}
      onKeyDown={press}
      onMouseMove={move}
      onClick={zoom}
      onMouseLeave={() => {
        pointed.value = null
      }}
      onFocus={focus(true)}
      onBlur={focus(false)}
    >
      <canvas ref={canvas} />
      {pointed.value !== null && shown.length > 0 && (
        <i style={{ left: `${100 * columnOf(shown, at)[0]}%` }} />
      )}
    </div>
  )
}

function Facts({ one: { ranks, counts, nan, inf }, at }: { one: ShownHistogram; at: string }): JSX.Element {
  return (
    <small>
      {at} · {count(sumOf(counts))} values from {ranks} {ranks === 1 ? 'rank' : 'ranks'}
      {nan + inf > 0 && <em> · {count(nan + inf)} NaN or Inf</em>}
    </small>
  )
}

function Confusion({ run, of }: Of): JSX.Element {
  const box = useRef<HTMLElement>(null)
  const chosen = useMemo(() => signal<number | null>(null), [run, of.name])
  const { all: loaded, width } = useCounts<ShownConfusion>(run, of, box).value
  const all = useZoomed(loaded)
  const found = all.findIndex(({ step }) => step === chosen.value)
  const at = found < 0 ? all.length - 1 : found
  const one = all[at]
  const labels = useStepLabels([all[0], one, all.at(-1)].map((each) => inRun(run, each)))
  const text = labels.text(inRun(run, one))
  const classes = one?.labels.length ?? 0
  const span = classes > DOUBLE_MAX ? 'wide' : classes > NARROW_MAX ? 'double' : ''
  return (
    <section class={`chart confusion ${span}${labels.name === null ? '' : ' on-axis'}`} ref={box}>
      <h3 title={of.name}>
        <span class="metric">{of.name}</span>
        {one !== undefined && <Right one={one} at={text} />}
      </h3>
      <Slider
        name={of.name}
        length={all.length}
        text={text}
        at={at}
        choose={(place) => {
          chosen.value = place === null ? null : all[place]!.step
        }}
      >
        <LeftOut width={width} step={one?.step} />
      </Slider>
      {one !== undefined && <Matrix one={one} />}
      {one === undefined && view.value.from !== null && <p class="dim">No matrix in this range</p>}
    </section>
  )
}

function Right({ one: { ranks, matrix, right }, at }: { one: ShownConfusion; at: string }): JSX.Element {
  const total = sumOf(matrix.map(sumOf))
  return (
    <small title={`Summed over ${ranks} ${ranks === 1 ? 'rank' : 'ranks'}`}>
      Accuracy {share(right, total)} (n = {count(total)}) · {at}
    </small>
  )
}

const sumOf = (counts: readonly number[]): number => counts.reduce((sum, each) => sum + each, 0)
const share = (part: number, all: number): string => `${Number(((100 * part) / (all || 1)).toFixed(1))}%`

export function Matrix({ one }: { one: Pick<ShownConfusion, 'labels' | 'matrix' | 'others'> }): JSX.Element {
  const { labels, matrix, others } = one
  const names = others === 0 ? labels : [...labels, `${count(others)} others`]
  const isTurned = names.length > 3 && names.some(({ length }) => length > CELL_CHARS)
  return (
    <div class="matrix" tabIndex={0} role="region" aria-label="counts by actual and predicted class">
      <table>
        <thead>
          <tr>
            <th>
              Predicted →<br />
              Actual ↓
            </th>
            {names.map((name, at) => (
              <th key={at} scope="col" title={name}>
                {isTurned ? <span class="turned ellipsis">{name}</span> : name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {matrix.map((row, actual) => {
            const total = sumOf(row)
            return (
              <tr key={actual}>
                <th scope="row" title={names[actual]}>{names[actual]}</th>
                {row.map((each, at) => (
                  <td
                    key={at}
                    class={at === actual ? 'right' : ''}
                    style={{ '--share': each / (total || 1) }}
                  >
                    {each > 0 && (
                      <>
                        {count(each)} <small>{share(each, total)}</small>
                      </>
                    )}
                  </td>
                ))}
              </tr>
            )
          })}
        </tbody>
      </table>
    </div>
  )
}
