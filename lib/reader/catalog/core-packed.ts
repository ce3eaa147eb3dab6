/**
 * The latest metric values of a run, stored so that reading one does not decode the others. Pure.
 *
 * A layout holds the names and all else that runs of one script have in common. Each run adds only numbers.
 */
import type { MetricStatus } from '../../record/run-status.ts'

/** `metric` is `<name>/role/<role>` where an earlier role has the same name. */
export type LastValue = Pick<
  MetricStatus,
  'metric' | 'role' | 'step' | 'value' | 'best' | 'goal' | 'stepMetric'
> & {
  /** `value` is the rate of the whole run, not that of `step`. */
  isOverall?: true
}

/** A metric with zeros for its numbers, and their byte offset: step, value, best step and best value. */
export type Slot = readonly [template: LastValue, offset: number]

/** The numbers of a metric without a best value. One with it takes twice as much. */
export const PLAIN_METRIC_BYTES = 16

/** Chooses metrics. Wrap it in `oncePerLayout` to use it for many runs. */
export type Selector = (layout: Layout) => readonly Slot[]

export class Layout {
  /** One slot per line, as JSON. Each line starts with a newline. */
  readonly text: string
  #all: Slot[] | undefined

  constructor(text: string) {
    this.text = text
  }

  all(): readonly Slot[] {
    return (this.#all ??= JSON.parse(`[${this.text.slice(1).replaceAll('\n', ',')}]`) as Slot[])
  }

  /** The slots of those names that it has, in the order of the layout. */
  named(names: readonly string[]): Slot[] {
    const starts = names.map((name) => this.text.indexOf(`\n[{"metric":${JSON.stringify(name)},`))
    return [...new Set(starts)]
      .filter((start) => start >= 0)
      .toSorted((a, b) => a - b)
      .map((start) => {
        const end = this.text.indexOf('\n', start + 1)
        return JSON.parse(this.text.slice(start, end < 0 ? undefined : end)) as Slot
      })
  }

  /** The first `count` slots, and the first `count` of those with a goal, in the order of the layout. */
  leading(count: number): Slot[] {
    const lines = new Set(this.text.split('\n', count + 1).slice(1))
    for (let [left, at] = [count, this.text.indexOf(GOAL)]; left > 0 && at >= 0; left--) {
      const end = this.text.indexOf('\n', at)
      lines.add(this.text.slice(this.text.lastIndexOf('\n', at) + 1, end < 0 ? undefined : end))
      at = this.text.indexOf(GOAL, at + 1)
    }
    return [...lines].map((line) => JSON.parse(line) as Slot)
  }
}

/** Quotes within a name are escaped, so only the field matches. */
const GOAL = ',"goal":"'

/** Moves the metrics for which the script declared a goal to the front. */
export const declaredFirst = <Item>(items: readonly Item[], metricOf: (item: Item) => LastValue): Item[] => [
  ...items.filter((item) => metricOf(item).goal !== undefined),
  ...items.filter((item) => metricOf(item).goal === undefined),
]

export interface PackedMetrics {
  layout: Layout
  /** Little-endian doubles. */
  numbers: Uint8Array
}

export const ALL_METRICS: Selector = (layout) => layout.all()

export function oncePerLayout(select: Selector): Selector {
  const known = new WeakMap<Layout, readonly Slot[]>()
  return (layout) => known.get(layout) ?? known.set(layout, select(layout)).get(layout)!
}

export const metricsNamed = (names: readonly string[]): Selector =>
  oncePerLayout((layout) => layout.named(names))

/** `layoutOf` returns the one layout of a text, so that runs share it. */
export function pack(metrics: readonly LastValue[], layoutOf: (text: string) => Layout): PackedMetrics {
  const size = metrics.reduce((sum, { best }) => sum + (best ? 2 : 1) * PLAIN_METRIC_BYTES, 0)
  const view = new DataView(new ArrayBuffer(size))
  let end = 0
  const take = <Value>(value: Value): Value | 0 => {
    end += 8
    if (typeof value !== 'number') return value
    view.setFloat64(end - 8, value, true)
    return 0
  }
  const lines = metrics.map((one) => {
    const offset = end
    const template = { ...one, step: take(one.step), value: take(one.value) }
    if (one.best) template.best = { ...one.best, step: take(one.best.step), value: take(one.best.value) }
    return `\n${JSON.stringify([template, offset])}`
  })
  return { layout: layoutOf(lines.join('')), numbers: new Uint8Array(view.buffer) }
}

/** Python's counterpart is _reader/run_list.py. */
export function unpack({ layout, numbers }: PackedMetrics, select: Selector): LastValue[] {
  const view = new DataView(numbers.buffer, numbers.byteOffset, numbers.length)
  const fill = <Value>(value: Value, offset: number): Value | number =>
    value === 0 ? view.getFloat64(offset, true) : value
  return select(layout).map(([template, at]) => {
    const { step, value, best } = template
    const one = { ...template, step: fill(step, at), value: fill(value, at + 8) }
    if (best) one.best = { ...best, step: fill(best.step, at + 16), value: fill(best.value, at + 24) }
    return one
  })
}
