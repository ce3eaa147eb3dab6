// npm run bench: installs the wheel of this checkout, unless that is up to date, and measures it with run.js.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { folderOf } from '../test/packages/install.js'

// Its progress goes to stderr, so that stdout has only the results.
execFileSync(process.execPath, [join(import.meta.dirname, '../test/packages/install.js'), 'wheel'], {
  stdio: ['ignore', process.stderr, process.stderr],
})
process.env.BENCH_WHEEL = join(folderOf('wheel'), 'venv')
await import('./run.js')
