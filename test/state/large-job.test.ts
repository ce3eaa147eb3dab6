/** With rarer heartbeats, a dead node must still be noticed, and a healthy one never taken for it. */
import { expect, test } from 'vitest'
import { Processes } from '../../lib/diagnosis/engine/processes.ts'
import type { Observation } from '../../lib/record/diagnosis.ts'
import { hasLeft } from '../../lib/state/membership/members.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

test.each([
  [8, 5000],
  [16_384, 10_000],
])('one of %i ranks may be replaced after %i ms of silence', (worldSize, ms) => {
  const { state } = new Desk().join(new Sender(originOf('a'.repeat(32), 0, { worldSize })))
  const member = state.roster.list[0]!
  state.heard([{ instance: member.instance, alive: true, logged: 0, lost: 0, backlog: 0 }], 0)
  expect([ms - 1, ms].map((now) => hasLeft(member, 0, now))).toEqual([false, true])
})

test.each([
  [8, 4000],
  [16_384, 8000],
])('the probe of one of %i ranks is unknown after %i ms', (worldSize, ms) => {
  const processes = new Processes([], 0)
  const identity = { id: 'a', role: 'default', rank: 0, worldSize, startedAt: 0 }
  processes.observe({ identity, alive: true, counters: {}, os: {}, records: [] } as unknown as Observation, 0)
  expect([ms - 1, ms].map((now) => processes.launches(now)[0]!.processes[0]!.silent)).toEqual([false, true])
})
