/** Tracks where each row of the row stream stands in the series of its metric. Pure. */
import type { Replacement } from '../../backend/core-series.ts'
import type { Merge } from '../../state/rows/merge.ts'
import type { Metrics } from '../../state/metrics.ts'
import type { Metric } from '../../state/model.ts'
import type { Group } from '../../state/rows/row-stream.ts'
import { AxisValues, type AxisTrack } from '../tables/core-axis-values.ts'
import { Replacements, type Rewound } from '../core-replacements.ts'
import { ROW_TIME_AHEAD_MS } from '../limits.ts'

export interface Place {
  nth: number
  firstAt: number
  time: number
  last: number
  isBehind: boolean
  replacement?: Replacement | undefined
  /** Present if the first row had a whole x, so that trackers with integer steps get the series by x. */
  axis?: { name: string; top: number; x: number | null }
  /** A row had a lower x than one at an earlier step. */
  hasAxisFallen?: true
}

/** By `Metric.id`. */
export interface RowCursor {
  places: Map<number, Place>
  rewound: Map<number, Rewound>
  axes: Map<number, AxisTrack>
}

/** A tracker cannot move the points that it has, so the first row fixes the scale of the series. */
export function axisOf(metrics: Metrics, metric: Metric, place: Place): Metric | undefined {
  const name = place.nth === 1 ? metrics.stepMetricOf(metric) : (place.axis?.name ?? null)
  return name === null ? undefined : metrics.get(name, metric.role)
}

/** `x`: the value of the axis at the row that `place` has taken last. */
export function placeOnAxis(place: Place, { name }: Metric, x: number): void {
  const fits = Number.isSafeInteger(x) && x > (place.axis?.top ?? -1)
  if (!place.isBehind && x < (place.axis?.top ?? x)) place.hasAxisFallen = true
  if (fits) place.axis = { name, top: x, x }
  else if (place.axis !== undefined) place.axis.x = null
}

export class Places {
  readonly cursor: RowCursor
  readonly #replacements: Replacements
  readonly #amendments: Group[] = []
  readonly #metrics: Metrics
  readonly #axes: AxisValues

  constructor(
    metrics: Metrics,
    cursor: RowCursor = { places: new Map(), rewound: new Map(), axes: new Map() },
  ) {
    this.#metrics = metrics
    this.#axes = new AxisValues(metrics, cursor.axes)
    this.cursor = cursor
    this.#replacements = new Replacements(cursor.rewound)
  }

  /** Must see every group of the stream. */
  take(group: Group, merge: Merge): void {
    if (group.kind === 'void' || group.kind === 'repeat') return
    if (group.amends) this.#amendments.push(group)
    else if (group.kind !== 'held') for (const metric of group.metrics) this.#follow(metric, group)
    if (this.#metrics.hasStepMetrics) this.#followAxes(group, merge)
  }

  /** Call it after each ledger entry. Returns the marks of the entry's amended rows, by row number. */
  endEntry(): Map<number, Replacement> | null {
    this.#axes.endEntry()
    return this.#amendments.length === 0 ? null : this.#replacements.amended(this.#amendments.splice(0))
  }

  /** The place of the metric's row that closed last. */
  of(metric: Metric): Place {
    return this.cursor.places.get(metric.id)!
  }

  /** The axis by which the metric's series is sent, unless it has ever fallen. */
  risingAxisOf(metric: Metric): Metric | undefined {
    const { axis, hasAxisFallen } = this.cursor.places.get(metric.id) ?? {}
    return axis === undefined || hasAxisFallen ? undefined : this.#metrics.get(axis.name, metric.role)
  }

  #followAxes({ metrics, step, amends, isRewind, kind }: Group, merge: Merge): void {
    if (isRewind === true) for (const metric of metrics) this.#axes.forgetAfter(metric, step)
    if (amends) return
    const axes = kind === 'released' ? [] : metrics.filter((metric) => this.#metrics.isAxis(metric))
    for (const axis of axes) this.#axes.add(axis, step, merge)
    if (kind === 'held') return
    for (const metric of metrics) {
      const place = this.of(metric)
      const axis = axisOf(this.#metrics, metric, place)
      if (axis === undefined) continue
      placeOnAxis(place, axis, this.#axes.at(axis, step, merge))
    }
  }

  #follow(metric: Metric, { at, step }: Group): void {
    const place = this.cursor.places.get(metric.id)
    if (place === undefined) {
      this.cursor.places.set(metric.id, { nth: 1, firstAt: at, time: at, last: step, isBehind: false })
      return
    }
    place.nth++
    place.replacement = this.#replacements.closed(metric, step)
    place.time = Math.max(at, Math.min(place.time + 1, at + ROW_TIME_AHEAD_MS))
    place.isBehind = step < place.last
    place.last = Math.max(place.last, step)
  }
}
