/** Which run of its job a process belongs to: the rules, and the same answers from Python. */
import { describe, expect, it } from 'vitest'
import {
  cameBefore, firstOf, isOwnProgram, laterMeeting, namedOf, namesAnother, programBase, programRun,
  type JobRun,
} from '../../lib/rank/index.ts'
import { random } from '../scenario/harness.ts'
import { python } from '../python/kit.ts'

const BASE = 'b'.repeat(32)
const line = (over: Partial<JobRun>): JobRun => {
  const nth = over.nth ?? 0
  return {
    base: BASE, nth, meeting: laterMeeting(BASE, nth), rank: 0, world: 1, pid: 10, launch: '', named: '-.-.-',
    again: false, exit: null, ...over,
  }
}
const me = (over = {}) => ({ rank: 0, pid: 99, restarted: false, ...over })

describe('the k-th run of a process', () => {
  it('has the meeting id of the job, then one of its own each', () => {
    const ids = [0, 1, 2, 3].map((nth) => laterMeeting(BASE, nth))
    expect(ids[0]).toBe(BASE)
    expect(new Set(ids).size).toBe(4)
    expect(laterMeeting('c'.repeat(32), 1)).not.toBe(ids[1])
  })

  it('is the first for whoever begins, also when others are at their third', () => {
    const begun = [0, 1, 2].map((nth) => line({ nth, rank: 1 }))
    expect(firstOf([], BASE, me())).toEqual({ nth: 0, again: false })
    expect(firstOf(begun, BASE, me())).toEqual({ nth: 0, again: false })
  })
})

describe('a process that is started again', () => {
  it('goes on with the first run, as one run of a job is gone on with', () => {
    expect(firstOf([line({ pid: 10 })], BASE, me())).toEqual({ nth: 0, again: false })
  })

  it('in the middle of several begins the next one, together with the other ranks', () => {
    const before = [0, 1].flatMap((rank) => [0, 1, 2].map((nth) => line({ nth, rank, pid: 10 + rank })))
    expect(firstOf(before, BASE, me())).toEqual({ nth: 3, again: true })
    // Rank 0 has begun again, and is one run further by now.
    const after = [...before, line({ nth: 3, pid: 20, again: true }), line({ nth: 4, pid: 20 })]
    expect(firstOf(after, BASE, me({ rank: 1 }))).toEqual({ nth: 3, again: true })
    // Killed once more.
    const third = [...after, line({ nth: 3, rank: 1, pid: 21, again: true })]
    expect(firstOf(third, BASE, me({ rank: 1 }))).toEqual({ nth: 5, again: true })
  })

  it('is told when the one before it had ended its run: values may be replaced', () => {
    const ended = [line({ pid: 10 }), line({ pid: 10, exit: 0 })]
    expect(cameBefore(ended, BASE, me())).toBe(true)
    expect(cameBefore(ended.slice(0, 1), BASE, me())).toBe(false)
    expect(cameBefore([line({}), line({ exit: 1 })], BASE, me())).toBe(false)
    expect(cameBefore(ended, BASE, me({ pid: 10 }))).toBe(false)
  })
})

describe('a program that names an experiment', () => {
  it.each([
    [{}, {}, false], [{}, { name: 'a' }, false], [{ name: 'a' }, { name: 'a' }, false],
    [{ name: 'a' }, {}, true], [{ name: 'a' }, { name: 'b' }, true], [{ key: 'k' }, { name: 'a' }, true],
    [{ project: 'p' }, { project: 'p', name: 'n' }, false], [{ name: ' a ' }, { name: 'a' }, false],
  ])('%j beside %j: another one is %s', (mine, theirs, another) => {
    expect(namesAnother(namedOf(mine), namedOf(theirs))).toBe(another)
  })

  it('has a base of its own, unless it was the first', () => {
    const [a, b] = [namedOf({ name: 'a' }), namedOf({ name: 'b' })]
    const begun = [line({ named: a, meeting: '' }), line({ named: b, meeting: '' })]
    expect(isOwnProgram(begun, BASE, a)).toBe(false)
    expect(isOwnProgram(begun, BASE, b)).toBe(true)
    expect(programBase(BASE, a)).not.toBe(programBase(BASE, b))
  })
})

it('a program that is started again and again has a run each time, and goes on with one that failed', () => {
  const once = [line({ pid: 10 }), line({ pid: 10, exit: 0 })]
  expect(programRun([], BASE, me())).toBe(0)
  expect(programRun(once, BASE, me())).toBe(1)
  expect(programRun(once.slice(0, 1), BASE, me())).toBe(0)
  const failed = [...once, line({ nth: 1, pid: 11 }), line({ nth: 1, pid: 11, exit: 1 })]
  expect(programRun(failed, BASE, me())).toBe(1)
  expect(programRun(once, BASE, me({ rank: 1 }))).toBe(0)
})

const SCRIPT = `
import json, sys
from rankzero._rank.job import *
def answer(c):
    begun = [JobRun(**one) for one in c['begun']]
    nth, again = first_of(begun, c['base'], c['rank'], c['pid'], c['restarted'])
    named = named_of(c['code'])
    return [nth, again, later_meeting(c['base'], nth), named, program_base(c['base'], named),
            names_another(named, c['theirs']), is_own_program(begun, c['base'], named),
            program_run(begun, c['base'], c['rank'], c['pid']),
            came_before(begun, later_meeting(c['base'], nth), JobRun(**c['mine']), c['restarted'])]
print(json.dumps([answer(c) for c in json.load(sys.stdin)]))
`

it('Python says the same', () => {
  const next = random(7)
  const pick = <T>(list: readonly T[]): T => list[Math.floor(next() * list.length)]!
  const bases = [BASE, 'c'.repeat(32)]
  const texts = [undefined, 'a', ' ä ', 'seed-1']
  const cases = Array.from({ length: 300 }, () => {
    const begun = Array.from({ length: Math.floor(next() * 12) }, () => line({
      base: pick(bases), nth: pick([0, 0, 1, 2, 3]), rank: pick([0, 1, 2]), pid: pick([10, 11, 99]),
      again: next() < 0.2, exit: pick([null, null, 0, 1]), named: namedOf({ name: pick(texts) }),
      config: pick(['', 'x']),
    }))
    const code = { project: pick(texts), name: pick(texts), key: pick(texts) }
    const mine = line({ rank: pick([0, 1, 2]), pid: 99, world: pick([1, 3]), config: pick(['', 'x']) })
    return {
      begun, mine, base: pick(bases), rank: mine.rank, pid: mine.pid, restarted: next() < 0.3, code,
      theirs: namedOf({ name: pick(texts) }),
    }
  })
  const ours = cases.map(({ begun, mine, base, rank, pid, restarted, code, theirs }) => {
    const { nth, again } = firstOf(begun, base, { rank, pid, restarted })
    const named = namedOf(code)
    return [
      nth, again, laterMeeting(base, nth), named, programBase(base, named), namesAnother(named, theirs),
      isOwnProgram(begun, base, named), programRun(begun, base, { rank, pid }),
      cameBefore(begun, laterMeeting(base, nth), { ...mine, restarted }),
    ]
  })
  expect(JSON.parse(python(SCRIPT, JSON.stringify(cases)))).toEqual(ours)
  expect(new Set(ours.map(([nth]) => nth)).size).toBeGreaterThan(3)
})
