/**
 * Histograms and confusion matrices over steps, as many and as large as a page can show. Pure.
 *
 * In: merged ones of a run. Out: those that are shown, made smaller. Invariants: which steps are left out
 * does not depend on when somebody looks: of `width` steps, from a multiple of it on, the first one stays,
 * and so does the newest of all. Whatever is left out of a matrix still counts in its rows.
 */
import { BINS_SHOWN_MAX, CLASSES_SHOWN_MAX } from '../limits.ts'
import { matrixOf, type Confusion } from '../../record/confusion.ts'
import type { Histogram } from '../../record/histogram.ts'

interface OfStep {
  step: number
  /** How many have logged it. */
  ranks: number
}
/** Bins are 2^e wide, and the first one is number `first`. */
export type ShownHistogram = OfStep & Omit<Histogram, 'sum' | 'squares'>
export interface ShownConfusion extends OfStep {
  labels: string[]
  /** Row by row, as `labels`; where there are `others`, they are the last row and column. */
  matrix: number[][]
  /** How many more classes there are. */
  others: number
  /** How many were taken for what they are, in all classes. */
  right: number
}

/** Ascending steps, at most `most` of them. */
export function thinned(
  steps: readonly number[],
  most: number,
  width = 1,
): { steps: number[]; width: number } {
  const isFirst = (step: number, before: number): boolean =>
    Math.floor(step / width) > Math.floor(before / width)
  const kept = steps.filter(
    (step, at) => at === 0 || at === steps.length - 1 || isFirst(step, steps[at - 1]!),
  )
  return kept.length > Math.max(2, most) ? thinned(kept, most, 2 * width) : { steps: kept, width }
}

/** The steps of one name: which are kept, and what has changed. */
export class KeptSteps {
  width = 1
  /** How many steps may stay. */
  most: number
  readonly #steps = new Map<number, { changed: number; records: number }>()

  constructor(most: number) {
    this.most = most
  }

  get size(): number {
    return this.#steps.size
  }

  get records(): number {
    return [...this.#steps.values()].reduce((sum, one) => sum + one.records, 0)
  }

  /** A rank has logged it. `now`: number of the change. */
  touch(step: number, now: number): void {
    this.#steps.set(step, { changed: now, records: (this.#steps.get(step)?.records ?? 0) + 1 })
  }

  touchAll(now: number): void {
    for (const one of this.#steps.values()) one.changed = now
  }

  /** Ascending. */
  steps(since = 0): number[] {
    const found = [...this.#steps].flatMap(([step, { changed }]) => (changed > since ? [step] : []))
    return found.sort((a, b) => a - b)
  }

  /** Returns the steps that went. */
  thin(): number[] {
    const { steps, width } = thinned(this.steps(), this.most, this.width)
    this.width = width
    const kept = new Set(steps)
    const gone = [...this.#steps.keys()].filter((step) => !kept.has(step))
    for (const step of gone) this.#steps.delete(step)
    return gone
  }
}

/** With fewer, wider bins. */
export function shownHistogram(histogram: ShownHistogram): ShownHistogram {
  const { step, ranks, nan, inf, min, max } = histogram
  let { e, first, counts } = histogram
  while (counts.length > BINS_SHOWN_MAX) {
    const begin = Math.floor(first / 2)
    const wider = Array.from({ length: Math.floor((first + counts.length - 1) / 2) - begin + 1 }, () => 0)
    for (const [at, count] of counts.entries()) wider[Math.floor((first + at) / 2) - begin]! += count
    ;[e, first, counts] = [e + 1, begin, wider]
  }
  return { step, ranks, e, first, counts, nan, inf, min, max }
}

/** Of many classes those that are confused most, in their order; all others are one. */
export function shownConfusion(step: number, ranks: number, confusion: Confusion): ShownConfusion {
  const { labels, cells } = confusion
  const errors = labels.map(() => 0)
  let right = 0
  for (let at = 0; at < cells.length; at += 3) {
    const [actual, predicted, count] = [cells[at]!, cells[at + 1]!, cells[at + 2]!]
    if (actual === predicted) right += count
    else {
      errors[actual]! += count
      errors[predicted]! += count
    }
  }
  if (labels.length <= CLASSES_SHOWN_MAX) {
    return { step, ranks, labels, matrix: matrixOf(confusion), others: 0, right }
  }
  const places = labels.map((_, place) => place).sort((a, b) => errors[b]! - errors[a]! || a - b)
  const shown = places.slice(0, CLASSES_SHOWN_MAX).sort((a, b) => a - b)
  const placeOf = new Map(shown.map((place, at) => [place, at]))
  const all = (place: number): number => placeOf.get(place) ?? shown.length
  const matrix = matrixOf({
    labels: Array.from({ length: shown.length + 1 }, () => ''),
    cells: cells.map((one, at) => (at % 3 === 2 ? one : all(one))),
  })
  const others = labels.length - shown.length
  return { step, ranks, labels: shown.map((place) => labels[place]!), matrix, others, right }
}
