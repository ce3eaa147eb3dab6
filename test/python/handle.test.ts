/** What a run of the Python client shows of itself: config, summary, repr; and calls without a handle. */
import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { leave } from './kit.ts'

const bodiesOf = (taken: { kind: Kind; body?: unknown }[], kind: Kind): unknown[] =>
  taken.filter((one) => one.kind === kind).map(({ body }) => body)

it('parameters that cannot be read are told, as those of params(), and init() goes on', () => {
  const { status, stdout, stderr } = leave(`
import rankzero
run = rankzero.init(config=7)
run.config.update("lr=1"); run.config.update(3)
print(run.config)
`)
  expect([status, stdout]).toEqual([0, '{}\n'])
  expect(stderr).toMatch(/init\(config=\) is not a readable dict[^]*params 'lr=1': the parameters cannot be/)
})

it('the summary has the last and the best value of each metric, however it was logged', () => {
  const { status, stdout, stderr } = leave(`
import json, rankzero
nan = float("nan")
run = rankzero.init()
run.define("val/*", best="max")
run.define("val/loss", best="min")
values = {"loss": 3, "lr": 0.5}
run.log(values)
values.clear()                                       # What was logged does not change with it.
assert dict(run.summary) == {"loss": 3, "lr": 0.5} and run.summary.best == {}
for acc in (0.5, 0.7, nan, 0.6): run.log({"val/acc": acc, "val/loss": acc, "n": True})
run.log({"loss": 2}, weight=8)
run.log({"loss": "high", "val/acc": 0.65}, weight=2)
run.end()
run.log({"loss": 9})
print(json.dumps([run.summary, run.summary.best], default=dict))
run.summary["loss"] = 1
`)
  expect(JSON.parse(stdout)).toEqual([
    { loss: 2, lr: 0.5, 'val/acc': 0.65, 'val/loss': 0.6, n: 1 }, { 'val/acc': 0.7, 'val/loss': 0.5 },
  ])
  expect(status).toBe(0)
  expect(stderr).toContain('the run has already ended')
})

it('define() says which value is the best, and as before how ranks are shown', () => {
  const { stderr, journals: [left] } = leave(`
import rankzero
run = rankzero.init()
run.define("a"); run.define("b", "max"); run.define("c", best="min")
run.define("d", reduce="sum", best="max")
run.define("e", best="highest")
`)
  expect(bodiesOf(left!.taken, Kind.define)).toEqual([
    { metric: 'a', reduce: 'mean' }, { metric: 'b', reduce: 'max' }, { metric: 'c', best: 'min' },
    { metric: 'd', reduce: 'sum', best: 'max' },
  ])
  expect(stderr).toMatch(/define 'e': the metric definition is invalid .* best \(min or max\)/)
})

it('without a handle: the open run takes the calls, without one the first call says what to do', () => {
  const { status, stdout, stderr, journals } = leave(`
import os, rankzero
rankzero.log({"a": 0}); rankzero.log(None, 1, 2, 3, odd=4); rankzero.end()
print(rankzero.run)
def train():
    rankzero.log({"a": 1}, step=5); rankzero.log({"a": 2}, step=6, weight=3)
rankzero.init()
train()
if os.fork() == 0:
    rankzero.log({"a": 3}, step=7)
    rankzero.end()
    os._exit(0)
os.wait()
rankzero.end(); rankzero.end()
print(rankzero.run, "run" in dir(rankzero))
`)
  expect([status, stdout]).toEqual([0, 'None\nNone True\n'])
  expect(stderr).toBe('rankzero: log() was called with no active run, so nothing is recorded. '
    + 'Call it after rankzero.init() and before rankzero.end().\n')
  expect(journals.map(({ logged }) => logged)).toEqual([[[5, [1]], [6, [2]]], [[7, [3]]]])
})

it('repr and the table of a notebook wait for nobody, and have texts of users as text', () => {
  const { status, stdout } = leave(`
import rankzero
run = rankzero.init(project="<i>p</i>", name="a & b", rank=1, world_size=4)
run.log({"<b>": 1 / 3})
print(repr(run)); print(run._repr_html_())
run.end(); print(run, run.id, run.dir)
`)
  expect(status).toBe(0)
  const [line, html, after] = stdout.split('\n')
  expect(line).toBe('<rankzero project <i>p</i>, name a & b, rank 1 of 4, state live>')
  expect(html).toContain('&lt;i&gt;p&lt;/i&gt;')
  expect(html).toContain('a &amp; b')
  expect(html).toMatch(/&lt;b&gt;<\/th><td[^>]*>0\.333333</)
  expect(after).toMatch(/state ended> None None$/)
})

it('the run id is waited for once, and not for ever', () => {
  const { status, stdout } = leave(`
import rankzero
from rankzero._logger import lifecycle
lifecycle.ID_WAIT_MS = 500
run = rankzero.init()
print(run.id, run.dir)
for step in range(1000): run.log({"id": run.id is None}, step=step)
`, { RANKZERO_CLI: '/bin/true', RANKZERO_EXIT_TIMEOUT: '0' })
  expect([status, stdout]).toEqual([0, 'None None\n'])
})

it('a run that is sent to a child logs there, and is itself in a copy', () => {
  const { status, stderr, journals } = leave(`
import copy, multiprocessing as mp, rankzero
def work(run):
    run.log({"x": 9}, step=9)
    assert (run.rank, run is rankzero.init()) == (0, True)
if __name__ == "__main__":
    run = rankzero.init()
    run.log({"x": 0}, step=0)
    assert copy.deepcopy({"run": run})["run"] is run
    child = mp.get_context("spawn").Process(target=work, args=(run,))
    child.start(); child.join()
    assert child.exitcode == 0
    run.log({"x": 1}, step=1)
`)
  expect([status, stderr]).toEqual([0, ''])
  expect(journals.map(({ logged }) => logged)).toEqual([[[0, [0]], [1, [1]]], [[9, [9]]]])
})
