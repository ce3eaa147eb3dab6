import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { isQuick, testFiles } from './tiers.js'

function checkoutWith(...files: string[]): string {
  const root = scratch()
  for (const top of ['test', 'lib', 'bench']) mkdirSync(join(root, top))
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), '')
  }
  return root
}

it('only the suffix decides whether a file is quick', () => {
  const quick = ['test/a.test.ts', 'test/bench/long.test.ts', 'test/scenario/a.test.ts']
  const long = ['test/state/a.alone.long.test.ts', 'test/state/a.long.test.ts']
  const files = testFiles(checkoutWith(...quick, ...long, 'test/kit.ts'))
  expect(files).toEqual([...quick, ...long])
  expect(files.filter(isQuick)).toEqual(quick)
})

it.each([
  'test/state/a.full.test.ts',
  'test/state/a.alone.test.ts',
  'test/state/a.slow.test.ts',
  'test/state/deep/a.test.ts',
  'test/state/a.spec.ts',
  'test/state/a.test.js',
  'lib/state/a.test.ts',
])('%s is an error', (file) => {
  expect(() => testFiles(checkoutWith(file))).toThrow(`${file} belongs to no test tier`)
})
