import { expect, it } from 'vitest'
import { runIdOf, timeOfRunId } from '../../lib/record/run-id.ts'
import { python } from '../python/kit.ts'

it('Python writes a run ID as the aggregator does, and its time can be read back', () => {
  const now = Date.UTC(2027, 0, 2, 3, 4, 5, 6)
  const code = `
import time
from rankzero._logger.own_id import choose_run_id
time.time_ns = lambda: ${now} * 1_000_000
print(choose_run_id(), end="")`
  const id = python(code)
  expect(id).toBe(runIdOf(now, id.slice(-6)))
  expect([timeOfRunId(id), timeOfRunId('baseline')]).toEqual([now, NaN])
})
