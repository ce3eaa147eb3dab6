import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'

const [PASSED, SKIPPED, FAILED] = ['passed', 'skipped', 'failed'].map((status) => ({ status }))

it.each([
  ['a long test that is not listed', 'long', 'passed', [PASSED, SKIPPED], '1 0'],
  ['a skipped quick test', 'quick', 'passed', [PASSED, SKIPPED], '1 1'],
  ['a failed test', 'long', 'failed', [PASSED, FAILED], '1 1'],
  ['a file in which no test ran', 'long', 'passed', [SKIPPED], '0 1'],
  ['a failed hook', 'long', 'failed', [PASSED], '1 1'],
])('CI counts %s', (_, tier, status, assertionResults, expected) => {
  const report = join(scratch(), 'report.json')
  writeFileSync(report, JSON.stringify({ testResults: [{ name: 'a.test.ts', status, assertionResults }] }))
  const { stdout } = spawnSync(process.execPath, [join(import.meta.dirname, 'count.js'), report, tier])
  expect(stdout.toString()).toBe(`${expected}\n`)
})
