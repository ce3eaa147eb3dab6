import { expect, it } from 'vitest'
import type { MemberEnd } from '../../lib/session/core-ends.ts'
import { finalStatus } from '../../lib/session/core-status.ts'
import { FAILURES_TOGETHER_MS } from '../../lib/session/limits.ts'

it('lists the earliest failure first, whatever its rank and signal', () => {
  const died = (rank: number, signal: string, endedAt: number): MemberEnd => ({
    rank,
    attempt: 1,
    instance: `i${rank}`,
    host: 'h',
    pid: 100 + rank,
    state: 'ended',
    endRecord: null,
    departure: { exit: null, signal, cause: 'pidfd' },
    endedAt,
    lastStep: 9,
    lastTime: 900,
  })
  const members = [died(0, 'SIGKILL', 1000 + 2 * FAILURES_TOGETHER_MS), died(1, 'SIGTERM', 1000)]
  expect(finalStatus({ worldSize: 2, members, seen: [] }).failed.map(({ rank }) => rank)).toEqual([1, 0])
})
