/** scikit-learn: a search in two processes tells each candidate once. */
import { expect, it } from 'vitest'
import { ofEachAge, upTo } from './kit.ts'

ofEachAge('sklearn', (scripts) => {
  it('GridSearchCV with n_jobs=2', async () => {
    const place = scripts()
    await place.alone([place.python, 'sklearn_search.py'])
    expect(place.runs()).toHaveLength(1)
    expect(place.stepsOf('cv/mean_test_score')).toEqual({ 0: upTo(3) })
    expect(place.stepsOf('LogisticRegression/fit')).toEqual({ 0: [0] })
    expect(place.assets()).toEqual(['cv_results.csv'])
    expect(place.status()).toMatchObject({
      status: 'finished', project: 'digits', others: [{ key: 'best/logisticregression__C' }],
    })
    // Nothing took the place of another value.
    expect(place.status().members).toHaveLength(1)
  })
})
