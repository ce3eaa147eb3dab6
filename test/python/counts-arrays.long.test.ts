/** run.histogram and run.confusion with the arrays and tensors of NumPy and torch. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { histogramOf, type Histogram } from '../../lib/record/histogram.ts'
import { binsOf, MIXED } from '../record/numbers.ts'
import { python, VENV_PYTHON } from './kit.ts'

const hexOf = (values: readonly number[]): string =>
  `${Buffer.from(Float64Array.from(values).buffer).toString('hex')}\n`

it('NumPy and torch give the bins that Node gives the same numbers, in pieces of any size', async () => {
  const all = await fc.sample(fc.array(MIXED, { maxLength: 60 }), { numRuns: 300, seed: 11 })
  const said = python(`
import json, sys
import numpy as np, torch
from rankzero._media import histogram
from rankzero._media.histogram import histogram_of
histogram.PIECE = 13
for line in sys.stdin:
    values = np.frombuffer(bytes.fromhex(line.strip()))
    tensor = torch.tensor(values.copy(), requires_grad=True)
    numpy = sys.modules.pop("numpy")
    alone = histogram_of(tensor)
    sys.modules["numpy"] = numpy
    both = histogram_of([values[:9], tensor[9:]])
    print(json.dumps([histogram_of(values), histogram_of(tensor), alone, both]))
`, all.map(hexOf).join(''), VENV_PYTHON)
  const theirs = said.trimEnd().split('\n').map((line) => JSON.parse(line) as Histogram[])
  expect(theirs.map((each) => each.map(binsOf)))
    .toEqual(all.map((values) => Array.from({ length: 4 }, () => binsOf(histogramOf(values)))))
})

it('values of any type, and counts with edges', () => {
  const said = python(`
import json, warnings
import numpy as np, torch
from rankzero._media.histogram import histogram_of
warnings.simplefilter("error")
np.seterr(all="raise")
same = [1.5, -2.0, 3.0, 3.0]
def told(values):
    try: return histogram_of(values)
    except Exception as error: return "%s: %s" % (type(error).__name__, error)
like = [
    same, np.array(same, "f2"), np.array(same, object), np.array([same]).T, torch.tensor(same).bfloat16(),
    torch.tensor(same).half().reshape(2, 2), [torch.tensor(each) for each in same], iter(same),
    [np.array(same[:1]), same[1:3], np.float32(3)], tuple(same),
]
print(json.dumps([told(each) for each in like]))
masked = np.ma.array([1, 5, 2], mask=[0, 1, 0])
print(json.dumps([told(each) for each in [
    np.array([1e200, -1e300]), masked, np.array([True, False]), torch.tensor([2**40, 7]), np.uint8([255]),
    np.float64(3),
    torch.tensor(3),
    [], np.zeros((0, 4)), {"a": 1}, np.array(["a"]), np.array([1j]), torch.tensor([1j]),
    np.array(["2024-01-01"], "M8[D]"), b"ab", float("nan"),
]]))
values = np.random.default_rng(1).standard_normal(10_000)
counts, edges = np.histogram(values, bins=30)
rough = histogram_of((counts, edges))
width = 2.0 ** rough["e"]
cut = [int((values < (rough["first"] + i + 1) * width).sum()) for i in range(len(rough["counts"]))]
off = max(abs(a - b) for a, b in zip(np.cumsum(rough["counts"]).tolist(), cut))
print(json.dumps([
    sum(rough["counts"]), [rough["min"], rough["max"]] == [edges[0], edges[-1]],
    bool(off < counts.max() / 4), len(rough["counts"]),
    histogram_of(([0, 2, 0], [0, 1, 1, 2])), histogram_of(([0], [0, 1])),
]))
odd = [(np.array([0.5]), edges[:2]), ([1], [0, np.inf]), ([1, 1], [0, 2, 1])]
print(json.dumps([told(each) for each in odd]))
`, '', VENV_PYTHON)
  const [same, others, edges, odd] = said.trimEnd().split('\n').map((line) => JSON.parse(line) as unknown[])
  const whole = histogramOf([1.5, -2, 3, 3])
  expect(same).toEqual(same!.map(() => whole))
  const none = histogramOf([])
  expect(others).toEqual([
    ...[[1e200, -1e300], [1, NaN, 2], [1, 0], [2 ** 40, 7], [255], [3], [3]].map(histogramOf),
    none, none, 'ValueError: a value of type dict is not a number',
    'ValueError: arrays of type <U1 are not supported',
    'ValueError: arrays of type complex128 are not supported',
    'ValueError: complex numbers are not supported',
    'ValueError: arrays of type datetime64[D] are not supported',
    'ValueError: a value of type bytes is not a number', histogramOf([NaN]),
  ])
  const one = { ...histogramOf([1, 1]), counts: [2] }
  expect(edges).toEqual([10_000, true, true, expect.any(Number), one, none])
  expect(edges![3]).toBeGreaterThanOrEqual(30)
  expect(edges![3]).toBeLessThanOrEqual(62)
  expect(odd).toEqual([
    'ValueError: counts must be non-negative integers: call numpy.histogram() without density=True',
    'ValueError: counts and edges must be finite numbers', 'ValueError: edges must be in ascending order',
  ])
})

it('classes of arrays and tensors, and a ready matrix', () => {
  const said = python(`
import json
import numpy as np, torch
from rankzero._media.confusion import confusion_of
actual, predicted = [0, 2, 2], [0, 2, 1]
print(json.dumps([
    confusion_of(actual, predicted, None), confusion_of(np.array(actual), torch.tensor(predicted), None),
    confusion_of(np.array(actual, float), np.array(predicted, "u1"), None),
    confusion_of(np.array([[1, 0, 0], [0, 0, 0], [0, 1, 1]]), None, None),
    confusion_of(np.array(["b", "a"]), ["a", "a"], np.array(["b", "a"])),
    confusion_of(torch.tensor([True, False]), [1, 1], ["no", "yes"]),
]))`, '', VENV_PYTHON)
  const matrix = { labels: ['0', '1', '2'], cells: [0, 0, 1, 2, 1, 1, 2, 2, 1] }
  expect(JSON.parse(said)).toEqual([
    matrix, matrix, matrix, matrix, { labels: ['b', 'a'], cells: [0, 1, 1, 1, 1, 1] },
    { labels: ['no', 'yes'], cells: [0, 1, 1, 1, 1, 1] },
  ])
})
