/** The Trainer of transformers on several ranks, with and without `rankzero run`. */
import { expect, it } from 'vitest'
import { ofEachAge, onEach, RANKS, upTo } from './kit.ts'

ofEachAge('transformers', (scripts, age) => {
  it('keeps the checkpoint of a stop and the best one under all save settings', async () => {
    const table = `${import.meta.dirname}/../stopping/trainer_settings.py`
    const env = age === 'oldest' ? { TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1' } : {}
    const { stdout } = await scripts().supervised([], ['python', table], env)
    expect(stdout).toMatch(/^\d{2,} stops resumed$/m)
  })

  it.each([true, false])('torchrun, rankzero run: %s', async (isSupervised) => {
    const place = scripts()
    await place.either(isSupervised, place.torchrun(RANKS, 'transformers_digits.py'))
    expect(place.runs()).toHaveLength(1)
    // The trainer has reduced them over all ranks.
    expect(place.stepsOf('train/loss')).toEqual({ 0: upTo(8, 5, 5) })
    expect(place.stepsOf('eval/loss')).toEqual({ 0: [20, 40] })
    expect(place.stepsOf('time/step')).toEqual(onEach(RANKS, upTo(40, 1, 1)))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: RANKS, failed: [] })
  })
})
