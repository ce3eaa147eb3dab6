import { describe, expect, it } from 'vitest'
import { Shapes, type Layout } from '../../lib/logger/values/shapes.ts'
import { Random } from '../sim/random.ts'
import { VARIETIES } from '../state/varying-names.ts'

function shapesOf(max: { names: number; layouts: number }) {
  const defined: Layout[] = []
  return { defined, shapes: new Shapes((layout) => defined.push(layout), max) }
}

describe('shapes', () => {
  it('are one per list of names, also where joined names look alike', () => {
    const { shapes, defined } = shapesOf({ names: 100, layouts: 100 })
    const lists = [['a', 'b'], ['ab'], ['a1:b'], ['b', 'a'], ['1:a', 'b'], ['1', 'a1:b']]
    expect(new Set(lists.map((names) => shapes.of(names))).size).toBe(lists.length)
    expect(lists.map((names) => shapes.of(names).names)).toEqual(lists)
    expect(defined.map(({ names }) => names)).toEqual(lists)
  })

  it.each([['layouts', { names: 100, layouts: 2 }], ['names held', { names: 5, layouts: 100 }]])(
    'beyond the limit of %s are made of layouts of one name, each defined once', (_, max) => {
      const { shapes, defined } = shapesOf(max)
      shapes.of(['a', 'b'])
      shapes.of(['b', 'c'])
      const odd = shapes.of(['a', 'c'])
      expect(odd.id).toBe(-1)
      expect(odd.layouts.map(({ names }) => names)).toEqual([['a'], ['c']])
      expect(shapes.of(['c', 'a']).layouts).toEqual([...odd.layouts].reverse())
      expect(defined).toHaveLength(4)
      expect(shapes.of(['a', 'b']).id).toBe(defined[0]!.id)
    })

  it.each(Object.entries(VARIETIES))('of calls with a step reuse their layouts: %s', (_, namesAt) => {
    const [{ shapes, defined }, random] = [shapesOf({ names: 1e6, layouts: 1e6 }), new Random(1, 0)]
    const calls = Array.from({ length: 1000 }, (_, step) => namesAt(random, step))
    const sets = new Map(calls.map((one) => [one.join(), one]))
    for (const names of sets.values()) {
      const { layouts, spans } = shapes.of(names, true)
      expect(layouts.flatMap((layout) => layout.names)).toEqual(names)
      expect(spans.reduce((sum, { size }) => sum + size, 0)).toBe(names.length)
    }
    expect(defined.filter(({ names }) => names.includes('loss')).length).toBeLessThanOrEqual(33)
    const again = [1, 2].map(() => shapes.of(['loss', 'again'], true).layouts.length)
    expect(again).toEqual([2, 1])
    expect(shapes.of(['loss', 'without a step']).layouts).toHaveLength(1)
  })

  it('admit names up to the limit, and known ones for ever', () => {
    const { shapes } = shapesOf({ names: 2, layouts: 9 })
    const admitted = ['a', 'b', 'c', 'a', 'b'].map((name) => shapes.admit(name))
    expect(admitted).toEqual([true, true, false, true, true])
  })
})
