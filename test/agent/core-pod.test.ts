import { describe, expect, it } from 'vitest'
import { PodSearch, type PodLook } from '../../lib/agent/failover/core-pod.ts'
import { HEAD_SEARCH_MS } from '../../lib/agent/limits.ts'
import { EXIT_TIMEOUT_MS, JOIN_TIMEOUT_MS } from '../../lib/base/limits.ts'

describe('the search of a pod for the others', () => {
  const logging = { alone: true, logged: 1, ended: false }
  /** When it is over, looked at every 100 ms. */
  const overAt = (look: (now: number) => Omit<PodLook, 'now'>, exitTimeoutMs = EXIT_TIMEOUT_MS): number => {
    const search = new PodSearch(exitTimeoutMs)
    for (let now = 0; now <= 10 * HEAD_SEARCH_MS; now += 100) {
      if (search.isOver({ now, ...look(now) })) return now
    }
    return Infinity
  }

  it('begins with the first point, however early the pod was there', () => {
    expect(overAt(() => logging)).toBe(HEAD_SEARCH_MS)
    expect(overAt((now) => ({ ...logging, logged: +(now >= 20_000) }))).toBe(20_000 + HEAD_SEARCH_MS)
    expect(overAt(() => ({ ...logging, logged: 0 }))).toBe(Infinity)
  })

  it('begins anew when a way to a head was there and is gone', () => {
    expect(overAt((now) => ({ ...logging, alone: now !== 5000 }))).toBe(5100 + HEAD_SEARCH_MS)
  })

  it('leaves half of the exit timeout to the delivery', () => {
    const short = (now: number): Omit<PodLook, 'now'> => ({ ...logging, ended: now >= 1000 })
    expect(overAt(short)).toBe(EXIT_TIMEOUT_MS / 2)
    expect(overAt(short, 3000)).toBe(1500)
    expect(overAt(short, 600_000)).toBe(JOIN_TIMEOUT_MS)
  })

  it('waits for a slow head while its ranks log, and not beyond the time that their exit leaves', () => {
    expect(overAt((now) => ({ ...logging, logged: 1 + now }))).toBe(JOIN_TIMEOUT_MS)
    const until12s = (now: number) => ({ ...logging, logged: 1 + Math.min(now, 12_000) })
    expect(overAt(until12s)).toBe(12_000 + EXIT_TIMEOUT_MS / 2)
  })
})
