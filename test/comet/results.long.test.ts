/** What the Comet drop-in returns, and Comet's other ways to record a result. */
import { chmodSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { BIN, WheelPlace } from '../packages/wheel.ts'
import { PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { API_KEY, cometPlace } from './kit.ts'
import { spawnStandIn } from './process.ts'
import { LAB_MS, meet, sdk } from './vendor.ts'

async function begin() {
  const server = await spawnStandIn()
  const place = cometPlace(server.url, { RANKZERO_PROVENANCE: 'no' }, WheelPlace)
  onTestFinished(async () => {
    place.dispose()
    await server.close()
  })
  async function take(command: string[], { flags = [] as string[], env = {}, code = 0 } = {}) {
    const done = await place.run(['run', '--take', 'comet', ...flags, '--', ...command], env)
    expect(done.code, done.stderr).toBe(code)
    return done
  }
  const job = (text: string, options?: Parameters<typeof take>[1]) =>
    take([PYTHON, script(place, `from comet_ml import *\n${text}`)], options)
  const values = (run?: string) =>
    place
      .rows(run)
      .map(({ metric, value }) => `${metric}=${value}`)
      .toSorted()
  return { server, place, take, job, values }
}

type Results = { members: object; types: Record<string, string>; keys: string[] }

function resultsOf({ stdout, stderr }: { stdout: string; stderr: string }): Results {
  expect(stdout, stderr).toContain('"types"')
  return JSON.parse(stdout.slice(stdout.indexOf('{"members"')))
}

/** Where the SDK gives no value, any result but an exception will do. Its own classes need any object. */
const fits = (theirs: string, ours?: string): boolean =>
  ours !== 'raises' &&
  (['raises', 'NoneType', ours].includes(theirs) || (theirs === 'object' && ours !== 'NoneType'))

it('returns the types and keys of the SDK', { timeout: LAB_MS }, async () => {
  const { take } = await begin()
  await meet({}, async (_, meeting) => {
    const theirs = resultsOf(await sdk({ ...meeting, env: { BROWSER: 'true' } }, 'result_types.py'))
    const types = Object.entries(theirs.types)
    expect(types.filter(([, type]) => type !== 'raises').length).toBeGreaterThan(400)
    const command = [
      VENV_PYTHON,
      join(import.meta.dirname, 'result_types.py'),
      JSON.stringify(theirs.members),
    ]
    for (const RANKZERO_MODE of ['enabled', 'disabled']) {
      const ours = resultsOf(await take(command, { env: { RANKZERO_MODE } }))
      expect(types.filter(([name, type]) => !fits(type, ours.types[name]))).toEqual([])
      expect(ours.keys).toEqual(theirs.keys)
      // Unlike Comet's service, the test server does not name experiments.
      expect(ours.types['get_name online']).toBe('str')
    }
  })
})

it('resumes a run under the earlier key of a dict', async () => {
  const { place, job, values } = await begin()
  const keys = ['hashlib.sha1(str(config).encode()).hexdigest()', 'get_experiment_key(config)']
  for (const [at, key] of keys.entries()) {
    await job(
      `import hashlib\nconfig = {"b": 1, "a": 2}\nstart(experiment_key=${key}).log_metric("x", ${at})`,
    )
  }
  expect(place.runs().map(values)).toEqual([['x=0', 'x=1']])
})

it.each([
  ['finished', 0, 1],
  ['failed', 1, 0],
])('APIExperiment adds to a %s run, and keeps its status', async (status, trained, added) => {
  const { server, place, job, values } = await begin()
  const flags = ['--backend', 'comet']
  chmodSync(script(place, `[comet]\napi_key = ${API_KEY}`, '.comet.config'), 0o644)
  const train = `e = start(project="p"); e.log_metric("loss", 1); print(e.get_key())
APIExperiment(previous_experiment=e.get_key()).log_metric("live", 2)
${trained ? '1 / 0' : 'e.end()'}
APIExperiment(previous_experiment=e.get_key()).log_metric("after", 3)`
  const first = await job(train, { flags, code: trained, env: { COMET_API_KEY: '' } })
  expect(first.stderr.match(/chmod 600/g), first.stderr).toHaveLength(1)
  const [key, run] = [first.stdout.trim(), place.runs()[0]]
  const add = `e = API().get("ws/p/${key}")
e.log_metric("acc", 4, step=7); e.log_metrics({"f1": 5}); e.log_parameter("a", 1); e.log_parameters({"b": 2})
e.log_other("c", 3); e.add_tag("t"); e.add_tags(["u"])
APIExperiment(previous_experiment="unknown").log_metric("lost", 1)
${added ? 'start().log_metric("own", 6); 1 / 0' : ''}`
  const labels = ['--project', 'other', '--name', 'scoring', '--tags', 'job']
  const { stderr } = await job(add, { flags: [...flags, ...labels], code: added })
  expect(stderr).toContain('no local run has this key')
  expect(values(run), stderr).toEqual(['acc=4', ...(trained ? [] : ['after=3']), 'f1=5', 'live=2', 'loss=1'])
  expect(place.status(run)).toMatchObject({ status, state: 'ended', name: run, tags: ['t', 'u'] })
  expect(place.runs().slice(1).map(values)).toEqual(added ? [['own=6']] : [[]])
  expect(await server.desk.experiment(key)).toMatchObject({
    parameters: { a: 1, b: 2 },
    others: { c: 3 },
    tags: ['t', 'u'],
  })
  expect((await server.desk.series(key))['acc']).toMatchObject([{ step: 7, value: 4 }])
})

it('APIExperiment without rankzero run reaches Comet only for a run that is there', async () => {
  const { server, place, job, values } = await begin()
  const add = `import sys, rankzero.comet
rankzero.comet.APIExperiment(previous_experiment=sys.argv[1]).log_metric("acc", 4, step=7)`
  const keys = []
  for (const flags of [[], ['--backend', 'comet']]) {
    const { stdout } = await job('e = start(); e.log_metric("loss", 1); print(e.get_key())', { flags })
    keys.push(stdout.trim())
    const { code, stderr } = await place.run([join(BIN, 'python'), script(place, add), stdout.trim()])
    expect(code, stderr).toBe(0)
  }
  expect(place.runs().map(values)).toEqual(keys.map(() => ['acc=4', 'loss=1']))
  const backends = place.runs().map((run) => place.status(run).backends.map(({ name }) => name))
  expect(backends).toEqual([['local'], ['local', 'comet']])
  expect((await server.desk.series(keys[1] ?? ''))['acc']).toMatchObject([{ step: 7, value: 4 }])
})

it('comet optimize runs each trial once, and log_optimization records its score', async () => {
  const { place, take, values } = await begin()
  script(place, JSON.stringify({ algorithm: 'grid', parameters: { x: [0, 1, 2] } }), 'search.json')
  const worker = `import sys, comet_ml
assert sys.argv[1:] == ["-j", "search.json"]
for e in comet_ml.Optimizer(sys.argv[-1]).get_experiments():
    e.log_optimization("study", "score", e.get_parameter("x"), {"y": 1}, "minimize")`
  const comet = [join(dirname(VENV_PYTHON), 'comet'), 'optimize']
  await take([...comet, '-j', '2', script(place, worker), 'search.json', '--', '-j'])
  expect(
    place
      .runs()
      .map((run) => values(run).join())
      .toSorted(),
  ).toEqual(['score=0', 'score=1', 'score=2'])
  await take([...comet, script(place, '1 / 0'), 'search.json'], { code: 1 })
})

const TRAIN = `import comet_ml, os, torch
from accelerate import Accelerator
def train(backward, **options):
    e = comet_ml.Experiment(**options)
    weight = torch.ones((), requires_grad=True)
    optimizer = torch.optim.SGD([weight], lr=0.0)
    for step in range(21):
        backward(weight * (100 + step))
        optimizer.step()
    e.log_metric("own", 1)
train(lambda loss: loss.backward())
train(lambda loss: torch.amp.GradScaler("cpu").scale(loss).backward())
train(Accelerator(cpu=True, gradient_accumulation_steps=4).backward)
with torch.device("cpu"): train(torch.Tensor.backward)
train(torch.Tensor.backward, auto_metric_logging=False)
train(lambda loss: comet_ml.start().disable_mp() or loss.backward())
os.environ["COMET_LOGGING_METRICS_IGNORE"] = "pytorch:loss"
train(torch.Tensor.backward)`

it('records every tenth unscaled loss, unless it is turned off', async () => {
  const { place, take } = await begin()
  await take([VENV_PYTHON, script(place, TRAIN)])
  const curves = place.runs().map((run) => {
    const rows = place.rows(run).filter(({ metric }) => ['own', 'torch/loss'].includes(metric))
    return rows
      .map(({ step, value }) => `${step}:${value}`)
      .toSorted()
      .join(' ')
  })
  expect(curves.toSorted()).toEqual([...Array(3).fill('0:1'), ...Array(4).fill('0:1 0:100 10:110 20:120')])
})
