/** Which rank's series and graph Comet gets, and how the drop-in's parameters add up. */
import { expect, it } from 'vitest'
import { readCometPoints } from '../../lib/query/streams/comet-point-reader.ts'
import { Kind } from '../../lib/record/index.ts'
import { COMET_CANDIDATE_WAIT_MS } from '../../lib/state/metadata/comet-writers.ts'
import { EAGER, replayed } from '../state/archive-kit.ts'
import type { Desk } from '../state/desk.ts'
import { launchOf, newDesk } from '../state/resume-desk.ts'

function decide(desk: Desk, isFinal: boolean): void {
  // A note can be repeated while the first one is not committed yet.
  const notes = desk.state.comet?.writers.decide(desk.now, isFinal) ?? []
  for (const note of [...notes, ...notes]) desk.note('comet-writer', note)
}

/** `2a`: rank 2, which then has an experiment, writes the point and the graph `2a`. `|` is a restart. */
function play(history: string): Desk {
  const desk = newDesk()
  for (const launch of history.split(' | ')) {
    const ranks = launchOf(3, (desk.now += 1000))
    for (const one of ranks) desk.join(one)
    for (const call of launch.split(' ')) {
      const one = ranks[Number(call[0])]
      if (one === undefined) desk.now += COMET_CANDIDATE_WAIT_MS
      else {
        const mark = call[0] !== '0' && { isCandidate: true }
        one.say(Kind.facts, { cometParams: {} })
        one.say(Kind.facts, { cometPoints: { text: { y: call } }, ...mark })
        desk.take(one.say(Kind.facts, { cometGraph: { text: call }, ...mark }))
      }
      decide(desk, false)
    }
    for (const one of ranks) desk.end(one)
  }
  return desk
}

function sent({ ledger }: Desk): unknown[] {
  const values: unknown[] = []
  for (const one of readCometPoints(ledger, 1)) {
    if (one === 'idle') break
    if (one !== 'busy') values.push(one.value)
  }
  return values
}

it.each([
  ['2a 1a 0a 2b 0b', '0a 0b', '0a 0b'],
  ['2a 2b', '', '2a 2b'],
  ['2a 1a 2b wait 1b 2c', '1a 1b', '1a 1b'],
  ['2a wait 2b 0a 2c', '2a 2b 0a', '2a 2b 0a'],
  ['0a 2a | 2b', '0a', '0a 2b'],
])('of %s, Comet gets "%s" at once, and "%s" by the end', (history, live, final) => {
  const desk = play(history)
  expect(sent(desk).join(' ')).toBe(live)
  decide(desk, true)
  const expected = final.split(' ')
  expect(sent(desk)).toEqual(expected)
  const { list } = desk.ledger
  const positions = list.map(({ pos }) => pos)
  for (const { comet } of [desk.state, replayed(list, EAGER, positions)]) {
    expect([comet?.pointCount, comet?.graph]).toEqual([expected.length, expected.at(-1)])
  }
})

it.each([
  [
    { isAdded: true, whole: [] },
    { a: { x: 1, y: 2 }, b: 3, c: [5] },
  ],
  [
    { isAdded: true, whole: ['s|a'] },
    { a: { y: 2 }, b: 3, c: [5] },
  ],
  [
    { isAdded: true, whole: ['s'] },
    { a: { y: 2 }, c: [5] },
  ],
  [{ whole: [] }, { a: { y: 2 }, c: [5] }],
  [undefined, { a: { y: 2 }, c: [5] }],
])('a section with the label %j becomes %j, also across a resume', (comet, value) => {
  const desk = newDesk()
  for (const s of [
    { a: { x: 1 }, b: 3, c: [4, 4] },
    { a: { y: 2 }, c: [5] },
  ]) {
    for (const one of launchOf(2, (desk.now += 60_000))) {
      desk
        .join(one)
        .take(one.say(Kind.params, { params: { s }, comet }))
        .end(one)
    }
  }
  expect(desk.state.params()).toEqual([{ key: 's', value }])
})
