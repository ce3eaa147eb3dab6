/**
 * Large libraries that only some runs load. The wheel has one copy of them, in dist/libraries/, instead of
 * one in the bundle of each process.
 */
import { join } from 'node:path'

const PACKAGE = join(import.meta.dirname, '../../lib/base/package.ts')
/** File names by import specifier. */
const FILES = new Map([
  ['undici', 'undici'],
  ['@aws-sdk/credential-provider-ini', 'aws-profiles'],
  ['@aws-sdk/credential-provider-node', 'aws-credentials'],
  ['@smithy/core/config', 'aws-config'],
])
const STUB = '\0library:'

/** Makes a bundle load these libraries from dist/libraries/. */
export const sharedLibraries = {
  name: 'shared-libraries',
  resolveId: (id) => (FILES.has(id) ? STUB + FILES.get(id) : null),
  load(id) {
    if (!id.startsWith(STUB)) return null
    return `
      const file = require(${JSON.stringify(PACKAGE)}).ownFile('dist/libraries/${id.slice(STUB.length)}.cjs')
      module.exports = require('node:module').createRequire(file)(file)`
  },
}

/** undici's experimental HTTP parser is WebAssembly that ships without its license. */
const withoutMilo = {
  name: 'without-milo',
  resolveId: (id) => (id.startsWith('../milo/') ? `${STUB}milo` : null),
  load: (id) => (id === `${STUB}milo` ? 'module.exports = {}' : null),
}

/**
 * They are built together, so that the AWS packages share their state.
 * @param {string} dist the folder that gets `libraries/`
 * @returns {import('rolldown').BuildOptions}
 */
export const librariesBundle = (dist) => ({
  input: Object.fromEntries([...FILES].map(([specifier, file]) => [file, specifier])),
  platform: 'node',
  plugins: [withoutMilo],
  transform: { define: { 'process.env.UNDICI_USE_MILO': 'undefined' } },
  output: {
    dir: join(dist, 'libraries'),
    format: 'cjs',
    strict: true,
    entryFileNames: '[name].cjs',
    chunkFileNames: 'chunks/[name].cjs',
    // For the wheel's size, and because V8 keeps the text of a script in memory.
    minify: true,
    keepNames: true,
    comments: { legal: true, jsdoc: false, annotation: false },
  },
})
