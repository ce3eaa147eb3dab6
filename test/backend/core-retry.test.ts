import { expect, test } from 'vitest'
import type { Outcome } from '../../lib/backend/port.ts'
import { Retry } from '../../lib/backend/core-retry.ts'
import { OUTBOX_AGAIN_MS } from '../../lib/backend/limits.ts'
import { HTTP_MEND_MS } from '../../lib/http/limits.ts'

test('a key that is refused is tried once more soon, and then only a person can help', () => {
  const retry = new Retry(() => 0.5)
  const refused = { is: 'later', message: 'who are you?', afterMs: HTTP_MEND_MS, stuck: 'again' } as const
  const told = (outcome: Outcome, now: number): boolean => {
    const isStuck = retry.isStuck(outcome)
    if (outcome.is === 'later') retry.failed(outcome, now)
    return isStuck
  }
  expect(told(refused, 0)).toBe(false)
  expect([retry.mayCall(OUTBOX_AGAIN_MS - 1), retry.mayCall(OUTBOX_AGAIN_MS)]).toEqual([false, true])
  // The budget of a backend says nothing of its server.
  expect(told({ is: 'wait', afterMs: 1 }, 1000)).toBe(false)
  expect(told(refused, 3000)).toBe(true)
  expect(retry.mayCall(3000 + HTTP_MEND_MS - 1)).toBe(false)
  expect(told({ is: 'done' }, 99_000)).toBe(false)
  expect(told(refused, 100_000)).toBe(false)
})
