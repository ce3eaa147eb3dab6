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

/**
 * @param {string} dist the folder that gets `cli/`
 * @param {import('rolldown').InputOptions} shared which packages stay outside, and where the others are
 * @returns {import('rolldown').BuildOptions[]}
 */
export const processBundles = (dist, shared) => ['run', 'agent', 'aggregator'].map((name) => ({
  ...shared,
  input: { [`${name}/index`]: `lib/cli/processes/${name}.ts` },
  plugins: [shared.plugins, name === 'run' && dispatcher],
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
