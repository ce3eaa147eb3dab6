/** usage: node slowest.js REPORT… Prints the slowest files of vitest's JSON reports, for .ci/run. */
import { existsSync, readFileSync } from 'node:fs'

const SHOWN = 30

const files = process.argv
  .slice(2)
  .filter((path) => existsSync(path))
  .flatMap((path) => JSON.parse(readFileSync(path, 'utf8')).testResults)
  .map(({ name, startTime, endTime }) => ({ name, seconds: Math.round((endTime - startTime) / 1000) }))
  .toSorted((a, b) => b.seconds - a.seconds)

console.log(`--- the ${SHOWN} slowest files`)
for (const { name, seconds } of files.slice(0, SHOWN)) {
  console.log(`${String(seconds).padStart(6)} s  ${name.slice(name.lastIndexOf('/test/') + 1)}`)
}
