/** run.histogram and run.confusion: the same bins as in Node, on the whole road, and merged over ranks. */
import fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { histogramOf, histogramOfBins, type Histogram } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { binsOf, MIXED } from '../record/numbers.ts'
import { Place } from '../scenario/harness.ts'
import { envOf, leave, PYTHON, python, script } from './kit.ts'
import { LONG, rounds } from '../setup/tier.ts'

const places: Place[] = []
afterAll(() => places.forEach((place) => place.dispose()))

it('a histogram has the bins that Node gives the same numbers, whole or in parts', () => {
  const all = fc.sample(fc.array(MIXED, { maxLength: 60 }), { numRuns: rounds(500), seed: 7 })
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

it('counts with edges become the same in Python and Node', () => {
  const width = fc.oneof(fc.double({ min: 0, max: 9, noNaN: true }), fc.constant(0.1))
  const edged = fc.array(fc.record({ count: fc.nat(50), width }), { minLength: 1, maxLength: 40 })
  const all = fc.sample(edged, { numRuns: rounds(300), seed: 3 }).map((bins) => ({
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

it('those of all ranks are one per step, and are read back', LONG, async () => {
  const place = new Place()
  places.push(place)
  const trainer = script(place, `
import rankzero
run = rankzero.init()
for step in range(3):
    run.log({"loss": step}, step=step)
    run.histogram("grads/0", [run.rank + i / 64 for i in range(64)])
    run.confusion("val", ["cat", "dog"], ["cat", "cat" if run.rank else "dog"], step=step)
run.histogram("grads/0", [run.rank], step=1)
`)
  const done = await place.run(['run', '--nproc', '2', '--', PYTHON, trainer], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  const asked = await place.run([PYTHON, script(place, `
import json, rankzero
run = rankzero.read()
last = run.confusions()[-1]
print(json.dumps([run.histograms("grads/*"), last, last.matrix]))
print(run.histograms("grad/0"))
`, 'ask.py')], envOf(place))
  const [told, none] = asked.stdout.trimEnd().split('\n')
  const [histograms, last, matrix] = JSON.parse(told!) as [unknown[][], unknown[], number[][]]
  const whole = [0, 1].flatMap((rank) => Array.from({ length: 64 }, (_, i) => rank + i / 64))
  const { counts, nan, inf, min, max, sum, squares } = histogramOf(whole)
  const edges = Array.from({ length: 129 }, (_, i) => i / 64)
  const first = ['grads/0', 0, [0, 1], counts, edges, nan, inf, min, max, sum, squares]
  expect(histograms).toEqual([first, expect.anything(), first.with(1, 2)])
  expect(histograms[1]!.slice(7)).toEqual([0, 1, 1, 1])
  expect(last).toEqual(['val', 2, [0, 1], ['cat', 'dog'], [0, 0, 2, 1, 0, 1, 1, 1, 1]])
  expect(matrix).toEqual([[2, 0], [1, 1]])
  expect([none, asked.stderr]).toEqual([
    '[]', expect.stringContaining("no histogram matches 'grad/0': did you mean 'grads/0'?"),
  ])

  const run = read('latest', { dir: place.dir })
  expect(run.status.counts).toEqual([
    { type: 'histogram', name: 'grads/0', step: 2 }, { type: 'confusion', name: 'val', step: 2 },
  ])
  expect([...run.histograms('grads/0')][0]).toEqual({
    name: 'grads/0', step: 0, ranks: [0, 1], counts, edges, nan, inf, min, max, sum, squares,
  })
  expect([...run.confusions()].map(({ matrix }) => matrix)).toEqual([matrix, matrix, matrix])
})
