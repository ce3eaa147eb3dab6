import { describe, expect, it } from 'vitest'
import { Ends, type MemberEnd, type Seen } from '../../lib/session/core-ends.ts'
import { finalStatus } from '../../lib/session/core-status.ts'
import { commandExit, gone, member, workerExit } from './members.ts'

const KILLED = gone({ signal: 'SIGKILL' })
const UNSEEN = gone({ cause: 'unknown' })
const SIGNAL: Seen = { host: 'h', at: 1, event: { type: 'signal', signal: 'SIGTERM' } }

const endsOf = (members: MemberEnd[], seen: Seen[] = [], worldSize = 1, supervisors = 1): Ends =>
  new Ends({ worldSize, members, seen, supervisors })

/** Attempts of rank 0, in order. */
const attempts = (...ends: Partial<MemberEnd>[]): MemberEnd[] =>
  ends.map((end, i) => member(0, { attempt: i + 1, instance: `a${i}`, pid: 200 + i, ...end }))

describe('recovery', () => {
  it.each([
    ['a later attempt succeeded', [KILLED, {}], [true, false]],
    ['only an earlier attempt succeeded', [{}, KILLED], [false, false]],
    ['the later attempt failed too', [KILLED, KILLED], [false, false]],
    ['the third attempt succeeded', [KILLED, KILLED, {}], [true, true, false]],
    ['an attempt between two failures succeeded', [KILLED, {}, KILLED], [true, false, false]],
    ['the later attempt still runs', [KILLED, { state: 'live', endRecord: null }], [false, false]],
    ['the later process never held the rank', [KILLED, { state: 'conflict' }], [false, false]],
  ] as [string, Partial<MemberEnd>[], boolean[]][])('when %s', (_, outcomes, expected) => {
    const members = attempts(...outcomes)
    for (const ends of [endsOf(members), endsOf(members.toReversed())]) {
      expect(members.map((one) => ends.recovered(one))).toEqual(expected)
    }
  })

  it('leaves a run failed whose resume crashed after a clean first launch', () => {
    expect(finalStatus({ worldSize: 1, members: attempts({}, KILLED), seen: [] })).toMatchObject({
      status: 'failed',
      failed: [{ pid: 201, recovered: false }],
    })
  })

  it("does not come from another rank's attempt", () => {
    const failed = member(0, KILLED)
    expect(endsOf([failed, member(1, { attempt: 2 })], [], 2).recovered(failed)).toBe(false)
  })

  it.each([
    ['all remaining ranks succeeded', [member(0), member(1)], true],
    ['a remaining rank failed', [member(0), member(1, KILLED)], false],
    ['no rank remains', [], false],
  ])('of a rank beyond a smaller world: %s', (_, remaining, expected) => {
    const removed = member(2, KILLED)
    expect(endsOf([...remaining, removed], [], 2).recovered(removed)).toBe(expected)
  })
})

describe('the last attempts', () => {
  it('are the highest of each rank in the world, in any order of arrival', () => {
    const [first, second] = attempts({}, {})
    expect(endsOf([second!, first!, member(1)]).last).toEqual([second])
  })
})

describe('the commands have succeeded', () => {
  const restart: Seen = { host: 'h', at: 3000, event: { type: 'started', command: 'train', nproc: null } }

  it.each([
    ['if each supervisor saw status 0', [commandExit(0), commandExit(0)], true],
    ['not while a supervisor is missing', [commandExit(0)], false],
    ['not if one failed', [commandExit(0), commandExit(1)], false],
    ['not if that was before a restart', [commandExit(0), commandExit(0), restart], false],
  ])('%s', (_, seen, expected) => {
    expect(endsOf([], seen, 2, 2).commandsWell).toBe(expected)
  })
})

describe('a rank has vanished', () => {
  it.each([
    ['if nobody saw its exit and the command failed', UNSEEN, [commandExit(1)], true],
    ['not if the command succeeded', UNSEEN, [commandExit(0)], false],
    ['not if the job was stopped', UNSEEN, [SIGNAL, commandExit(1)], false],
    ['not if its exit was seen', KILLED, [commandExit(1)], false],
  ])('%s', (_, end, seen, expected) => {
    const one = member(0, end)
    const ends = endsOf([one], seen)
    expect(ends.vanished(one, ends.left(one)!)).toBe(expected)
  })
})

describe('the exit of a wrapper script', () => {
  const exit = workerExit(0, { pid: 999, exit: 3 })

  it('belongs to the last attempt of its rank', () => {
    const members = attempts(UNSEEN, UNSEEN)
    const ends = endsOf(members, [exit])
    expect(members.map((one) => ends.left(one)?.exit)).toEqual([null, 3])
    expect(ends.strays()).toEqual([])
  })

  it.each([
    ['it is on another host', [{ ...exit, host: 'other' }]],
    ['there are several', [exit, workerExit(0, { pid: 998, exit: 4 })]],
  ])('belongs to no attempt if %s', (_, seen) => {
    const one = member(0, UNSEEN)
    const ends = endsOf([one], seen)
    expect(ends.left(one)?.exit).toBeNull()
    expect(ends.strays()).toHaveLength(seen.length)
  })
})
