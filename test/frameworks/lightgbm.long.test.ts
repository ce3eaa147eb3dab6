/** LightGBM: one process, and four workers of Dask, each with the metrics of its own data. */
import { expect, it } from 'vitest'
import { ofEachAge, ofNewest, onEach, upTo } from './kit.ts'

ofEachAge('lightgbm', (scripts) => {
  it('a curve for each metric, and the parameters', async () => {
    const place = scripts()
    await place.alone([place.python, 'lightgbm_digits.py'])
    expect(place.metrics()).toEqual(['valid_0/l1', 'valid_0/l2'])
    expect(place.stepsOf('valid_0/l2')).toEqual({ 0: upTo(20) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
    expect(place.status().params).toContainEqual(expect.objectContaining({ key: 'num_leaves', value: 31 }))
  })
})

// Dask of today needs LightGBM of today.
ofNewest('lightgbm', (scripts) => {
  it('Dask: each worker is a rank, and values are merged', async () => {
    const place = scripts()
    await place.supervised([], [place.python, 'lightgbm_dask.py'])
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('train/l2')).toEqual(onEach(4, upTo(10)))
    expect(new Set(place.points().map(({ value }) => value)).size).toBeGreaterThan(30)
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: 4, failed: [] })
  })
})
