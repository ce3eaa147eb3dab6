/** Steps that a process logs again: what Comet gets, and what counts as overwritten. */
import { expect, it } from 'vitest'
import { ROW_WARNING_AFTER_MS } from '../../lib/aggregator/limits.ts'
import { rowWarningNotices } from '../../lib/aggregator/status/row-checks.ts'
import { metricsOf } from '../../lib/backend/comet/core-values.ts'
import { countOverwrites, needsCounting } from '../../lib/query/overwrites.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { Kind } from '../../lib/record/index.ts'
import { EAGER, replayed, shown } from '../state/archive-kit.ts'
import { finish, type Desk } from '../state/desk.ts'
import { finalRows, launchOf, newDesk } from '../state/resume-desk.ts'

/** `|` separates launches and `&` ranks. `2=5` logs 5 at step 2, `e1` sets the epoch, and `r1` rewinds. */
function play(history: string, isSlow: boolean): Desk {
  const desk = newDesk()
  for (const launch of history.split(' | ')) {
    const ranks = launch.split(' & ').map((line) => line.split(' '))
    const trainers = launchOf(ranks.length, (desk.now += 60_000))
    let saved = ''
    for (const one of trainers) desk.join(one)
    for (let i = 0; ranks.some(({ length }) => i < length); i++) {
      for (const [rank, one] of trainers.entries()) {
        const call = ranks[rank]![i] ?? '-'
        const [step, value] = call.replace(/^[er]/, '').split('=').map(Number) as [number, number]
        if (call === 'sum') one.say(Kind.define, { metric: 'loss', merge: 'sum' }, ++one.time)
        else if (call === 'save') saved = one.save()
        else if (call === 'load') one.load(saved)
        else if (call[0] === 'e') one.say(Kind.facts, { cometEpoch: call === 'e' ? null : step }, ++one.time)
        else if (call[0] === 'r') one.resume(step)
        else if (call !== '-') one.train(step, step, () => ({ loss: value }))
        if (isSlow) desk.take(one).decide()
      }
      desk.now += 20_000
    }
    for (const one of trainers) desk.take(one).end(one)
    desk.drain()
  }
  if (needsCounting(desk.state)) desk.note('overwrites', finish(countOverwrites(desk.ledger, desk.state)))
  return desk
}

function sent({ ledger }: Desk, from = 1): string[] {
  const all: string[] = []
  for (const row of readRows(ledger, from, false, undefined, undefined, true)) {
    if (row === 'idle') break
    if (row === 'busy') continue
    const { step, metricValue, epoch } = metricsOf(row, 'none')[0]!
    all.push(row.amends ? 'late' : `${step}=${metricValue}${epoch === null ? '' : `e${epoch}`}`)
  }
  return all
}

it.each([
  ['e 0=1 1=2 0=3 1=4 0=5 1=6', '0=1 1=2 0=3 1=4 0=5 1=6'],
  ['e0 0=1 1=2 e1 0=3 1=4 & e0 0=3 1=4 e1 0=5 1=6', '0=2e0 1=3e0 0=4e1 1=5e1'],
  ['e 0=1 1=2 2=9 0=3 1=4 2=8 & e 0=3 1=4 - 0=5 1=6', '0=2 1=3 2=9 0=4 1=5 2=8'],
  ['e0 0=1 e1 0=2 1=3', '0=1e0 0=2e1 1=3e1'],
  ['e 0=1 1=2 1=2 1=2', '0=1 1=2'],
  ['e 0=1 1=2 0=7 0=3 1=4', '0=1 1=2 0=3 1=4'],
  ['e 5=1 2=2 7=3', '5=1 2=2 7=3'],
])('of %s, Comet gets %s at any pace', (history, expected) => {
  for (const isSlow of [false, true]) {
    const desk = play(history, isSlow)
    expect(sent(desk).sort()).toEqual(expected.split(' ').sort())
    expect(sent(desk, 3)).toEqual(sent(desk).slice(2))
    const { list } = desk.ledger
    const restored = replayed(
      list,
      EAGER,
      list.map(({ pos }) => pos),
    )
    expect(restored.inside().stream!.next).toBe(sent(desk).length + 1)
    expect(finalRows(desk)).toEqual(finalRows(play(history.replace(/e\d?/g, '-'), isSlow)))
  }
})

it.each([
  'e 0=1 1=2 2=3 r1 1=4 2=5 3=6',
  'e 0=1 1=2 2=3 1=4 2=5 & e 0=1 1=2 2=3 r1 1=4 2=5',
  'e 0=1 1=2 | e 1=3 2=4',
  'e sum 0=1 0=1 1=2 0=3',
  'e 0=1 1=2 & e - - - - 0=3 1=4',
])('Comet gets the same of %s as without the drop-in', (history) => {
  for (const isSlow of [false, true]) {
    const values = (calls: string): string[] => sent(play(calls, isSlow)).filter((one) => one !== 'late')
    expect(values(history)).toEqual(values(history.replaceAll('e', '-')))
  }
})

it.each([
  ['0=1 1=2 0=3 1=4 0=5', 3],
  ['0=1 1=2 0=3 1=2 & 0=1 1=2 0=3 1=4', 3],
  ['0=1 1=2 2=3 r1 1=4 2=5 1=6', 1],
  ['0=1 0=2 1=3 1=4', undefined],
  ['0=1 1=NaN 0=1 1=NaN 2=3', undefined],
  ['5=1 2=2 2=3 7=3', undefined],
  ['sum 0=1 1=2 0=3', undefined],
  ['0=1 1=2 2=3 1=4 2=5 & 0=1 1=2 2=3 r1 1=4 2=5', undefined],
  ['0=1 save 1=2 2=3 load 1=4 2=5 & 0=1 - 1=2 2=3 - 1=4 2=5', undefined],
  ['0=1 1=2 | 0=3 1=4', undefined],
])('%s overwrites %s values', (history, points) => {
  for (const isSlow of [false, true]) {
    const { state } = play(history, isSlow).restart()
    expect(shown(state).overwritten?.points).toBe(points)
    expect(needsCounting(state)).toBe(false)
  }
})

it('warns after a delay or at the end, and not in later jobs', () => {
  const { state } = play('0=1 1=2 0=3', false)
  const printed = (change: object, before = newDesk().state): string => {
    const part = rowWarningNotices(before, 'R')
    for (const one of [{}, change]) part.statusWritten!({ ...shown(state), ...one })
    return part.notices!.map(({ line }) => line).join()
  }
  expect(printed({ updatedAt: 1 })).toBe('')
  expect(printed({ updatedAt: ROW_WARNING_AFTER_MS })).toContain("replaced 1 value of 'loss'")
  expect(printed({ endedAt: 1 })).toContain('Pass a step that keeps growing')
  expect(printed({ endedAt: 1 }, state)).toBe('')
})
