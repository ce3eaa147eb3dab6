/**
 * `npm run test:long [-- [--measure] [--report FILE] PATTERN…]`: runs the cases of test/end-to-end.json, or
 * those of the files whose path contains a pattern. `--measure` runs one file at a time and prints its CPU.
 */
import { cpus } from 'node:os'
import { relative } from 'node:path'
import { parseArgs } from 'node:util'
import { createVitest } from 'vitest/node'
import { LISTED, mismatches, patternOf } from './end-to-end.js'
import Overdue from './overdue.js'
import { ROOT } from './tiers.js'

process.env.RANKZERO_TESTS = 'long'

const options = { measure: { type: 'boolean' }, report: { type: 'string' } }
const { values: flags, positionals: patterns } = parseArgs({ options, allowPositionals: true })
const chosen = LISTED.filter(
  ({ file }) => patterns.length === 0 || patterns.some((one) => file.includes(one)),
)
if (chosen.length === 0) {
  console.error(
    `test/end-to-end.json has no file with ${patterns.join(' or ')}. Use npm run test:all instead.`,
  )
  process.exit(1)
}

const json = flags.report === undefined ? [] : [['json', { outputFile: flags.report }]]
const vitest = await createVitest('test', {
  root: ROOT,
  watch: false,
  reporters: ['default', new Overdue(), ...json],
})
await vitest.standalone()
const byFile = (all) => new Map(all.map((one) => [relative(ROOT, one.moduleId), one]))
const specifications = byFile(await vitest.globTestSpecifications())

/** Of the whole machine, because daemons leave the process tree of their test. */
const cpuSeconds = () =>
  cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0) / 1000

/** @param {import('./end-to-end.js').Entry[]} entries */
async function run(entries) {
  const before = cpuSeconds()
  const { testModules } = await vitest.runTestSpecifications(
    entries.map(({ file, cases }) => {
      const { project, moduleId } = specifications.get(file)
      return project.createSpecification(moduleId, { testNamePattern: patternOf(cases) })
    }),
  )
  const listed = entries.reduce((sum, entry) => sum + entry.cpuSeconds, 0)
  const subject = entries.length === 1 ? entries[0].file : `${entries.length} files`
  console.log(`${subject}: ${Math.ceil(cpuSeconds() - before)} CPU seconds, listed with ${listed}`)
  const modules = byFile(testModules)
  for (const entry of entries) {
    const tests = [...(modules.get(entry.file)?.children.allTests() ?? [])]
    const results = tests.map((test) => ({ name: test.fullName, state: test.result().state }))
    for (const problem of mismatches(entry, results)) {
      console.error(`${entry.file}: ${problem}. Fix the test, or its entry in test/end-to-end.json.`)
      process.exitCode = 1
    }
  }
}

for (const entries of flags.measure ? chosen.map((entry) => [entry]) : [chosen]) await run(entries)
await vitest.exit()
