/** Frameworks train to bit-identical results with the real trackers and under `--take`. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { environment } from './environment.ts'
import { Scripts } from './kit.ts'
import { withRealTrackers, withTake } from './sides.ts'

interface Trained {
  results: Record<string, { result: unknown; nextRandom: number[] }>
  /** The steps and values in the real trackers' files. */
  metrics: Record<string, [number, number][]>
}

const places: Scripts[] = []
let real: Trained
let taken: Trained
let points: ReturnType<Scripts['points']>

// Imports take longer than the trainings, so one process per side runs all of them.
beforeAll(async () => {
  const python = await environment('dropins', 'newest')
  const [theirs, ours] = [new Scripts(python), new Scripts(python)]
  places.push(theirs, ours)
  real = await withRealTrackers(theirs, ['same_results.py'])
  taken = await withTake(ours, 'wandb,tensorboard', ['same_results.py'])
  points = ours.runs().flatMap((run) => ours.points(run))
})

afterAll(() => {
  for (const place of places) place.dispose()
})

describe.each([
  ['Lightning with its default logger', 'default_logger/loss', 8],
  ['Lightning with WandbLogger', 'wandb_logger/loss', 8],
  ['Fabric', 'fabric/loss', 4],
  ['transformers', 'train/loss', 3],
  ['accelerate', 'accelerate/loss', 4],
  ['Stable-Baselines3', 'train/value_loss', 7],
  ['Optuna', 'cost', 5],
])('%s', (training, metric, count) => {
  it('reaches the same result and random state', () => {
    expect(real.results).toHaveProperty([training])
    expect(taken.results[training]).toEqual(real.results[training])
  })

  it(`stores ${metric} as the real tracker does`, () => {
    const stored = points.filter((point) => point.metric === metric).map(({ step, value }) => [step, value])
    expect(stored).toHaveLength(count)
    expect(stored).toEqual(real.metrics[metric])
  })
})

it('stores every metric that the real trackers have', () => {
  const stored = new Set(points.map(({ metric }) => metric))
  expect(Object.keys(real.metrics).filter((metric) => !stored.has(metric))).toEqual([])
})
