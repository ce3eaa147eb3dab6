/** Keras with PyTorch below it: one process, and four ranks, whose values newer versions reduce. */
import { expect, it } from 'vitest'
import { ofEachAge, onEach, upTo } from './kit.ts'

ofEachAge('keras', (scripts, age) => {
  it.each([1, 4])('ranks: %s', async (ranks) => {
    const place = scripts()
    const script = 'keras_digits.py'
    await place.supervised([], ranks === 1 ? [place.python, script] : place.torchrun(ranks, script))
    const steps = 2 * Math.ceil(Math.floor(1437 / ranks) / 32)
    const who = age === 'newest' ? 1 : ranks
    expect(place.stepsOf('loss')).toEqual(onEach(who, upTo(steps)))
    expect(place.stepsOf('epoch/val_accuracy')).toEqual(onEach(who, [0, 1]))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks, failed: [] })
  })
})
