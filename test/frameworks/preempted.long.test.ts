/** Real trainers that are killed twice and resumed from their checkpoints, once on fewer ranks. */
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { envOf } from '../python/kit.ts'
import { ofEachAge, ofNewest, upTo, type Scripts } from './kit.ts'

const SCRIPT = resolve(import.meta.dirname, 'preempted.py')

/** Ranks, and the step in which they are killed. Checkpoints follow every fifth step. */
const ATTEMPTS = [
  [2, 8],
  [1, 13],
  [1, -1],
] as const

async function train(place: Scripts, framework: string, more: NodeJS.ProcessEnv = {}): Promise<void> {
  for (const [attempt, [ranks, killAt]] of ATTEMPTS.entries()) {
    const command = place.torchrun(ranks, SCRIPT, framework, `${attempt}`, `${killAt}`)
    const env = { ...envOf(place), PYTHONDONTWRITEBYTECODE: '', ...more }
    const { code, stderr } = await place.run(
      ['run', '--key', 'k', '--resume', 'allow', '--', ...command],
      env,
    )
    expect(code === 0, stderr).toBe(killAt < 0)
  }
}

const curve = (place: Scripts, metric: string): unknown[] =>
  place.rows('k', '--metric', metric).map(({ step, value }) => [step, value])

const ATTEMPT_BY_STEP = upTo(20).map((step) => [step, Math.min(2, Math.floor(step / 5))])

/** @param firstStep The step at which the framework logs its first update. */
function expectHistory(place: Scripts, epochSteps: number[], firstStep = 0): void {
  expect(curve(place, 'attempt')).toEqual(ATTEMPT_BY_STEP)
  expect(curve(place, 'by_epoch')).toEqual(epochSteps.map((step, epoch) => [step, Math.min(2, epoch)]))
  expect(curve(place, 'doomed')).toEqual([])
  const crashes = place.status('k').findings!.filter(({ kind }) => kind === 'crash')
  expect(crashes.map(({ step }) => step)).toEqual([8 + firstStep, 13 + firstStep])
}

ofNewest('transformers', (scripts) => {
  it('a DDP script with torch.distributed.checkpoint, which logs without steps', async () => {
    await train(scripts(), 'ddp')
    expectHistory(scripts(), [0, 1, 2, 3])
  })
})

ofNewest('accelerate', (scripts) => {
  it('register_for_checkpointing', async () => {
    await train(scripts(), 'accelerate')
    expectHistory(scripts(), [0, 1, 2, 3])
  })
})

for (const framework of ['lightning', 'transformers']) {
  ofNewest(framework, (scripts) => {
    it('resumes from checkpoints without a state', async () => {
      await train(scripts(), framework, { WITHOUT_STATE: '1' })
      expect(curve(scripts(), 'attempt')).toEqual(ATTEMPT_BY_STEP)
    })
  })
}

ofEachAge('lightning', (scripts) => {
  it('keeps what it logs just after saving, and has the epoch as a metric', async () => {
    await train(scripts(), 'lightning')
    expectHistory(scripts(), [4, 9, 14, 19])
    expect(curve(scripts(), 'epoch')).toEqual(upTo(20).map((step) => [step, Math.floor(step / 5)]))
  })
})

ofEachAge('transformers', (scripts, age) => {
  it('keeps what is logged after the checkpoint of an epoch, and after the best checkpoint', async () => {
    // Transformers 4.41 cannot load its own RNG state with the default of PyTorch 2.6 and later.
    await train(scripts(), 'transformers', age === 'oldest' ? { TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1' } : {})
    expectHistory(scripts(), [1, 2, 3, 4], 1)
    expect(
      scripts()
        .rows('k', '--metric', 'train/loss')
        .map(({ step }) => step),
    ).toEqual(upTo(20, 1, 1))
  })
})
