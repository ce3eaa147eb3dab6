/** TRL's SFTTrainer on several ranks, with and without `rankzero run`. */
import { expect, it } from 'vitest'
import { ofEachAge, onEach, RANKS, upTo } from './kit.ts'

ofEachAge('trl', (scripts) => {
  it.each([true, false])('torchrun, rankzero run: %s', async (isSupervised) => {
    const place = scripts()
    await place.either(isSupervised, place.torchrun(RANKS, 'trl_topics.py'))
    expect(place.runs()).toHaveLength(1)
    for (const metric of ['train/loss', 'train/mean_token_accuracy'])
      expect(place.stepsOf(metric)).toEqual({ 0: upTo(10, 1, 1) })
    expect(place.stepsOf('eval/loss')).toEqual({ 0: [5, 10] })
    expect(place.stepsOf('time/step')).toEqual(onEach(RANKS, upTo(10, 1, 1)))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'topics', ranks: RANKS, failed: [] })
  })
})
