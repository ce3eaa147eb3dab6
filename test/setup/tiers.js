/** Assigns each test file to a tier, by its suffix or else by its folder (docs/contributing/testing.md). */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** @typedef {'quick' | 'long' | 'full'} Tier */

/**
 * Each tier also runs the ones before it.
 * @type {readonly Tier[]}
 */
export const TIERS = ['quick', 'long', 'full']

export const ROOT = resolve(import.meta.dirname, '../..')

/** @type {ReadonlyMap<string, Tier>} */
const BY_SUFFIX = new Map([
  ['smoke', 'quick'],
  ['long', 'long'],
  ['lab', 'long'],
  ['alone', 'long'],
  ['full', 'full'],
  ['alone.full', 'full'],
])

/**
 * Folders of end-to-end tests, slowest first.
 * @type {ReadonlyMap<string, Tier>}
 */
export const END_TO_END = new Map([
  ['trackers', 'full'],
  ['clusters', 'full'],
  ['frameworks', 'long'],
  ['gpu', 'long'],
  ['sim', 'long'],
  ['drill', 'long'],
  ['packages', 'long'],
  ['launchers', 'long'],
  ['fuzz', 'long'],
  ['scenario', 'long'],
  ['power', 'long'],
  ['bounds', 'long'],
])

/** The empty name is test/ itself. */
const NOT_IN_LIB = ['', 'bench', 'comet', 'lint', 'native', 'pypi', 'reference', 'security', 'setup']
/** Folders of unit tests. */
const UNIT = new Set([...readdirSync(join(ROOT, 'lib')), ...NOT_IN_LIB])

/**
 * @param {string} file a path from the root of the checkout
 * @returns {Tier}
 */
export function tierOf(file) {
  const match = /^test\/(?:([\w-]+)\/)?[\w-]+(?:\.([\w.]+))?\.test\.ts$/.exec(file)
  const [, folder = '', suffix] = match ?? []
  const ofFolder = END_TO_END.get(folder) ?? (UNIT.has(folder) ? 'quick' : undefined)
  const tier = suffix === undefined ? ofFolder : BY_SUFFIX.get(suffix)
  if (match !== null && ofFolder !== undefined && tier !== undefined) return tier
  throw new Error(
    `${file} belongs to no test tier, so it would never run. Name it test/FOLDER/NAME[.SUFFIX].test.ts, ` +
      `with a folder that test/setup/tiers.js knows and one of: ${[...BY_SUFFIX.keys()].join(', ')}.`,
  )
}

/**
 * @param {Tier} tier
 * @param {Tier} other
 */
export const includes = (tier, other) => TIERS.indexOf(other) <= TIERS.indexOf(tier)

/**
 * The files that a tier runs. Throws if anything that is named like a test belongs to no tier.
 * @param {Tier} tier
 * @returns {string[]} paths from `root`
 */
export function filesOf(tier, root = ROOT) {
  return ['test', 'lib', 'bench']
    .flatMap((top) =>
      readdirSync(join(root, top), { recursive: true, encoding: 'utf8' }).map((path) => `${top}/${path}`),
    )
    .filter((file) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(file) && !file.includes('/node_modules/'))
    .filter((file) => includes(tier, tierOf(file)))
    .sort()
}

/** A tag or size of a tier, or a test that depends on its user. */
const TIER_SIGNS = /@module-tag|currentTier|RANKZERO_TESTS|gete?uid|skipIf|runIf|\.skip\b/

/**
 * Whether a file of the quick tier may test more in a later tier, by itself or through a helper.
 * @param {string} file a path from `root`
 */
export function differsByTier(file, root = ROOT, seen = new Set()) {
  const path = join(root, file)
  if (seen.has(file) || !file.startsWith('test/') || !existsSync(path)) return false
  seen.add(file)
  const text = readFileSync(path, 'utf8')
  const imports = [...text.matchAll(/(?:from |import\()'(\.[^']+)'/g)]
  return TIER_SIGNS.test(text) || imports.some(([, to]) => differsByTier(join(dirname(file), to), root, seen))
}

/**
 * The tier that is running. Plain `vitest` runs tests as CI does.
 * @returns {Tier}
 */
export function currentTier() {
  const name = process.env['RANKZERO_TESTS'] ?? 'long'
  const tier = TIERS.find((known) => known === name)
  if (tier === undefined) throw new Error(`RANKZERO_TESTS is "${name}". Use one of: ${TIERS.join(', ')}.`)
  return tier
}
