/**
 * How rolldown builds dist/kafka/index.cjs, for a checkout and for the wheel. Every process that uses Kafka
 * loads this one file on demand.
 *
 * The library is bundled so that the modules in REPLACED are neither installed nor loaded.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'

/** Modules that are replaced, by the name under which the library imports them. */
const REPLACED = {
  // The schema registry, with avsc and protobufjs.
  './registries/index.js': 'export {}',
  // With DEBUG=* it would print requests, including the ones that carry the password.
  debug: 'export default () => () => {}',
  // The same codecs with the WebAssembly inline.
  '@platformatic/wasm-utils': null,
}
const STUB = '\0kafka:'
/** By file, what the library loads with `createRequire`, which a bundler cannot follow. */
const PATCHES = {
  '/protocol/crc32c.js': ['loadNativeCRC32C() ?? ', ''],
  '/protocol/murmur2.js': [
    "const LRUCache = require('mnemonist/lru-cache.js')",
    "import { LRUCache } from 'mnemonist'",
  ],
}

const trimmed = {
  name: 'trimmed-kafka',
  resolveId(id, from) {
    if (!Object.hasOwn(REPLACED, id) || !from?.includes('/@platformatic/kafka/')) return null
    return REPLACED[id] === null ? this.resolve(`${id}/bundled`, from) : STUB + id
  },
  load: (id) => (id.startsWith(STUB) ? REPLACED[id.slice(STUB.length)] : null),
  transform(code, id) {
    const [, [from, to] = []] = Object.entries(PATCHES).find(([end]) => id.endsWith(end)) ?? []
    if (from === undefined) return null
    assert(code.includes(from), `${id} no longer contains ${from}`)
    return code.replace(from, to)
  },
}

/**
 * @param {string} dist the folder that gets `kafka/`
 * @returns {import('rolldown').BuildOptions}
 */
export const kafkaBundle = (dist) => ({
  input: join(import.meta.dirname, 'library.js'),
  platform: 'node',
  plugins: [trimmed],
  // Of its many data structures, the library uses one.
  treeshake: { moduleSideEffects: (id) => !id.includes('/mnemonist/') },
  output: {
    dir: join(dist, 'kafka'),
    entryFileNames: 'index.cjs',
    format: 'cjs',
    codeSplitting: false,
    strict: true,
    // V8 keeps the text of a script in memory.
    minify: true,
    comments: { legal: true, jsdoc: false, annotation: false },
  },
})
