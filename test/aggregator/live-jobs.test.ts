/** A supervisor exits without waiting for its run if the status lists only other jobs as live. */
import { expect, it } from 'vitest'
import { jobsOf } from '../../lib/aggregator/status/status-writer.ts'
import { newState } from '../../lib/query/reading.ts'
import { originOf } from '../state/sender.ts'

const [OTHER, OWN, OPENED_AT] = ['a'.repeat(32), 'b'.repeat(32), 100]

it.each([
  ['lost with its machine', OPENED_AT - 1, {}],
  ['running', OPENED_AT + 1, { liveJobs: [OTHER] }],
])('after a job has ended, beside one that is %s', (_, joinedAt, expected) => {
  const state = newState()
  for (const [rank, id, at] of [
    [1, OTHER, joinedAt],
    [0, OWN, 200],
  ] as const) {
    for (const draft of state.join(originOf(id, rank, { meeting: id }), 1, at))
      state.apply({ ...draft, pos: state.pos + 1 })
  }
  const departure = { exit: 0, signal: null, cause: 'parent' }
  const body = { instance: OWN, seq: 0, logged: 0, lost: 0, refused: 0, departure, at: 300 }
  state.apply({ type: 'note', kind: 'ended', at: 300, body, pos: state.pos + 1 })
  expect(jobsOf(state, OPENED_AT)).toEqual(expected)
})
