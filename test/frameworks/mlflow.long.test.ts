/** MLflow by its variable alone: scripts, autolog(), and frameworks that report to it. */
import { expect, it } from 'vitest'
import { until } from '../scenario/harness.ts'
import { logToBothStores } from './mlflow-kit.ts'
import { ofEachAge, ofNewest, onEach, RANKS, upTo } from './kit.ts'

const env = { MLFLOW_TRACKING_URI: 'rankzero://' }

ofEachAge('mlflow', (scripts) => {
  it('a script on several ranks, read back by its own client', async () => {
    const place = scripts()
    await place.supervised(['--nproc', `${RANKS}`], [place.python, 'mlflow_digits.py'], env)
    expect(place.stepsOf('train/loss')).toEqual(onEach(RANKS, upTo(60)))
    expect(place.rows('latest', '--metric', 'rank').map(({ mean }) => mean))
      .toEqual(upTo(60).map(() => (RANKS - 1) / 2))
    expect(place.status())
      .toMatchObject({ status: 'finished', project: 'digits', name: 'loop', ranks: RANKS })
    expect(place.assets()).toEqual(['notes/about.txt'])
  })

  it('experiments are there when somebody has created them', async () => {
    const place = scripts()
    const first = `
import mlflow
assert mlflow.get_experiment_by_name("new") is None
key = mlflow.create_experiment("new", tags={"team": "vision"})
with mlflow.start_run(experiment_id=key) as run:
    mlflow.log_metric("loss", 1)
`
    const second = `
import mlflow
found = mlflow.get_experiment_by_name("new")
assert found.tags == {"team": "vision"}, found.tags
assert {one.name for one in mlflow.search_experiments()} == {"Default", "new"}
[run] = mlflow.search_runs(experiment_names=["new"], output_format="list")
assert run.data.metrics == {"loss": 1}, run.data
with mlflow.start_run(run_id=run.info.run_id):
    mlflow.log_metric("accuracy", 0.5)
`
    await place.alone([place.python, '-c', first], env)
    await place.alone([place.python, '-c', second], env)
    expect(place.runs()).toHaveLength(2)
    expect(place.stepsOf('accuracy')).toEqual({ 0: [0] })
  })
})

// The models of today are not those of its oldest version.
ofNewest('mlflow', (scripts) => {
  it('a rank reads its values and files back before rank 0 has logged', async () => {
    const place = scripts()
    const code = `
import os, time, mlflow
with mlflow.start_run() as run:
    while os.environ["RANK"] == "0" and not os.path.exists("read"):
        time.sleep(0.1)
    for step in range(3):
        mlflow.log_metric("loss", 1, step=step)
    mlflow.log_text("text", "note.txt")
    assert len(mlflow.MlflowClient().get_metric_history(run.info.run_id, "loss")) == 3
    assert mlflow.artifacts.load_text("runs:/%s/note.txt" % run.info.run_id) == "text"
    open("read", "w").close()
`
    await place.supervised(['--nproc', '2'], [place.python, '-c', code], env)
    expect(place.stepsOf('loss')).toEqual(onEach(2, upTo(3)))
  })

  it('autolog(): a run for each model, each point once', async () => {
    const place = scripts()
    await place.supervised([], [place.python, 'mlflow_autolog.py'], env)
    const [forest, trees] = place.runs()
    expect(place.stepsOf('training_r2_score', forest)).toEqual({ 0: [0] })
    expect(place.stepsOf('test-rmse', trees)).toEqual({ 0: upTo(10) })
    for (const run of [forest!, trees!]) {
      const names = place.status(run).assets!.newest.map(({ name }) => name)
      expect(names.filter((name) => name.endsWith('/MLmodel'))).toHaveLength(1)
      expect(place.status(run)).toMatchObject({ status: 'finished', project: 'diabetes' })
    }
  })

  it.each([
    ['MLFlowLogger', {}], ['mlflow.pytorch.autolog()', { AUTOLOG: '1' }],
  ])('Lightning, by %s', async (how, more) => {
    const place = scripts()
    const ranks = how === 'MLFlowLogger' ? { DEVICES: '4' } : {}
    await place.supervised([], [place.python, 'mlflow_lightning.py'], { ...env, ...ranks, ...more })
    const steps = how === 'MLFlowLogger' ? upTo(12) : upTo(46, 1, 1)
    expect(place.stepsOf('train_loss_step')).toEqual({ 0: steps })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
  })

  it('accelerate, by log_with="mlflow"', async () => {
    const place = scripts()
    await place.supervised([], place.torchrun(4, 'mlflow_accelerate.py'), env)
    expect(place.stepsOf('training_loss')).toEqual({ 0: upTo(20) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', params: [
      { key: 'learning_rate', value: 0.005 }, { key: 'num_iterations', value: 20 },
    ] })
  })
})

ofEachAge('mlflow', (scripts) => {
  it('generated calls give the same data as in the store of MLflow', async () => {
    const { expected, actual } = await logToBothStores(scripts(), 100, 12, 3)
    expect(actual).toEqual(expected)
  })

  it('a file is read back at once, with the content that was logged last', async () => {
    const place = scripts()
    const { stdout } = await place.alone([place.python, '-c', `
import mlflow
with mlflow.start_run() as run:
    for text in ("first", "second", "third"):
        mlflow.log_text(text, "note.txt")
        print(mlflow.artifacts.load_text("runs:/%s/note.txt" % run.info.run_id))
`], env)
    expect(stdout).toBe('first\nsecond\nthird\n')
  })

  it('a file that is too large for an asset outlives the temporary directory of MLflow', async () => {
    const place = scripts()
    const { stdout } = await place.alone([place.python, '-c', `
import mlflow
from rankzero._compat import large_files
large_files.ASSET_BYTES_MAX = 3
with mlflow.start_run() as run:
    mlflow.log_text("weights", "model.txt")
    print(mlflow.artifacts.load_text("runs:/%s/model.txt" % run.info.run_id))
`], env)
    expect(stdout).toBe('weights\n')
    expect(place.status().assets!.newest[0]!.uri).toContain('/.large/')
  })
})

ofNewest('mlflow', (scripts) => {
  it.each(['alone', 'wrapped'])(
    'a search, %s, stores each trial under the ID that it has read',
    async (how) => {
      const place = scripts()
      const code = `
import mlflow
for trial in range(40):
    with mlflow.start_run() as run:
        mlflow.log_metric("score", trial)
        print(run.info.run_id)
assert mlflow.get_run(run.info.run_id).data.metrics == {"score": 39}
`
    const command = [place.python, '-c', code]
    const done = await (how === 'alone' ? place.alone(command, env) : place.supervised([], command, env))
    const ids = done.stdout.trim().replaceAll('_', '.').split('\n')
    await until('the end of all runs', 60_000, () => ids.every((id) => place.picture(id)?.state === 'ended'))
    expect(place.runs().toSorted()).toEqual(ids.toSorted())
    expect(ids.map((id) => place.picture(id)?.metrics[0]?.value)).toEqual(upTo(40))
  })
})
