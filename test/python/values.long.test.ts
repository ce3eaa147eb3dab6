import { describe, expect, it } from 'vitest'
import type { Bodies } from '../../lib/record/index.ts'
import { Kind } from '../../lib/record/index.ts'
import { leave, python, VENV_PYTHON, type Left } from './kit.ts'

const START = 'import rankzero\nrun = rankzero.init()\n'
const bodiesOf = <T>(left: Left, kind: Kind): T[] =>
  left.taken.filter((record) => record.kind === kind).map(({ body }) => body as T)

describe('what log() takes', () => {
  it('numbers and booleans as doubles, in the order of the names', () => {
    const { journals: [left] } = leave(`${START}
run.log({"a": 0.1, "b": 2**53 - 1, "c": True}, step=0)
run.log({"a": float("nan"), "b": -float("inf"), "c": -0.0}, step=2**53 - 1)
run.log({"c": 3, "a": 1}, step=5.0)
from fractions import Fraction
from decimal import Decimal
run.log({"a": Fraction(1, 2), "b": Decimal("0.25"), "c": False}, step=6)
`)
    expect(left!.logged).toEqual([
      [0, [0.1, 2 ** 53 - 1, 1]], [2 ** 53 - 1, [NaN, -Infinity, -0]], [5, [3, 1]], [6, [0.5, 0.25, 0]],
    ])
    expect(bodiesOf<Bodies['layout']>(left!, Kind.layout)).toEqual([
      { id: 1, names: ['a', 'b', 'c'] }, { id: 2, names: ['c', 'a'] },
    ])
    expect(left!.end).toMatchObject({ logged: 11, refused: 0 })
  })

  it('scalars of NumPy and torch, and tensors on their way', () => {
    const { journals: [left], stderr } = leave(`${START}
import numpy as np, torch
for step in range(3):
    run.log({"f32": np.float32(0.1), "f64": np.float64(0.1), "i": np.int64(7), "b": np.bool_(True),
             "zero": np.array(2.5), "one": np.array([3.5]), "t": torch.tensor(4.5, requires_grad=True),
             "h": torch.tensor(1.5, dtype=torch.bfloat16), "tb": torch.tensor(True), "two": np.zeros(2),
             "huge": np.int64(2**60), "z": np.complex128(1j), "rows": torch.zeros(2),
             "when": np.datetime64("2024-01-01", "ns"), "long": np.timedelta64(5, "ns"),
             "masked": np.ma.masked, "mean": np.ma.array([1, 2], mask=[1, 1]).mean(),
             "int": np.ma.array(5, mask=True), "seen": np.ma.array([5.5]), "u64": np.uint64(2**64 - 1),
             "long double": np.longdouble(1.25), "half": np.float16("inf"), "0d": np.array(2.0, dtype=object),
             "masks": np.ma.array([1, 2], mask=[1, 0])}, step=np.int32(step), weight=np.float32(2))
run.params({"at": np.datetime64("2024-01-01", "ns"), "all": np.array(["2024-01-01"], "datetime64[ns]")})
`, {}, VENV_PYTHON)
    const f32 = Math.fround(0.1)
    expect(left!.logged, stderr).toEqual([0, 1, 2].map((step) =>
      [step, [
        f32, 0.1, 7, 1, 2.5, 3.5, 4.5, 1.5, 1, 2 ** 60, NaN, NaN, NaN, 5.5, 2 ** 64, 1.25, Infinity, 2,
      ]]))
    expect(left!.refused).toEqual({ object: 18 })
    expect(stderr).not.toContain('Warning')
    expect(bodiesOf<Bodies['params']>(left!, Kind.params)[0]!.params).toEqual({
      at: '2024-01-01T00:00:00.000000000', all: ['2024-01-01T00:00:00.000000000'],
    })
    const weights = left!.taken.filter(({ kind }) => kind === Kind.values).map(({ weight }) => weight)
    expect(weights).toEqual([2, 2, 2])
  })

  it('and refuses what is not a number: counted by cause, told once, never raised', () => {
    const { status, stderr, journals: [left] } = leave(`${START}
class Bad:
    def item(self): raise RuntimeError("no")
class Map:
    def keys(self): raise RuntimeError("no")
    def __getitem__(self, name): return 1
for step in range(2):
    run.log({"ok": 1, "s": "x", "n": None, "o": object(), "bad": Bad(), 5: 1, "": 1,
             "x" * 1025: 1}, step=step)
run.log({"ok": 2}, step=-1); run.log({"ok": 2}, step=0.5); run.log({"ok": 2}, step="1")
run.log({"ok": 2}, step=2**53); run.log({"ok": 2}, step=float("nan"))
run.log([1, 2]); run.log(None); run.log(7); run.log(Map()); run.log("abc", step=1)
run.log({"ok": 3}, step=3, weight=-1); run.log({"ok": 4}, step=4, weight="w"); run.log({}, step=9)
run.params(7); run.define("m", reduce="median"); run.resume(step=-1)
run.text(object())
`)
    expect(status).toBe(0)
    expect(left!.logged).toEqual([[0, [1]], [1, [1]], [3, [3]], [4, [4]]])
    expect(left!.refused).toEqual({
      string: 2, null: 2, object: 2, threw: 2, name: 6, step: 5, values: 5,
    })
    expect(left!.end).toMatchObject({ logged: 4, refused: 24 })
    const parts = ['is not a number', 'a step must be', 'a weight must be', 'params', 'define', 'resume']
    for (const part of parts) {
      expect(stderr.split(part).length, part).toBeGreaterThan(1)
    }
    expect(stderr.match(/a string is not a number/g)).toHaveLength(1)
  })

  it('integers, fractions and decimals of any size as the nearest double', () => {
    const { journals: [left] } = leave(`${START}
from decimal import Decimal
from fractions import Fraction
import enum
class Level(enum.IntEnum): HIGH = 3
for step in range(2):
    run.log({"flops": 6 * 7 * 10**21, "odd": 2**53 + 1, "low": -2**60, "huge": 10**400, "deep": -10**400,
             "f": Fraction(10**400, 3), "d": Decimal("1e400"), "n": Decimal("NaN"),
             "e": Level.HIGH}, step=step)
`)
    const values = [4.2e22, 2 ** 53, -(2 ** 60), Infinity, -Infinity, Infinity, Infinity, NaN, 3]
    expect(left!.logged).toEqual([[0, values], [1, values]])
    expect(left!.refused).toEqual({})
  })

  it('any number of names, in as many layouts as it takes', () => {
    const { journals: [left] } = leave(`${START}
run.log({"name %d" % i: i for i in range(70000)}, step=0)
run.log({"n" * 1000 + str(i): i for i in range(1000)}, step=1)
for i in range(3000): run.log({"own %d" % i: i}, step=2)
`)
    const counts = left!.logged.map(([step, values]) => [step, values.length])
    const sum = (step: number): number => counts.reduce((n, [s, count]) => n + (s === step ? count! : 0), 0)
    expect([sum(0), sum(1), sum(2)]).toEqual([70_000, 1000, 3000])
    expect(left!.end).toMatchObject({ logged: 74_000 })
  })
})

describe('what image(), figure(), audio() and table() make', () => {
  const made = (code: string): unknown =>
    JSON.parse(python(`import json\nfrom rankzero._media import media, png\n${code}`, '', VENV_PYTHON))

  it('of an array the same picture as of its numbers', () => {
    expect(made(`
import numpy as np, torch
random = np.random.default_rng(1)
arrays = [random.random((9, 11, 3)), random.random((9, 11)).astype("f4") * 7 - 3, random.random((5, 6)) > 0.5,
          random.integers(-5, 300, (4, 5, 4)), np.array([[np.nan, np.inf], [0.5, 0.1]]),
          np.eye(3, dtype="u1")]
same = [png.png_of(each) == png.png_of(each.tolist()) for each in arrays]
same += [png.png_of(each, minmax=(0, 2)) == png.png_of(each.tolist(), minmax=(0, 2)) for each in arrays]
channels = png.png_of(torch.tensor(arrays[0].transpose(2, 0, 1)), "first") == png.png_of(arrays[0])
print(json.dumps([same, channels]))`)).toEqual([Array(12).fill(true), true])
  })

  it('of a data frame a table in which formulas are text', () => {
    expect(made(`
import pandas, polars
columns = {"=a": [1.5, -2.0, float("-inf")], "b": ["=1", 'x,"=y"\\n=z', "-3"], "c": ["@", '-q"r', "ok"]}
frames = [pandas.DataFrame(columns), polars.DataFrame(columns)]
print(json.dumps([media.table_of(each).decode() for each in frames]))`))
      .toEqual(Array(2).fill(`'=a,b,c\n1.5,'=1,'@\n-2.0,"x,""=y""\n=z","'-q""r"\n-inf,-3,ok\n`))
  })

  it('of channels in front, and of 16 bits, the sound that they are', () => {
    expect(made(`
import numpy as np
front = np.linspace(-1, 1, 40).reshape(2, 20)
print(json.dumps([media.audio_of(front, 8) == media.audio_of(front.T.tolist(), 8),
                  list(media.audio_of(np.array([1000, -5], "i2"), 8)[44:])]))`))
      .toEqual([true, [232, 3, 251, 255]])
  })

  it('of a figure with random names the same page each time', () => {
    expect(made(`
import uuid
class Figure:
    def to_html(self):
        name = uuid.uuid4()
        return '<div id="%s"></div><script>draw("%s")</script>' % (name, name)
print(json.dumps(media.page_of(Figure()).decode()))`))
      .toBe('<div id="figure"></div><script>draw("figure")</script>')
  })
})

describe('params, text, define, resume', () => {
  it('are written as JSON can say them', () => {
    const { journals: [left] } = leave(`${START}
import argparse, dataclasses, datetime, pathlib
@dataclasses.dataclass
class Opt: lr: float = 0.1
loop = {}; loop["self"] = loop
run.params({"a": (1, 2.5, None), "n": float("inf"), "big": 2**70, "s": {3}, "p": pathlib.Path("/x"),
            "o": Opt(), "ns": argparse.Namespace(k=1), "loop": loop, 7: True, "b": b"x",
            "\\ud800": "\\udc00"})
run.text("line with \\u6f22"); run.define("loss/*", reduce="max"); run.resume(step=40)
`)
    const [params] = bodiesOf<Bodies['params']>(left!, Kind.params)
    expect(params!.params).toEqual({
      a: [1, 2.5, null], n: 'Infinity', big: `${2n ** 70n}`, s: [3], p: '/x', o: { lr: 0.1 }, ns: { k: 1 },
      loop: { self: '[circular]' }, 7: true, b: 'x', '\ud800': '\udc00',
    })
    expect(left!.texts).toEqual([{ line: 'line with 漢' }])
    expect(bodiesOf(left!, Kind.define)).toEqual([{ metric: 'loss/*', reduce: 'max' }])
    expect(bodiesOf(left!, Kind.resume)).toEqual([{ step: 40, rule: 2 }])
  })

  it('a text over 1 MiB is cut and marked, large params go one by one', () => {
    const { journals: [left] } = leave(`${START}
run.text("é" * 2**20); run.params({"a": "x" * 600000, "b": "y" * 600000, "c": "z" * 2000000})
`)
    const [text] = left!.texts
    expect([text!.cut, Buffer.byteLength(text!.line) <= 2 ** 20 - 4096, text!.line.length > 500_000])
      .toEqual([true, true, true])
    expect(bodiesOf<Bodies['params']>(left!, Kind.params).map(({ params }) => Object.keys(params)))
      .toEqual([['a'], ['b'], ['c']])
  })
})
