import { beforeEach, describe, expect, it } from 'vitest'
import { callsOf } from '../../lib/logger/calls.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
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
const said = (): string[] => recorder.refusals.takeLines()
const points = () => journal.records.map(({ values, step, weight }) => [values[0], step, weight])

describe('log()', () => {
  it('takes step and weight in their places too', () => {
    run.log!({ a: 1 }, 100)
    run.log!({ a: 2 }, 200, 32)
    run.log!({ a: 3 }, undefined, 8)
    run.log!({ a: 4 }, { step: 300, weight: 16 }, undefined)
    expect(points()).toEqual([[1, 100, NaN], [2, 200, 32], [3, 201, 8], [4, 300, 16]])
    expect(said()).toEqual([])
  })

  it('tells once of an option that it does not have, and logs the values', () => {
    for (let i = 0; i < 3; i++) run.log!({ a: i }, { step: i, commit: false })
    run.log!({ a: 3 }, { Step: 9 })
    run.log!({ a: 4 }, 'train')
    run.log!({ a: 5 }, 7, 1, 'more')
    expect(points().map(([value, step]) => [value, step]))
      .toEqual([[0, 0], [1, 1], [2, 2], [3, 3], [4, 4], [5, 7]])
    expect(said()).toEqual([
      'log(): commit (false) is ignored. It takes values, { step, weight }.',
      'log(): Step (9) is ignored. It takes values, { step, weight }.',
      'log(): argument 2 ("train") is ignored. It takes values, { step, weight }.',
      'log(): argument 4 ("more") is ignored. It takes values, { step, weight }.',
    ])
    expect(recorder.refusals.report()).toEqual({ values: {}, causes: { argument: 6 } })
    expect(recorder.refusals.total).toBe(0)
  })

  it('without anything is refused', () => {
    run.log!()
    expect(recorder.refusals.report()!.causes).toEqual({ values: 1 })
  })
})

describe('the others', () => {
  it('take what they know and tell the rest', () => {
    run.define!('loss', 'max')
    run.define!('acc', { reduce: 'min', summary: 'max' })
    run.resume!(7)
    run.define!('tokens', { merge: 'sum', rate: true })
    run.text!('a line', 0.5)
    run.tags!(['a', 'b'], 'c')
    run.params!({ lr: 1 }, { lr: 2 })
    run.asset!({ uri: 's3://b/model' }, 'final', 'model', 3)
    expect(journal.payloads.map(({ body }) => body)).toEqual([
      { metric: 'loss', reduce: 'max' }, { metric: 'acc', reduce: 'min' }, { step: 7, rule: 2 },
      { metric: 'tokens', reduce: 'sum', merge: 'sum', rate: true }, { line: 'a line' },
      { tags: ['a', 'b'] }, { params: { lr: 1 } },
      { name: 'final', type: 'model', step: 3, size: null, sha256: null, uri: 's3://b/model' },
    ])
    expect(said()).toEqual([
      'define(): summary ("max") is ignored. '
        + 'It takes metric, { reduce, best, over, merge, rate, stepMetric }.',
      'text(): argument 2 (0.5) is ignored. It takes line.',
      'tags(): argument 2 ("c") is ignored. It takes tags.',
      'params(): argument 2 (an object) is ignored. It takes values.',
    ])
  })

  it.each([
    'params', 'text', 'alert', 'asset', 'html', 'other', 'tags', 'name', 'define', 'resume', 'image',
    'figure',
    'audio', 'video', 'table',
  ])(
    '%s() never throws, and writes nothing without arguments', (name) => {
      const no = () => { throw new Error('trap') }
      run[name]!()
      expect([journal.payloads, said().length]).toEqual([[], 1])
      const hostile = new Proxy({}, { get: no, ownKeys: no, getPrototypeOf: no })
      for (const odd of [hostile, null, undefined, 5n, Symbol('x'), () => 1, [], new Map()]) {
        run[name]!(odd)
        run[name]!(odd, odd)
        run[name]!('x', odd, odd, odd, odd, odd)
      }
    })
})
