/**
 * `npm run test:all [-- PATTERN…]`: runs every check and test that has not yet passed on these sources, or
 * those whose name contains a pattern. It ends with a table of all, and exits with 0 if all have passed.
 */
import { spawnSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { startVitest } from 'vitest/node'
import { Results, treeOf } from './results.js'
import { CACHE } from './stamps.js'
import { filesOf, ROOT } from './tiers.js'

process.env.RANKZERO_TESTS = 'full'

const tree = treeOf(ROOT)
const results = new Results(join(CACHE, 'test-all', tree))
const files = filesOf('full')
const names = ['lint', ...files, 'bench:guard']
const patterns = process.argv.slice(2)
const isChosen = (name) => patterns.length === 0 || patterns.some((pattern) => name.includes(pattern))
const todo = new Set(results.pending(names).filter(isChosen))

const succeeds = (command, ...args) => spawnSync(command, args, { cwd: ROOT, stdio: 'inherit' }).status === 0

function check(script) {
  if (!todo.has(script)) return
  const begun = performance.now()
  const ok = succeeds('npm', 'run', script)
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
      reporters: ['default', recorder],
    })
    await vitest.close()
  }
  check('bench:guard')
}

console.log(results.report(names))
const isUnchanged = treeOf(ROOT) === tree
if (!isUnchanged)
  console.error('The sources changed during the tests, so this run does not count for a release.')
process.exit(isUnchanged && results.conclude(names) ? 0 : 1)
