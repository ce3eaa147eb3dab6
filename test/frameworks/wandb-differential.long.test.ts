/**
 * Seeded sequences of wandb calls, with real wandb offline as the expected result. Comments
 * marked "Intended difference" match docs/reference/drop-ins.md.
 * `WANDB_SEEDS=100:40` runs 40 other sequences, from seed 100.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { VENV_PYTHON } from '../python/kit.ts'
import { AGES, environment } from './environment.ts'
import { Scripts, upTo } from './kit.ts'
import { withRealTrackers, withTake } from './sides.ts'

type Values = Record<string, unknown>
type Status = NonNullable<ReturnType<Scripts['picture']>>
type Row = { step: number; values: Values }

/** What wandb_sequences.py observed of one run. */
interface Sequence {
  name: string
  calls: string[]
  /** `run.step` after each call. */
  steps: number[]
  summaries: { calls: number; values: Values }[]
  config: Values
  /** The calls of `log()` with a step below `run.step`. */
  late: Row[]
  axes: Record<string, string>
  isCommitted: boolean
}
type RealSequence = Sequence & { rows: Row[]; storedConfig: Values }

const [FIRST = 0, COUNT = 12] = process.env['WANDB_SEEDS']?.split(':').map(Number) ?? []
const SCRIPT = ['wandb_sequences.py', String(FIRST), String(COUNT)]

/** W&B names nested keys with dots. */
function flat(values: Values, prefix = ''): Values {
  const entries = Object.entries(values).flatMap(([key, value]) =>
    value?.constructor === Object
      ? Object.entries(flat(value as Values, `${prefix}${key}.`))
      : [[prefix + key, value]],
  )
  return Object.fromEntries(entries) as Values
}

/** Intended difference: a string is stored as text and in the summary, not as a metric. */
const STRING_KEY = 'phase'

/** The values by `metric@step`. Intended difference: booleans are stored as 0 and 1. */
const pointsOf = (rows: Row[]): [string, number][] =>
  rows.flatMap(({ step, values }) =>
    Object.entries(flat(values))
      .filter(([name]) => name !== STRING_KEY)
      .map(([name, value]): [string, number] => [`${name}@${step}`, Number(value)]),
  )

/** Intended difference: wandb drops a call with a lower step; rankzero keeps values that replace none. */
function withoutLateValues(stored: Map<string, number>, real: RealSequence): Map<string, number> {
  const [kept, expected] = [new Map(stored), new Map(pointsOf(real.rows))]
  for (const [key, value] of pointsOf(real.late)) {
    if (!Object.is(expected.get(key), value) && Object.is(kept.get(key), value)) kept.delete(key)
  }
  return kept
}

/**
 * Intended difference: wandb copies the latest `step_metric` value into a row, or 0 if there is none yet.
 * rankzero stores only the logged values, and looks the latest one up.
 */
function withAxisCopies(stored: Map<string, number>, real: RealSequence): Map<string, number> {
  const filled = new Map(stored)
  for (const { step, values } of real.rows) {
    for (const [metric, axis] of Object.entries(real.axes)) {
      const latest = upTo(step + 1).findLast((at) => stored.has(`${axis}@${at}`))
      if (metric in values) filled.set(`${axis}@${step}`, stored.get(`${axis}@${latest}`) ?? 0)
    }
  }
  return filled
}

/** Makes values comparable: the last digits of a mean depend on the order of its operations. */
const comparable = (values: Values): Values =>
  Object.fromEntries(
    Object.entries(flat(values)).map(([key, value]) => [
      key,
      key.endsWith('mean') && typeof value === 'number' ? Number(value.toPrecision(12)) : value,
    ]),
  )

let python: string
let reals: RealSequence[]

beforeAll(async () => {
  python = await environment('dropins', 'newest')
  const place = new Scripts(python)
  try {
    reals = await withRealTrackers(place, SCRIPT)
  } finally {
    place.dispose()
  }
})

it('real wandb stores history for every sequence', () => {
  expect(reals.filter(({ rows }) => rows.length > 10)).toHaveLength(COUNT)
})

const PYTHONS = {
  'the real package': () => python,
  ...(AGES.includes('oldest') && {
    'the oldest supported package': () => environment('wandb-alone', 'oldest'),
  }),
  // The shared environment has no wandb.
  'the stand-in': () => VENV_PYTHON,
}

describe.each(Object.entries(PYTHONS))('--take wandb with %s', (_, pythonOf) => {
  let place: Scripts
  let sequences: Sequence[]
  let statuses: Status[]

  beforeAll(async () => {
    place = new Scripts(await pythonOf())
    sequences = await withTake(place, 'wandb', SCRIPT)
    statuses = place.runs().flatMap((run) => place.picture(run) ?? [])
  })
  afterAll(() => place.dispose())

  describe.each(upTo(COUNT, 1, FIRST))('seed %i', (seed) => {
    let real: RealSequence
    let ours: Sequence
    let status: Status

    beforeAll(() => {
      real = reals[seed - FIRST]!
      ours = sequences[seed - FIRST]!
      status = statuses.find(({ name }) => name === real.name)!
    })

    it('has the same run.step after each call', () => {
      const trace = ({ steps }: Sequence): string[] => steps.map((step, i) => `${real.calls[i]} -> ${step}`)
      expect(trace(ours)).toEqual(trace(real))
    })

    it('stores the same values at the same steps', () => {
      const points = place.points(status.run).filter(({ metric }) => !/^(sys|torch)\//.test(metric))
      const stored = new Map(points.map(({ metric, step, value }) => [`${metric}@${step}`, Number(value)]))
      expect(Object.fromEntries(withAxisCopies(withoutLateValues(stored, real), real))).toEqual(
        Object.fromEntries(pointsOf(real.rows)),
      )
    })

    it('stores the declared x axes', () => {
      const axes = status.metrics.flatMap(({ metric, stepMetric }) =>
        stepMetric ? [[metric, stepMetric]] : [],
      )
      expect(Object.fromEntries(axes)).toEqual(real.axes)
    })

    it('has the same config, in the script and in the run', () => {
      expect(ours.config).toEqual(real.config)
      const stored = Object.fromEntries(status.params.map(({ key, value }) => [key, value]))
      expect(comparable(stored)).toEqual(comparable(real.storedConfig))
    })

    it('has the same run.summary at each read', () => {
      const reads = ({ summaries }: Sequence): Values[] =>
        // As in `withAxisCopies`, wandb has an `epoch` of 0 before one is logged.
        summaries.map(({ calls, values }) => comparable({ calls, epoch: 0, ...values }))
      expect(reads(ours)).toEqual(reads(real))
    })

    it('stores the same summary', () => {
      const last = status.metrics.map(({ metric, value }) => [metric, value])
      // Intended difference: a deleted key is stored as null.
      const present = (status.summary ?? []).filter(({ value }) => value !== null)
      const assigned = Object.fromEntries(present.map(({ key, value }) => [key, value]))
      const stored = comparable({ ...Object.fromEntries(last), ...assigned })
      const expected = comparable(real.summaries.at(-1)!.values)
      if ('done' in expected) expected['done'] = Number(expected['done'])
      // Offline, wandb has no final summary to read, so values that `finish()` commits are left out.
      const pending = real.isCommitted ? [] : Object.keys(flat(real.rows.at(-1)!.values))
      // Intended difference: a value that was kept at a lower step can be the last one of its metric.
      const late = new Map(pointsOf(real.late))
      for (const { metric, step, value } of status.metrics) {
        if (Object.is(late.get(`${metric}@${step}`), Number(value))) pending.push(metric)
      }
      const isFinal = (key: string): boolean => !pending.some((name) => `${key}/`.startsWith(`${name}/`))
      const keys = Object.keys({ ...expected, ...comparable(assigned) }).filter(isFinal)
      const pick = (values: Values): Values => Object.fromEntries(keys.map((key) => [key, values[key]]))
      expect(pick(stored)).toEqual(pick(expected))
    })
  })
})
