/** The MLflow drop-in keeps what MLflow's own store keeps. frameworks/mlflow.long.test.ts has more seeds. */
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Scripts } from '../frameworks/kit.ts'
import { logToBothStores, MLFLOW_ENV } from '../frameworks/mlflow-kit.ts'

const TRAINING = `
import multiprocessing, mlflow

class Echo(mlflow.pyfunc.PythonModel):
    def predict(self, context, model_input, params=None):
        return model_input

def trial(depth):
    with mlflow.start_run(run_name="forest", nested=True):
        mlflow.log_metric("score", depth)
        mlflow.log_text(str(depth), "depth.txt")

client = mlflow.MlflowClient()
with mlflow.start_run() as run:
    mlflow.set_tag("hf_token", "hidden-value")
    mlflow.log_param("api_key", "hidden-value")
    for depth in (2, 4):
        child = multiprocessing.get_context("fork").Process(target=trial, args=(depth,))
        child.start()
        child.join()
    trials = client.search_runs(["0"], "attributes.run_name = 'forest'", order_by=["metrics.score"])
    assert [one.data.metrics for one in trials] == [{"score": 2}, {"score": 4}], trials
    assert mlflow.artifacts.load_text(trials[0].info.artifact_uri + "/depth.txt") == "2"
for _ in range(2):
    model = mlflow.pyfunc.log_model(
        name="echo", python_model=Echo(), pip_requirements=["mlflow"], registered_model_name="echo")
    client.rename_experiment("0", "other")
    with mlflow.start_span("step"):
        pass
assert mlflow.pyfunc.load_model(model.model_uri).predict([1]) == [1]
assert len(client.search_traces(locations=["0"])) == 0
`

let place: Scripts
beforeEach(() => {
  place = new Scripts()
})
afterEach(() => {
  place.dispose()
})

it('generated calls give the same data as in the store of MLflow', async () => {
  const { expected, actual } = await logToBothStores(place, 0, 2, 2)
  expect(actual).toEqual(expected)
})

it('keeps trials of child processes and models without a run, and warns once about the rest', async () => {
  const { stderr } = await place.supervised([], [place.python, '-c', TRAINING], MLFLOW_ENV)
  expect(place.metrics()).toEqual(['forest-2/score', 'forest/score'])
  expect(place.assets().filter((name) => name.endsWith('/MLmodel'))).toEqual([
    'models/echo-2/MLmodel',
    'models/echo/MLmodel',
  ])
  for (const what of ['rename_experiment', 'model registry', 'search_traces']) {
    expect(stderr.split(`mlflow: ${what}: `), stderr).toHaveLength(2)
  }
  const search = ['/usr/bin/env', 'grep', '-r', 'hidden-value', `${place.dir}/.mlflow`]
  expect(await place.run(search)).toMatchObject({ code: 1, stdout: '' })
})

it('merges the processes that open a live run by its ID, and keeps all their values', async () => {
  const driver = join(import.meta.dirname, 'mlflow_shared.py')
  const done = await place.supervised([], [place.python, driver], MLFLOW_ENV)
  expect(JSON.parse(done.stdout)).toEqual({ client: [0, 1, 10, 11, 20], subprocess: [0, 1, 10, 11] })
  expect(place.runs()).toHaveLength(1)
  const means = (name: string): unknown[] => place.rows('latest', '--metric', name).map(({ mean }) => mean)
  expect([means('client'), means('subprocess')]).toEqual([
    [10, 6],
    [5, 6],
  ])
})
