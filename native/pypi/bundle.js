/**
 * The command as a few files that need no node_modules: `node bundle.js OUT MODULES`, where MODULES is the
 * node_modules folder that has what they are made of.
 *
 * Out: OUT/dist, and OUT/notices.json with the licenses of all third-party code in a wheel. Of compiled
 * parts they load `native/build/zeromq.node` and `native/build/rankzero.node`, beside dist/.
 */
import { realpathSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { kafkaBundle } from '../../lib/backend/kafka/bundle.js'
import { processBundles } from '../../lib/cli/processes/bundle.js'
import { pageBundle } from '../../lib/ui/page/bundle.js'
import { noticesOf, storedNotice } from '../notices/index.js'
import { librariesBundle, sharedLibraries } from './libraries.js'

const ROOT = resolve(import.meta.dirname, '../..')
/** `index` is what programs import: those of examples/ do. */
const ENTRIES = ['index', 'cli/drill/trainer']
const ADDON = '\0zeromq-addon'
/** Without it, msgpackr uses its JavaScript decoder. */
const LEFT_OUT = ['msgpackr-extract']
/** Headers that are compiled into zeromq's addon and into ours. */
const HEADERS = ['node-addon-api/napi.h', 'node-api-headers/include/node_api.h']

/** zeromq looks for its compiled part among those of all systems, by the name of its own folder. */
const zeromqAddon = {
  name: 'zeromq-addon',
  resolveId: (id, from) => id === './load-addon' && from?.includes('/zeromq/lib/') ? ADDON : null,
  load: (id) => id === ADDON ? `
    import { createRequire } from 'node:module'
    import { ownFile } from ${JSON.stringify(join(ROOT, 'lib/base/package.ts'))}
    export default createRequire(import.meta.url)(ownFile('native/build/zeromq.node'))` : null,
}

/**
 * @param {string} out
 * @param {string} modules
 * @returns {Promise<string[]>} The IDs of all bundled modules.
 */
export async function bundle(out, modules) {
  const rolldown = createRequire(join(modules, 'any.js')).resolve('rolldown')
  const { build } = await import(pathToFileURL(rolldown).href)
  const shared = {
    cwd: ROOT,
    platform: 'node',
    external: LEFT_OUT,
    resolve: { modules: [modules] },
    plugins: [zeromqAddon, sharedLibraries],
    // Comments with paths would differ from one checkout to the next.
    experimental: { attachDebugInfo: 'none' },
  }
  const ofProcesses = (await build(processBundles(join(out, 'dist'), shared))).flatMap(({ output }) => output)
  const { output } = await build({
    ...shared,
    input: {
      commands: 'lib/cli/main.ts', ...Object.fromEntries(ENTRIES.map((name) => [name, `lib/${name}.ts`])),
    },
    output: {
      dir: join(out, 'dist'), entryFileNames: '[name].js', chunkFileNames: 'chunks/[name].js',
      // No editor reads the wheel's scripts, so documentation comments only add to its size.
      comments: { legal: true, jsdoc: false, annotation: false },
    },
  })
  const ofLibraries = await build({ ...shared, ...librariesBundle(join(out, 'dist')) })
  output.push(...ofLibraries.output)
  const page = pageBundle(modules)
  const { output: ofPage } = await build({
    ...page, cwd: ROOT, experimental: { attachDebugInfo: 'none' },
    output: { ...page.output, dir: join(out, 'dist/ui') },
  })
  const { output: ofKafka } = await build({
    ...kafkaBundle(join(out, 'dist')), cwd: ROOT, resolve: shared.resolve, experimental: shared.experimental,
  })
  const files = [...output, ...ofProcesses, ...ofPage, ...ofKafka]
  return files.flatMap((file) => file.moduleIds ?? [])
}

if (import.meta.filename === realpathSync(process.argv[1])) {
  const [out, modules] = process.argv.slice(2).map((path) => resolve(path))
  const inputs = [...await bundle(out, modules), ...HEADERS.map((path) => join(modules, path))]
  // zig links its compiler runtime into the native code of a released wheel.
  const notices = [...noticesOf(inputs, modules), storedNotice('zig', 'MIT')]
  writeFileSync(join(out, 'notices.json'), JSON.stringify(notices))
}
