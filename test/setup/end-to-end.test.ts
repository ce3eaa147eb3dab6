import { expect, it } from 'vitest'
import { mismatches } from './end-to-end.js'

const TESTS = [
  { name: 'log() > on 2 ranks', state: 'passed' },
  { name: 'log() > on 4 ranks', state: 'failed' },
  { name: 'end() > on 2 ranks', state: 'skipped' },
]

it.each([
  [{ cases: ['log() … 2', '4 ranks'] }, TESTS, []],
  [{ cases: ['log()'] }, TESTS, ['"log()" names 2 tests']],
  [{ cases: ['2 … log()'] }, TESTS, ['"2 … log()" names 0 tests']],
  [{ cases: ['end()'] }, TESTS, ['"end() > on 2 ranks" did not run']],
  [{ cases: ['4 ranks$', 'on 4$'] }, TESTS, ['"on 4$" names 0 tests']],
  [{}, TESTS, ['"end() > on 2 ranks" did not run']],
  [{}, [], ['no test ran']],
])('compares the entry %j with what has run', (entry, tests, expected) => {
  expect(mismatches(entry, tests)).toEqual(expected)
})
