/** The long tests that CI runs, as test/end-to-end.json lists them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './tiers.js'

/**
 * @typedef {object} Entry
 * @property {string} file a path from the root of the checkout
 * @property {string[]} promises what it checks
 * @property {number} cpuSeconds of these cases and all their processes
 * @property {string[]} [cases] parts of a test's full name, with GAP between them. A final `$` marks the end
 *   of the name. Without cases, the whole file runs
 */

export const GAP = ' … '

/** On two 2 GHz Xeon cores, this leaves 15 of CI's 50 minutes for its other phases and for waiting. */
export const CPU_SECONDS_MAX = 4200

/** @type {Entry[]} */
export const LISTED = JSON.parse(readFileSync(join(ROOT, 'test/end-to-end.json'), 'utf8'))

/** @param {string} text */
const escaped = (text) => text.replace(/[\\^.*+?()[\]{}|]|\$(?!$)/g, '\\$&')

/**
 * Matches the names of these cases, or any name if there are none.
 * @param {readonly string[]} cases
 */
export const patternOf = (cases = []) =>
  new RegExp(cases.map((one) => one.split(GAP).map(escaped).join('.*')).join('|'), 's')

/**
 * How the tests of a file differ from its entry. A case that names several would run at an unlisted cost.
 * @param {Pick<Entry, 'cases'>} entry
 * @param {readonly { name: string, state: string }[]} tests
 * @returns {string[]}
 */
export function mismatches({ cases = [] }, tests) {
  const named = (...some) => tests.filter(({ name }) => patternOf(some).test(name))
  return [
    ...(tests.length === 0 ? ['no test ran'] : []),
    ...cases
      .filter((one) => named(one).length !== 1)
      .map((one) => `"${one}" names ${named(one).length} tests`),
    ...named(...cases)
      .filter(({ state }) => state !== 'passed' && state !== 'failed')
      .map(({ name }) => `"${name}" did not run`),
  ]
}
