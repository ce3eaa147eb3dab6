/** The config of a run in each version of Python. */
import { expect } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { itInEachPython, leave } from './kit.ts'

const bodiesOf = (taken: { kind: Kind; body?: unknown }[], kind: Kind): unknown[] =>
  taken.filter((one) => one.kind === kind).map(({ body }) => body)

itInEachPython('config reads as a dict and by attribute, changes are logged', (program) => {
  const {
    status,
    stdout,
    stderr,
    journals: [left],
  } = leave(
    `
import argparse, copy, json, pickle, rankzero
run = rankzero.init(config=argparse.Namespace(lr=0.1, layers=[8, 2]))
config = run.config
assert config is rankzero.run.config and config.lr == config["lr"] == 0.1
config.update({"lr": 0.2}, allow_val_change=True)
config.update([("batch", 32)])
config.update(values=1)
config.seed = 7
config["items"] = "x"
config |= {"last": None}
assert config.setdefault("seed", 8) == 7
assert not hasattr(config, "momentum") and getattr(config, "momentum", 0.9) == 0.9
for each in (copy.deepcopy(config), pickle.loads(pickle.dumps(config))):
    assert type(each) is dict and each == config
try: config.momentum
except AttributeError as error: print(error)
print(json.dumps(config))
`,
    {},
    program,
  )
  expect([status, stderr]).toEqual([0, ''])
  expect(stdout).toBe(`the config has no key 'momentum'; available keys: \
lr, layers, batch, values, seed, items, last
{"lr": 0.2, "layers": [8, 2], "batch": 32, "values": 1, "seed": 7, "items": "x", "last": null}
`)
  expect(bodiesOf(left!.taken, Kind.open)).toMatchObject([{ config: { lr: 0.1, layers: [8, 2] } }])
  expect(bodiesOf(left!.taken, Kind.params)).toEqual(
    [{ lr: 0.2 }, { batch: 32 }, { values: 1 }, { seed: 7 }, { items: 'x' }, { last: null }].map(
      (params) => ({ params }),
    ),
  )
})
