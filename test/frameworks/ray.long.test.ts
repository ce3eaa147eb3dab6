/** Ray Train on several workers of a Ray that the script starts, with and without `rankzero run`. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ofEachAge, onEach, RANKS, upTo } from './kit.ts'

/** Two epochs of 1,437 images, 32 for each rank. */
const STEPS = 2 * Math.ceil(1437 / 32 / RANKS)

ofEachAge('ray', (scripts) => {
  it.each([true, false])('several workers, rankzero run: %s', async (isSupervised) => {
    const place = scripts()
    await place.either(isSupervised, [place.python, 'ray_digits.py'], {
      WORKERS: String(RANKS), RAY_TMPDIR: join(place.root, 'ray'),
    })
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('train/loss')).toEqual(onEach(RANKS, upTo(STEPS)))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: RANKS, failed: [] })
  })
})
