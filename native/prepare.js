/**
 * `npm run build`, if dist/ is not what that would make. npm prepares a git URL twice: when it has installed
 * the clone, and when it packs it.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { withoutNpmTarget } from './npm-environment.js'

const root = join(import.meta.dirname, '..')
/** Besides lib/. The last is written by each `npm install`: libraries are part of what is built. */
const MADE_OF = ['package.json', 'rolldown.config.js', 'tsconfig.json', 'node_modules/.package-lock.json']
/** Written last. */
const MADE = 'dist/types/index.d.ts'

/** ms; 0: it is not there. */
const writtenAt = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs ?? 0

function isBuilt() {
  const sources = readdirSync(join(root, 'lib'), { recursive: true })
    .filter((path) => !path.startsWith('python')).map((path) => join('lib', path))
  return [...MADE_OF, 'lib', ...sources].every((path) => writtenAt(path) < writtenAt(MADE))
}

if (process.platform === 'win32') {
  console.error('rankzero: cannot be built on Windows. Install it in WSL')
  process.exitCode = 1
} else if (!existsSync(join(root, 'node_modules/rolldown')) && !process.env.RANKZERO_PREPARING) {
  // `npm install ../rankzero` and `npm pack` install nothing into a checkout. `npm ci` calls us again.
  const env = { ...withoutNpmTarget(process.env), RANKZERO_PREPARING: '1' }
  const words = ['ci', '--include=dev', '--no-audit', '--no-fund']
  process.exitCode = spawnSync('npm', words, { cwd: root, env, stdio: ['ignore', 2, 2] }).status ?? 1
} else if (!isBuilt()) {
  const { status } = spawnSync('npm', ['run', 'build'], { cwd: root, stdio: 'inherit' })
  process.exitCode = status ?? 1
}
