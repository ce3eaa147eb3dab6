import { expect, it } from 'vitest'
import { Apart } from '../../lib/aggregator/selection/core-apart.ts'
import type { Origin } from '../../lib/record/index.ts'

const of = (rank: number, more: Partial<Origin> = {}): Origin => ({
  instance: `${rank}`, meeting: 'm', run: null, role: rank < 0 ? 'supervisor' : 'worker', rank, worldSize: 8,
  localRank: 0, node: 'h', bootId: 'b', pidns: 0, pid: 1, procStart: 1, startedAt: 1, dir: '/d', cli: '',
  candidates: ['master'], ...more,
})

it('ranks of one node are a world of their own, each with a number that it keeps', () => {
  const first = new Apart([]).take([of(6), of(4), of(-1, { supervisors: 8 })])
  expect(first.map(({ rank, jobRank, worldSize }) => [rank, jobRank, worldSize]))
    .toEqual([[1, 6, 2], [0, 4, 2], [-1, undefined, 8]])
  expect(first.map(({ candidates }) => candidates)).toEqual([undefined, undefined, undefined])
  expect(first[2]!.supervisors).toBe(1)
  const later = new Apart(first).take([of(5), of(6)])
  expect(later.map(({ rank, worldSize }) => [rank, worldSize])).toEqual([[2, 3], [1, 3]])
})
