/** Evaluations around a training, and resumes through another tracker's integration. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { ofEachAge, ofNewest, type Scripts } from './kit.ts'

const SCRIPTS = join(import.meta.dirname, 'training_scripts.py')

/** For each run, the values of these metrics. */
function curves(place: Scripts, metrics: string[]): unknown[] {
  const curvesOf = (run: string) => {
    const rows = place.rows(run)
    return metrics.map((name) => rows.filter(({ metric }) => metric === name).map(({ value }) => value))
  }
  return place
    .runs()
    .map(curvesOf)
    .sort((a, b) => a.join().localeCompare(b.join()))
}

ofNewest('lightning', (scripts) => {
  it('a baseline belongs to the next fit, and a test to the last', async () => {
    const place = scripts()
    await place.supervised([], [place.python, SCRIPTS, 'lightning_baselines'])
    expect(curves(place, ['val', 'train/loss', 'test'])).toEqual([1, 2, 3].map((n) => [[n], [n], [n]]))
    const params = place
      .runs()
      .map((run) => place.picture(run)!.params.map(({ key, value }) => `${key}${String(value)}`))
    expect(params.map((one) => one.sort().join()).sort()).toEqual(['fold1,n1', 'fold2,n2', 'n3'])
  })

  it('a kill keeps the score of a loaded model, and each fold has its file', async () => {
    const place = scripts()
    const { code, stderr } = await place.run(['run', '--', place.python, SCRIPTS, 'lightning_killed'])
    expect(code, stderr).toBe(137)
    expect(curves(place, ['train/loss', 'val'])).toEqual([
      [[1], []],
      [[2], [2]],
    ])
    for (const run of place.runs()) {
      const { params, assets } = place.status(run)
      expect(assets?.newest).toMatchObject([{ name: `fold${String(params[0]?.value)}` }])
    }
  })
})

ofEachAge('accelerate', (scripts) => {
  it('a reused tracker starts one run per fold', async () => {
    const place = scripts()
    await place.supervised([], [place.python, SCRIPTS, 'accelerate_folds'])
    expect(curves(place, ['train/loss', 'own', 'test'])).toEqual([1, 2, 3, 4].map((n) => [[n], [n], [n]]))
  })
})

ofNewest('accelerate', (scripts) => {
  it('with two ranks, only a new tracker starts a run', async () => {
    const place = scripts()
    const { stderr } = await place.supervised([], place.torchrun(2, SCRIPTS, 'accelerate_folds'))
    expect(stderr.match(/Create a new RankzeroTracker/g)).toHaveLength(1)
    expect(curves(place, ['train/loss', 'own'])).toEqual([
      [
        [1, 2, 3],
        [1.5, 2.5, 3.5],
      ],
      [[4], [4.5]],
    ])
  })
})

ofNewest('transformers', (scripts) => {
  it('one train() is one run, with its baseline, its last validation and its test', async () => {
    const place = scripts()
    await place.supervised([], [place.python, SCRIPTS, 'trainer_baselines'])
    expect(curves(place, ['train/loss', 'eval/loss', 'final/eval/loss'])).toEqual(
      [1, 2, 3].map((n) => [[n, n], [n, n], [n + 10]]),
    )
  })
})

describe.each(['wandb', 'comet'])('--take %s', (tracker) => {
  for (const framework of ['lightning', 'transformers', 'accelerate']) {
    ofNewest(framework, (scripts) => {
      it('rewinds after a resume', async () => {
        const place = scripts()
        const flags = ['--key', 'k', '--resume', 'allow', '--take', tracker]
        for (const job of ['1', '2']) {
          const script = [SCRIPTS, `${framework}_resume`, tracker, job]
          const command = tracker === 'comet' ? place.torchrun(2, ...script) : [place.python, ...script]
          const { code, stderr } = await place.run(['run', ...flags, '--', ...command])
          expect(code, stderr).toBe(job === '1' ? 1 : 0)
        }
        expect(curves(place, ['train/loss'])).toEqual([[[1, 1, 1, 2]]])
      })
    })
  }
})
