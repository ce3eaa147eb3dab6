import { describe, expect, it } from 'vitest'
import { REWIND_PAUSE_MS } from '../../lib/agent/limits.ts'
import { Line } from '../../lib/agent/uplink/core-line.ts'

const PROGRESS = { progress: true, rewound: false }
const NOTHING = { progress: false, rewound: false }

/** An open line that sent records 1–2 at 100 ms, 3–4 at 200 ms, and so on. */
function lineWith(units: number): Line {
  const line = new Line('instance', 0, 0, false)
  line.open('ledger', 0)
  for (let n = 1; n <= units; n++) line.sent({ first: 2 * n - 1, last: 2 * n, bytes: 10 * n }, 100 * n)
  return line
}

describe('the time that an answer has been due', () => {
  it('starts with the oldest unit in flight', () => {
    expect(lineWith(3).waited(1000)).toBe(900)
  })

  it('starts again when an acknowledgment makes progress', () => {
    const line = lineWith(3)
    line.ack(2, 700)
    expect(line.waited(1000)).toBe(300)
  })

  it('does not start again for a repeated acknowledgment', () => {
    const line = lineWith(1)
    line.ack(2, 300)
    line.sentEnd(400)
    expect(line.ack(2, 900)).toEqual(NOTHING)
    expect(line.waited(1000)).toBe(600)
  })

  it('is zero while nothing is in flight, and excludes that time afterwards', () => {
    const line = lineWith(1)
    line.ack(2, 300)
    expect(line.waited(5000)).toBe(0)
    line.sent({ first: 3, last: 3, bytes: 1 }, 6000)
    expect(line.waited(6010)).toBe(10)
  })

  it('runs from a greeting until its answer', () => {
    const line = new Line('instance', 0, 0, false)
    expect(line.waited(400)).toBe(0)
    line.greet(500)
    expect(line.waited(800)).toBe(300)
    line.open('ledger', 7)
    expect(line.waited(900)).toBe(0)
    expect(line).toMatchObject({ state: 'open', ledger: 'ledger', acked: 7, cursor: 8 })
  })

  it('is not shortened by an END behind unacknowledged units', () => {
    const line = lineWith(1)
    line.sentEnd(900)
    expect(line.waited(1000)).toBe(900)
  })
})

describe('an acknowledgment', () => {
  it('frees exactly the units that it covers', () => {
    const line = lineWith(3)
    expect(line.bytes).toBe(60)
    expect(line.ack(4, 400)).toEqual(PROGRESS)
    expect(line).toMatchObject({ acked: 4, cursor: 7, bytes: 30 })
    expect(line.ack(6, 500)).toEqual(PROGRESS)
    expect(line).toMatchObject({ acked: 6, cursor: 7, bytes: 0 })
  })

  it('never moves backwards', () => {
    const line = lineWith(2)
    line.ack(4, 300)
    expect(line.ack(2, 400)).toEqual(NOTHING)
    expect(line.acked).toBe(4)
  })

  it.each([
    ['inside a unit', 3],
    ['of the first unsent record', 5],
  ])('%s continues after it', (_, seq) => {
    const line = lineWith(2)
    expect(line.ack(seq, 300)).toEqual({ progress: true, rewound: true })
    expect(line).toMatchObject({ cursor: seq + 1, bytes: 0 })
  })

  it('that is repeated resends the units in flight, at most once per pause', () => {
    const line = lineWith(2)
    line.ack(2, 300)
    expect(line.ack(2, 400)).toEqual({ progress: false, rewound: true })
    expect(line).toMatchObject({ cursor: 3, bytes: 0 })
    line.sent({ first: 3, last: 4, bytes: 20 }, 401)
    expect(line.ack(2, 400 + REWIND_PAUSE_MS - 1)).toEqual(NOTHING)
    expect(line.ack(2, 400 + REWIND_PAUSE_MS).rewound).toBe(true)
  })
})

describe('END', () => {
  it('is due once, after the last record', () => {
    const line = lineWith(1)
    expect(line.endDue).toBe(false)
    line.last = 3
    expect(line.endDue).toBe(false)
    line.sent({ first: 3, last: 3, bytes: 1 }, 200)
    expect(line.endDue).toBe(true)
    line.sentEnd(300)
    expect(line.endDue).toBe(false)
  })

  it('is due again on the next connection, once that is open', () => {
    const line = lineWith(1)
    line.last = 2
    line.sentEnd(200)
    line.reset()
    expect([line.state, line.endDue, line.bytes, line.waited(900)]).toEqual(['new', false, 0, 0])
    line.open('ledger', 2)
    expect(line.endDue).toBe(true)
  })
})
