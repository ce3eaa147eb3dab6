import { expect, onTestFinished, test, vi } from 'vitest'
import { Outlet } from '../../lib/launch/console/outlet.ts'
import { CONSOLE_QUEUE_BYTES, CONSOLE_STALL_MS } from '../../lib/launch/limits.ts'

test('who is full is given up, but not one that took something meanwhile', () => {
  let taken: (written: number) => void = () => {}
  const events = { onRoom: () => {}, gap: (bytes: number) => `${bytes} left out` }
  const outlet = new Outlet((_, done) => { taken = (written) => done(null, written) }, events)
  outlet.write(new Uint8Array(2 * CONSOLE_QUEUE_BYTES))
  const begun = performance.now()
  taken(10)
  outlet.giveUp(begun - 1)
  expect(outlet.isFull).toBe(true)
  outlet.giveUp(performance.now() + 1)
  expect(outlet.isFull).toBe(false)
})

test('the end of the job waits for a slow reader as long as it makes progress', () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  let taken: (written: number) => void = () => {}
  const events = { onRoom: () => {}, gap: () => '' }
  const outlet = new Outlet((_, done) => { taken = (written) => done(null, written) }, events)
  outlet.write(new Uint8Array(100))
  const begun = performance.now()
  vi.advanceTimersByTime(CONSOLE_STALL_MS)
  taken(10)
  vi.advanceTimersByTime(CONSOLE_STALL_MS)
  expect(outlet.isDone(begun)).toBe(false)
  vi.advanceTimersByTime(1)
  expect(outlet.isDone(begun)).toBe(true)
})
