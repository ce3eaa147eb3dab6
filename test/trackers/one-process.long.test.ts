/** N ranks give what one process would give if it reduced their values first. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import type { RunSummary } from '../../lib/reader/run-summary.ts'
import { MlflowServer, read } from '../backend/mlflow-server.ts'
import { newServer, sendingTo } from '../comet/oracle.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { PYTHON } from '../python/kit.ts'
import { sized } from '../setup/tier.ts'
import { FakeWandb } from '../wandb/server.js'

const SCRIPT = join(import.meta.dirname, 'one_process.py')
/** Times, and what describes the ranks themselves. */
const OWN = /per_s|^_|^sys|^rankzero|^mlflow\.|by rank|\/(min|max|std|coverage)$/

let mlflow: MlflowServer
beforeAll(async () => {
  mlflow = await MlflowServer.begin()
})
afterAll(() => mlflow?.remove())

const shared = (values: object) =>
  Object.fromEntries(Object.entries(values).filter(([key]) => !OWN.test(key)))

async function resultOf(api: string, seed: number, ranks: number) {
  const [comet, wandb, project] = [await newServer(), await FakeWandb.start(), `${api}-${seed}-${ranks}`]
  const trackers = { ...sendingTo(comet), ...wandb.env, RANKZERO_MLFLOW_URL: mlflow.url }
  const place = new WheelPlace({ ...trackers, NO_PROXY: '*', no_proxy: '*' })
  onTestFinished(() => {
    wandb.close()
    place.dispose()
  })
  const flags = ['--nproc', `${ranks}`, '--backend', 'comet,wandb,mlflow', '--exit-timeout', '60']
  for (const launch of [0, 1, 2, 3]) {
    const done = await place.run([
      'run',
      ...flags,
      '--',
      PYTHON,
      SCRIPT,
      api,
      project,
      `${seed}`,
      `${launch}`,
    ])
    expect(done.code, done.stderr).toBe(0)
  }
  const listed = place.json<RunSummary>(['runs', '--json'])
  const [experiment] = comet.desk.experiments()
  const series = Object.entries(comet.desk.series(experiment?.key ?? ''))
  const [theirs] = read(mlflow, project)
  const metrics = listed.metrics.map(({ metric, value, best }) => [metric, { value, best }])
  return {
    rows: place
      .rows()
      .flatMap(({ metric, step, value }) => (OWN.test(metric) ? [] : [[metric, step, value]])),
    summary: listed.summary,
    metrics: shared(Object.fromEntries(metrics)),
    wandb: { summary: shared(wandb.run.summary), history: wandb.run.history.map((line) => shared(line)) },
    comet: {
      others: Object.keys(listed.summary).map((key) => experiment?.others[key]),
      series: shared(
        Object.fromEntries(series.map(([name, all]) => [name, all.map((one) => [one.step, one.value])])),
      ),
    },
    mlflow: {
      tags: shared(theirs?.tags ?? {}),
      metrics: shared(
        Object.fromEntries(
          Object.entries(theirs?.series ?? {}).map(([name, all]) => [
            name,
            all.map(([step, value]) => `${step} ${value}`).sort(),
          ]),
        ),
      ),
    },
  }
}

const seeds = Array.from({ length: sized({ long: 1, full: 4 }) }, (_, seed) => seed)

it.each(seeds.flatMap((seed) => ['native', 'wandb'].map((api) => [api, seed] as const)))(
  'three ranks equal one process through the %s API, seed %i',
  async (api, seed) => {
    const [three, one] = await Promise.all([resultOf(api, seed, 3), resultOf(api, seed, 1)])
    expect(three).toEqual(one)
    const valuesOf = (name: string) =>
      one.rows.flatMap(([metric, , value]) => (metric === name ? Number(value) : []))
    expect(valuesOf('tokens/total').at(-1)).toBe(valuesOf('tokens').reduce((a, b) => a + b))
    expect(one.summary).toMatchObject({ val: expect.any(Number), details: { split: 'test' } })
    expect(one.wandb.summary).toMatchObject({ test: one.summary['test'] })
    expect(one.comet.others).not.toContain(undefined)
    expect(one.mlflow.metrics).toHaveProperty('test')
    if (api === 'wandb') expect(one.summary['acc.max']).toBe(valuesOf('acc').reduce((a, b) => Math.max(a, b)))
  },
  300_000,
)
