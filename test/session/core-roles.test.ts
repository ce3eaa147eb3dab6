/** Which roles decide how a run ended. */
import { expect, it } from 'vitest'
import type { MemberEnd } from '../../lib/session/core-ends.ts'
import { runVerdict, type RoleFacts } from '../../lib/session/core-roles.ts'
import { gone, member } from './members.ts'

const [WELL, KILLED] = [member(0), member(0, { ...gone({ signal: 'SIGKILL' }), pid: 7, instance: 'killed' })]
const role = (name: string, one: MemberEnd, pool: MemberEnd[] = []): RoleFacts => ({
  role: name,
  isMain: name !== 'eval',
  worldSize: 1,
  members: [one],
  pool,
  seen: [],
})

it.each([
  ['no role', [role('train', WELL), role('eval', WELL)], 'finished', []],
  ['the main role', [role('train', KILLED), role('eval', WELL)], 'failed', [['train', undefined]]],
  ['one of two main roles', [role('train', WELL), role('actor', KILLED)], 'failed', [['actor', undefined]]],
  ['another role', [role('train', WELL), role('eval', KILLED)], 'finished', [['eval', true]]],
  ['a pool process', [role('train', WELL, [KILLED])], 'finished', [['train', true]]],
])('lists a failure of %s once', (_, roles, status, failures) => {
  const verdict = runVerdict(roles)
  expect([verdict.status, verdict.failed.map((one) => [one.role, one.tolerated])]).toEqual([status, failures])
})
