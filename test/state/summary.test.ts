/** A run's summary: the ranks' assignments, and the statistics of `define_metric()`. */
import { expect, it } from 'vitest'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind, SUMMARY_KINDS, type Origin } from '../../lib/record/index.ts'
import { askedByInit } from '../../lib/state/session-facts.ts'
import { Random } from '../sim/random.ts'
import type { Desk } from './desk.ts'
import { newDesk, recompute, Trainer } from './resume-desk.ts'
import { checkSnapshots } from './snapshot-law.ts'

const NEW: Partial<Origin> = { mergeRules: 2, propagatesNonfinite: true }

/** `x=JSON` assigns, `x!` withdraws, `x:how` defines, and `loss@3` logs. */
function play(desk: Desk, scripts: string[], more = NEW): Trainer[] {
  desk.now += 600_000
  const ranks = scripts.map((script, rank) => {
    const one = new Trainer(rank, scripts.length, desk.now, more)
    for (const word of script.split(' ').filter(Boolean)) {
      const [, name = '', how, rest = ''] = /^([\w/.*]+)(.)(.*)$/.exec(word) ?? []
      if (how === '=') one.say(Kind.facts, { summary: { [name]: JSON.parse(rest) as unknown } })
      if (how === '!') one.say(Kind.facts, { unassigned: name })
      if (how === ':') one.say(Kind.define, { metric: name, reduce: rest })
      if (how === '@') one.log({ [name]: rank }, Number(rest), { time: desk.now + 1000 * Number(rest) })
    }
    return one
  })
  for (const one of ranks.toReversed()) desk.join(one).take(one)
  for (const one of ranks) desk.end(one)
  return ranks
}

function summaryOf(desk: Desk) {
  checkSnapshots(desk.ledger.list, [desk.ledger.list.length >> 1])
  return Object.fromEntries(desk.state.summary().map(({ key, value }) => [key, value]))
}

it.each<[string, string[], unknown]>([
  ['numbers', ['x=1', 'x=2', 'x=6'], 3],
  ['equal numbers', ['x=0.1', 'x=0.1', 'x=0.1'], 0.1],
  ['the last assignments', ['loss@0 x=9 x=1', 'loss@0 x=3'], 2],
  ['one rank', ['', 'x=5', ''], 5],
  ['a reduction of any rank', ['x=1', 'x=1', 'x=1 x*:sum'], 3],
  ['a NaN', ['x=1', 'x="NaN"'], 'NaN'],
  ['placeholders', ['x=4', 'x=null', 'x=null'], 4],
  ['booleans', ['x=true', 'x=false', 'x=false'], false],
  ['lists', ['x=[1]', 'x=[2]'], [1]],
  [
    'dicts',
    ['x/n:sum x={"a":1,"n":1,"s":"u"}', 'x={"a":2,"n":1,"s":"v","b":7}'],
    { a: 1.5, n: 2, s: 'u', b: 7 },
  ],
  ['an initial value that rank 0 replaces', ['x=0 loss@0 x=9', 'x=0 loss@0', 'x=0 loss@0'], 9],
  ['an initial text', ['x="" loss@0 x="a"', 'x="" loss@0', 'x="" loss@0'], 'a'],
  ['an initial value of ranks that never log', ['x=0 loss@0 x=9', 'x=0'], 9],
  ['an initial value that only others have', ['loss@0 x=9', 'x=0 loss@0'], 9],
  ['results of ranks that never log', ['loss@0 x=1', 'x=3'], 2],
  ['results before the training', ['size@0 x=1 loss@0', 'x=3 loss@0'], 2],
  ['a key that one rank has logged since', ['loss@0 x=1 x!', 'loss@0 x=3'], undefined],
  ['a key that is assigned again after that', ['x=0 x! x=5', 'x=0 x!'], 5],
])('shows %s', (_, scripts, value) => {
  const desk = newDesk()
  play(desk, scripts)
  expect(summaryOf(desk)['x']).toEqual(value)
})

it("lists each rank's value, and keeps the vote of an earlier release", () => {
  const divergence = [
    { value: 1, ranks: '0' },
    { value: 2, ranks: '1' },
  ]
  const [desk, old] = [newDesk(), newDesk()]
  play(desk, ['x=1', 'x=2'])
  play(old, ['x=1', 'x=2'], {})
  expect(desk.state.summary()).toEqual([{ key: 'x', value: 1.5, reduce: 'mean', divergence }])
  expect(old.state.summary()).toEqual([{ key: 'x', value: 1, divergence }])
})

it('uses the newest launch that has the key, and one role', () => {
  const desk = newDesk()
  play(desk, ['x=1 y=1', 'x=2 y=2', 'x=3 y=6'])
  play(desk, ['x=10', 'x=20'])
  play(desk, ['y=100', 'y=200'], { ...NEW, jobRole: 'eval' })
  expect(summaryOf(desk)).toEqual({ x: 15, y: 3 })
  expect(desk.state.summary()[1]?.otherRoles).toMatchObject([{ role: 'eval', value: 150 }])
})

it.each([
  ['that the job has continued without', ['loss@0 loss@9 x=1', 'loss@0 x=7', 'loss@0 loss@9 x=3'], 2],
  ['that only did not evaluate', ['loss@0 x=1 val@9', 'loss@0 x=3'], 2],
])('judges an elastic worker %s', (_, scripts, value) => {
  const desk = newDesk()
  play(desk, scripts, { ...NEW, elastic: 'a' })
  expect(summaryOf(desk)['x']).toBe(value)
})

it('takes the name of the lowest rank, whichever came first', () => {
  const desk = newDesk()
  const ranks = [2, 0, 1].map((rank) => new Trainer(rank, 3, 1000, NEW).say(Kind.open, { name: `r${rank}` }))
  for (const one of ranks) desk.join(one).take(one)
  expect(askedByInit(desk.state).asked?.name).toBe('r0')
})

it.each(Array.from({ length: 30 }, (_, seed) => seed))(
  'derives statistics from the rows of seed %i',
  (seed) => {
    const [random, desk] = [new Random(seed, 0), newDesk()]
    let step = 0
    for (let launches = 1 + random.below(3); launches > 0; launches--) {
      desk.now += 600_000
      const size = 1 + random.below(3)
      const ranks = Array.from({ length: size }, (_, rank) => new Trainer(rank, size, desk.now, NEW))
      if (step > 0) step = 1 + random.below(step)
      for (const one of ranks) desk.join(step > 0 ? one.say(Kind.resume, { step, rule: 2 }) : one)
      const [definedAt, end] = [step + random.below(4), step + 4 + random.below(8)]
      for (; step < end; step++) {
        if (step === definedAt) ranks[0]?.say(Kind.define, { metric: 'a*', summary: SUMMARY_KINDS })
        for (const one of ranks) one.log({ acc: 6 * random.below(50) }, step, { time: desk.now })
        // A slow rank amends closed rows.
        for (const one of ranks) if (random.chance(0.7)) desk.take(one)
        desk.now += 6000
        desk.decide()
        if (random.chance(0.3)) recompute(desk)
      }
      for (const one of ranks) desk.take(one).end(one)
    }
    recompute(desk.drain())
    const values = [...rows(desk.ledger)].map(({ value }) => Number(value))
    expect(summaryOf(desk)).toEqual({
      'acc.first': values[0],
      'acc.last': values.at(-1),
      'acc.min': values.reduce((a, b) => Math.min(a, b)),
      'acc.max': values.reduce((a, b) => Math.max(a, b)),
      'acc.mean': values.reduce((a, b) => a + b) / values.length,
    })
  },
)

it('replaces the statistics that an earlier release has assigned, but not those of the script', () => {
  const desk = newDesk()
  play(desk, ['a@0 b@0 a.max=7', 'a@0 b@0 a.max=8'], {})
  const [first] = play(desk, ['a@1 b@1 b.max=9', 'a@1 b@1'])
  desk.take(first!.say(Kind.define, { metric: '*', summary: ['max'] })).drain()
  expect(summaryOf(recompute(desk))).toEqual({ 'a.max': 0.5, 'b.max': 9 })
})
