/**
 * usage: node test/diagnosis/traces/record.js VITEST_ARGUMENTS…
 *
 * Runs long tests that use the wheel, and stores what the detectors saw in each test that passed.
 */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { folderOf, install } from '../../packages/install.js'

await install('wheel')
const lib = join(folderOf('wheel'), 'venv/lib')
const bundle = join(lib, readdirSync(lib)[0], 'site-packages/rankzero_command/dist/cli/aggregator/index.js')
const original = readFileSync(bundle, 'utf8')
const hook = JSON.stringify(join(import.meta.dirname, 'recording-engine.cjs'))
const patched = original.replace('new Engine(', `new (require(${hook})(Engine))(`)
if (patched === original) throw new Error(`${bundle} has no "new Engine(" to record. Update record.js.`)

try {
  writeFileSync(bundle, patched)
  // Concurrent tests wait for their turn in store.ts, and must not use up vitest's slots meanwhile.
  const words = ['vitest', 'run', '--max-concurrency=1000', ...process.argv.slice(2)]
  const env = { ...process.env, RANKZERO_TEST_SETUP: join(import.meta.dirname, 'store.ts') }
  process.exitCode = spawnSync('npx', words, { env, stdio: 'inherit' }).status ?? 1
} finally {
  writeFileSync(bundle, original)
}
