/**
 * usage: node count.js REPORT [TIER]. Prints how many tests of vitest's JSON report passed and failed.
 * A file fails if it failed outside its tests or ran none. A skipped test without the tag `full` fails too.
 */
import { existsSync, readFileSync } from 'node:fs'
import { differsByTier } from './tiers.js'

const [path, tier = 'long'] = process.argv.slice(2)
const files = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).testResults : []
/** The long tier runs such a file again, so only its failures count here. */
const isRepeated = (name) => tier === 'quick' && differsByTier(name.slice(name.lastIndexOf('/test/') + 1))
let passed = 0
let failed = files.length === 0 ? 1 : 0
for (const { name, status, assertionResults } of files) {
  if (isRepeated(name) && status !== 'failed') continue
  const before = failed
  for (const test of assertionResults) {
    if (test.status === 'passed') passed++
    else if (test.status === 'failed' || !test.tags.includes('full')) {
      failed++
      console.error(`${test.status}: ${name} > ${test.fullName}`)
    }
  }
  const isUntested = !assertionResults.some((test) => test.status === 'passed')
  if (failed === before && (status === 'failed' || isUntested)) {
    failed++
    console.error(`${status === 'failed' ? 'failed' : 'no test ran'}: ${name}`)
  }
}
console.log(passed, failed)
