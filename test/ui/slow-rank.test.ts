import { expect, test } from 'vitest'
import { RankMapBuilder } from '../../lib/ui/core-rank-map.ts'
import { withSlowRank } from '../../lib/ui/slow-rank.ts'
import type { FullStatus } from '../../lib/ui/types.ts'

test.each([
  ['time/forward_ms', 'odd'],
  ['time/backward_ms', 'good'],
])('a rank with twice the median %s makes the verdict %s', async (metric, is) => {
  const builder = new RankMapBuilder(100, 'ratio')
  for (let step = 0; step < 50; step++) [10, 10, 20].forEach((ms, rank) => builder.add(step, rank, ms))
  const status = { metrics: [{ metric }], members: [], verdict: { is: 'good', text: '' } }
  const mapOf = () => Promise.resolve(builder.map(metric))
  expect(await withSlowRank(status as unknown as FullStatus, mapOf, 60_000)).toMatchObject({ is })
})
