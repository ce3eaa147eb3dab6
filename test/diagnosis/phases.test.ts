import { expect, test } from 'vitest'
import { RANKS_MAX } from '../../lib/diagnosis/phases/limits.ts'
import { phasesField, PhaseTracker } from '../../lib/diagnosis/phases/tracker.ts'
import type { DetectorInput } from '../../lib/diagnosis/types.ts'

/** `steps` timed steps so far, in which rank r loads data for r ms. The `steps` counter is ahead. */
function launchOf(id: string, ranks: number[], steps: number, role = 'default') {
  const processes = ranks.map((rank) => ({
    rank,
    host: 'h',
    alive: true,
    counters: { steps: steps + 9, dataMs: rank * steps, computeMs: 50 * steps },
    latest: new Map(steps === 0 ? [] : [['timing', { record: { samples: [[steps - 1, 2]] } }]]),
  }))
  return { id, role, worldSize: ranks.length, processes }
}
const check = (tracker: PhaseTracker, launches: object[], totals?: unknown, now = 0): unknown =>
  tracker.check({ now, final: false, launches, totals } as unknown as DetectorInput).totals
const stepsOf = (totals: unknown) =>
  phasesField(totals).phases!.map(({ ranks }) => ranks.map((one) => one.steps))

test('means cover the timed steps of the latest launch that has any', () => {
  const launches = [launchOf('a', [0, 1], 99), launchOf('b', [3], 10), launchOf('c', [0], 0)]
  const meanMs = { data: 3, compute: 50, gc: 0, compile: 0, wait: 0 }
  expect(phasesField(check(new PhaseTracker(), launches))).toEqual({
    phases: [{ worldSize: 1, ranks: [{ rank: 3, host: 'h', steps: 10, meanMs }] }],
  })
})

test('a restarted aggregator keeps the ranks and roles that it has not seen', () => {
  const stored = check(new PhaseTracker(), [launchOf('a', [0, 1], 10), launchOf('e', [0], 5, 'eval')])
  expect(stepsOf(check(new PhaseTracker(), [launchOf('a', [1], 20)], stored))).toEqual([[10, 20], [5]])
  expect(stepsOf(check(new PhaseTracker(), [launchOf('b', [1], 20)], stored))).toEqual([[20], [5]])
})

test('a large job keeps its slowest ranks', () => {
  const launch = launchOf('a', [...Array(RANKS_MAX + 100).keys()], 10)
  const { ranks } = phasesField(check(new PhaseTracker(), [launch])).phases![0]!
  expect([ranks.length, ranks[0]!.rank]).toEqual([RANKS_MAX, 100])
})

test('a day of training adds fewer than 200 notes to the ledger', () => {
  const tracker = new PhaseTracker()
  let notes = 0
  for (let second = 0; second < 86_400; second += 5) {
    if (check(tracker, [launchOf('a', [0], second + 2)], undefined, 1000 * second) !== undefined) notes++
  }
  expect(notes).toBeGreaterThan(144)
  expect(notes).toBeLessThan(200)
})
