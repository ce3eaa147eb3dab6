/**
 * How rolldown builds the three processes of a run, for a checkout and for the wheel.
 *
 * Each is one CommonJS file with only the code that it always needs. As shared ES modules they load up to a
 * hundred files each, which takes more time and memory than all that a short run does.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const dispatcher = {
  name: 'dispatcher',
  generateBundle() {
    const emit = (fileName, source) => this.emitFile({ type: 'asset', fileName, source })
    emit('main.js', readFileSync(join(import.meta.dirname, 'dispatch.cjs')))
    // Node takes the format of a file from the nearest package.json. The trainer of drills is an ES module.
    emit('package.json', '{ "type": "commonjs" }\n')
    emit('drill/package.json', '{ "type": "module" }\n')
  },
}

/** `indexer` is a thread of the aggregator, and `fetcher` one of any process that reads a bucket. */
const ENTRIES = ['run', 'agent', 'aggregator', 'attach', 'columns', 'runs', 'help', 'indexer', 'fetcher']

/** Modules of Node that most runs never call. Each takes 0.1 to 0.5 MB in each process that loads it. */
const RARE = ['tls', 'tty', 'dns/promises', 'fs/promises', 'worker_threads'].join('|')
const RARE_IMPORT = new RegExp(`^((?:const|let) node_\\w+ = )(require\\("node:(?:${RARE})"\\));$`, 'gm')
const escaped = (char) => char.split('')
  .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join('')

/** Changes that save memory and leave the meaning as it is. */
const lean = {
  name: 'lean',
  // The same clock, without the nine modules behind `performance`.
  transform: (code, id) =>
    id.endsWith('/lib/base/clock.ts') ? code.replace('performance.now()', 'process.uptime() * 1000') : null,
  generateBundle(_, files) {
    for (const chunk of Object.values(files).filter(({ type }) => type === 'chunk')) {
      chunk.code = chunk.code.replace(RARE_IMPORT, '$1new Proxy({}, { get: (_, name) => $2[name] });')
        // For one character beyond Latin-1, V8 would keep the whole script in two bytes per character.
        .replace(/(?<!\\)\P{ASCII}/gu, escaped)
    }
  },
}

/**
 * @param {string} dist the folder that gets `cli/`
 * @param {import('rolldown').InputOptions} shared which packages stay outside, and where the others are
 * @returns {import('rolldown').BuildOptions[]}
 */
export const processBundles = (dist, shared) => ENTRIES.map((name) => ({
  ...shared,
  input: { [`${name}/index`]: `lib/cli/processes/${name}.ts` },
  plugins: [shared.plugins, lean, name === 'run' && dispatcher],
  preserveEntrySignatures: false,
  // A module of Node that only unused code imports is not loaded.
  treeshake: { moduleSideEffects: 'no-external' },
  // What one process loads late, another may always need.
  checks: { ineffectiveDynamicImport: false },
  output: {
    dir: join(dist, 'cli'), format: 'cjs', strict: true, chunkFileNames: `${name}/[name].js`,
    // V8 keeps the text of each script in memory.
    comments: { legal: true, jsdoc: false, annotation: false },
  },
}))
