import { expect, it } from 'vitest'
import { isReplaced } from '../../lib/agent/core-replaced.ts'
import type { Origin } from '../../lib/record/index.ts'
import { originOf } from '../state/sender.ts'

const inContainer = (n: number, more: Partial<Origin>): Origin =>
  originOf(`${n}`, 0, { pidns: n, startedAt: n, pid: 1, procStart: n, bootId: 'b', ...more })
const SUPERVISOR = { role: 'supervisor', rank: -1 } as const
const NEXT_JOB = { follows: { jobs: 1, processes: 1 } }

it.each([
  ['the next supervisor', SUPERVISOR, true],
  ['the same rank of the next job', NEXT_JOB, true],
  ['another rank of the next job', { ...NEXT_JOB, rank: 1 }, false],
  ['the same rank of the same job', {}, false],
  ['an evaluation', { ...SUPERVISOR, jobRole: 'eval' }, false],
  ['another node of the job', { ...SUPERVISOR, guest: true }, false],
  ['one of several supervisors', { ...SUPERVISOR, supervisors: 2 }, false],
  ['a pool worker', { ...NEXT_JOB, pool: true }, false],
] as const)('%s in another container ends the earlier job: %#', (_, later, isOver) => {
  const earlier = [inContainer(1, SUPERVISOR), inContainer(1, { launch: '1:1:b' })]
  const all = [...earlier, inContainer(2, later)]
  expect(all.map((one) => isReplaced(one, all))).toEqual([isOver, isOver, false])
})
