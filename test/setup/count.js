/**
 * usage: node count.js REPORT TIER. Prints how many tests of vitest's JSON report passed and failed.
 * A file fails if it failed outside its tests or ran none, and a quick test fails if it was skipped. The long
 * tier skips what is not listed, and long.js checks the rest.
 */
import { existsSync, readFileSync } from 'node:fs'

const [path, tier] = process.argv.slice(2)
const files = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).testResults : []
let passed = 0
let failed = files.length === 0 ? 1 : 0
for (const { name, status, assertionResults } of files) {
  const before = failed
  for (const test of assertionResults) {
    if (test.status === 'passed') passed++
    else if (test.status === 'failed' || tier === 'quick') {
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
