/**
 * Laws of a lease: several holders and a server, with calls and answers that are late or lost, clocks that
 * run on, and holders that stand still. The server is the one of this test, as etcd says that it works.
 */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { LEASE_BEAT_PART, LEASE_MS, LEASE_SPARE_PART } from '../../lib/lock/limits.ts'
import { LeaseCore, type LeaseAnswer, type LeaseEffect } from '../../lib/lock/core-lease.ts'

type Answer = LeaseAnswer<string>
const TICK_MS = 100
const CALL_MS = LEASE_MS * LEASE_BEAT_PART
const core = (waits = false): LeaseCore<string> => new LeaseCore<string>({ ttlMs: LEASE_MS, waits })
const held: Answer = { is: 'held', ttlMs: LEASE_MS }

/** The key at the servers: who has it, and until when. */
class Server {
  holder = ''
  until = -Infinity

  call(what: 'take' | 'beat', who: string, now: number): Answer {
    const isFree = now >= this.until
    if (what === 'beat') {
      if (isFree || this.holder !== who) return { is: 'gone' }
    } else {
      if (!isFree && this.holder !== who) return { is: 'taken', holder: this.holder }
      this.holder = who
    }
    this.until = now + LEASE_MS
    return held
  }
}

interface Step { ms: number; who: number; there: number; back: number; stands: boolean }

/** Each call reaches the server after `there` ms or never, and its answer comes after `back` ms or never. */
function play(steps: readonly Step[], waits: boolean): number {
  const server = new Server()
  const names = ['a', 'b', 'c']
  const cores = names.map(() => core(waits))
  let queue: { at: number; run: () => void }[] = []
  const stands = new Set<number>()
  let [now, sure] = [0, 0]
  let plan = steps[0]!
  const later = (ms: number, run: () => void): void => { queue.push({ at: now + ms, run }) }
  const carryOut = (i: number, effects: LeaseEffect<string>[]): void => {
    for (const effect of effects) {
      if (effect.do === 'lose') {
        expect(effect.holder).not.toBe(names[i])
        continue
      }
      const { call } = effect
      const { there, back } = plan
      const answered = (answer: Answer): void => {
        if (stands.has(i)) later(TICK_MS, () => answered(answer))
        else carryOut(i, cores[i]!.handle({ type: 'answer', call, answer }, now))
      }
      later(there, () => {
        const answer = server.call(effect.do, names[i]!, now)
        later(back, () => answered(answer))
      })
      later(CALL_MS, () => answered({ is: 'silent' }))
    }
  }
  for (plan of steps) {
    if (plan.stands) stands.add(plan.who)
    else stands.delete(plan.who)
    for (const until = now + plan.ms; now < until; now += TICK_MS) {
      const due = queue.filter(({ at }) => at <= now)
      queue = queue.filter(({ at }) => at > now)
      for (const { run } of due) run()
      cores.forEach((one, i) => { if (!stands.has(i)) carryOut(i, one.handle({ type: 'tick' }, now)) })
      const sures = names.filter((_, i) => cores[i]!.isSure(now))
      if (sures.length === 0) continue
      sure++
      // Whoever is sure was the last to take the key, and nobody else can for a while.
      const isLast = sures.length === 1 && sures[0] === server.holder
      const leftMs = server.until - now
      if (isLast && leftMs >= LEASE_MS * LEASE_SPARE_PART) continue
      throw new Error(`at ${now}: ${sures.join()}, ${leftMs} ms`)
    }
  }
  return sure
}

const delay = fc.oneof(fc.integer({ min: 0, max: 300 }), fc.integer({ min: 0, max: 60_000 }))
const step = fc.record({
  ms: fc.integer({ min: 50, max: 15_000 }), who: fc.nat(2), there: delay, back: delay, stands: fc.boolean(),
})

describe('a lease', () => {
  it.each([false, true])('is surely held by one at most, whatever is late or lost (waits: %s)',
    async (waits) => {
    let sure = 0
    await fc.assert(fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), (steps) => {
      sure += play(steps, waits)
    }), { numRuns: 200 })
    expect(sure, 'somebody held it at all').toBeGreaterThan(1000)
  })

  it('is sure from the first answer until a part before the lease can end, counted from the call', () => {
    const one = core()
    expect(one.handle({ type: 'tick' }, 1000)).toEqual([{ do: 'take', call: 1 }])
    expect(one.isSure(1000)).toBe(false)
    one.handle({ type: 'answer', call: 1, answer: held }, 2500)
    expect(one.isSure(2500)).toBe(true)
    const end = 1000 + LEASE_MS * (1 - LEASE_SPARE_PART)
    expect([one.isSure(end - 1), one.isSure(end)]).toEqual([true, false])
  })

  it('beats on while no server answers, and is sure again by the first answer', () => {
    const one = core()
    one.handle({ type: 'tick' }, 0)
    one.handle({ type: 'answer', call: 1, answer: held }, 10)
    let now = LEASE_MS * LEASE_BEAT_PART
    for (let call = 2; call < 8; call++, now += CALL_MS) {
      expect(one.handle({ type: 'tick' }, now)).toEqual([{ do: 'beat', call }])
      now += CALL_MS
      one.handle({ type: 'answer', call, answer: { is: 'silent' } }, now)
    }
    expect(one.isSure(now)).toBe(false)
    one.handle({ type: 'tick' }, now)
    const gone = one.handle({ type: 'answer', call: 8, answer: { is: 'gone' } }, now)
    expect(gone).toEqual([{ do: 'take', call: 9 }])
    one.handle({ type: 'answer', call: 9, answer: held }, now + 5)
    expect(one.isSure(now + 5)).toBe(true)
  })

  it('takes no key again that another one got, and waits for one that it never had if it may', () => {
    const taken: Answer = { is: 'taken', holder: 'x' }
    const one = core(true)
    one.handle({ type: 'tick' }, 0)
    expect(one.handle({ type: 'answer', call: 1, answer: taken }, 5)).toEqual([])
    expect(one.handle({ type: 'tick' }, 5000)).toEqual([{ do: 'take', call: 2 }])
    one.handle({ type: 'answer', call: 2, answer: held }, 5001)
    one.handle({ type: 'tick' }, 9000)
    const gone = one.handle({ type: 'answer', call: 3, answer: { is: 'gone' } }, 9001)
    expect(gone).toEqual([{ do: 'take', call: 4 }])
    const lost = one.handle({ type: 'answer', call: 4, answer: taken }, 9002)
    expect(lost).toEqual([{ do: 'lose', holder: 'x' }])
    expect([one.isSure(9002), one.dueAt, one.handle({ type: 'tick' }, 99_000)]).toEqual([false, Infinity, []])
  })

  it('believes no answer to a call that was given up', () => {
    const one = core()
    one.handle({ type: 'tick' }, 0)
    one.handle({ type: 'answer', call: 1, answer: { is: 'silent' } }, CALL_MS)
    one.handle({ type: 'tick' }, CALL_MS + 1000)
    one.handle({ type: 'answer', call: 1, answer: held }, CALL_MS + 1001)
    expect(one.isSure(CALL_MS + 1001)).toBe(false)
  })
})
