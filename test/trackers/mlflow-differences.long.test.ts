/** One script with each opt-out: what MLflow's server gets from its own client, and through rankzero. */
import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { MlflowServer, read } from '../backend/mlflow-server.ts'
import { withSdk } from '../comet/vendor.ts'
import { Scripts } from '../frameworks/kit.ts'
import { script } from '../python/kit.ts'

let server: MlflowServer
beforeAll(async () => {
  server = await MlflowServer.begin()
})
afterAll(() => server?.remove())

const SCRIPT = `import json, pathlib, sys, time, mlflow
mlflow.set_experiment(sys.argv[1])
options = json.loads(sys.argv[2])
if options.pop("disable", False):
    mlflow.disable_system_metrics_logging()
with mlflow.start_run(run_name="first", description="A note", tags={"team": "vision"}, **options):
    mlflow.log_params({"lr": 0.1, "net": "small"})
    for step in range(3):
        mlflow.log_metric("loss", 1 / (step + 1), step=step)
    pathlib.Path("notes.txt").write_text("text")
    mlflow.log_artifact("notes.txt", "docs")
    mlflow.log_dict({"a": 1}, "config.json")
    mlflow.set_tag("mlflow.note.content", "A later note")
    time.sleep(3)
`
const LIVE = ['--backend', 'mlflow']
const VARIABLE = 'MLFLOW_ENABLE_SYSTEM_METRICS_LOGGING'
/** The manual's table of differences lists these. Its git tags also depend on the machine's git. */
const DIFFERENT = /^(rankzero\.|mlflow\.(user$|source\.(type$|git\.)))/

function received(experiment: string) {
  return read(server, experiment).map(({ series, tags, files: { 'output.txt': _, ...files }, ...run }) => ({
    ...run,
    output: null,
    files,
    curves: Object.entries(series).filter(([name]) => !name.startsWith('system/')),
    hasSystemMetrics: Object.keys(series).some((name) => name.startsWith('system/')),
    tags: Object.entries(tags)
      .filter(([name]) => !DIFFERENT.test(name))
      .map(([name, value]) => (name === 'mlflow.source.name' ? name : `${name}=${value}`))
      .toSorted(),
  }))
}

function newPlace(): Scripts {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  return place
}

const sending = () => ({
  MLFLOW_TRACKING_URI: 'rankzero://',
  RANKZERO_MLFLOW_URL: server.url,
  RANKZERO_PROVENANCE: 'yes',
  RANKZERO_SYSTEM_METRICS: '1s',
  MLFLOW_DISABLE_TELEMETRY: 'true',
})

it.each([
  ['on', {}, 'true'],
  ['variable', {}, 'false'],
  ['argument', { log_system_metrics: false }, 'true'],
  ['call', { disable: true }, 'true'],
])(
  'system metrics: %s',
  async (name, options, variable) => {
    const place = newPlace()
    const command = (experiment: string) => [
      place.python,
      script(place, SCRIPT, 'frameworks/job.py'),
      experiment,
      JSON.stringify(options),
    ]
    const env = { [VARIABLE]: variable, MLFLOW_SYSTEM_METRICS_SAMPLING_INTERVAL: '1', ...sending() }
    const meeting = { url: server.url, dir: place.folder, env: { ...env, MLFLOW_TRACKING_URI: server.url } }
    const alone = await withSdk(meeting, ...command(`${name} alone`))
    expect(alone.code, alone.stderr).toBe(0)
    await place.supervised(LIVE, command(name), env)
    const expected = received(`${name} alone`)
    expect(received(name)).toEqual(expected)
    expect(expected).toMatchObject([{ hasSystemMetrics: name === 'on' }])
  },
  180_000,
)

it('obeys the variable of a later job in a sync from another shell', async () => {
  const place = newPlace()
  const text = 'import time, rankzero\nrankzero.init(project="later").log({"loss": 1})\ntime.sleep(2)'
  const job = (env: NodeJS.ProcessEnv, flags: string[]) =>
    place.supervised(['--key', 'k', '--resume', 'allow', ...flags], [place.python, script(place, text)], env)
  await job({ ...sending(), RANKZERO_SYSTEM_METRICS: 'no' }, LIVE)
  server.kill()
  await job({ ...sending(), [VARIABLE]: 'false' }, ['--exit-timeout', '1'])
  await server.start()
  expect(await place.run(['sync'], sending())).toMatchObject({ code: 0 })
  expect(received('later')).toMatchObject([{ hasSystemMetrics: false, curves: [['loss', { length: 2 }]] }])
}, 180_000)

it('stores and sends no secret of a tag or a name', async () => {
  const place = newPlace()
  const secret = `hf_${'Ab3d'.repeat(8)}`
  const text = `import os, mlflow
secret = os.environ["TEXT"]
mlflow.set_experiment("secrets")
mlflow.set_experiment_tag("note", secret)
with mlflow.start_run(run_name="try " + secret, description="with " + secret) as run:
    mlflow.set_tag("mlflow.docker.image.uri", "https://user:%s@host/image" % secret)
    model = mlflow.initialize_logged_model("net", tags={"hub": secret}, params={"password": secret})
    with mlflow.start_run(run_name=secret, nested=True):
        mlflow.log_metric("loss", 1)
mlflow.MlflowClient().set_tag(run.info.run_id, "late", secret)
assert mlflow.get_run(run.info.run_id).data.tags["late"] == secret`
  const env = { ...sending(), TEXT: secret }
  await place.supervised([...LIVE, '--name', `job ${secret}`], [place.python, script(place, text)], env)
  const runs = read(server, 'secrets')
  expect(runs).toMatchObject([{ name: expect.stringContaining('***') }])
  expect(JSON.stringify(runs)).not.toContain(secret)
  const found = spawnSync('grep', ['-rlF', secret, place.dir], { encoding: 'utf8' })
  expect([found.status, found.stdout]).toEqual([1, ''])
}, 180_000)
