/** Histograms beyond the memory limit of their stream. */
import { describe, expect, it } from 'vitest'
import { COUNTS_OPEN_CHARS_MAX } from '../../lib/artifact/limits.ts'
import { readCounts } from '../../lib/query/streams/counts-stream.ts'
import { Kind } from '../../lib/record/index.ts'
import { Desk } from '../state/desk.ts'
import { rank, take } from './counts-stream-kit.ts'

describe('counts for a backend', () => {
  it('that need too much memory are sent as they are, the first ones first', () => {
    const desk = new Desk()
    const zero = rank(0)
    const label = 'x'.repeat(900_000)
    const steps = Math.ceil(COUNTS_OPEN_CHARS_MAX / label.length) + 2
    for (let step = 0; step < steps; step++) {
      zero.say(Kind.counts, { name: 'c', step, confusion: { labels: [label], cells: [0, 0, step] } })
    }
    desk.join(zero)
    for (let seq = 1; seq <= steps; seq++) desk.take(zero, seq)
    const sent = take(readCounts(desk.ledger, 1)).map(({ step }) => step)
    expect(sent).toEqual([0, 1, 2].slice(0, sent.length))
    expect(sent.length).toBeGreaterThan(0)
  })
})
