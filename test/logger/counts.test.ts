import { beforeEach, describe, expect, it } from 'vitest'
import { callsOf } from '../../lib/logger/calls.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { FakeJournal } from './fake-journal.ts'

let journal: FakeJournal
let recorder: Recorder
/** Any call with any arguments. */
let run: Record<string, (...given: unknown[]) => void>
beforeEach(() => {
  journal = new FakeJournal()
  recorder = new Recorder(journal, () => {})
  run = callsOf(recorder, '/nowhere') as unknown as typeof run
})
const told = (): unknown[] =>
  journal.payloads.filter(({ kind }) => kind === Kind.counts).map(({ body }) => body as unknown)

describe('run.histogram and run.confusion', () => {
  it('take numbers in any list, and counts with edges', () => {
    const same = [1.5, -2, 3, 3]
    const parts = [[1.5, -2], Int8Array.of(3, 3)]
    for (const values of [same, Float32Array.from(same), parts, new Set(same)]) run.histogram!('w', values)
    run.histogram!('w', BigInt64Array.of(7n, 8n))
    run.histogram!('w', [true, 4n, [NaN]], { step: 9 })
    run.histogram!('w', { counts: [1, 0, 2], edges: [0, 1, 2, 3] }, 12)
    const whole = histogramOf(same)
    expect(told()).toEqual([
      whole, whole, whole, histogramOf([1.5, -2, 3]), histogramOf([7, 8]), histogramOf([1, 4, NaN]),
      { e: 0, first: 0, counts: [1, 0, 2], nan: 0, inf: 0, min: 0, max: 3, sum: 5.5, squares: 12.75 },
    ].map((histogram, i) => ({ name: 'w', step: [0, 1, 2, 3, 4, 9, 12][i], histogram })))
    expect(recorder.refusals.takeLines()).toEqual([])
  })

  it('take classes as numbers or words, and a matrix', () => {
    run.log!({ loss: 1 }, 3)
    run.confusion!('val', ['b', 'a', 'a'], ['b', 'b', 'b'])
    run.confusion!('val', Uint8Array.of(0, 1, 1), [0, 1, 0], { labels: ['no', 'yes'] })
    run.confusion!('val', [10, 9], [9, 9], { step: 7 })
    run.confusion!('val', [[2, 0], [1, 3]], null, { labels: ['no', 'yes'] })
    expect(told()).toEqual([
      { name: 'val', step: 3, confusion: { labels: ['a', 'b'], cells: [0, 1, 2, 1, 1, 1] } },
      { name: 'val', step: 4, confusion: { labels: ['no', 'yes'], cells: [0, 0, 1, 1, 0, 1, 1, 1, 1] } },
      { name: 'val', step: 7, confusion: { labels: ['9', '10'], cells: [0, 0, 1, 1, 0, 1] } },
      { name: 'val', step: 8, confusion: { labels: ['no', 'yes'], cells: [0, 0, 2, 1, 0, 1, 1, 1, 3] } },
    ])
    run.resume!({ step: 7 })
    run.confusion!('val', [1], [1])
    expect(told().at(-1)).toMatchObject({ step: 7 })
  })

  it('tell what they cannot take, and write nothing of it', () => {
    const proxy = new Proxy([1], { get: () => { throw new Error('gone') } })
    for (const [values, options] of [
      [['a']], [null], [[1, undefined]], [proxy], [[1], { step: -1 }], [{ counts: [1], edges: [1] }],
      [{ counts: [0.5], edges: [1, 2] }], [{ counts: [1], edges: [2, 1] }],
    ]) run.histogram!('w', values, options)
    run.histogram!('', [1])
    run.histogram!('w')
    run.confusion!('c', [1, 2], [1], null)
    run.confusion!('c', [[0.1, 0.9]], [1])
    run.confusion!('c', [2], [1], { labels: ['a', 'b'] })
    run.confusion!('c', [[1], [2]], null)
    run.confusion!('c', [[0.5]], null)
    run.confusion!('c', 'ab', 'ab')
    expect(told()).toEqual([])
    const lines = recorder.refusals.takeLines()
    expect(lines.map((line) => line.replace('; it was not logged. Training continues.', '')))
      .toEqual([
        "histogram: 'w': 'a' is not a number", "histogram: 'w': null is not a number",
        "histogram: 'w': a value of type undefined is not a number", "histogram: 'w': gone",
        "histogram: 'w': its step must be an integer from 0 to 2^53-1",
        "histogram: 'w': counts and edges must be finite numbers, with one more edge than counts",
        "histogram: 'w': counts must be non-negative integers",
        "histogram: 'w': edges must be in ascending order",
        "histogram: '': a name must have 1 to 1,024 characters",
        'histogram() was called without values, so it does nothing. It takes name, values, { step }.',
        "confusion: 'c': the lengths differ: 2 actual and 1 predicted classes",
        "confusion: 'c': a value of type object is neither a class index nor a class name",
        "confusion: 'c': class 2 is out of range for 2 labels",
        "confusion: 'c': the matrix must be square, with one label per class",
        "confusion: 'c': the matrix must contain non-negative integer counts, not normalized values",
        "confusion: 'c': classes must be an array",
      ])
  })
})
