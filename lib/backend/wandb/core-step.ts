/** The rules for the values of one step, which live delivery and the sorted file share. Pure. */
import { AUTOMATIC } from '../../record/automatic-metrics.ts'
import { joinedImages } from './core-images.ts'
import { TIMES, WITHDRAWN } from './core-records.ts'
import { WANDB_AXIS_VALUES_MAX } from './limits.ts'
import type { Item } from './live/core-read.ts'

/** Every line has its true step under this name, because `_step` cannot go back. */
export const STEP_AXIS = 'rankzero/step'

/** The suffix of a statistic over ranks. */
export const STATISTIC = /\/(min|max|std|coverage|rank\/\d+)$/

/** Also for its statistics, and for the series of a further role. */
export const isAutomatic = (name: string): boolean =>
  name.startsWith('torch/') && AUTOMATIC.has(name.replace(STATISTIC, '').replace(/\/role\/[^/]+$/, ''))

/** The axis of an automatic metric that counts faster than the script's steps. */
export const ownAxisOf = (name: string): string => `${name}/step`

const RESERVED = /^(?:logged\/)*(?:_step|_timestamp|_runtime|_wandb|rankzero\/step|(torch\/.+)\/step)$/

/** A name that W&B or an axis uses gets a prefix. So does the result, so that two names never become one. */
export function seriesOf(name: string): string {
  const match = RESERVED.exec(name)
  return match !== null && (match[1] === undefined || isAutomatic(match[1])) ? `logged/${name}` : name
}

export interface Value {
  json: string
  points: number
}

/** A history record of a run file. */
export interface StepRecord {
  step: number
  /** `_timestamp` and `_runtime`, as JSON. */
  times: [timestamp: string, runtime: string]
  values: [series: string, value: Value][]
  /** It is a line of a sorted file, and has `STEP_AXIS`. */
  hasAxis: boolean
}

/** The times are told by their position, since a metric may have their names. */
export function stepRecordOf(items: readonly Item[]): StepRecord {
  const [step = '0', timestamp = '0', runtime = '0'] = items.slice(0, TIMES.length).map(({ json }) => json)
  const next = items[TIMES.length]
  const hasAxis = next?.name === STEP_AXIS && next.json === step && next.row === undefined
  const values = items
    .slice(TIMES.length + (hasAxis ? 1 : 0))
    .map(({ name, json, row }): [string, Value] => [
      hasAxis ? name : seriesOf(name),
      { json, points: row?.points ?? 0 },
    ])
  return { step: Number(step), times: [timestamp, runtime], values, hasAxis }
}

/** The last value holds, except that the images of several ranks are joined. */
export const merged = (before: Value | undefined, now: Value): Value =>
  before === undefined
    ? now
    : { json: joinedImages(before.json, now.json) ?? now.json, points: before.points + now.points }

/** All that is known of a step. It keeps the time at which it was first known. */
export interface Step extends Pick<StepRecord, 'step' | 'times'> {
  values: Map<string, Value>
}

export const newStep = ({ step, times }: StepRecord): Step => ({ step, times, values: new Map() })

export function addValue({ values }: Step, name: string, value: Value): void {
  values.set(name, merged(values.get(name), value))
}

export const hasOnlyAutomatic = ({ values }: Step): boolean => {
  for (const name of values.keys()) if (!isAutomatic(name)) return false
  return true
}

/** The first entries of the line of a step. `number` is its `_step`. */
export const lineHead = ({ step, times: [timestamp, runtime] }: Step, number: number): Map<string, string> =>
  new Map([
    ['_step', `${number}`],
    ['_timestamp', timestamp],
    ['_runtime', runtime],
    [STEP_AXIS, `${step}`],
  ])

type AxisValues = [step: number, json: string][]

export interface SavedAxes {
  axes: [name: string, axis: string][]
  axisValues: [axis: string, values: AxisValues][]
}

/**
 * W&B plots a value only if its line also has the x axis, so its client repeats the axis's latest value
 * (`step_sync`). A line that comes out of order needs the value that the axis had at its step.
 */
export class StepSync {
  /** The declared x axis of each series that has one. */
  readonly axes: Map<string, string>
  /** Ascending, and without gaps from the first step on. */
  readonly #values: Map<string, AxisValues>

  constructor({ axes, axisValues }: SavedAxes = { axes: [], axisValues: [] }) {
    this.axes = new Map(axes)
    this.#values = new Map(axisValues)
  }

  save(): SavedAxes {
    return { axes: [...this.axes], axisValues: [...this.#values] }
  }

  /** @param latest The axis's value at the highest step so far. */
  define(name: string, axis: string, latest?: { step: number; json: string }): void {
    this.axes.set(name, axis)
    if (this.#values.has(axis) || TIMES.includes(axis)) return
    this.#values.set(axis, latest === undefined ? [] : [[latest.step, latest.json]])
  }

  /** Notes the axes that the line of `step` has, and adds those that it lacks. */
  complete(step: number, line: Map<string, string>): void {
    if (this.#values.size === 0) return
    const needed = new Set(Array.from(line.keys(), (name) => this.axes.get(name)))
    for (const [axis, values] of this.#values) {
      const json = line.get(axis)
      if (json === WITHDRAWN || (json === undefined && !needed.has(axis))) continue
      const at = values.findLastIndex(([known]) => known <= step)
      const found = values[at]
      if (json === undefined) {
        if (found !== undefined) line.set(axis, found[1])
      } else if (found?.[0] === step) found[1] = json
      else if (found !== undefined || values.length === 0) values.splice(at + 1, 0, [step, json])
      if (values.length > WANDB_AXIS_VALUES_MAX) values.shift()
    }
  }

  forgetAfter(step: number): void {
    for (const values of this.#values.values()) values.splice(values.findLastIndex(([at]) => at <= step) + 1)
  }
}
