/** Configs across Python processes. The conversion rules are tested in test/unit/test_configs.py. */
import { expect, it } from 'vitest'
import { Kind, type Bodies } from '../../lib/record/index.ts'
import { leave, type Left } from './kit.ts'

const bodiesOf = <T>(left: Left, kind: Kind): T[] =>
  left.taken.filter((record) => record.kind === kind).map(({ body }) => body as T)
const configOf = (left: Left): unknown => bodiesOf<Bodies['open']>(left, Kind.open)[0]!.config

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
