/** An aggregator in this process, whose run directory is deleted. */
import { existsSync, rmSync } from 'node:fs'
import { afterEach, expect, it, vi } from 'vitest'
import { DISPLACED_MS } from '../../lib/aggregator/limits.ts'
import { Parts } from '../../lib/aggregator/parts.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import * as session from '../../lib/session/core-session.ts'
import { startAggregator } from './in-process.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

/** Each tick comes late enough to look at the directory again. */
async function start(): Promise<{ dir: string; exit: Promise<number>; ticks: () => number }> {
  vi.useFakeTimers({ toFake: ['Date'] })
  let ticks = 0
  const sized = () => vi.setSystemTime(Date.now() + 2 * DISPLACED_MS * ++ticks)
  return { ...(await startAggregator({ sized })), ticks: () => ticks }
}

it('restores the ledger of a live run, and leaves it to a successor', async () => {
  vi.spyOn(session, 'mayDrain').mockReturnValue(false)
  const { dir, exit } = await start()
  rmSync(dir, { recursive: true })
  expect([await exit, existsSync(ledgerPath(dir))]).toEqual([1, true])
})

it('does not bring back a run that is deleted after its end', async () => {
  vi.spyOn(session, 'mayDrain').mockReturnValue(true)
  const ended = new Promise<() => void>((resolve) => {
    vi.spyOn(Parts.prototype, 'afterEnd').mockImplementation(() => new Promise((finish) => resolve(finish)))
  })
  const { dir, exit, ticks } = await start()
  const finish = await ended
  rmSync(dir, { recursive: true })
  await expect.poll(ticks).toBeGreaterThanOrEqual(ticks() + 2)
  finish()
  expect([await exit, existsSync(ledgerPath(dir))]).toEqual([0, false])
})
