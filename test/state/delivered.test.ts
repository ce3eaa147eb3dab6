/** Which outbox notes move a backend's position. A note that does not fit changes nothing. */
import { expect, test } from 'vitest'
import { applyNote, newStanding, type OutboxNote } from '../../lib/state/accounting/delivered.ts'

const backend = 'mlflow'
const rowsFrom = (from: number) => ({ backend, from, to: from + 4, points: 10 })
const batch = (number: number, from: number): OutboxNote => ({
  ...rowsFrom(from),
  is: 'batch',
  batch: number,
  digest: '',
  at: 0,
})
const late = (from: number): OutboxNote => ({ ...rowsFrom(from), is: 'thinned', cause: 'late' })
const delivered = (number: number): OutboxNote => ({ backend, is: 'delivered', batch: number, cursor: null })

function standingAfter(notes: OutboxNote[]): ReturnType<typeof newStanding> {
  const standing = newStanding()
  for (const note of notes) applyNote(standing, note)
  return standing
}

test('notes in order settle their rows', () => {
  const notes = [batch(1, 1), delivered(1), late(6), batch(2, 11)]
  expect(standingAfter(notes)).toMatchObject({ settled: 10, delivered: 10, thinned: 10, open: { batch: 2 } })
})

test.each([
  ['thinning of the rows of an open batch', [batch(1, 1)], late(1)],
  ['thinning after a gap', [], late(2)],
  ['a second open batch', [batch(1, 1)], batch(2, 1)],
  ['a batch after a gap', [], batch(1, 2)],
  ['a batch that skips a number', [], batch(2, 1)],
  ['the delivery of another batch', [batch(1, 1)], delivered(2)],
  ['a second delivery', [batch(1, 1), delivered(1)], delivered(1)],
])('ignores %s', (_, before, note) => {
  expect(standingAfter([...before, note])).toEqual(standingAfter(before))
})
