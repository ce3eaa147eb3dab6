/** Real searches, folds and repeated trainings: one complete run per trial. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { envOf } from '../python/kit.ts'
import { until } from '../scenario/harness.ts'
import { ofNewest, upTo, type Scripts } from './kit.ts'

const SCRIPTS = join(import.meta.dirname, 'trial_scripts.py')

async function train(place: Scripts, name: string, isSupervised = true): Promise<string[]> {
  await place.either(isSupervised, [place.python, SCRIPTS, name])
  await until('all runs', 60_000, () => place.runs().every((run) => place.picture(run)?.state === 'ended'))
  return place.runs()
}

/** Returns the runs, ordered by their hyperparameter `n`. */
async function expectTrials(place: Scripts, name: string, isSupervised: boolean, metric = 'loss') {
  const trials = (await train(place, name, isSupervised)).map((run) => {
    const { status, project, params } = place.status(run)
    const { n, fold } = Object.fromEntries(params.map(({ key, value }) => [key, value]))
    const values = place.rows(run, '--metric', metric).map(({ value }) => value)
    return { run, project, fold, n: Number(n), status, values }
  })
  trials.sort((a, b) => a.n - b.n)
  expect(trials).toMatchObject([1, 2, 3].map((n) => ({ n, status: 'finished', values: upTo(3, 1, 10 * n) })))
  return trials
}

const stepsOf = (place: Scripts, metric: string): number[][] =>
  place
    .runs()
    .map((run) => place.stepsOf(metric, run)[0] ?? [])
    .sort((a, b) => b.length - a.length)

ofNewest('lightning', (scripts) => {
  it.each([true, false])(
    'folds, with their checkpoints and tests (rankzero run: %s)',
    async (isSupervised) => {
      const place = scripts()
      const trials = await expectTrials(place, 'lightning_folds', isSupervised)
      for (const { run, n, fold, project } of trials) {
        expect([project, fold, place.rows(run, '--metric', 'test')]).toMatchObject([
          'folds',
          n,
          [{ value: n }],
        ])
      }
      expect(place.status(trials[0]?.run).summary).toMatchObject([{ key: 'folds', value: 3 }])
    },
  )
})

describe('searches', () => {
  ofNewest('searches', (scripts) => {
    describe.each([true, false])('rankzero run: %s', (isSupervised) => {
      it.each([
        ['optuna_threads', 'loss'],
        ['hydra_joblib', 'loss'],
        ['trainer_search', 'train/loss'],
      ])('%s', async (name, metric) => {
        expect(await expectTrials(scripts(), name, isSupervised, metric)).toHaveLength(3)
      })
    })

    it("wandb sweeps equal those of W&B's sweeps package", async () => {
      const place = scripts()
      const done = await place.run(
        [place.python, join(import.meta.dirname, 'sweeps_oracle.py')],
        envOf(place),
      )
      expect(done.stdout, done.stderr).toBe('equal\n')
    })
  })
})

describe.each([
  ['keras', 'keras_fits', { 'epoch/loss': [4, 1], loss: [8, 2] }],
  ['xgboost', 'xgboost_rounds', { 'a/rmse': [5, 2] }],
  ['lightgbm', 'lightgbm_rounds', { 'a/l2': [5, 2] }],
  ['sklearn', 'sklearn_searches', { 'cv/mean_test_score': [3, 2] }],
  ['accelerate', 'accelerate_trackers', { loss: [3, 2] }],
])('several trainings', (framework, name, counts) => {
  ofNewest(framework, (scripts) => {
    it('continue their steps or start a run, and overwrite nothing', async () => {
      const place = scripts()
      await train(place, name)
      for (const [metric, each] of Object.entries(counts)) {
        expect(stepsOf(place, metric)).toEqual(each.map((count) => upTo(count)))
      }
    })
  })
})
