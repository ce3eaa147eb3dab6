/** Launchers and interpreters as particular clusters and containers run them. */
import { expect, it } from 'vitest'
import { identify, meetingId, startOf, type Env, type Facts } from '../../lib/rank/index.ts'

const below = (name: string, parent: number, pid = 100): Facts => ({
  pid,
  procStart: 7,
  bootId: 'boot',
  uid: 0,
  ancestors: [{ pid: parent, start: 1, name }],
})

it.each<[Env, number]>([
  [{}, 8],
  [{ WORLD_SIZE: '2' }, 2],
  [{ WORLD_SIZE: '2', RANK: '1', LOCAL_RANK: '1' }, 2],
  [{ PALS_WORLD_SIZE: '3' }, 3],
  [{ PALS_WORLD_SIZE: '3', PMI_SIZE: '4' }, 4],
  [{ WORLD_SIZE: '1' }, 8],
  [{ WORLD_SIZE: '4', RANK: '0' }, 8],
])('rank 1 under PALS, with two ranks on each of four hosts and %j, is one of %i', (exported, worldSize) => {
  const env = { PALS_APID: 'a', PALS_RANKID: '1', PALS_LOCAL_RANKID: '1', PALS_LOCAL_SIZE: '2', ...exported }
  const identity = identify(env, { ...below('palsd', 50), pbsNodes: 4 })
  expect(identity).toMatchObject({ source: 'pals', rank: 1, worldSize })
})

it("torchrun's workers keep their places with a virtual local rank, also on a renumbered node", () => {
  const places = (ranks: number[]) =>
    ranks.map((rank) => {
      const sizes = { WORLD_SIZE: '4', LOCAL_WORLD_SIZE: '2' }
      const env = { ...sizes, TORCHELASTIC_RUN_ID: 'job', RANK: `${rank}`, LOCAL_RANK: '0' }
      const facts = below('torchrun', 50)
      return startOf(env, facts, identify(env, facts), true).worker
    })
  expect(new Set(places([0, 1])).size).toBe(2)
  expect(places([2, 3])).toEqual(places([0, 1]))
})

it.each([
  ['python3.15t', true],
  ['node-MainThread', true],
  ['tini', false],
])('the ranks below PID 1 named %s are one job: %s', (name, isOneJob) => {
  const [first, second] = [0, 1].map((rank) => {
    const facts = below(name, 1, 100 + rank)
    return meetingId({}, facts, identify({}, facts, { rank, worldSize: 2 })).meeting
  })
  expect(first === second).toBe(isOneJob)
})
