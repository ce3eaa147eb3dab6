import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'

const PASSED = { status: 'passed', tags: [] }

it.each([
  ['a test of the full tier', 'passed', [PASSED, { status: 'skipped', tags: ['full'] }], '1 0'],
  ['any other skipped test', 'passed', [PASSED, { status: 'skipped', tags: ['long'] }], '1 1'],
  ['a failed test', 'failed', [PASSED, { status: 'failed', tags: [] }], '1 1'],
  ['a file in which no test ran', 'passed', [{ status: 'skipped', tags: ['full'] }], '0 1'],
  ['a failed hook', 'failed', [PASSED], '1 1'],
])('CI counts %s', (_, status, assertionResults, expected) => {
  const report = join(scratch(), 'report.json')
  writeFileSync(report, JSON.stringify({ testResults: [{ name: 'a.test.ts', status, assertionResults }] }))
  const { stdout } = spawnSync(process.execPath, [join(import.meta.dirname, 'count.js'), report])
  expect(stdout.toString()).toBe(`${expected}\n`)
})
