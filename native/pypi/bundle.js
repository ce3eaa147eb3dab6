/**
 * The command as a few files that need no node_modules: `node bundle.js OUT MODULES`, where MODULES is the
 * node_modules folder that has what they are made of.
 *
 * Out: OUT/dist, OUT/licenses with the texts of all packages that went in, and OUT/licenses.json. Of compiled
 * parts they load `native/build/zeromq.node` and `native/build/rankzero.node`, beside dist/.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { kafkaBundle, packagesOf } from '../../lib/backend/kafka/bundle.js'
import { processBundles } from '../../lib/cli/processes/bundle.js'
import { pageBundle } from '../../lib/ui/page/bundle.js'
import { librariesBundle, sharedLibraries } from './libraries.js'

const ROOT = resolve(import.meta.dirname, '../..')
/** `index` is what programs import: those of examples/ do. */
const ENTRIES = ['index', 'cli/drill/trainer']
const ADDON = '\0zeromq-addon'
/** Of these, Node takes the JavaScript of msgpackr and its own SQLite when they are missing. */
const LEFT_OUT = ['better-sqlite3', 'msgpackr-extract']

/** zeromq looks for its compiled part among those of all systems, by the name of its own folder. */
const zeromqAddon = {
  name: 'zeromq-addon',
  resolveId: (id, from) => id === './load-addon' && from?.includes('/zeromq/lib/') ? ADDON : null,
  load: (id) => id === ADDON ? `
    import { createRequire } from 'node:module'
    import { ownFile } from ${JSON.stringify(join(ROOT, 'lib/base/package.ts'))}
    export default createRequire(import.meta.url)(ownFile('native/build/zeromq.node'))` : null,
}

function copyLicenses(folder, out) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const textsIn = (path) => readdirSync(path).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
  // Some packages of the AWS SDK are published without the licence file that all of them share.
  const isShared = name.startsWith('@aws-sdk/') && textsIn(folder).length === 0
  const source = isShared ? join(folder, '../credential-provider-node') : folder
  const texts = textsIn(source)
  if (texts.length === 0 || !license) throw new Error(`${folder} has no text of its licence, and is bundled`)
  const own = join(out, 'licenses', name.replace('/', '+'))
  mkdirSync(own, { recursive: true })
  for (const file of texts) writeFileSync(join(own, file), readFileSync(join(source, file)))
  return { name, version, license }
}

async function bundle(out, modules) {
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
    },
  })
  const ofLibraries = await build({ ...shared, plugins: [], ...librariesBundle(join(out, 'dist')) })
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
  const packages = packagesOf(files.flatMap((file) => file.moduleIds ?? []))
  const licenses = packages.map((folder) => copyLicenses(folder, out))
  writeFileSync(join(out, 'licenses.json'), `${JSON.stringify(licenses, null, 2)}\n`)
}

const [out, modules] = process.argv.slice(2)
await bundle(resolve(out), resolve(modules))
