/** XGBoost: one process, and four workers of Dask, of which all have the same values. */
import { expect, it } from 'vitest'
import { ofEachAge, ofNewest, upTo } from './kit.ts'

ofEachAge('xgboost', (scripts, age) => {
  it('a curve for each data set, and the parameters', async () => {
    const place = scripts()
    await place.alone([place.python, 'xgboost_iris.py'])
    expect(place.metrics()).toEqual(['validation_0/mlogloss', 'validation_1/mlogloss'])
    expect(place.stepsOf('validation_1/mlogloss')).toEqual({ 0: upTo(20) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'iris' })
    const params = place.status().params.map(({ key, value }) => [key, value])
    expect(params).toContainEqual(['objective', 'multi:softprob'])
    if (age === 'newest') expect(params).toContainEqual(['max_depth', 2])
  })
})

// Dask of today needs XGBoost of today.
ofNewest('xgboost', (scripts) => {
  it('Dask: each point once', async () => {
    const place = scripts()
    await place.supervised([], [place.python, 'xgboost_dask.py'])
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('train/logloss')).toEqual({ 0: upTo(10) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
  })
})
