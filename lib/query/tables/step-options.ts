/** Validates `steps` and `samples`, as arguments of the Node API and as flags. */
import { inspect } from 'node:util'
import { RankzeroError } from '../../base/errors.ts'

/** Options that restrict `rows()` and `points()` to some steps. */
export interface StepOptions {
  /** The first and the last step, both included. Null leaves that end open. */
  steps?: readonly [first: number | null, last: number | null] | null
  /** Return at most this many steps per metric and role, evenly spread and including the extremes. */
  samples?: number | null
}

/** The same in the form that queries take. */
export interface StepSelection {
  steps?: [first: number, last: number]
  samples?: number
}

const isStep = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0

/** Null if these are not the ends of a range. */
function rangeOf(ends: unknown): [number, number] | null {
  if (!Array.isArray(ends) || ends.length !== 2) return null
  const [first, last] = [(ends[0] as unknown) ?? 0, (ends[1] as unknown) ?? Infinity]
  return isStep(first) && (isStep(last) || last === Infinity) && first <= last ? [first, last] : null
}

/** @throws RankzeroError `USAGE`. */
export function stepsOfOptions({ steps = null, samples = null }: StepOptions): StepSelection {
  const range = steps === null ? undefined : rangeOf(steps)
  if (range === null) {
    throw new RankzeroError(
      'USAGE',
      `steps is ${inspect(steps)}`,
      'pass [first, last] with whole numbers and 0 <= first <= last; null leaves an end open',
    )
  }
  if (samples !== null && !(isStep(samples) && samples > 0)) {
    throw new RankzeroError('USAGE', `samples is ${inspect(samples)}`, 'pass a whole number of at least 1')
  }
  return { steps: range, samples: samples ?? undefined }
}

const numberOf = (text: string): number => (/^\d+$/.test(text) ? Number(text) : NaN)

/** @throws RankzeroError `USAGE`. */
export function stepsOfFlags({ steps, samples }: { steps?: string; samples?: string }): StepSelection {
  const ends = steps?.split(':').map((end) => (end === '' ? null : numberOf(end)))
  const range = ends === undefined ? undefined : rangeOf(ends)
  if (range === null) {
    throw new RankzeroError(
      'USAGE',
      `--steps is '${steps}'`,
      'specify FIRST:LAST with whole numbers and FIRST <= LAST, for example 100:200, 100: or :200',
    )
  }
  const count = samples === undefined ? undefined : numberOf(samples)
  if (count !== undefined && !(isStep(count) && count > 0)) {
    throw new RankzeroError('USAGE', `--samples is '${samples}'`, 'specify a whole number of at least 1')
  }
  return { steps: range, samples: count }
}
