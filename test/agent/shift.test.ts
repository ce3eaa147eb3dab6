/** What the agent knows of a run whose aggregator has not answered. It limits how many catch up at once. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { Arrivals } from '../../lib/agent/arrivals.ts'
import { Deaths } from '../../lib/agent/deaths.ts'
import { Notes } from '../../lib/agent/notes.ts'
import { Shift } from '../../lib/agent/shift.ts'
import { makePlace, Owner } from './place.ts'

/** Rank -1 is the supervisor. */
it.each<[number[], number[], boolean, boolean]>([
  [[0, 1], [], true, false],
  [[0], [1], true, false],
  [[], [0, 1], false, true],
  [[-1], [0], true, true],
  [[], [-1], false, false],
])('with live ranks %j and ended ranks %j: logging %s, catching up %s', (live, ended, ...expected) => {
  const [place, notes] = [makePlace({ systemMetricsMs: 0 }), new Notes()]
  const { meeting } = place.options
  const owners = [...live, ...ended].map(
    (rank) => new Owner(place, { rank, worldSize: 2, role: rank < 0 ? 'supervisor' : 'worker' }),
  )
  vi.spyOn(notes, 'say').mockReturnValue()
  // All journals belong to this process, so their locks cannot tell.
  vi.spyOn(Deaths.prototype, 'dead').mockImplementation(({ origin }) => ended.includes(origin.rank))
  let time = 0
  const now = (): number => time
  const arrivals = new Arrivals({ directories: [place.shm], job: meeting, now })
  const job = { id: meeting, isLogging: () => false, publishLog() {}, progressAt: now }
  const shift = new Shift(place.options, arrivals, now, job, notes)
  const work = shift.work()
  onTestFinished(async () => {
    shift.term()
    time += 3_600_000
    shift.commandOver()
    await work
    for (const owner of owners) owner.end()
    place.remove()
    vi.restoreAllMocks()
  })
  expect([shift.isLogging, shift.isCatchingUp]).toEqual(expected)
})
