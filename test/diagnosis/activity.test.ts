import { expect, test } from 'vitest'
import { Activity } from '../../lib/diagnosis/activity.ts'
import { Processes } from '../../lib/diagnosis/engine/processes.ts'
import type { Observation } from '../../lib/record/diagnosis.ts'

test('batches, I/O and CPU time count as work, but polling does not', () => {
  const [processes, activity] = [new Processes([], 0), new Activity()]
  const observe = (second: number): ReadonlyMap<number, number> => {
    const ranks: Pick<Observation, 'counters' | 'os'>[] = [
      { counters: { batches: second }, os: {} },
      { counters: {}, os: { ioBytes: 4096 * second } },
      { counters: {}, os: { mainCpuMs: 500 * second } },
      { counters: {}, os: { mainCpuMs: 10 * second } },
    ]
    for (const [rank, seen] of ranks.entries()) {
      const identity = { id: `p${rank}`, host: 'h', pid: rank, rank, worldSize: 4, role: 'r', startedAt: 0 }
      processes.observe({ identity, alive: true, records: [], ...seen }, 1000 * second)
    }
    return activity.update(processes.launches(1000 * second)).get('r')!.workedAt
  }
  expect([...observe(1).values()]).toEqual([1000, 1000, 1000, 1000])
  expect([...observe(2).values()]).toEqual([2000, 2000, 2000, 1000])
})
