/** Calls of the Python client that do not fit, and the step of those that name none. */
import { expect, it } from 'vitest'
import { Recorder } from '../../lib/logger/recorder.ts'
import { Kind } from '../../lib/record/index.ts'
import { FakeJournal } from '../logger/fake-journal.ts'
import { leave } from './kit.ts'

const START = 'import rankzero\nrun = rankzero.init()\n'

it('no method raises for what it is given, here, in a child or after the end', () => {
  const { status, stdout, stderr, journals: [left] } = leave(`${START}
import os, pickle
def all_wrong(run):
    for name in ("params", "text", "asset", "html", "other", "tags", "name", "define", "resume", "log"):
        call = getattr(run, name)
        call(); call(None); call(*range(9)); call(odd=1); call(1, odd=1, self=2); call([], {}, object())
all_wrong(run); all_wrong(pickle.loads(pickle.dumps(run)))
run.define("loss", summary="max"); run.tags(["a", "b"], "c"); run.resume(step=7, why="spike")
run.end(); all_wrong(run)
print("whole")
`)
  expect([status, stdout]).toEqual([0, 'whole\n'])
  expect(stderr).toContain("define(): summary ('max') is ignored. It takes metric, reduce, best,")
  expect(stderr).toContain('text() was called without line, so it does nothing. It takes line.')
  const bodies = left!.taken.map(({ kind, body }) => [kind, body])
  expect(bodies).toContainEqual([Kind.define, { metric: 'loss', reduce: 'mean' }])
  expect(bodies).toContainEqual([Kind.facts, { tags: ['a', 'b'] }])
  expect(bodies).toContainEqual([Kind.resume, { step: 7, rule: 2 }])
})

it('calls without a step get the same one in Python and in Node', () => {
  // Some of each kind: repeated metrics, parts of earlier calls, steps that go back, rewinds.
  let seed = 7
  const below = (n: number): number => (seed = seed * 48271 % 2147483647) % n
  const calls = Array.from({ length: 2000 }, () => {
    const names = [...'abcdef'].filter(() => below(3) === 0)
    const step = below(4) === 0 ? below(40) : null
    return names.length > 0 ? { names, step } : { names, step: below(5) === 0 ? below(40) : null }
  })
  const { journals: [left] } = leave(`${START}
import json
for call in json.loads('${JSON.stringify(calls)}'):
    if call["names"]: run.log({name: 1 for name in call["names"]}, step=call["step"])
    elif call["step"] is not None: run.resume(step=call["step"])
`)
  const journal = new FakeJournal()
  const recorder = new Recorder(journal, () => {})
  for (const { names, step } of calls) {
    const values = Object.fromEntries(names.map((name) => [name, 1]))
    if (names.length > 0) recorder.log(values, step ?? undefined)
    else if (step !== null) recorder.resume({ step })
  }
  expect(journal.records.length).toBeGreaterThan(1500)
  expect(left!.logged.map(([step]) => step)).toEqual(journal.records.map(({ step }) => step))
})

it('a wide call is checked only once, whatever its weight and however its names are built', () => {
  const { journals: [left], stdout, stderr } = leave(`
import rankzero
run = rankzero.init()
make = lambda step: {"m%d" % i: i + step for i in range(5000)}
run.log(make(0))
run._shapes.admit = lambda name: print("checked")
run.log(make(1)); run.log(make(2), weight=2)
print(run.summary["m4999"])
`)
  expect(stdout, stderr).toBe('5001.0\n')
  const logged = [0, 1, 2].map((step) => [step, Array.from({ length: 5000 }, (_, i) => i + step)])
  expect(left!.logged.map(([step, values]) => [step, values])).toEqual(logged)
})

it('a call that needs several layouts is written whole again, and an odd value is still refused', () => {
  const { journals: [left], stderr } = leave(`
import rankzero
run = rankzero.init()
values = {"layers/%d/%s" % (i, "x" * 200): float(i) for i in range(4000)}
for _ in range(2): run.log(values)
run.log({**values, next(iter(values)): "text"}, step=7)
`)
  const atStep = (step: number): number[] => left!.logged.flatMap(([at, values]) => at === step ? values : [])
  const all = Array.from({ length: 4000 }, (_, i) => i)
  expect(left!.logged.filter(([step]) => step === 1).length, stderr).toBeGreaterThan(1)
  expect([atStep(0), atStep(1), atStep(7)]).toEqual([all, all, all.slice(1)])
})
