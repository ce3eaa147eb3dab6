/**
 * `npm run test:all [-- [--release] [--against COMMIT] PATTERN…]`: runs every check and test that has not yet
 * passed on these sources, or those whose name contains a pattern. It ends with a table of those, and exits
 * with 0 if they have passed. `--release` selects the full tier and adds bench:guard, as `--against` does.
 */
import { spawnSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { startVitest } from 'vitest/node'
import Overdue from './overdue.js'
import { Results } from './results.js'
import { readsPages, treeOf } from './sources.js'
import { CACHE } from './stamps.js'
import { ROOT, testFiles } from './tiers.js'

const options = { release: { type: 'boolean' }, against: { type: 'string' } }
const { values: flags, positionals: patterns } = parseArgs({ options, allowPositionals: true })
const tier = flags.release ? 'full' : 'long'
process.env.RANKZERO_TESTS = tier

// Lint runs the layer rules.
const files = testFiles().filter((file) => file !== 'test/tidy.long.test.ts')
const names = ['lint', ...files, ...(flags.release || flags.against !== undefined ? ['bench:guard'] : [])]
const tree = treeOf(ROOT)
const code = treeOf(ROOT, { pages: false })
const readers = new Set(['lint', ...files.filter((file) => readsPages(ROOT, file))])
const results = new Results(join(CACHE, 'test-all', `${tier}-${code}.jsonl`), (name) =>
  readers.has(name) ? tree : code,
)
const isChosen = (name) =>
  patterns.length === 0 ||
  (name === 'bench:guard' && flags.against !== undefined) ||
  patterns.some((pattern) => name.includes(pattern))
const chosen = names.filter(isChosen)
const unknown = patterns.find((pattern) => !names.some((name) => name.includes(pattern)))
if (unknown !== undefined) {
  console.error(
    `No test file has "${unknown}" in its path, so nothing ran. Name a folder, as in test/state/.`,
  )
  process.exit(1)
}
const todo = new Set(results.pending(chosen))
// Its recorded result may be against another commit.
if (flags.against !== undefined) todo.add('bench:guard')

const succeeds = (command, ...args) => spawnSync(command, args, { cwd: ROOT, stdio: 'inherit' }).status === 0

function check(script, ...args) {
  if (!todo.has(script)) return
  const begun = performance.now()
  const ok = succeeds('npm', 'run', script, '--', ...args)
  const seconds = (performance.now() - begun) / 1000
  results.add({ name: script, passed: Number(ok), failed: ok ? [] : [''], notRun: [], seconds })
}

/** @param {import('vitest/node').TestModule} module */
function resultOf(module) {
  const named = (state) => [...module.children.allTests(state)].map(({ fullName }) => fullName)
  const failed = named('failed')
  if (failed.length === 0 && module.state() === 'failed') failed.push('(failed outside its tests)')
  return {
    name: relative(ROOT, module.moduleId),
    passed: named('passed').length,
    failed,
    notRun: [...named('skipped'), ...named('pending')],
    seconds: module.diagnostic().duration / 1000,
  }
}

/** @type {import('vitest/node').Reporter} */
const recorder = {
  onTestModuleEnd(module) {
    results.add(resultOf(module))
    // Vitest prints errors only at the end of the run, which an interruption never reaches.
    const tests = [...module.children.allTests('failed')].flatMap((test) => test.result().errors ?? [])
    const suites = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors())
    for (const error of [...suites, ...tests]) console.error(error.stack, error.diff ?? '')
  },
  onTestRunEnd(modules, errors) {
    for (const error of errors) {
      // An unhandled error that names no file may come from any of them.
      const source = modules.filter(({ moduleId }) => moduleId === error.VITEST_TEST_PATH)
      for (const module of source.length > 0 ? source : modules) {
        const result = resultOf(module)
        results.add({ ...result, failed: [...result.failed, `(unhandled error: ${error.message})`] })
      }
    }
  },
}

if (todo.size > 0 && succeeds('npm', 'run', 'prepare') && succeeds('node', 'test/setup/provision.js')) {
  check('lint')
  const pending = files.filter((file) => todo.has(file))
  if (pending.length > 0) {
    const vitest = await startVitest('test', pending, {
      root: ROOT,
      run: true,
      reporters: ['default', new Overdue(), recorder],
    })
    await vitest.close()
  }
  check('bench:guard', ...(flags.against === undefined ? [] : ['--against', flags.against]))
}

console.log(results.slowest(chosen))
console.log(results.report(chosen))
console.log(`this run took ${Math.round(process.uptime() / 60)} min`)
const isUnchanged = treeOf(ROOT) === tree
if (!isUnchanged)
  console.error('The sources changed during the tests, so this run does not count. Run it again.')
else if (flags.release) results.conclude(names, tree)
process.exit(isUnchanged && results.pending(chosen).length === 0 ? 0 : 1)
