import { appendFileSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { git } from '../pypi/kit.ts'
import { Results, treeOf, type Result } from './results.js'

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
  const folder = scratch()
  const results = new Results(folder)
  results.add(result('test/a/passes'))
  results.add(result('test/a/fails', { failed: ['one'] }))
  results.add(result('test/b/skips', { notRun: ['two'] }))
  appendFileSync(join(folder, 'results.jsonl'), '\n{"name":"test/b/interrupted","pas')
  return folder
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
  const folder = interruptedRun()
  const state = (): boolean[] => [new Results(folder).conclude(NAMES), existsSync(join(folder, 'passed'))]
  expect(state()).toEqual([false, false])
  const results = new Results(folder)
  for (const name of results.pending(NAMES)) results.add(result(name))
  expect(state()).toEqual([true, true])
  expect(results.report(NAMES).match(/^flaky: \S+/gm)).toEqual(['flaky: test/a/fails'])
  results.add(result('test/a/passes', { failed: ['(unhandled error)'] }))
  expect(state()).toEqual([false, false])
})

it('identifies the sources by the tree of HEAD, until a file is changed or added', () => {
  const root = scratch()
  git(root, 'init')
  writeFileSync(join(root, '.gitignore'), 'ignored\n')
  git(root, 'add', '.')
  git(root, 'commit', '-m', 'first')
  writeFileSync(join(root, 'ignored'), '')
  const trees = [treeOf(root)]
  expect(trees).toEqual([git(root, 'rev-parse', 'HEAD^{tree}').trim()])
  for (const name of ['new', '.gitignore']) {
    appendFileSync(join(root, name), 'changed\n')
    trees.push(treeOf(root))
  }
  expect(new Set(trees).size).toBe(3)
})
