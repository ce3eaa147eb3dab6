/** Which jobs get a warning about their rows, and when. */
import { describe, expect, it } from 'vitest'
import { ROW_WARNING_AFTER_MS } from '../../lib/aggregator/limits.ts'
import { rowWarningNotices } from '../../lib/aggregator/status/row-checks.ts'
import { Kind } from '../../lib/record/index.ts'
import { metricList, rowWarningText } from '../../lib/record/row-warnings.ts'
import type { RowReport } from '../../lib/state/types.ts'
import { EAGER, replayed, shown } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { deliver, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'
import { finalWarnings } from './row-checks-kit.ts'

describe('a stored warning about steps', () => {
  const about = { role: 'default', metrics: ['loss'], member: 1 }
  const deskWith = (...reports: RowReport[]): Desk =>
    deliver(newDesk(), launchOf(2, 1000)).note('row-reports', reports)

  it('of an earlier release still prints', async () => {
    const warnings = await finalWarnings(deskWith({ ...about, kind: 'step-drift', step: 3, ranks: [1, 0] }))
    expect(warnings.map((one) => rowWarningText(one, 'R'))).toEqual([
      expect.stringMatching(/'loss' .* rank 1 has a value at step 3, which rank 0 has skipped/),
    ])
  })

  it('gives unequal numbers of calls with their own metrics, and only at the end of the job', () => {
    const { state } = deskWith(
      { ...about, kind: 'unequal-calls', metrics: ['other'], ranks: [0, 1], calls: [1, 2] },
      { ...about, kind: 'unequal-calls', ranks: [0, 1], calls: [1001, 1000] },
    )
    const part = rowWarningNotices(state, 'R')
    const linesAt = (updatedAt: number, endedAt: number | null): string[] => {
      part.statusWritten!({ ...shown(state), updatedAt, endedAt })
      return part.notices!.map(({ line }) => line)
    }
    for (const at of [0, 2 * ROW_WARNING_AFTER_MS]) expect(linesAt(at, null)).toEqual([])
    expect(linesAt(2 * ROW_WARNING_AFTER_MS, 1)).toEqual([
      expect.stringMatching(
        /^rank 0 logged 'loss' without a step in 1,001 calls, and rank 1 in 1,000.* step=/,
      ),
    ])
  })
})

describe('child processes', () => {
  /** Each child is `[startedAt, calls]`, where a call is `metric@step=value`. */
  function family(parentCalls: string, ...children: [number, string][]): Desk {
    const logAll = (one: Trainer, calls: string): Trainer => {
      for (const [, name, step, value] of calls.matchAll(/(\w+)@(\d+)=(\w+)/g))
        one.train(Number(step), Number(step), () => ({ [name!]: Number(value) }))
      return one
    }
    const parent = logAll(new Trainer(0, 1, 1000), parentCalls)
    const others = children.map(([startedAt, calls]) => {
      const child = new Trainer(0, 1, startedAt, { shared: true, parent: parent.instance })
      return logAll(child.say(Kind.open, { source: 'child' }), calls)
    })
    return deliver(newDesk(), [parent, ...others])
  }

  it.each<[string, string[], Parameters<typeof family>]>([
    ['run side by side', ['a'], ['', [2000, 'a@0=1 a@1=1'], [2001, 'a@0=1 a@1=2']]],
    ['share two metrics', ['a', 'c'], ['', [2000, 'a@0=1 b@0=1 c@0=1'], [2000, 'a@0=2 b@0=1 c@0=2']]],
    ['replace a value of the parent', ['a'], ['a@0=1', [5000, 'a@0=2']]],
    ['run in turn', ['a'], ['', [2000, 'a@0=1'], [3000, 'a@0=2']]],
    ['repeat each other', [], ['', [2000, 'a@0=1 a@1=NaN'], [2000, 'a@0=1 a@1=NaN']]],
    ['use other steps', [], ['', [2000, 'a@0=1 a@2=1'], [2000, 'a@1=2 a@3=2']]],
    ['use other names', [], ['c@0=3', [2000, 'a@0=1'], [2000, 'b@0=2']]],
  ])('that %s hide %j', async (_, metrics, processes) => {
    const warning = { kind: 'concurrent-children', role: 'default', metrics, metricCount: metrics.length }
    expect(await finalWarnings(family(...processes))).toEqual(metrics.length > 0 ? [warning] : [])
  })
})

describe('several values at one step', () => {
  const repeat = (one: Trainer, name: string): Trainer =>
    one.train(0, 0, () => ({ [name]: 1 })).say(Kind.facts, { repeatedMetric: name })

  it('of all ranks are one warning, which a snapshot keeps, unless merge= combines them', async () => {
    const ranks = launchOf(2, 1000)
    for (const one of ranks) one.say(Kind.define, { metric: 'tokens', merge: 'sum' })
    for (const [rank, one] of ranks.entries())
      for (const name of ['tokens', 'a', `b${rank}`]) repeat(one, name)
    const desk = deliver(newDesk(), ranks)
    const warnings = await finalWarnings(desk)
    expect(warnings).toEqual([
      { kind: 'repeated-step', role: 'default', metrics: ['a', 'b0', 'b1'], metricCount: 3 },
    ])
    const { list } = desk.ledger
    expect(shown(replayed(list, EAGER, [list.length - 1])).rowWarnings).toEqual(warnings)
  })

  it('are printed after a delay, again at the end if there are more, and not in a later job', () => {
    const desk = newDesk()
    const trainer = new Trainer(0, 1, 1000)
    const printed = new Map<string, string>()
    let part = rowWarningNotices(desk.join(trainer).state, 'R')
    const status = (updatedAt: number, endedAt: number | null = null): string[] => {
      part.statusWritten!({ ...shown(desk.state), updatedAt, endedAt })
      for (const { id, line } of part.notices!) printed.set(id, /in (.*), and the /.exec(line)![1]!)
      return [...printed.values()]
    }
    desk.take(repeat(trainer, 'a'))
    expect(status(0)).toEqual([])
    desk.take(repeat(trainer, 'b'))
    expect(status(ROW_WARNING_AFTER_MS)).toEqual(["'a' and 'b'"])
    desk.take(repeat(trainer, 'c'))
    expect(status(3 * ROW_WARNING_AFTER_MS)).toEqual(["'a' and 'b'"])
    expect(status(3 * ROW_WARNING_AFTER_MS, 1)).toEqual(["'a' and 'b'", "'a', 'b' and 'c'"])
    printed.clear()
    part = rowWarningNotices(desk.end(trainer).note('session', { state: 'ended' }).state, 'R')
    expect(status(0, 1)).toEqual([])
  })
})

it('lists twenty metrics, and counts the others', () => {
  const names = Array.from({ length: 30 }, (_, i) => `m${i}`)
  expect(metricList(names, 1500)).toMatch(/^'m0', 'm1', .*'m19' and 1,480 other metrics$/)
})
