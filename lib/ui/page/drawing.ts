/** A chart on the screen, drawn anew when its rows, the view or its width change. */
import { signal, type ReadonlySignal, type Signal } from '@preact/signals'
import uPlot from 'uplot'
import { isDeclared } from '../core-axis.ts'
import { stepsWithin, type Curves } from './curves.ts'
import { dataOf, HEIGHT_PX, moveCursor, optionsOf, type Heard, type Looks } from './plot.ts'
import { go, view } from './store.ts'

/** Where the pointer is, in what the charts go by; null: nowhere. Charts share it. */
export const cursor = signal<number | null>(null)

const declaredCursors = new Map<string, Signal<number | null>>()

/** Charts with a declared axis share a cursor only with those that have the same axis. */
export function cursorOf(axis: string): Signal<number | null> {
  if (!isDeclared(axis)) return cursor
  if (!declaredCursors.has(axis)) declaredCursors.set(axis, signal(null))
  return declaredCursors.get(axis)!
}

export class Drawing {
  readonly #place: HTMLElement
  readonly #curves: ReadonlySignal<Curves>
  readonly #heard: Heard
  readonly #stop: (() => void)[]
  #plot: uPlot | null = null
  #kind = ''

  /** `near`: becomes the run whose line is next to the pointer. */
  constructor(place: HTMLElement, curves: ReadonlySignal<Curves>, near: Signal<string | null>) {
    this.#place = place
    this.#curves = curves
    this.#heard = {
      chosen: (from, to) => this.#zoom(from, to),
      pointed: (at) => {
        cursorOf(curves.peek().axis).value = at
      },
      near: (run) => {
        near.value = run
      },
    }
    const draw = (): void => this.#draw()
    const resize = new ResizeObserver(() =>
      this.#plot?.setSize({ width: place.clientWidth, height: HEIGHT_PX }),
    )
    resize.observe(place)
    this.#stop = [curves.subscribe(draw), view.subscribe(draw), () => resize.disconnect()]
  }

  /** Moves the cursor by so many buckets. */
  move(by: number): void {
    if (this.#plot !== null) moveCursor(this.#plot, by)
  }

  close(): void {
    for (const one of this.#stop) one()
    this.#plot?.destroy()
  }

  #draw(): void {
    const curves = this.#curves.peek()
    if (curves.runs.length === 0) return
    const { runs: ids, isLog, smooth } = view.peek()
    const looks = { x: curves.axis, isLog, isSmooth: smooth > 0, ids }
    const kind = kindOf(curves, looks)
    const data = dataOf(curves, looks)
    if (kind === this.#kind) this.#plot!.setData(data, false)
    else {
      this.#plot?.destroy()
      const options = optionsOf(this.#curves, this.#place.clientWidth, looks, this.#heard)
      this.#plot = new uPlot(options, data, this.#place)
    }
    this.#kind = kind
    follow(this.#plot!, curves.axis)
  }

  #zoom(from: number, to: number): void {
    const { axis, runs } = this.#curves.peek()
    const steps = axis === 'step' ? [Math.round(from), Math.round(to)] : stepsWithin(runs, from, to)
    if (steps !== null) go({ from: steps[0], to: steps[1] })
  }
}

/** What a chart of another kind is made anew for. */
const kindOf = ({ runs: all, rank }: Curves, looks: Looks): string =>
  JSON.stringify([
    all.map(({ run }) => run),
    rank !== null,
    looks,
    matchMedia('(prefers-color-scheme: dark)').matches,
  ])

/** Steps that were chosen stay in sight whatever comes; else the chart follows the run. */
function follow(plot: uPlot, x: string): void {
  const { from, to } = view.peek()
  const [xs] = plot.data
  const [first, last] = [xs[0] ?? 0, xs.at(-1) ?? 1]
  // All values may share one x, such as those of the first epoch.
  if (x !== 'step' && first === last) return plot.setScale('x', { min: first - 1, max: last + 1 })
  plot.setScale('x', {
    min: x === 'step' && from !== null ? from : first,
    max: x === 'step' && to !== null ? to : Math.max(last, first + 1e-9),
  })
}
