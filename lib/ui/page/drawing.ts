/** The uPlot instance of a chart. It is redrawn when its scene or the size of its element changes. */
import { signal, type Signal } from '@preact/signals'
import uPlot from 'uplot'
import { isDeclared } from '../model/core-axis.ts'
import { dataOf, optionsOf, type Gestures, type Scene } from './plot.ts'
import { isDark } from './run-colours.ts'

/** The x value under the pointer, shared by all charts; null if it is in none of them. */
export const cursor = signal<number | null>(null)

const declaredCursors = new Map<string, Signal<number | null>>()

/** Charts with a declared axis share a cursor only with those that have the same axis. */
export function cursorOf(axis: string): Signal<number | null> {
  if (!isDeclared(axis)) return cursor
  if (!declaredCursors.has(axis)) declaredCursors.set(axis, signal(null))
  return declaredCursors.get(axis)!
}

export interface Drawn {
  plot: uPlot
  scene: Scene
}

export class Drawing {
  /** What is on the screen. uPlot draws in a microtask, so this can lag behind `show`. */
  readonly drawn = signal<Drawn | null>(null)
  readonly #place: HTMLElement
  readonly #gestures: Gestures
  readonly #resize: ResizeObserver
  #plot: uPlot | null = null
  #scene: Scene | null = null
  #kind = ''

  constructor(place: HTMLElement, gestures: Gestures) {
    this.#place = place
    this.#gestures = gestures
    this.#resize = new ResizeObserver(() => {
      const { clientWidth: width, clientHeight: height } = place
      if (width !== this.#plot?.width || height !== this.#plot.height) this.#plot?.setSize({ width, height })
    })
    this.#resize.observe(place)
  }

  show(scene: Scene): void {
    const { lines, axis, isLog, isLogX } = scene
    const kind = lines.length === 0 ? '' : JSON.stringify([axis, isLog, isLogX, isDark.peek()])
    if (kind !== this.#kind) this.#clear()
    this.#scene = scene
    this.#kind = kind
    if (kind === '') return
    if (this.#plot !== null) return this.#plot.setData(dataOf(scene))
    const { clientWidth, clientHeight } = this.#place
    const current = (): Scene => (this.#kind === kind ? this.#scene! : scene)
    const options = optionsOf(current, clientWidth, clientHeight, this.#gestures)
    options.hooks!.draw!.push((plot) => {
      if (plot === this.#plot) this.drawn.value = { plot, scene: this.#scene! }
    })
    this.#plot = new uPlot(options, dataOf(scene), this.#place)
  }

  close(): void {
    this.#resize.disconnect()
    this.#clear()
  }

  #clear(): void {
    this.#plot?.destroy()
    this.#plot = null
    this.drawn.value = null
  }
}
