/** The tutorial, typed as it stands. Its straggler needs a machine that runs nothing else. */
import { expect, it, onTestFinished } from 'vitest'
import { follow } from './pages-kit.ts'
import { Scripts, upTo } from './kit.ts'

it('the tutorial gives the output that it shows, and two complete runs', async () => {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  await follow(place, 'docs/guide/tutorial.md')
  for (const run of ['baseline', 'high-lr']) {
    const rows = place.rows(run, '--metric', 'train/loss')
    expect(rows.map(({ step, count }) => [step, count])).toEqual(upTo(300).map((step) => [step, 2]))
  }
  expect(place.status('baseline').rewinds).toHaveLength(1)
  expect(place.status('high-lr').findings).toMatchObject([{ kind: 'straggler', ranks: [1] }])
})
