/** Missing evidence never passes a check of `doctor --gpu`. */
import { expect, it } from 'vitest'
import { judge, type Evidence, type Seen } from '../../lib/cli/doctor/core-gpu.ts'

const seen: Seen = {
  weights: { result: 'digest' },
  values: { points: [['loss', 3, '-inf', 2]] },
  synchronizations: { result: ['adam.py:1'] },
  graph: {},
}
const point = { metric: 'loss', step: 3, value: -Infinity, weight: 2 }
const findings = [
  { kind: 'nonfinite', ranks: [1] },
  { kind: 'hang', ranks: [0] },
]
const healthy = { plain: seen, logged: seen, faults: {}, points: [point], findings }
const STAGES = ['values', 'synchronization', 'graph capture', 'weights']

it.each<[string, object, string[], string]>([
  ['nothing', {}, [], ''],
  ['a missing point', { points: [] }, ['values'], 'failed'],
  ['a lost weight', { points: [{ ...point, weight: null }] }, ['values'], 'failed'],
  ['a crash with rankzero', { logged: { error: 'SIGSEGV' } }, STAGES, 'failed'],
  ['a crash without it', { plain: { error: 'SIGSEGV' } }, STAGES, 'not run'],
  ['no finding', { findings: [] }, ['NaN', 'hang'], 'failed'],
  ['both ranks', { findings: [findings[0], { kind: 'hang', ranks: [0, 1] }] }, ['hang'], 'failed'],
])('with %s', (_, change, names, result) => {
  const others = judge({ ...healthy, ...change } as Evidence).filter((one) => one.result !== 'passed')
  expect(others.map((one) => [one.name, one.result])).toEqual(names.map((name) => [name, result]))
})
