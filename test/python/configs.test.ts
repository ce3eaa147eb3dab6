/** Configs and nested metrics in the Python client, with the standard library alone. */
import { expect, it } from 'vitest'
import { Kind, type Bodies } from '../../lib/record/index.ts'
import { leave, type Left } from './kit.ts'

const bodiesOf = <T>(left: Left, kind: Kind): T[] =>
  left.taken.filter((record) => record.kind === kind).map(({ body }) => body as T)
const configOf = (left: Left): unknown => bodiesOf<Bodies['open']>(left, Kind.open)[0]!.config

it('an unreadable or oversized value costs only that value, with a warning that names it', () => {
  const { journals: [left], stderr, stdout } = leave(`
import dataclasses, types, typing, rankzero
@dataclasses.dataclass
class Model:
    registry: typing.ClassVar[dict] = {}
    seed: dataclasses.InitVar[int]
    late: int = dataclasses.field(init=False)
    width: int = 8
class Lazy(dict):
    def __getitem__(self, key): return 1 / super().__getitem__(key)
run = rankzero.init(config=types.SimpleNamespace(
    ids=list(range(300_000)), model=Model(1), lazy=Lazy(a=0, b=2), text="x" * 600_000, after={"lr": [0.1]}))
print(run.config.after)
run.config.update(Lazy(c=0, d=4))
`)
  expect(configOf(left!)).toEqual({
    ids: '[too large]', model: { late: '[threw]', width: 8 }, lazy: { a: '[threw]', b: 0.5 },
    text: '[too large]', after: { lr: [0.1] },
  })
  expect(bodiesOf(left!, Kind.params)).toEqual([{ params: { c: '[threw]', d: 0.25 } }])
  expect(stdout).toBe("{'lr': [0.1]}\n")
  for (const part of ["'model.late' cannot be read (AttributeError", "'lazy.a'", "'text'", "'ids'", "'c'"]) {
    expect(stderr).toContain(part)
  }
})

it('equal configs are recorded equally, whatever the hash seed and the addresses', () => {
  const [first, second] = ['1', '2'].map((PYTHONHASHSEED) => configOf(leave(`
import functools, rankzero
padding = [object() for _ in range(1000 * ${PYTHONHASHSEED})]
class Loss:
    def weigh(self): pass
def fit(): pass
names = {"query", "key", "value", "output", "up", "down"}
rankzero.init(config={
    "names": names, "mixed": {10, 9, "a", (1, 2)}, "fit": fit, "loss": Loss(), "method": Loss().weigh,
    "type": Loss, "partial": functools.partial(fit, Loss(), on=names), "by": {frozenset(names): 1, fit: 2},
    "nan": float("nan"), "text": "<a at 0x10>"})
`, { PYTHONHASHSEED }).journals[0]!))
  expect(JSON.stringify(first)).toBe(JSON.stringify(second))
  expect(first).toMatchObject({
    names: ['down', 'key', 'output', 'query', 'up', 'value'], mixed: [9, 10, 'a', [1, 2]],
    fit: '__main__.fit', loss: '<__main__.Loss object>', method: '__main__.Loss.weigh', text: '<a at 0x10>',
  })
})

it.each(['1', '0'])('nested metrics are named outer/inner (RANKZERO_NATIVE=%s)', (RANKZERO_NATIVE) => {
  const { journals: [left], stderr } = leave(`
import collections, rankzero
run = rankzero.init()
for step in range(2):
    run.log({"loss": 1, "val": collections.OrderedDict(acc={0: 0.5, 1: 0.25}, name="x"), "none": {}})
cycle = {"a": 3}; cycle["self"] = cycle
run.log({"c": cycle, "c/a": 4}, step=7)
`, { RANKZERO_NATIVE })
  expect(bodiesOf<Bodies['layout']>(left!, Kind.layout).map(({ names }) => names))
    .toEqual([['loss', 'val/acc/0', 'val/acc/1'], ['c/a']])
  expect(left!.logged).toEqual([[0, [1, 0.5, 0.25]], [1, [1, 0.5, 0.25]], [7, [3]]])
  expect(left!.refused).toEqual({ string: 2, object: 1, duplicate: 1 })
  expect(stderr).toContain("log() of 'val/name'")
})

it('keys with the same text stay apart, and a UserString is text', () => {
  const { journals: [left] } = leave(`
import collections, rankzero
run = rankzero.init(config={"lr": {object(): 0.1, object(): 0.2}, "name": collections.UserString("net")})
run.config.update({1: "a", "1": "b"})
`)
  expect(configOf(left!)).toEqual({ lr: { '<object object>': 0.1, '<object object> (2)': 0.2 }, name: 'net' })
  expect(bodiesOf(left!, Kind.params)).toEqual([{ params: { 1: 'a', '1 (2)': 'b' } }])
})
