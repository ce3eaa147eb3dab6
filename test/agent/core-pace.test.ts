import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { drainIntervalMs, heartbeatMs, pauseMs } from '../../lib/agent/core-pace.ts'
import {
  DRAIN_BUSY_MS, DRAIN_INTERVAL_MS, DRAIN_ROUND_BYTES, PEER_SILENT_MS,
} from '../../lib/agent/limits.ts'
import { restsOf, slackOf } from '../../lib/base/cadence.ts'
import { PROCESS_SILENT_MS } from '../../lib/diagnosis/engine/limits.ts'
import { HEIR_AFTER_MS } from '../../lib/state/limits.ts'

const worlds = fc.integer({ min: 0, max: 2 ** 20 })

describe('the pace of an agent', () => {
  const node = (...sizes: number[]) =>
    sizes.map((worldSize) => ({ origin: { role: 'worker' as const, worldSize } }))

  it('is that of a small job up to 1,024 ranks, and bounds what a head hears of more', () => {
    const sizes = [0, 1024, 2048, 4096, 16_384, 2 ** 20]
    expect(sizes.map(drainIntervalMs)).toEqual([240, 240, 2000, 4000, 4000, 4000])
    expect(sizes.map((size) => heartbeatMs(node(size)))).toEqual([500, 500, 1000, 2000, 2000, 2000])
    expect(restsOf(1024)).toEqual({ commitMs: 0, tickMs: 0, reportMs: 0 })
    expect(restsOf(16_384)).toEqual({ commitMs: 100, tickMs: 1000, reportMs: 2000 })
  })

  it('leaves four heartbeats within every timeout, for each role of a node', async () => {
    const timeout = Math.min(PROCESS_SILENT_MS, HEIR_AFTER_MS, PEER_SILENT_MS)
    await fc.assert(fc.property(fc.array(fc.nat(20_000), { minLength: 1 }), (sizes) =>
      sizes.every((size) => 4 * heartbeatMs(node(...sizes)) <= timeout * slackOf(size))))
  })

  it('follows what comes: a steady stream is read when DRAIN_ROUND_BYTES of it may be there', async () => {
    await fc.assert(fc.property(fc.integer({ min: 1, max: 1e9 }), worlds, (bytesPerS, ranks) => {
      let pause = drainIntervalMs(ranks)
      for (let round = 0; round < 20; round++) pause = pauseMs(bytesPerS * pause / 1000, pause, ranks)
      const wanted = 1000 * DRAIN_ROUND_BYTES / bytesPerS
      expect(pause).toBeCloseTo(Math.min(drainIntervalMs(ranks), Math.max(DRAIN_BUSY_MS, wanted)), 3)
    }))
  })

  it('rests as long as it may when nothing came, also in the first round of all', () => {
    expect(pauseMs(0, 50, 8)).toBe(DRAIN_INTERVAL_MS)
    expect(pauseMs(0, Infinity, 8)).toBe(DRAIN_INTERVAL_MS)
    expect(pauseMs(100, Infinity, 8)).toBe(DRAIN_INTERVAL_MS)
  })
})
