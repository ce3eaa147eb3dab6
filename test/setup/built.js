/**
 * Tests that start processes start what is built, because that is what users run. Before such tests, dist/ is
 * built again where it is older than lib/; who runs others waits for nothing.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { build } from 'rolldown'
import config from '../../rolldown.config.js'

const ROOT = resolve(import.meta.dirname, '../..')

/** Whether a test names dist/, itself or in a script that it names; `seen` gets the files that were read. */
function startsBuilt(file, seen = new Set()) {
  if (seen.has(file) || !existsSync(file) || file.startsWith(join(ROOT, 'lib') + sep)) return false
  seen.add(file)
  const text = readFileSync(file, 'utf8')
  if (/\bdist['/]/.test(text)) return true
  const scripts = text.matchAll(/['`]([\w./-]+\.[cm]?[jt]s)['`]/g)
  return [...scripts].some(([, name]) => startsBuilt(resolve(dirname(file), name), seen))
}

/** When something in lib/ was last written (ms); a folder is written when a file comes or goes. */
function newestMs(folder) {
  const times = readdirSync(folder, { withFileTypes: true }).map((entry) => {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) return entry.name === 'python' ? 0 : newestMs(path)
    return /\.(tsx?|js|css|html)$/.test(entry.name) ? statSync(path).mtimeMs : 0
  })
  return Math.max(statSync(folder).mtimeMs, ...times)
}

function isOld(root) {
  const built = join(root, 'dist/index.js')
  return !existsSync(built) || statSync(built).mtimeMs < newestMs(join(root, 'lib'))
}

/**
 * @param {string[]} files tests that are about to run
 * @returns {Promise<boolean>} whether there was something to build
 */
export async function buildFor(files, root = ROOT) {
  if (!isOld(root) || !files.some((file) => startsBuilt(file))) return false
  console.log('dist/ is older than lib/: building it')
  // Declarations of types stay as `npm run build` has made them.
  for (const one of config) await build({ ...one, cwd: root, output: { ...one.output, cleanDir: false } })
  return true
}
