/** run.histogram and run.confusion: the same bins as in Node, on the whole road, and merged over ranks. */
import * as fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { histogramOf, histogramOfBins, type Histogram } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { binsOf, MIXED } from '../record/numbers.ts'
import type { Place } from '../scenario/harness.ts'
import { leave, python } from './kit.ts'
import { rounds } from '../setup/tier.ts'

const places: Place[] = []
afterAll(() => places.forEach((place) => place.dispose()))

it('a histogram has the bins that Node gives the same numbers, whole or in parts', async () => {
  const all = await fc.sample(fc.array(MIXED, { maxLength: 60 }), { numRuns: rounds(500), seed: 7 })
  const said = python(`
import json, struct, sys
from rankzero._media.histogram import histogram_of
for line in sys.stdin:
    data = bytes.fromhex(line.strip())
    values = list(struct.unpack("<%dd" % (len(data) // 8), data))
    print(json.dumps([histogram_of(values), histogram_of([values[:9], values[9:]])]))
`, all.map((values) => `${Buffer.from(Float64Array.from(values).buffer).toString('hex')}\n`).join(''))
  const theirs = said.trimEnd().split('\n').map((line) => JSON.parse(line) as Histogram[])
  expect(theirs.map((each) => each.map(binsOf)))
    .toEqual(all.map((values) => [binsOf(histogramOf(values)), binsOf(histogramOf(values))]))
  theirs.forEach(([{ sum, squares } = histogramOf([])], i) => {
    const ours = histogramOf(all[i]!)
    expect(sum).toBeCloseTo(ours.sum, -Math.log10(Math.max(1e-9, ours.squares ** 0.5 * 1e-12)))
    expect(squares / (ours.squares || 1)).toBeCloseTo(ours.squares === 0 ? 0 : 1, 9)
  })
})

it('counts with edges become the same in Python and Node', async () => {
  const width = fc.oneof(fc.double({ min: 0, max: 9, noNaN: true }), fc.constant(0.1))
  const edged = fc.array(fc.record({ count: fc.nat(50), width }), { minLength: 1, maxLength: 40 })
  const all = (await fc.sample(edged, { numRuns: rounds(300), seed: 3 })).map((bins) => ({
    counts: bins.map(({ count }) => count),
    edges: bins.reduce((edges, { width }) => [...edges, edges.at(-1)! + width], [-3.5]),
  }))
  const said = python(`
import json, sys
from rankzero._media.histogram import histogram_of
for line in sys.stdin:
    bins = json.loads(line)
    print(json.dumps(histogram_of((bins["counts"], bins["edges"]))))
`, all.map((bins) => `${JSON.stringify(bins)}\n`).join(''))
  const ours = all.map((bins) => histogramOfBins(bins.counts, bins.edges))
  expect(said.trimEnd().split('\n').map((line) => JSON.parse(line) as Histogram)).toEqual(ours)
  ours.forEach(({ counts }, i) => {
    expect(counts.every((count) => count >= 0)).toBe(true)
    expect(sumOf(counts)).toBe(sumOf(all[i]!.counts))
  })
})

const sumOf = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0)

const BEGIN = 'import rankzero\nrun = rankzero.init()\n'

describe('what they take', () => {
  it('steps as log() does: the current one, and the next where the name has counts already', () => {
    const { journals: [left], stderr } = leave(`${BEGIN}
run.histogram("w", [1])
run.log({"loss": 1})
run.histogram("w", [2])
run.histogram("v", [3])
run.confusion("w", ["a"], ["b"])
run.log({"loss": 2})
run.histogram("w", [4], step=9)
run.log({"acc": 2})
run.resume(1)
run.histogram("w", [5])
`)
    const said = left!.taken.filter(({ kind }) => kind === Kind.counts).map(({ body }) => body)
    expect(said, stderr).toMatchObject([
      { name: 'w', step: 0 }, { name: 'w', step: 1 }, { name: 'v', step: 1 }, { name: 'w', step: 1 },
      { name: 'w', step: 9 }, { name: 'w', step: 1 },
    ])
    expect(left!.logged).toEqual([[0, [1]], [1, [2]], [9, [2]]])
    expect(said[3]).toEqual({ name: 'w', step: 1, confusion: { labels: ['a', 'b'], cells: [0, 1, 1] } })
  })

  it('and what is no number or no class is told, once each, and never raised', () => {
    const { status, journals: [left], stderr } = leave(`${BEGIN}
for _ in range(2):
    run.histogram("words", ["a", 1])
    run.histogram("none", None)
    run.histogram("", [1])
    run.histogram("step", [1], step=-1)
    run.histogram("odd", ([0.5, 1], [0, 1, 2]))
    run.histogram("fewer")
    run.confusion("long", [1, 2], [1])
    run.confusion("scores", [1], [[0.1, 0.9]])
    run.confusion("labels", [1, 2], [1, 2], labels=["a", "b"])
    run.confusion("matrix", [[1, 2], [3]])
run.histogram("whole", [True, 2])
run.end()
run.histogram("late", [1])
`)
    expect(status, stderr).toBe(0)
    expect(left!.taken.filter(({ kind }) => kind === Kind.counts)).toHaveLength(1)
    const lines = stderr.split('\n').filter((line) => line.includes('rankzero:'))
    expect(lines).toEqual([
      "histogram: 'words': 'a' is not a number", "histogram: 'none': None is not a number",
      "histogram: '': a name must be a str of 1 to 1,024 characters",
      "histogram: 'step': its step must be an integer from 0 to 2^53-1",
      "histogram: 'odd': counts must be non-negative integers: call numpy.histogram() without density=True",
      'histogram() was called without values, so it does nothing',
      "confusion: 'long': the lengths differ: 2 actual and 1 predicted classes",
      "confusion: 'scores': classes must be one-dimensional: pass the argmax() of the scores",
      "confusion: 'labels': class 2 is out of range for 2 labels",
      "confusion: 'matrix': the matrix must be square, with one label per class",
      'the run has already ended',
    ].map((text) => expect.stringContaining(text) as string))
  })
})
