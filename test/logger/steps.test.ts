import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { STEP_MAX } from '../../lib/logger/limits.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import { Shapes } from '../../lib/logger/values/shapes.ts'
import { nextStep, take } from '../../lib/logger/steps.ts'
import { FakeJournal } from './fake-journal.ts'

type Call = [names: string, step?: number]

/** The steps that calls get; each letter is a metric. */
function stepsOf(...calls: Call[]): number[] {
  const journal = new FakeJournal()
  const recorder = new Recorder(journal, () => {})
  for (const [names, step] of calls) {
    recorder.log(Object.fromEntries([...names].map((name) => [name, 1])), { step })
  }
  return journal.records.map((record) => record.step)
}

describe('calls without a step', () => {
  it.each<[string, Call[], number[]]>([
    ['two dicts in turn share a step', [['a'], ['b'], ['a'], ['b'], ['a']], [0, 0, 1, 1, 2]],
    ['one repeated metric takes the others along', [['a'], ['ab'], ['b'], ['c']], [0, 1, 2, 2]],
    ['a step that is given once is where they begin', [['l', 5], ['a'], ['a'], ['l']], [5, 5, 6, 6]],
    ['a step that is given each time is shared', [['l', 5], ['a'], ['l', 6], ['a']], [5, 5, 6, 6]],
    ['epochs of another metric do not take the place of steps',
      [['a'], ['a'], ['a'], ['v', 0], ['a'], ['a'], ['v', 1], ['a']], [0, 1, 2, 0, 3, 4, 1, 5]],
    ['a late value of an old step leaves the others alone',
      [['a'], ['a'], ['a'], ['v', 1], ['a'], ['v']], [0, 1, 2, 1, 3, 3]],
    ['a metric that has nothing there joins an earlier step', [['a', 9], ['b', 2], ['c']], [9, 2, 2]],
    ['metrics that part keep what they had', [['abc'], ['abc'], ['ab', 0], ['c'], ['a']], [0, 1, 0, 2, 2]],
  ])('%s', (_, calls, steps) => expect(stepsOf(...calls)).toEqual(steps))

  it('never take the place of a value, whatever was logged before', async () => {
    const names = fc.uniqueArray(fc.constantFrom(...'abcdef'), { minLength: 1 }).map((list) => list.join(''))
    const call = fc.tuple(names, fc.option(fc.nat(12), { nil: undefined }))
    await fc.assert(fc.property(fc.array(call, { maxLength: 60 }), (calls) => {
      const seen = new Set<string>()
      const steps = stepsOf(...calls)
      let current = 0
      calls.forEach(([metrics, given], i) => {
        const step = steps[i]!
        const points = [...metrics].map((name) => `${name}${step}`)
        if (given === undefined) {
          expect(points.filter((point) => seen.has(point))).toEqual([])
          const isFree = [...metrics].every((name) => !seen.has(`${name}${current}`))
          // What lies between two values counts as taken, so that a free step may be passed over.
          expect(step === current ? isFree : step > current).toBe(true)
        }
        for (const point of points) seen.add(point)
        current = step
      })
    }), { numRuns: 500 })
  })

  it('replace only the metrics that resume() names', () => {
    const journal = new FakeJournal()
    const recorder = new Recorder(journal, () => {})
    for (const step of [0, 5]) recorder.log({ loss: 1, acc: 1 }, { step })
    recorder.resume({ step: 2, metrics: 'l*' })
    recorder.log({ loss: 1 })
    recorder.log({ acc: 1 })
    expect(journal.records.slice(-2).map(({ step }) => step)).toEqual([2, 6])
  })

  it('hold beyond the limit of shapes, and at the last of all steps', () => {
    const shapes = new Shapes(() => {}, { names: 9, layouts: 1 })
    const [ab, a, b] = [['a', 'b'], ['a'], ['b']].map((names) => shapes.of(names))
    take(ab!.spans, 4)
    expect([nextStep(a!.spans, 4), nextStep(b!.spans, 4)]).toEqual([5, 6])
    take(shapes.of(['z']).spans, STEP_MAX)
    expect(nextStep(shapes.of(['z']).spans, STEP_MAX)).toBe(STEP_MAX)
  })
})
