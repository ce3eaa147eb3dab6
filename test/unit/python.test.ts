/** Runs the Python unit tests of this folder in one interpreter, and reports each as a test of its own. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { PYTHON } from '../python/kit.ts'
import { ROOT } from '../setup/tiers.js'

const HANG_MS = 120_000
const options = { cwd: ROOT, encoding: 'utf8', stdio: 'pipe', timeout: HANG_MS } as const
const output = execFileSync(PYTHON, ['-m', 'test.unit.report'], options)
const results = Object.entries(JSON.parse(output) as Record<string, string[]>)

it.each(results)('%s', (_, problems) => {
  expect(problems.length, problems.join('\n')).toBe(0)
})

it('finds tests in every file', () => {
  const files = readdirSync(import.meta.dirname).filter((name) => name.startsWith('test_'))
  const ran = new Set(results.map(([name]) => `${name.split('.')[2]}.py`))
  expect(ran).toEqual(new Set(files))
})
