import { describe, expect, it } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { loggedPacesOf } from '../../lib/state/membership/runners.ts'
import { outcomeOf } from '../../lib/state/outcome.ts'
import { drainFacts } from '../../lib/state/session-facts.ts'
import { Desk, JOIN_TIMEOUT } from './desk.ts'
import { originOf, Sender } from './sender.ts'

let made = 0
const sender = (jobRole: string | undefined, rank: number, more: Partial<Origin> = {}): Sender => {
  const instance = (++made).toString(16).padStart(32, '0')
  return new Sender(originOf(instance, rank, { jobRole, worldSize: 1, pid: made, ...more }))
}
const group = (role: string | undefined, worldSize: number): Sender[] =>
  Array.from({ length: worldSize }, (_, rank) => sender(role, rank, { worldSize }))
const pooled = (role?: string): Sender => sender(role, 0, { pool: true })
const KILLED = { departure: { exit: null, signal: 'SIGKILL', cause: 'pidfd' as const } }
const UNKNOWN = { departure: { exit: null, signal: null, cause: 'unknown' as const } }
const OTHER_JOB = { meeting: 'e'.repeat(32) }

function deskOf(senders: readonly Sender[]): Desk {
  const desk = new Desk()
  for (const one of senders) desk.join(one)
  for (const one of senders) desk.take(one)
  return desk
}

const shown = (desk: Desk): unknown[] =>
  [...rows(desk.ledger)].map(({ role, value, count, expected }) => [role, value, count, expected])

describe('roles', () => {
  it('keeps ranks, rows and declarations apart', () => {
    const [trainers, rollouts] = [group('trainer', 2), group('rollout', 3)]
    rollouts[0]!.say(Kind.define, { metric: 'x', reduce: 'sum' })
    const all = [...trainers, ...rollouts].map((one) => one.log({ x: one.origin.rank + 1 }, 0))
    expect(shown(deskOf(all).drain())).toEqual([
      ['rollout', 6, 3, 3],
      ['trainer', 1.5, 2, 2],
    ])
  })

  it('does not report trainers as stragglers beside faster rollout workers', () => {
    const paced = (senders: Sender[], stepMs: (rank: number) => number): Sender[] =>
      senders.map((one) => {
        const ms = stepMs(one.origin.rank)
        for (let step = 0; step * ms < 9000; step++) one.log({ x: 1 }, step, { time: 1000 + step * ms })
        return one
      })
    const stragglers = (senders: Sender[]): unknown =>
      loggedPacesOf(deskOf(senders).state.roster).filter(({ isBehind }) => isBehind)
    expect(stragglers(paced(group(undefined, 5), (rank) => (rank < 2 ? 600 : 100)))).toHaveLength(2)
    expect(
      stragglers([...paced(group('trainer', 2), () => 600), ...paced(group('rollout', 3), () => 100)]),
    ).toEqual([])
    expect(stragglers(paced(group('rollout', 3), (rank) => (rank === 1 ? 600 : 100)))).toMatchObject([
      { role: 'rollout', rank: 1 },
    ])
  })

  it('reports missing ranks of each role', () => {
    const { state } = deskOf([...group(undefined, 2), group('rollout', 3)[1]!])
    state.heard(
      state.members().map(({ instance }) => ({ instance, alive: true, logged: 0, lost: 0, backlog: 0 })),
      10_000 + JOIN_TIMEOUT,
    )
    expect(state.health(10_000 + JOIN_TIMEOUT)).toMatchObject({
      missing: null,
      missingByRole: [{ role: 'rollout', ranks: '0,2' }],
    })
  })

  it('shows the hyperparameters of the main role, and compares ranks within a role', () => {
    const all = [sender('rollout', 0), sender(undefined, 0)]
    all.forEach((one, lr) => one.say(Kind.params, { params: { lr } }))
    expect(deskOf(all).state.params()).toEqual([
      { key: 'lr', value: 1, otherRoles: [{ role: 'rollout', value: 0 }] },
    ])
  })

  it.each([false, true])('takes the status from the default role (it joins last: %s)', (isLast) => {
    const [trainer, rollout] = [sender(undefined, 0), sender('rollout', 0)]
    const desk = deskOf(isLast ? [rollout, trainer] : [trainer, rollout])
      .end(rollout, KILLED)
      .end(trainer)
    expect(outcomeOf(desk.state)).toMatchObject({
      status: 'finished',
      failed: [{ role: 'rollout', tolerated: true }],
    })
  })

  it('fails if either of two fixed-size roles of the creating job fails', () => {
    const [trainer, rollout] = [sender('trainer', 0), sender('rollout', 0)]
    const desk = deskOf([trainer, rollout]).end(rollout, KILLED).end(trainer)
    expect(outcomeOf(desk.state).status).toBe('failed')
  })

  it.each(['finished', 'failed'])('keeps a %s run as it is through an evaluation job', (status) => {
    const [trainers, judge] = [group('trainer', 2), sender('eval', 0, OTHER_JOB)]
    const desk = deskOf(trainers)
      .end(trainers[0]!)
      .end(trainers[1]!, status === 'failed' ? KILLED : {})
    desk.note('session', { state: 'ended', status, endedAt: 12_345 })
    desk.note('session', { state: 'live', status: null })
    const kept = { status, endedAt: 12_345 }
    expect(outcomeOf(desk.state).settled).toEqual(kept)
    expect(outcomeOf(desk.join(judge).state).settled).toEqual(kept)
    desk.end(judge, status === 'failed' ? {} : KILLED)
    const facts = drainFacts(desk.state)!
    expect(facts.joinedRanks).toBe(facts.worldSize)
    desk.note('session', { state: 'ended', status, endedAt: 99_999 })
    expect(outcomeOf(desk.state).settled).toEqual(kept)
    expect(desk.state.worldSize()).toBe(2)
  })
})

describe('pools', () => {
  it('merges workers that log the same step one after another', () => {
    const desk = new Desk()
    for (const reward of [0, 1, 2, 3]) {
      const worker = pooled().log({ reward }, 0)
      desk.join(worker).take(worker).end(worker).decide()
    }
    expect(shown(desk.drain())).toEqual([['default', 1.5, 4, 4]])
    expect(desk.state.metrics(1)).toMatchObject([{ value: 1.5, count: 4 }])
  })

  it('assigns different ranks to workers that join in one commit', () => {
    const { state } = new Desk()
    expect([pooled(), pooled()].flatMap(({ origin }) => state.join(origin, 1, 0))).toMatchObject([
      { body: { rank: 0 } },
      { body: { rank: 1 } },
    ])
  })

  it('gives way to a fixed rank that joins later', () => {
    const desk = deskOf([pooled().log({ x: 1 }, 0), sender(undefined, 0).log({ x: 3 }, 0)]).drain()
    expect(shown(desk)).toEqual([['default', 2, 2, 2]])
    expect(desk.state.members().map(({ rank }) => rank)).toEqual([1, 0])
  })

  it('fails only if no worker succeeded', () => {
    const [a, b] = [pooled(), pooled()]
    expect(outcomeOf(deskOf([a, b]).end(a, KILLED).end(b).state)).toMatchObject({
      status: 'finished',
      failed: [{ rank: 0, signal: 'SIGKILL', tolerated: true }],
    })
    expect(outcomeOf(deskOf([a, b]).end(a, KILLED).end(b, KILLED).state).status).toBe('failed')
  })

  it.each([undefined, 'rollout'])('lists a worker whose exit status is unknown (role: %s)', (role) => {
    const [trainer, a, b] = [sender('trainer', 0), pooled(role), pooled(role)]
    expect(outcomeOf(deskOf([trainer, a, b]).end(a, UNKNOWN).end(b).end(trainer).state)).toMatchObject({
      status: 'finished',
      failed: [{ pid: a.origin.pid, exit: null, signal: null, cause: 'unknown', tolerated: true }],
    })
  })

  it('lists each worker once if none of another role has succeeded', () => {
    const [trainer, a, b] = [sender(undefined, 0), pooled('rollout'), pooled('rollout')]
    const { status, failed } = outcomeOf(
      deskOf([trainer, a, b]).end(a, UNKNOWN).end(b, KILLED).end(trainer).state,
    )
    expect(status).toBe('finished')
    expect(failed.map(({ cause }) => cause).sort()).toEqual(['pidfd', 'unknown'])
  })

  it('does not list a worker that called end() before it disappeared', () => {
    const worker = pooled().say(Kind.end, { exit: null })
    expect(outcomeOf(deskOf([worker]).end(worker, UNKNOWN).state)).toMatchObject({
      status: 'finished',
      failed: [],
    })
  })

  it('is lost, not failed, if no exit status is known', () => {
    const worker = pooled()
    expect(outcomeOf(deskOf([worker]).end(worker, UNKNOWN).state).status).toBe('lost')
  })

  it('needs no more slots than it has workers with open rows', () => {
    const desk = new Desk()
    for (let step = 0; step < 2000; step++) {
      const worker = pooled().log({ reward: step }, step)
      desk.join(worker).take(worker).end(worker)
      if (step % 5 === 0) desk.decide()
    }
    expect(desk.drain().state.inside().metrics.shapes[0]!.ranks.length).toBeLessThan(20)
    expect(desk.state.books().every(({ local }) => local.delivered === 1)).toBe(true)
  })
})
