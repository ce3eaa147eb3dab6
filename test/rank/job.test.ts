/** The IDs of a job's runs and the digests of their names. placement.test.ts has the rules. */
import { expect, it } from 'vitest'
import { commandDigests, laterMeeting, namedOf, namesAnother, programBase } from '../../lib/rank/index.ts'
import { python } from '../python/kit.ts'

const BASE = 'b'.repeat(32)

it('the k-th run of a process has the meeting id of the job, then one of its own each', () => {
  const ids = [0, 1, 2, 3].map((nth) => laterMeeting(BASE, nth))
  expect(ids[0]).toBe(BASE)
  expect(new Set(ids).size).toBe(4)
  expect(laterMeeting('c'.repeat(32), 1)).not.toBe(ids[1])
})

it.each([
  [{}, {}, false], [{}, { name: 'a' }, false], [{ name: 'a' }, { name: 'a' }, false],
  [{ name: 'a' }, {}, true], [{ name: 'a' }, { name: 'b' }, true], [{ key: 'k' }, { name: 'a' }, true],
  [{ project: 'p' }, { project: 'p', name: 'n' }, false], [{ name: ' a ' }, { name: 'a' }, false],
])('%j beside %j names another experiment: %s', (mine, theirs, another) => {
  expect(namesAnother(namedOf(mine), namedOf(theirs))).toBe(another)
})

const SCRIPT = `
import json, sys
from rankzero._rank.claim import command_digests
from rankzero._rank.job import *
base, code, words = json.load(sys.stdin)
named = named_of(code)
print(json.dumps([named, later_meeting(base, 2), program_base(base, named), command_digests(words)]))
`

it('Python says the same', () => {
  const [code, words] = [{ name: ' ä ', key: 7 }, Array.from({ length: 200 }, (_, i) => `ä${i}`)]
  expect(JSON.parse(python(SCRIPT, JSON.stringify([BASE, code, words]))))
    .toEqual([namedOf(code), laterMeeting(BASE, 2), programBase(BASE, namedOf(code)), commandDigests(words)])
})
