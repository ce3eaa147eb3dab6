import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { audit, points, rows } from '../../lib/query/tables/export-rows.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { Kind, MERGES, REDUCES, type Mesh, type Origin } from '../../lib/record/index.ts'
import { AMEND_AFTER_MS } from '../../lib/state/limits.ts'
import { loggedPacesOf } from '../../lib/state/membership/runners.ts'
import type { Row } from '../../lib/state/types.ts'
import { Desk, MemoryLedger, SEAL_AFTER } from './desk.ts'
import { expectedValue, type Call } from './mesh-oracle.ts'
import { originOf, Sender } from './sender.ts'
import { rounds } from '../setup/tier.ts'

const CUBE: Mesh = [
  ['pp', 2],
  ['dp', 2],
  ['tp', 2],
]
const newDesk = (): Desk => new Desk(new MemoryLedger(), 2 ** 30, true)

/** Starts one process per position of the mesh, or `mesh` processes without one. */
function launch(
  desk: Desk,
  mesh: Mesh | number,
  more: (rank: number) => Partial<Origin> = () => ({}),
): Sender[] {
  const worldSize = typeof mesh === 'number' ? mesh : mesh.reduce((product, [, size]) => product * size, 1)
  const senders = Array.from({ length: worldSize }, (_, rank) => {
    const instance = `${desk.now}x${rank}`.replace('x', 'f').padStart(32, '0')
    const origin = {
      worldSize,
      startedAt: desk.now,
      ...(typeof mesh !== 'number' && { mesh }),
      ...more(rank),
    }
    return new Sender(originOf(instance, rank, origin))
  })
  for (const sender of senders) desk.join(sender)
  return senders
}

function finish(desk: Desk, senders: readonly Sender[]): Desk {
  for (const sender of senders) desk.take(sender).end(sender)
  desk.now += 60_000
  return desk.drain()
}

const define = (senders: readonly Sender[], body: object): void => {
  for (const sender of senders) sender.say(Kind.define, body)
}
const valuesOf = (desk: Desk): Row['value'][] => [...rows(desk.ledger)].map(({ value }) => value)

/** The last version of each row that backends and the dashboard receive. */
function streamed(desk: Desk): Map<string, Row> {
  const last = new Map<string, Row>()
  for (const read of readRows(desk.ledger, 0)) {
    if (read === 'idle') break
    if (read !== 'busy') last.set(`${read.row.metric} ${read.row.step}`, read.row)
  }
  return last
}

describe('over', () => {
  test('a missing or NaN copy does not change a sum', () => {
    const desk = newDesk()
    const senders = launch(desk, CUBE)
    define(senders, { metric: 'tokens', reduce: 'sum', over: ['dp'] })
    for (const [rank, sender] of senders.entries()) {
      sender.log({ tokens: rank === 3 ? NaN : 1000 }, 0)
      if (rank >= 5) sender.log({ tokens: 1000 }, 1)
    }
    expect(valuesOf(finish(desk, senders))).toEqual([2000, 2000])
  })

  test('each launch uses its own mesh and dimensions', () => {
    const desk = newDesk()
    const launches: [Mesh | number, string[]?][] = [
      [CUBE, ['dp']],
      [
        [
          ['replicate', 3],
          ['shard', 2],
          ['tp', 2],
        ],
        ['shard', 'replicate'],
      ],
      [5],
    ]
    for (const [step, [mesh, over]] of launches.entries()) {
      const senders = launch(desk, mesh)
      define(senders, { metric: 'tokens', reduce: 'sum', best: 'max', over })
      for (const sender of senders) sender.log({ tokens: 10 }, step)
      finish(desk, senders)
    }
    expect(valuesOf(desk)).toEqual([20, 60, 50])
    expect([...streamed(desk).values()].map(({ value }) => value)).toEqual([20, 60, 50])
    expect(desk.state.metrics(1)).toMatchObject([{ value: 50, best: { step: 1, value: 60 } }])
  })

  test("a child process takes its parent's position", () => {
    const desk = newDesk()
    const parents = launch(desk, [
      ['dp', 2],
      ['tp', 2],
    ])
    desk.now++
    const children = launch(desk, 4, (rank) => ({ shared: true, parent: parents[rank]!.instance }))
    define(parents, { metric: 'tokens', reduce: 'sum', over: ['dp'] })
    for (const child of children) child.log({ tokens: 10 }, 0)
    expect(valuesOf(finish(desk, [...children, ...parents]))).toEqual([20])
  })
})

describe('by', () => {
  test('gives a row per coordinate, and null for a launch without the dimension', () => {
    const desk = newDesk()
    const first = launch(desk, CUBE, (rank) => ({ meshIndex: 7 - rank }))
    for (const [rank, sender] of first.entries()) sender.log({ memory: rank < 4 ? 30 : 60 }, 0)
    first[0]!.log({ memory: 31 }, 1)
    finish(desk, first)
    const second = launch(desk, 2)
    for (const sender of second) sender.log({ memory: 80 }, 2)
    finish(desk, second)
    const expected = [
      { step: 0, pp: 0, value: 60, count: 4, expected: 4, minRank: 4 },
      { step: 0, pp: 1, value: 30, count: 4, expected: 4, minRank: 0 },
      { step: 1, pp: 1, value: 31, count: 1, expected: 4 },
      { step: 2, pp: null, value: 80, count: 2, expected: 2 },
    ]
    for (const tableRows of [1, 3, 100]) {
      expect([...rows(desk.ledger, { by: 'pp', tableRows })]).toMatchObject(expected)
    }
    expect(() => [...rows(desk.ledger, { by: 'ep' })]).toThrow("no mesh dimension 'ep'")
  })

  test('does not overwrite a column of the same name', () => {
    const desk = newDesk()
    const senders = launch(desk, [['value', 2]])
    for (const sender of senders) sender.log({ loss: 5 }, 0)
    expect([...rows(finish(desk, senders).ledger, { by: 'value' })]).toMatchObject([
      { mesh_value: 0, value: 5 },
      { mesh_value: 1, value: 5 },
    ])
  })
})

describe('merge', () => {
  const MEAN = { metric: 'reward', merge: 'mean' }

  test('a row stays open until the process has moved on', () => {
    const desk = newDesk()
    const [one] = launch(desk, 1) as [Sender]
    define([one], MEAN)
    for (const reward of [1, 0, 0, 0]) {
      desk.take(one.log({ reward }, 0)).now += 3 * SEAL_AFTER
      expect(desk.decide()).toEqual([])
    }
    desk.take(one.log({ reward: 1 }, 1)).decide()
    expect([...streamed(desk).values()]).toMatchObject([{ step: 0, value: 0.25, amended: false }])
    // A metric that is logged rarely must not wait for its next value.
    desk.take(one.log({ loss: 1 }, 2)).now += SEAL_AFTER
    desk.decide()
    expect(streamed(desk).get('reward 1')).toMatchObject({ value: 1 })
  })

  test('values of an earlier attempt, or from before resume(), are replaced', () => {
    const desk = newDesk()
    const [first] = launch(desk, 1) as [Sender]
    finish(desk, [first.say(Kind.define, MEAN).log({ reward: 8 }, 0).log({ reward: 8 }, 0)])
    const [second] = launch(desk, 1) as [Sender]
    desk.take(second.say(Kind.define, MEAN).log({ reward: 1 }, 0).log({ reward: 2 }, 0))
    expect(desk.state.metrics(1)).toMatchObject([{ step: 0, value: 1.5 }])
    second.log({ reward: 9 }, 1).say(Kind.resume, { step: 1 }).log({ reward: 3 }, 1).log({ reward: 4 }, 1)
    expect(valuesOf(finish(desk, [second]))).toEqual([1.5, 3.5])
    expect(desk.state.metrics(1)).toMatchObject([{ step: 1, value: 3.5 }])
    const kept = [...points(desk.ledger)].filter(({ superseded }) => !superseded)
    expect(kept.map(({ value }) => value)).toEqual([1, 2, 3, 4])
    const charted = [...points(desk.ledger, { merged: true })].filter(({ superseded }) => !superseded)
    expect(charted.map(({ value }) => value)).toEqual([1.5, 3.5])
  })

  test("one rank's definition serves the others from its arrival on", () => {
    const desk = newDesk()
    const [zero, one] = launch(desk, 2) as [Sender, Sender]
    desk.take(one.log({ reward: 1 }, 0).log({ reward: 0 }, 0)).take(zero.say(Kind.define, MEAN))
    finish(desk, [zero, one.log({ reward: 1 }, 1).log({ reward: 0 }, 1)])
    expect(valuesOf(desk)).toEqual([0, 0.5])
    expect([...streamed(desk).values()].map(({ value }) => value)).toEqual([0, 0.5])
  })
})

test('stragglers are compared within their pipeline stage', () => {
  const stragglers = (name: string, stepMs: number[]): number[] => {
    const desk = newDesk()
    const senders = launch(desk, [
      [name, 2],
      ['dp', 2],
    ])
    for (const [rank, sender] of senders.entries()) {
      const ms = stepMs[rank]!
      for (let step = 0; step * ms < 20_000; step++)
        sender.log({ x: 1 }, step, { time: desk.now + step * ms })
      desk.take(sender)
    }
    return loggedPacesOf(desk.state.roster).flatMap(({ rank, isBehind }) => (isBehind ? rank : []))
  }
  expect(stragglers('ep', [50, 50, 150, 150])).toEqual([2, 3])
  expect(stragglers('pp', [50, 50, 150, 150])).toEqual([])
  expect(stragglers('pp', [50, 50, 150, 450])).toEqual([3])
})

const size = fc.integer({ min: 1, max: 2 })
const jobs = fc.tuple(size, fc.integer({ min: 1, max: 3 }), size).chain(([pp, dp, tp]) => {
  const ranks = [...Array(pp * dp * tp).keys()]
  const call = fc.record({
    rank: fc.constantFrom(...ranks),
    step: fc.nat(2),
    value: fc.oneof({ weight: 30, arbitrary: fc.nat(99).map((n) => n / 7) }, fc.constantFrom(NaN, Infinity)),
    weight: fc.option(fc.constantFrom(0.5, 1, 3), { nil: undefined, freq: 2 }),
    others: fc.shuffledSubarray(['b', 'c']),
    isSent: fc.boolean(),
  })
  const pause = fc.constantFrom('decide', 'wait', 'seal', 'restart')
  return fc.record({
    mesh: fc.constant<Mesh>([
      ['pp', pp],
      ['dp', dp],
      ['tp', tp],
    ]),
    positions: fc.shuffledSubarray(ranks, { minLength: ranks.length }),
    reduce: fc.constantFrom(...REDUCES),
    over: fc.shuffledSubarray(['pp', 'dp', 'tp']),
    merge: fc.constantFrom(...MERGES),
    events: fc.array(fc.oneof({ weight: 12, arbitrary: call }, pause), { maxLength: 50, size: 'max' }),
  })
})

test('status, best, the row stream and export agree with each other and with an oracle', async () => {
  const property = fc.property(jobs, ({ events, ...job }) => {
    const desk = newDesk()
    const senders = launch(desk, job.mesh, (rank) => ({ meshIndex: job.positions[rank]! }))
    define(senders, { metric: 'a*', reduce: job.reduce, over: job.over, merge: job.merge, best: 'max' })
    const exported = (): Row[] => [...rows(desk.ledger, { metric: 'a' })]
    const status = () => desk.state.metrics(9).find(({ metric }) => metric === 'a')
    const calls: Call[] = []
    for (const event of events) {
      if (event === 'restart') desk.restart()
      else if (event === 'seal') desk.drain()
      else if (typeof event === 'string') {
        if (event === 'wait') desk.now += AMEND_AFTER_MS + SEAL_AFTER
        desk.decide()
        expect(status()?.value).toBe(exported().at(-1)?.value)
      } else {
        const { rank, step, value, weight, others, isSent } = event
        senders[rank]!.log({ ...Object.fromEntries(others.map((name) => [name, 1])), a: value }, step, {
          weight,
        })
        calls.push(event)
        if (isSent) desk.take(senders[rank]!)
      }
    }
    const stream = streamed(finish(desk, senders))
    const all = exported()
    expect(all.map(({ step }) => step)).toEqual(
      [...new Set(calls.map(({ step }) => step))].sort((a, b) => a - b),
    )
    const check = (value: Row['value'], its: Call[]): void => {
      const wanted = expectedValue(job, its)
      if (wanted !== null && Number.isFinite(wanted)) expect(value).toBeCloseTo(wanted, 9)
      else expect(value).toBe(wanted === null ? null : String(wanted))
    }
    for (const row of all) {
      check(
        row.value,
        calls.filter(({ step }) => step === row.step),
      )
      expect({ ...stream.get(`a ${row.step}`), expected: 0 }).toEqual({ ...row, expected: 0 })
    }
    for (const row of rows(desk.ledger, { metric: 'a', by: 'tp' }) as Iterable<Row & { tp: number }>) {
      const isThere = (rank: number): boolean => job.positions[rank]! % job.mesh[2]![1] === row.tp
      check(
        row.value,
        calls.filter(({ step, rank }) => step === row.step && isThere(rank)),
      )
    }
    expect(status()?.value).toBe(all.at(-1)?.value)
    const finite = all.flatMap(({ value }) => (typeof value === 'number' ? [value] : []))
    if (finite.length > 0 && !all.some(({ amended }) => amended)) {
      expect(status()?.best?.value).toBe(Math.max(...finite))
    }
    expect(audit(desk.ledger)).toMatchObject({ balanced: true, complete: true })
  })
  await fc.assert(property, { numRuns: rounds(200) })
})
