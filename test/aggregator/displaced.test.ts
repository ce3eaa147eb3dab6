/** An aggregator in this process, whose run directory is deleted. */
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { runAggregator, type AggregatorOptions } from '../../lib/aggregator/index.ts'
import { DISPLACED_MS } from '../../lib/aggregator/limits.ts'
import { Parts } from '../../lib/aggregator/parts.ts'
import type { Keys } from '../../lib/config/keys.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import * as session from '../../lib/session/core-session.ts'
import { scratch } from '../journal/helpers.ts'

const UNNAMED = { key: null, project: null, name: null }

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

/** Each tick comes late enough to look at the directory again. */
async function start(): Promise<{ dir: string; exit: Promise<number>; ticks: () => number }> {
  vi.useFakeTimers({ toFake: ['Date'] })
  const parent = scratch('disk')
  const told: { ready?: { dir: string } }[] = []
  let ticks = 0
  const exit = runAggregator({
    ...UNNAMED,
    usual: UNNAMED,
    meeting: null,
    run: null,
    job: null,
    begunAt: null,
    askedAt: null,
    fresh: true,
    supervised: false,
    adopt: false,
    closing: false,
    alone: false,
    wide: false,
    debug: false,
    parent,
    lockDir: join(parent, '.locks'),
    lockServers: () => Promise.resolve(null),
    onCollision: 'fail',
    sealAfterMs: 1000,
    joinTimeoutMs: 1000,
    endMs: 1000,
    backends: ['local'],
    settings: {} as AggregatorOptions['settings'],
    keys: () => Promise.resolve({} as Keys),
    remarks: [],
    secretFile: null,
    sized: () => vi.setSystemTime(Date.now() + 2 * DISPLACED_MS * ++ticks),
    tell: (line) => told.push(line),
  })
  await expect.poll(() => told).toHaveLength(1)
  expect(told).toEqual([{ ready: expect.anything() }])
  return { dir: told[0]!.ready!.dir, exit, ticks: () => ticks }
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
