/** wandb's semantics in the stand-in. The asserted steps and summaries are those of wandb 0.32 offline. */
import { expect, it, onTestFinished } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

const ROWS = `
import importlib.metadata, importlib.util, json, os, pickle
assert importlib.util.find_spec("wandb") and importlib.metadata.version("wandb") == "0.32.0"
import wandb
run = wandb.init(entity="lab", project="p", name="rows", group="g", job_type="train", config={"lr": 1})
json.dumps([wandb.__version__, run.entity, run.group, run.job_type, run.sweep_id, run.path, run.notes])
assert wandb.config.as_dict() == {"lr": 1} and pickle.loads(pickle.dumps(run)) is run
run.log({})
run.log({"a": 0}, commit=False); run.log({"a": 1}, commit=False)
assert (run.step, dict(run.summary)) == (1, {"_step": 0})
run.log({"a": 2}, step=5)
assert (run.step, run.summary["a"]) == (5, 1)
run.log({"b": True}, step=5, commit=True)
run.log({"a": -1, "late": 3}, step=1)
assert (run.step, dict(run.summary)) == (6, {"_step": 5, "a": 2, "b": True})
run.log({"n": {"x": 1, "y": 2}, "s": "text"})
run.summary["a"] = 9
run.summary["q"] = {"u": 1}; run.summary["q"]["v"] = 2
del run.summary["b"]
run.log({"a": 4})
run.define_metric("a", summary="max"); run.define_metric("n.x", summary="min,mean")
run.define_metric("z", summary="none"); run.define_metric("v/*", step_metric="epoch")
for i in (3, 1): run.log({"a": i, "n": {"x": i + 1}, "z": i, "v/acc": i, "epoch": i / 4})
assert dict(run.summary.items()) == {
    "_step": 9, "a": {"max": 4}, "n": {"x": {"min": 1, "mean": 7 / 3}, "y": 2}, "s": "text",
    "q": {"u": 1, "v": 2}, "v/acc": 1, "epoch": 0.25,
}, run.summary

other = wandb.init(project="p", name="other", reinit="create_new")
assert wandb.run is run and wandb.init() is other
other.log({"a": 10}); wandb.log({"a": 0})
if os.fork() == 0:
    other.log({"child": 1}); other.finish(); os._exit(0)
os.wait()
run.finish()
other.log({"a": 11})
wandb.init(project="p", name="last", reinit="finish_previous").log({"a": 20}, step=7, commit=False)
`

const RESUMED = `
import os, signal, sys
import rankzero.wandb as wandb
first = sys.argv[1] == "first"
run = wandb.init(id="job", resume="allow", config={"model": {"depth": 2}} if first else None)
run.define_metric("loss", summary="min")
if first:
    run.summary["best"] = 0.5
    run.log({"loss": 1}); run.log({"loss": 2}, commit=False)
    os.kill(os.getpid(), signal.SIGKILL)
assert (run.step, run.config.model, run.summary["best"]) == (2, {"depth": 2}, 0.5)
run.log({"loss": 3})
assert run.summary["loss"]["min"] == 1
`

function newPlace(): Place {
  const place = new WheelPlace()
  onTestFinished(() => place.dispose())
  return place
}

function valuesOf(place: Place, run?: string): string[] {
  const kept = place.points(run).filter(({ superseded }) => !superseded)
  return kept.map(({ metric, step, value }) => `${metric}@${step}=${value}`).sort()
}

it('keeps rows, summaries and concurrent runs as wandb does', async () => {
  const place = newPlace()
  // -S hides an installed wandb, but also skips sitecustomize.
  const source = script(place, `import sitecustomize\n${ROWS}`)
  const done = await place.run(['run', '--take', 'wandb', '--', PYTHON, '-S', source], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(done.stderr).toContain("log() of 'a' with -1: the metric already has a value")
  const runs = Object.fromEntries(
    place
      .runs()
      .map((run) => place.status(run))
      .map((one) => [one.name, one]),
  )
  expect(Object.values(runs).map(({ status }) => status)).toEqual(['finished', 'finished', 'finished'])
  const { run, books, summary, metrics } = runs.rows!
  expect(valuesOf(place, run).filter((one) => /^(a|b|late|v\/acc)@/.test(one))).toEqual([
    'a@10=0',
    'a@1=1',
    'a@5=2',
    'a@7=4',
    'a@8=3',
    'a@9=1',
    'b@5=1',
    'late@1=3',
    'v/acc@8=3',
    'v/acc@9=1',
  ])
  expect(books.refused).toBe(1)
  expect(metrics.find(({ metric }) => metric === 'v/acc')).toMatchObject({ stepMetric: 'epoch' })
  expect(Object.fromEntries(summary!.map(({ key, value }) => [key, value]))).toMatchObject({
    a: { max: 4 },
    'n.x.mean': 7 / 3,
    q: { u: 1, v: 2 },
    s: 'text',
  })
  expect(valuesOf(place, runs.other!.run)).toEqual(['a@0=10', 'a@1=11', 'child@1=1'])
  expect(valuesOf(place, runs.last!.run)).toEqual(['a@7=20'])
})

it('keeps an uncommitted row at SIGKILL, and resumes with the config and summary', async () => {
  const place = newPlace()
  const command = ['run', '--', PYTHON, script(place, RESUMED)]
  await place.run([...command, 'first'], envOf(place))
  const done = await place.run([...command, 'second'], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  expect(valuesOf(place)).toEqual(['loss@0=1', 'loss@1=2', 'loss@2=3'])
})
