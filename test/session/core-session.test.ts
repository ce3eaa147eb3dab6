import { describe, expect, it } from 'vitest'
import { JOIN_TIMEOUT_MS } from '../../lib/base/limits.ts'
import { ACK_LINGER_MS, RUN_LINGER_MS } from '../../lib/session/limits.ts'
import { mayDrain, type DrainFacts } from '../../lib/session/core-session.ts'

const facts = (over: Partial<DrainFacts>): DrainFacts => ({
  now: RUN_LINGER_MS, openedAt: 0, worldSize: 4, joinedRanks: 4, firstJoinAt: 0,
  lastChangeAt: 0, supervisors: 1, supervisorsExpected: 1, commandsOver: true,
  supervisorsEndedAt: 0, supervised: false, wide: false, ...over,
})

describe('mayDrain', () => {
  it('waits for nobody on one node once its supervisor has ended', () => {
    expect(mayDrain(facts({ joinedRanks: 1 }))).toBe(true)
    expect(mayDrain(facts({ now: ACK_LINGER_MS - 1 }))).toBe(false)
    expect(mayDrain(facts({ now: ACK_LINGER_MS }))).toBe(true)
    expect(mayDrain(facts({ now: RUN_LINGER_MS - 1, supervisors: 0 }))).toBe(false)
    expect(mayDrain(facts({ now: RUN_LINGER_MS - 1, wide: true }))).toBe(false)
  })

  it('does not wait for an agent that has hung up, unless somebody else may come', () => {
    const deserted = { now: 0, deserted: true }
    expect(mayDrain(facts(deserted))).toBe(true)
    for (const other of [{ supervisors: 0 }, { wide: true }, { supervisorsEndedAt: -1 }, { closing: true }]) {
      expect(mayDrain(facts({ ...deserted, ...other }))).toBe(false)
    }
  })

  it('serves an agent that still has something of a run whose supervisor ended before', () => {
    expect(mayDrain(facts({ now: RUN_LINGER_MS - 1, supervisorsEndedAt: -1 }))).toBe(false)
    expect(mayDrain(facts({ supervisorsEndedAt: -1 }))).toBe(true)
  })

  it('waits for ranks that start yet when their supervisor was killed, but not for ever', () => {
    const killed = { commandsOver: false, joinedRanks: 0, worldSize: 0 }
    expect(mayDrain(facts(killed))).toBe(false)
    expect(mayDrain(facts({ ...killed, now: JOIN_TIMEOUT_MS }))).toBe(true)
    expect(mayDrain(facts({ commandsOver: false, joinedRanks: 3 }))).toBe(false)
    expect(mayDrain(facts({ commandsOver: false }))).toBe(true)
    expect(mayDrain(facts({ ...killed, closing: true, helloAt: 0 }))).toBe(true)
  })

  it('waits for the first rank of an agent that is slow to announce it, but not for ever', () => {
    const nobody = { firstJoinAt: null, joinedRanks: 0, worldSize: 0, supervisors: 0, supervisorsExpected: 0 }
    expect(mayDrain(facts({ ...nobody, now: JOIN_TIMEOUT_MS - 1 }))).toBe(false)
    expect(mayDrain(facts({ ...nobody, now: JOIN_TIMEOUT_MS }))).toBe(true)
  })

  it('waits for ranks of other nodes, which may come late, but not for ever', () => {
    expect(mayDrain(facts({ wide: true }))).toBe(true)
    expect(mayDrain(facts({ wide: true, joinedRanks: 2 }))).toBe(false)
    expect(mayDrain(facts({ wide: true, joinedRanks: 2, now: JOIN_TIMEOUT_MS }))).toBe(true)
  })

  it.each([true, false])('waits for missing ranks of a job without a supervisor (wide: %s)', (wide) => {
    const unsupervised = { wide, joinedRanks: 2, supervisors: 0, supervisorsEndedAt: -Infinity }
    expect(mayDrain(facts({ ...unsupervised, now: JOIN_TIMEOUT_MS - 1 }))).toBe(false)
    expect(mayDrain(facts({ ...unsupervised, now: JOIN_TIMEOUT_MS }))).toBe(true)
  })

  it('waits for the supervisor that took the run up again, but not for ever', () => {
    expect(mayDrain(facts({ supervised: true, now: JOIN_TIMEOUT_MS - 1 }))).toBe(false)
    expect(mayDrain(facts({ supervised: true, now: JOIN_TIMEOUT_MS }))).toBe(true)
    expect(mayDrain(facts({ supervised: true, closing: true, helloAt: 0 }))).toBe(true)
  })

  it('waits for all supervisors of the job', () => {
    expect(mayDrain(facts({ wide: true, supervisorsExpected: 2 }))).toBe(false)
    expect(mayDrain(facts({ wide: true, supervisorsExpected: 2, now: JOIN_TIMEOUT_MS }))).toBe(true)
  })
})
