import { expect, it } from 'vitest'
import { StoppedRanks } from '../../lib/diagnosis/hang/stopped.ts'
import type { LoggedRank } from '../../lib/diagnosis/logged-ranks.ts'
import type { Finding } from '../../lib/record/diagnosis.ts'

const SHAPE = {}

/** Each rank logs a step per second, except in its pauses. Returns what is found and resolved, and when. */
function eventsOf(pauses: [from: number, to: number][][], launches: object[] = []): string[] {
  const [detector, findings, events] = [new StoppedRanks(), [] as Finding[], [] as string[]]
  const ranks = pauses.map(() => ({ top: 0, loggedAt: 0 }))
  for (let second = 0; second < 200; second++) {
    const now = second * 1000
    const stage = ranks.map((one, rank) => {
      if (!pauses[rank]?.some(([from, to]) => second > from && second < to))
        Object.assign(one, { top: one.top + 1, loggedAt: now })
      const [tracks, times] = [new Map([[SHAPE, { progress: one.top }]]), { stepMs: 1000, pauseMs: 1000 }]
      return { ...one, ...times, rank, tracks, pace: one, isLive: true, callsLog: true, isHeard: () => true }
    })
    const stages = () => new Map([['default', [stage as never as LoggedRank[]]]])
    const verdict = detector.check({ now, findings, launches, stages } as never)
    for (const one of verdict.findings ?? []) {
      findings.push({ ...one, at: now })
      events.push(`${second} s: ${one.message}`)
    }
    for (const one of findings.filter(({ id }) => verdict.resolve?.includes(id))) {
      one.resolvedAt = now
      events.push(`${second} s: resolved`)
    }
  }
  return events
}

const FOUND = '30 s: Rank 1 has logged nothing for 20 s after step 11, while others have reached step 31'

it.each<[string, [number, number][][], string[]]>([
  ['one stops', [[], [[10, 999]]], [FOUND]],
  ['one pauses briefly', [[], [[10, 25]]], []],
  ['all pause', [[[10, 150]], [[10, 150]]], []],
  [
    'one pauses twice',
    [
      [],
      [
        [10, 50],
        [60, 100],
      ],
    ],
    [FOUND, '50 s: resolved'],
  ],
])('ranks without a probe: %s', (_, pauses, expected) => expect(eventsOf(pauses)).toEqual(expected))

it('leaves ranks with a probe to the hang detector', () => {
  expect(eventsOf([[], [[10, 999]]], [{ role: 'default', processes: [{ alive: true }] }])).toEqual([])
})
