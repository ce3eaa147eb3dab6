/** Short jobs of a simulated logger with known costs must give the CPU of its long job. */
import { expect, test } from 'vitest'
import { costAt, RATES } from '../../bench/rate.js'

/** CPU seconds: `idle` per second, `startup` and `exit` once, and the others per step of a rank. */
const COSTS = { startup: 7, exit: 2, idle: 0, call: 0, flush: 0, sync: 0 }
const LOGGER = { ...COSTS, passesPerS: 0, maxRate: Infinity }

/** Two ranks, with 5 s of warm-up and a window of 15 s. */
function jobsOf(given: Partial<typeof LOGGER>): Record<number, object> {
  const { startup, exit, idle, call, flush, sync, passesPerS, maxRate } = { ...LOGGER, ...given }
  function jobAt(rate: number): object {
    const cpuAt = (seconds: number): number => startup + seconds * (idle + 2 * rate * call)
    const trainer = { steps: 20 * rate, windowSteps: 15 * rate, windowS: 15 }
    return {
      trainers: [trainer, trainer],
      tree: { barrierCpuS: [0, 5, 20].map(cpuAt), cpuS: cpuAt(20) + exit + 40 * rate * flush },
      index: { cpuS: 40 * rate * sync, passes: 20 * passesPerS },
    }
  }
  return Object.fromEntries(RATES.map((rate) => [rate, jobAt(Math.min(rate, maxRate))]))
}

test.each(['call', 'flush', 'sync'])('work in the %s counts fully, and startup and exit do not', (place) => {
  const totals = RATES.map((rate) => costAt(jobsOf({ idle: 0.02, [place]: 1e-4 }), rate, 2).total)
  expect(totals).toEqual([2.02, 2.2, 4, 22].map((total) => expect.closeTo(total, 6)))
})

test("an indexer's start is spread over its interval, not over the window", () => {
  expect(costAt(jobsOf({ passesPerS: 1 / 200 }), 10, 2).total).toBeCloseTo(1)
})

test.each([
  ['blocks', { call: 0.002, maxRate: 400 }, 400],
  ['queues', { flush: 0.002 }, 500],
])('a logger that %s when it falls behind is not cheaper', (_, logger, achieved) => {
  expect(costAt(jobsOf(logger), 1000, 2)).toMatchObject({
    total: expect.closeTo(400),
    achieved: expect.closeTo(achieved),
  })
})
