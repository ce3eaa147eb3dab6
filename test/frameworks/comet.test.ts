/** Comet: a script whose import line alone has changed, on four ranks. */
import { expect } from 'vitest'
import { ofEachAge, onEach, upTo } from './kit.ts'
import { itSampled } from '../setup/tier.ts'

ofEachAge('comet', (scripts) => {
  itSampled([true, false])('by its import line, rankzero run: %s', async (isSupervised) => {
    const place = scripts()
    await place.either(isSupervised, place.torchrun(4, 'comet_digits.py'))
    expect(place.metrics()).toEqual(['epoch', 'train_loss', 'train_rank'])
    expect(place.stepsOf('train_loss')).toEqual(onEach(4, upTo(60)))
    expect(place.status()).toMatchObject({
      status: 'finished', project: 'digits', name: 'loop', tags: ['first'], ranks: 4, failed: [],
    })
  })
})
