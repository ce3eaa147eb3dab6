/** Different names never share an MLflow key. */
import { describe, expect, it } from 'vitest'
import { pointsOf } from '../../lib/backend/core-series.ts'
import { newsOf } from '../../lib/backend/mlflow/core-facts.ts'
import { MetricKeys } from '../../lib/backend/mlflow/core-keys.ts'
import { nameOf } from '../../lib/backend/mlflow/core-names.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'

const digested = (start: string) => expect.stringMatching(new RegExp(`^${start}-[0-9a-f]{8}$`))

/** Keys by series name, for a run whose two ranks log these names at each step, read from row `from`. */
function keysOf(steps: string[][], from = 1): Record<string, string> {
  const trainers = launchOf(2, 1000).map((one, rank) => {
    let step = 0
    return one.train(0, steps.length - 1, () =>
      Object.fromEntries(steps[step++]!.map((name) => [name, rank])),
    )
  })
  const [keys, found] = [new MetricKeys(true), {} as Record<string, string>]
  for (const row of readRows(deliver(newDesk(), trainers).drain().ledger, from)) {
    if (row === 'idle') break
    if (row === 'busy') continue
    for (const [name] of pointsOf(row, 'none')) {
      const key = keys.keyOf(name, row)
      expect(found[name] ?? key).toBe(key)
      found[name] = key
    }
  }
  expect(new Set(Object.values(found)).size).toBe(Object.keys(found).length)
  return found
}

describe('metrics', () => {
  const [at, plain] = ['mAP@0.5', 'mAP_0.5']

  it('keep the readable key when nothing collides', () => {
    expect(keysOf([[at]])).toMatchObject({ [at]: plain, [`${at}/min`]: `${plain}/min` })
  })

  it.each([
    [[[at], [plain], [at, plain]], at, plain],
    [[[plain], [at], [at, plain]], plain, at],
    [[[at, plain], [at], [at, plain]], plain, at],
  ])('stay apart in %j, also for a reader that starts later', (steps, first, second) => {
    const keys = keysOf(steps)
    expect(keys).toMatchObject({ [first]: plain, [second]: digested(plain) })
    expect(keys[`${second}/max`]).toBe(`${keys[second]}/max`)
    const later = keysOf(steps, 2)
    expect(later).toMatchObject({ [second]: keys[second] })
    expect(keys).toMatchObject(later)
  })

  it("stay apart from another metric's statistics, and from a name that equals a digest", () => {
    expect(keysOf([['a@1', 'a_1/min']])).toMatchObject({
      'a_1/min': 'a_1/min',
      'a@1/min': digested('a_1/min'),
    })
    const taken = keysOf([['a@', 'a_']])['a@']!
    expect(keysOf([['a@', 'a_', taken]])).toMatchObject({ [taken]: taken, 'a@': digested('a_') })
  })
})

it("follows MLflow's rules, and keeps the names of earlier releases for their runs", () => {
  const names = ['val:acc', '..x', 'a/..x', 'a//b', 'é 1']
  expect(names.map((name) => nameOf(name, true))).toEqual([
    'val:acc',
    digested('__x'),
    'a/..x',
    digested('a/b'),
    'é 1',
  ])
  expect(['val:acc', 'a@b%'].map((name) => nameOf(name))).toEqual(['val_acc-d2250c59', 'a_b_-d09e610d'])
})

describe('parameters and tags', () => {
  /** Tells a server of each picture in turn. It never changes a parameter. */
  function told(...pictures: object[]) {
    const known = { params: new Map<string, string>(), tags: new Map<string, string>() }
    for (const own of pictures) {
      const picture = { params: [], failed: [], backends: [], ...own } as unknown as RunStatus
      const news = newsOf(picture, [], known, true)
      for (const kind of ['params', 'tags'] as const) {
        for (const { key, value } of news[kind]) known[kind].set(key, value)
      }
      expect(newsOf(picture, [], known, true)).toEqual({ params: [], tags: [] })
    }
    return { params: [...known.params], tags: [...known.tags] }
  }
  const [at, plain] = [
    { key: 'k@1', value: 'at' },
    { key: 'k_1', value: 'plain' },
  ]

  it.each([
    [[at], 'at', 'plain'],
    [[plain], 'plain', 'at'],
    [[], 'plain', 'at'],
  ])('stay apart after %j', (before, first, second) => {
    const expected = [
      ['k_1', first],
      [digested('k_1'), second],
    ]
    expect(told({ params: before }, { params: [at, plain] })).toEqual({ params: expected, tags: [] })
    expect(told({ others: before }, { others: [at, plain] }).tags).toEqual(expected)
  })

  it('tell a nested field from a name with a slash', () => {
    const params = [
      { key: 'a', value: { b: 1 } },
      { key: 'a/b', value: 2 },
    ]
    expect(told({ params }).params).toEqual([
      ['a/b', '1'],
      [digested('a/b'), '2'],
    ])
  })
})
