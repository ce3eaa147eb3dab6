import { expect, it } from 'vitest'
import type { Finding } from '../../lib/record/diagnosis.ts'
import type { Failure } from '../../lib/record/run-status.ts'
import type { MemberEnd } from '../../lib/session/core-ends.ts'
import { withCulprits } from '../../lib/session/core-culprits.ts'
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

const GLOO = { type: 'RuntimeError', message: 'Connection closed by peer [10.0.0.2]:4711' }

const ended = (rank: number, at: number, end: object, more: Partial<MemberEnd> = {}): MemberEnd => ({
  rank,
  attempt: 1,
  instance: `i${rank}`,
  host: 'h',
  pid: 100 + rank,
  startedAt: 10,
  state: 'ended',
  endRecord: { exit: null, logged: 1, refused: 0, ...end },
  departure: null,
  endedAt: at,
  lastStep: 9,
  lastTime: at,
  ...more,
})
const failed = (...members: MemberEnd[]): Failure[] => finalStatus({ worldSize: 2, members, seen: [] }).failed
const order = (list: Failure[]): number[] => list.map(({ rank }) => rank)

it('times a failure by its end record until the process is gone', () => {
  expect(failed(ended(0, 900, { exit: 1 }, { state: 'live', endedAt: null }))).toMatchObject([{ at: 900 }])
})

it('lists a broken collective after the rank that broke it, unless that belongs to a later attempt', () => {
  const victim = ended(0, 1000, { error: GLOO })
  expect(order(failed(victim, ended(1, 1200, { exit: 1 })))).toEqual([1, 0])
  expect(order(failed(victim, ended(1, 9000, { exit: 1 })))).toEqual([1, 0])
  expect(order(failed(victim, ended(1, 9000, { exit: 1 }, { startedAt: 5000 })))).toEqual([0, 1])
})

it('puts the culprit of each crash finding first in its attempt', () => {
  const later = ended(2, 90_000, { exit: 1 })
  const list = failed(ended(0, 1000, { error: GLOO }), ended(1, 5000, { exit: 143 }), later)
  const error = { type: 'ValueError', message: 'bad batch' }
  const crash = (failure: Failure): Finding => ({
    id: `${failure.at}`,
    kind: 'crash',
    level: 'error',
    ranks: [],
    step: 9,
    message: '',
    at: 0,
    failure,
  })
  const unlisted = { ...list[2]!, rank: 3, pid: 7, at: 89_000 }
  const findings = [crash({ ...list[1]!, at: 990, error }), crash(unlisted)]
  const result = withCulprits(list, findings, (culprit) => ({ ...culprit, recovered: true }))
  expect(order(result)).toEqual([1, 0, 3, 2])
  expect(result).toMatchObject([{ exit: 143, error }, {}, { recovered: true }, {}])
})
