import { expect, test } from 'vitest'
import { RankMapBuilder } from '../../lib/ui/model/core-rank-map.ts'
import { withSlowRank } from '../../lib/ui/server/slow-rank.ts'
import type { FullStatus } from '../../lib/ui/types.ts'

const builder = new RankMapBuilder(100, 'late')
for (let step = 0; step < 50; step++)
  [0, 0, step < 30 ? 0 : 20].forEach((ms, rank) => builder.add(step, rank, ms))

function verdictWith(stragglers: object[], verdict: object): Promise<unknown> {
  const members = [{ rank: 2, host: 'node1' }]
  const status = { health: { stragglers }, metrics: [{ metric: 'time/forward_ms' }], members, verdict }
  const mapOf = () => Promise.resolve(builder.map('time/forward_ms'))
  return withSlowRank(status as unknown as FullStatus, mapOf, 60_000)
}

test('adds the first slow step and the host to the straggler that health names', async () => {
  expect(await verdictWith([{ rank: 2 }], { is: 'odd', text: 'rank 2 is a straggler' })).toMatchObject({
    text: 'rank 2 is a straggler, since step 30 on node1',
  })
})

test('names no rank that health does not', async () => {
  expect(await verdictWith([], { is: 'good', text: '3 ranks' })).toEqual({ is: 'good', text: '3 ranks' })
})
