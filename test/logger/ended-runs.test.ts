/** `read()` waits for the status of an ended run for the exit timeout, and never gives up in silence. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { addEndedRun, waitUntilReadable } from '../../lib/logger/exit/ended-runs.ts'

const clock = vi.hoisted(() => ({ now: 0, onSleep: (): void => {} }))
vi.mock('../../lib/base/clock.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.now,
  sleepSync: (ms: number) => {
    clock.now += ms
    clock.onSleep()
  },
}))

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-'))
  mkdirSync(join(dir, 'run'))
  clock.now = 0
})
afterEach(() => rmSync(dir, { recursive: true }))

it.each([
  { statusAtMs: 20_000, waitedMs: 20_000, lines: [] },
  { statusAtMs: Infinity, waitedMs: 30_000, lines: [expect.stringContaining('may miss values')] },
])('a status that arrives after $statusAtMs ms', ({ statusAtMs, waitedMs, lines }) => {
  const status = JSON.stringify({ state: 'ended', members: [{ instance: 'a', state: 'ended' }] })
  clock.onSleep = () => {
    if (clock.now >= statusAtMs) writeFileSync(join(dir, 'run', 'status.json'), status)
  }
  const said: string[] = []
  const delivered = { journal: join(dir, 'gone.jnl'), keeper: { canDeliver: true, ensureClosed() {} } }
  const say = (line: string): void => void said.push(line)
  addEndedRun({ ...delivered, instance: 'a', dir, run: 'run', isAlone: true, timeoutMs: 30_000, say }, false)
  waitUntilReadable()
  expect({ waitedMs: clock.now, lines: said }).toEqual({ waitedMs, lines })
})
