/** Lightning on several ranks, started by itself and by torchrun, with and without `rankzero run`. */
import { expect, it } from 'vitest'
import { ofEachAge, onEach, RANKS, upTo } from './kit.ts'

/** Two epochs of 1,437 images, 32 for each rank. */
const STEPS = 2 * Math.ceil(1437 / 32 / RANKS)

ofEachAge('lightning', (scripts) => {
  it.each([
    ['its own launcher', true], ['its own launcher', false], ['torchrun', true], ['torchrun', false],
  ])('%s, rankzero run: %s', async (launcher, isSupervised) => {
    const place = scripts()
    const script = 'lightning_digits.py'
    const command = launcher === 'torchrun' ? place.torchrun(RANKS, script) : [place.python, script]
    await place.either(isSupervised, command, { DEVICES: String(RANKS) })
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('train/loss')).toEqual(onEach(RANKS, upTo(STEPS)))
    expect(Object.keys(place.stepsOf('val/accuracy'))).toEqual(upTo(RANKS).map(String))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: RANKS, failed: [] })
  })
})
