/** How Megatron-LM logs, by the timers of megatron-core on several ranks: its trainer needs GPUs. */
import { expect, it } from 'vitest'
import { ofEachAge, RANKS, upTo } from './kit.ts'

ofEachAge('megatron', (scripts) => {
  it('the writer of the last rank is taken over', async () => {
    const place = scripts()
    await place.supervised(['--take', 'tensorboard'], place.torchrun(RANKS, 'megatron_timers.py'))
    for (const metric of ['lm loss', 'forward-backward-time'])
      expect(place.stepsOf(metric)).toEqual({ [RANKS - 1]: upTo(20, 1, 1) })
    expect(place.stepsOf('lm loss vs samples')).toEqual({ [RANKS - 1]: upTo(20, 32 * RANKS, 32 * RANKS) })
    // Times come with the iterations, not with the samples.
    expect(place.stepsOf('torch/step_ms')[RANKS - 1]!.every((step) => step <= 20)).toBe(true)
    expect(place.status()).toMatchObject({ status: 'finished', failed: [] })
  })
})
