// First step of `npm run build`: one file instead of a hundred and more for each process that starts, with
// zod in it, which as a package is 95 more. Processes of a run start with a third less CPU for it.
import { join } from 'node:path'
import { defineConfig } from 'rolldown'
import { kafkaBundle } from './lib/backend/kafka/bundle.js'
import { processBundles } from './lib/cli/processes/bundle.js'
import { pageBundle } from './lib/ui/page/bundle.js'
import { noticesFile } from './native/notices/index.js'

const ENTRIES = [
  'index', 'read', 'launch', 'cli/drill/trainer',
  // What tests and benchmarks use in processes of their own.
  'agent/index',
  'aggregator/commit',
  'artifact/registry',
  'state/index',
  'aggregator/intake',
  'journal/index',
  'journal/process',
  'launch/console/pipes',
  'ledger/index',
  'ledger/ledger',
  'ledger/lockdb',
  'daemon/spawn',
  'indexer/index',
  's3/index',
  'transport/index',
  'ui/model/core-frame',
  'wire/index',
  'agent/limits',
  'base/limits',
  'daemon/limits',
  'indexer/limits',
  'state/limits',
  'record/call-mark',
]
// Segments use a few functions of hyparquet, which as packages would load a dozen modules.
const BUNDLED = /^([./]|zod(\/|$)|hyparquet(-writer)?\/src\/|hyparquet$)/
// These exist only as ES modules, and the processes are CommonJS.
const TEXT_LIBRARIES = /^@exodus\/bytes\/|^cli-truncate$|^ansi-|-(ansi|width)$/
const isOurs = (id) => BUNDLED.test(id) || TEXT_LIBRARIES.test(id)

const shared = { platform: 'node', external: (id) => !isOurs(id) }

/**
 * `require()` gets the same modules as `import`, so a process has one open run however it loads rankzero.
 * tsc writes the declarations to dist/types. They count as CommonJS, which both formats can import.
 */
const publicEntries = {
  name: 'public-entries',
  generateBundle() {
    const emit = (fileName, source) => this.emitFile({ type: 'asset', fileName, source })
    emit('types/package.json', '{ "type": "commonjs" }\n')
    for (const name of ['index', 'read', 'launch']) {
      emit(`${name}.cjs`, `module.exports = require('./${name}.js')\n`)
      for (const kind of ['ts', 'cts']) emit(`${name}.d.${kind}`, `export * from './types/${name}.js'\n`)
    }
  },
}

const library = {
  ...shared,
  plugins: [publicEntries],
  input: {
    commands: 'lib/cli/main.ts', ...Object.fromEntries(ENTRIES.map((name) => [name, `lib/${name}.ts`])),
  },
  output: { dir: 'dist', cleanDir: true, entryFileNames: '[name].js', chunkFileNames: 'chunks/[name].js' },
}

const modules = join(import.meta.dirname, 'node_modules')
const page = pageBundle(modules)
const notices = noticesFile('dist/LICENSES.txt', modules)

export default defineConfig([
  library, ...processBundles('dist', shared), { ...page, output: { ...page.output, dir: 'dist/ui' } },
  kafkaBundle('dist'),
].map((build) => ({ ...build, plugins: [build.plugins, notices] })))
