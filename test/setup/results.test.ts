import { appendFileSync, existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { Results, type Result } from './results.js'

const NAMES = ['test/a/passes', 'test/a/fails', 'test/b/skips', 'test/b/interrupted']
const result = (name: string, more: Partial<Result> = {}): Result => ({
  name,
  passed: 2,
  failed: [],
  notRun: [],
  seconds: 1,
  ...more,
})

function interruptedRun(): string {
  const file = join(scratch(), 'results.jsonl')
  const results = new Results(file)
  results.add(result('test/a/passes'))
  results.add(result('test/a/fails', { failed: ['one'] }))
  results.add(result('test/b/skips', { notRun: ['two'] }))
  appendFileSync(file, '\n{"name":"test/b/interrupted","pas')
  return file
}

it('continues with what failed, was skipped or has no whole result', () => {
  const results = new Results(interruptedRun())
  expect(results.pending(NAMES)).toEqual(NAMES.slice(1))
  expect(results.report(NAMES).replace(/ +/g, ' ').split('\n')).toEqual([
    'failed: test/a/fails one',
    'not run: test/b/skips two',
    ' passed failed not run seconds',
    'test/a 4 1 0 2',
    'test/b 2 0 2 1',
    'total 6 1 2 3',
  ])
})

it('allows a release only while everything has passed, and names what passed on a retry', () => {
  const file = interruptedRun()
  const state = (): boolean[] => [
    new Results(file).conclude(NAMES, 'tree'),
    existsSync(join(dirname(file), 'passed-tree')),
  ]
  expect(state()).toEqual([false, false])
  const results = new Results(file)
  for (const name of results.pending(NAMES)) results.add(result(name))
  expect(state()).toEqual([true, true])
  expect(results.report(NAMES).match(/^flaky: \S+/gm)).toEqual(['flaky: test/a/fails'])
  results.add(result('test/a/passes', { failed: ['(unhandled error)'] }))
  expect(state()).toEqual([false, false])
})

it('keeps only the results of unchanged sources, and lists the slowest first', () => {
  const file = join(scratch(), 'results.jsonl')
  const open = (pages: string): Results => new Results(file, (name) => (name === 'reader' ? pages : 'code'))
  open('first').add(result('other', { seconds: 2 }))
  open('first').add(result('reader', { failed: ['one'] }))
  open('second').add(result('reader', { seconds: 30 }))
  const names = ['other', 'reader']
  expect(['first', 'second', 'third'].map((pages) => open(pages).pending(names))).toEqual([
    ['reader'],
    [],
    ['reader'],
  ])
  expect(open('second').report(names)).not.toContain('flaky')
  expect(
    open('second')
      .slowest(names)
      .match(/\d+ s +\w+/g),
  ).toEqual(['30 s  reader', '2 s  other'])
})
