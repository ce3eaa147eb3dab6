/** The recent values of the metrics that are x axes, as the row stream passes them. Pure. */
import { forOpenBlocks } from '../../state/rows/blocks.ts'
import type { Merge } from '../../state/rows/merge.ts'
import { valueOf } from '../../state/rows/mesh.ts'
import type { Metrics } from '../../state/metrics.ts'
import type { Metric } from '../../state/model.ts'
import { reduce } from '../../state/rows/reduce.ts'
import { lastAtMost } from '../core-ranges.ts'
import { AXIS_VALUES_KEPT } from '../limits.ts'

/** Closed rows of one axis, by ascending step. NaN means that the value is unknown from this step on. */
export interface AxisTrack {
  steps: number[]
  values: number[]
  /** The length at which old values are dropped next. */
  pruneAt: number
}

export class AxisValues {
  readonly #metrics: Metrics
  readonly #tracks: Map<number, AxisTrack>
  /** The open steps of each axis, ascending. Valid for one ledger entry, during which rows only close. */
  readonly #open = new Map<Metric, Float64Array>()

  /** `tracks`: its state, by `Metric.id`, which it changes in place. */
  constructor(metrics: Metrics, tracks: Map<number, AxisTrack>) {
    this.#metrics = metrics
    this.#tracks = tracks
  }

  /** Call it while a row of an axis closes. */
  add(axis: Metric, step: number, merge: Merge): void {
    const value = this.#openValue(axis, step, merge)
    if (value === null) return
    const track = this.#tracks.get(axis.id) ?? { steps: [], values: [], pruneAt: 2 * AXIS_VALUES_KEPT }
    this.#tracks.set(axis.id, track)
    const at = lastAtMost(track.steps, step) + 1
    track.steps.splice(at, 0, step)
    track.values.splice(at, 0, value)
    if (track.steps.length >= track.pruneAt) this.#prune(track)
  }

  /** The row stream does not carry the values that replace rewound ones. */
  forgetAfter(axis: Metric, step: number): void {
    const track = this.#tracks.get(axis.id)
    if (track === undefined) return
    const kept = lastAtMost(track.steps, step) + 1
    if (kept === track.steps.length) return
    track.steps.length = track.values.length = kept + 1
    track.values[kept] = NaN
  }

  /** The value at `step`, or else the latest earlier one, whether its row is open or closed. NaN if none. */
  at(axis: Metric, step: number, merge: Merge): number {
    const track = this.#tracks.get(axis.id)
    const closed = lastAtMost(track?.steps ?? [], step)
    const closedStep = track?.steps[closed] ?? -1
    const open = this.#openSteps(axis)
    for (let at = lastAtMost(open, step); at >= 0 && open[at]! > closedStep; at--) {
      const value = axis.family.sealed.has(open[at]!) ? null : this.#openValue(axis, open[at]!, merge)
      if (value !== null) return value
    }
    return track?.values[closed] ?? NaN
  }

  endEntry(): void {
    if (this.#open.size > 0) this.#open.clear()
  }

  #openValue(axis: Metric, step: number, merge: Merge): number | null {
    const sample = merge.column(axis, step)
    return sample.n === 0 ? null : valueOf(sample, reduce(sample), this.#metrics.viewOf(axis))
  }

  #openSteps(axis: Metric): Float64Array {
    const known = this.#open.get(axis)
    if (known !== undefined) return known
    const steps: number[] = []
    forOpenBlocks(axis.family, ({ step }) => steps.push(step))
    const sorted = Float64Array.from(steps).sort()
    this.#open.set(axis, sorted)
    return sorted
  }

  /** Keeps the newest values, and older ones that an open row still needs. */
  #prune(track: AxisTrack): void {
    const { steps, values } = track
    const isKept = new Uint8Array(steps.length).fill(1, -AXIS_VALUES_KEPT)
    for (const family of this.#metrics.families) {
      forOpenBlocks(family, ({ step }) => {
        isKept[Math.max(0, lastAtMost(steps, step))] = 1
      })
    }
    // The first of several dropped values stays as a marker, or a lookup would find an older value.
    const stays = (_: number, at: number): boolean => isKept[at] === 1 || isKept[at - 1] === 1
    track.steps = steps.filter(stays)
    track.values = values.map((value, at) => (isKept[at] === 1 ? value : NaN)).filter(stays)
    track.pruneAt = 2 * Math.max(AXIS_VALUES_KEPT, track.steps.length)
  }
}
