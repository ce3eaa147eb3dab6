/** Comet: a script whose import line alone has changed, on several ranks. */
import { expect, it } from 'vitest'
import { ofEachAge, onEach, RANKS, upTo } from './kit.ts'

ofEachAge('comet', (scripts) => {
  it.each([true, false])('by its import line, rankzero run: %s', async (isSupervised) => {
    const place = scripts()
    await place.either(isSupervised, place.torchrun(RANKS, 'comet_digits.py'))
    expect(place.metrics()).toEqual(['epoch', 'train_loss', 'train_rank'])
    expect(place.stepsOf('train_loss')).toEqual(onEach(RANKS, upTo(60)))
    expect(place.status()).toMatchObject({
      status: 'finished', project: 'digits', name: 'loop', tags: ['first'], ranks: RANKS, failed: [],
    })
  })
})
