/**
 * The one rule for a test's tier (docs/contributing/testing.md): a file is quick unless its name ends in
 * `.long.test.ts`.
 */
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'

/**
 * @typedef {'quick' | 'long' | 'full'} Tier `npm test`; `npm run test:long` and `npm run test:all`; and
 *   `npm run test:all -- --release`.
 */

/** @type {readonly Tier[]} */
const TIERS = ['quick', 'long', 'full']

export const ROOT = resolve(import.meta.dirname, '../..')

/** @param {string} file */
export const isQuick = (file) => !file.endsWith('.long.test.ts')

/**
 * Throws if a file looks like a test but has another name, such as a mistyped suffix.
 * @returns {string[]} paths from `root`
 */
export function testFiles(root = ROOT) {
  const files = ['test', 'lib', 'bench']
    .flatMap((top) =>
      readdirSync(join(root, top), { recursive: true, encoding: 'utf8' }).map((path) => `${top}/${path}`),
    )
    .filter((file) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(file) && !file.includes('/node_modules/'))
  const odd = files.find((file) => !/^test\/([\w-]+\/)?[\w-]+((\.alone)?\.long)?\.test\.ts$/.test(file))
  if (odd === undefined) return files.sort()
  throw new Error(
    `${odd} belongs to no test tier, so it would never run. ` +
      'Name it test/FOLDER/NAME.test.ts or test/FOLDER/NAME.long.test.ts.',
  )
}

/**
 * The tier that is running. Plain `vitest` runs any test, at the size of the long tier.
 * @returns {Tier}
 */
export function currentTier() {
  const name = process.env['RANKZERO_TESTS'] ?? 'long'
  const tier = TIERS.find((known) => known === name)
  if (tier === undefined) throw new Error(`RANKZERO_TESTS is "${name}". Use one of: ${TIERS.join(', ')}.`)
  return tier
}
