/** What scripts import from other trackers is there, and what only the real package can do says so once. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { envOf, PYTHON, script } from './kit.ts'
import { WheelPlace } from '../packages/wheel.ts'

const COMET = `
import rankzero.comet as comet_ml
from rankzero.comet import API, Artifact, ConfusionMatrix, ExperimentConfig
from rankzero.comet import get_running_experiment, login, start
login()
experiment = start(project_name="p", online=False, experiment_config=ExperimentConfig(name="n", tags=["t"]))
assert get_running_experiment() is experiment
assert experiment.log_image([[0, 1], [1, 0]], name="picture")["imageId"]
matrix = experiment.create_confusion_matrix([0, 1, 1], [0, 1, 0], labels=["a", "b"])
experiment.log_confusion_matrix(matrix=matrix)
data = Artifact("digits"); data.add(__file__, "train.py"); experiment.log_artifact(data)
for _ in range(3): comet_ml.ui.display(None)
comet_ml.bootstrap.start()
experiment.log_metric("loss", 1.5, step=3)
`
const SEEDS = `
from rankzero.comet import Experiment, start
for seed in range(3):
    experiment = Experiment(project_name="seeds")
    experiment.log_metric("lr", 0.1, step=4)
    for value in range(5): experiment.log_metric("loss", seed * 10 + value)
assert start() is experiment
`
const WANDB = `
import rankzero.wandb as wandb
wandb.login()
run = wandb.init(project="p", name="n", config={"lr": 0.1, "model": {"depth": 2}}, entity="team")
for step in range(3):
    wandb.log({"train": {"loss": step}}, commit=False)
    wandb.log({"lr": wandb.config.lr, "note": "step %d" % step})
run.log({"far": 1}, step=10)
table = wandb.Table(columns=["a", "b"], data=[[1, "=1+1"]]); table.add_data(2, "x")
counted = wandb.Histogram(np_histogram=([3], [0, 1]))
run.log({"table": table, "w": {"all": wandb.Histogram([1, 2])}, "np": counted})
run.summary["best"] = 7
for _ in range(3): wandb.watch(None); wandb.plot.line(None)
wandb.finish()
`

it('comet_ml: all that scripts import, and one line for what is missing', async () => {
  const place = new WheelPlace()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, COMET)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    expect(done.stderr.match(/comet: \w+: it is not supported/g)).toEqual(
      ['comet: ui: it is not supported', 'comet: bootstrap: it is not supported'])
    const { name, tags, assets, counts } = place.status()
    expect([name, tags]).toEqual(['n', ['t']])
    expect(assets!.newest.map((one) => one.name).sort()).toEqual(['picture'])
    expect(place.status().artifacts!.newest).toMatchObject([{ name: 'digits', version: 1, files: 1 }])
    expect(counts).toEqual([{ type: 'confusion', name: 'confusion-matrix.json', step: 0 }])
    expect(place.points().map(({ metric, step, value }) => [metric, step, value])).toEqual([['loss', 3, 1.5]])
  } finally {
    place.dispose()
  }
})

it('comet_ml: an experiment per seed, none of them ended; calls without a step go on', async () => {
  const place = new WheelPlace()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, SEEDS)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    const losses = place.runs().map((run) =>
      place.points(run, '--metric', 'loss').map(({ step, value }) => [step, value]))
    expect(losses.sort((a, b) => Number(a[0]![1]) - Number(b[0]![1]))).toEqual(
      [0, 1, 2].map((seed) => [0, 1, 2, 3, 4].map((value) => [4 + value, seed * 10 + value])))
  } finally {
    place.dispose()
  }
})

it('wandb: steps, nested names, files, and one line for what is missing', async () => {
  const place = new WheelPlace()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, WANDB)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    expect(done.stderr.match(/^rankzero: .*wandb: .*/gm)).toHaveLength(2)
    expect(place.points().map(({ metric, step, value }) => [metric, step, value])).toEqual([
      ['far', 10, 1], ...[0, 1, 2].map((step) => ['lr', step, 0.1]),
      ...[0, 1, 2].map((step) => ['train.loss', step, step]),
    ])
    expect(place.status()).toMatchObject({ project: 'p', name: 'n', status: 'finished' })
    expect(place.status().counts).toEqual([
      { type: 'histogram', name: 'w.all', step: 10 }, { type: 'histogram', name: 'np', step: 10 },
    ])
    const [table] = place.status().assets!.newest
    expect([table!.name, table!.type, table!.step]).toEqual(['table.csv', 'table', 10])
    // A text that a spreadsheet would run stays text.
    expect(readFileSync(join(place.dir, '.assets', table!.sha256!), 'utf8')).toBe('a,b\n1,\'=1+1\n2,x\n')
  } finally {
    place.dispose()
  }
})

const SHOWN = `
import rankzero
run = rankzero.init()
run.log({"x": 1}, step=4)
run.image("picture", [[0, 255], [255, 0]], caption="two")
run.audio("beep", [0, 0.5, -0.5, 1], rate=8000, step=9)
run.table("rows", [{"a": 1, "b": "x"}, {"a": 2}])
for _ in range(3): run.image("odd", object())
`

it('a run shows pictures, sounds and tables, and says once what it cannot show', async () => {
  const place = new WheelPlace()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, SHOWN)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    expect(done.stderr.match(/^rankzero: .*odd: .*shown once/gm)).toHaveLength(1)
    const files = place.status().assets!.newest.map(({ name, type, step, sha256 }) =>
      [name, type, step, readFileSync(join(place.dir, '.assets', sha256!)).subarray(0, 4).toString('latin1')])
    files.sort((a, b) => String(a[0]) < String(b[0]) ? -1 : 1)
    expect(files).toEqual([
      ['beep.wav', 'audio', 9, 'RIFF'], ['picture.png', 'image', 4, '\x89PNG'],
      ['rows.csv', 'table', 4, 'a,b\n'],
    ])
  } finally {
    place.dispose()
  }
})

const MORE = `
import os
import rankzero.wandb as wandb
off = wandb.init(mode="disabled", config={"lr": 1})
assert off.disabled and wandb.config.lr == 1
wandb.log({"off": 1}); wandb.finish()
def train():
    with wandb.init(project="p", config={"epochs": 2, "lr": 9}) as run:
        wandb.define_metric("val/*", step_metric="epoch")
        for epoch in range(wandb.config.epochs):
            for _ in range(3): run.log({"loss": wandb.config.lr})
            run.log({"val/loss": 1, "epoch": epoch})
        wandb.save("late.txt"); open("late.txt", "w").write("late")
        open(os.path.join(run.dir, "model.txt"), "w").write("model")
        with (data := wandb.Artifact("data", "dataset")).new_file("a.json") as file: file.write("{}")
        run.log_artifact(data)
        run.log({"waits": 1}, commit=False)
wandb.agent(wandb.sweep({"method": "grid", "parameters": {"lr": {"values": [0.1, 0.2]}}}), train)
`

it('wandb: a sweep, files that come late, steps of another metric, and a run that is off', async () => {
  const place = new WheelPlace()
  try {
    const done = await place.run(['run', '--', PYTHON, script(place, MORE)], envOf(place))
    expect(done.code, done.stderr).toBe(0)
    expect(done.stderr.match(/^rankzero: .*wandb: .*/gm)).toBeNull()
    const runs = place.runs().map((run) => place.status(run))
    const tried = runs.map(({ params }) => params.find(({ key }) => key === 'lr')!.value)
    expect(new Set(tried)).toEqual(new Set([0.1, 0.2]))
    expect(new Set(runs.map(({ group }) => group)).size).toBe(1)
    for (const { run, status, assets } of runs) {
      expect(status).toBe('finished')
      const steps = (metric: string): number[] =>
        place.points(run, '--metric', metric).map(({ step }) => step)
      expect([steps('val/loss'), steps('loss'), steps('waits')]).toEqual([[3, 7], [0, 1, 2, 4, 5, 6], [8]])
      expect(assets!.newest.map(({ name }) => name).sort()).toEqual(['late.txt', 'model.txt'])
      expect(place.status(run).artifacts!.newest).toMatchObject([{ name: 'data', version: 1, files: 1 }])
    }
  } finally {
    place.dispose()
  }
})
