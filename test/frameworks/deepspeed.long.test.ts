/** DeepSpeed on several ranks without a GPU, by its own launcher and by torchrun. */
import { expect, it, onTestFinished } from 'vitest'
import { ofEachAge, onEach, RANKS, removeDeepSpeedBuffers, upTo } from './kit.ts'

/** Two epochs of 1,437 images, 32 for each rank. */
const STEPS = 2 * Math.ceil(1437 / 32 / RANKS)

ofEachAge('deepspeed', (scripts) => {
  it.each([
    ['its launcher', true], ['torchrun', false],
  ])('%s, rankzero run: %s', async (launcher, isSupervised) => {
    const place = scripts()
    onTestFinished(removeDeepSpeedBuffers)
    const script = 'deepspeed_digits.py'
    const command = launcher === 'torchrun' ? place.torchrun(RANKS, script)
      : ['deepspeed', `--num_accelerators=${RANKS}`, script]
    await place.either(isSupervised, command, { DS_ACCELERATOR: 'cpu' })
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('train/loss')).toEqual(onEach(RANKS, upTo(STEPS, 1, 1)))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: RANKS, failed: [] })
  })
})
