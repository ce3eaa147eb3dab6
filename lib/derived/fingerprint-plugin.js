/**
 * A rolldown and Vite plugin that sets STATE_FINGERPRINT to a hash of the sources that determine a snapshot.
 *
 * It hashes sources, not output, so that every bundle of one release has the same fingerprint.
 */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

const LIB = join(import.meta.dirname, '..')
/** These modules count, and every module from which they import values. */
const ROOTS = ['derived/snapshots.ts', 'wire/batch-decode.ts', 'ledger/entries.ts', 'indexer/checkpoints.ts']
const VALUE_IMPORT = /^(?:import|export) (?!type )(?:[^'=]*? from )?'(\.[^']+)'/gm

/**
 * @param {string} lib the folder with the sources
 * @returns {string} 32 hexadecimal digits
 */
export function fingerprintOf(lib = LIB) {
  const hash = createHash('sha256')
  const paths = new Set(ROOTS.map((root) => join(lib, root)))
  for (const path of paths) {
    const text = readFileSync(path, 'utf8')
    hash.update(JSON.stringify([relative(lib, path), text]))
    for (const [, name] of text.matchAll(VALUE_IMPORT)) paths.add(join(dirname(path), name))
  }
  return hash.digest('hex').slice(0, 32)
}

export const stateFingerprint = {
  name: 'state-fingerprint',
  /** @type {(code: string, id: string) => string | null} */
  transform: (code, id) =>
    id.endsWith('/lib/state/fingerprint.ts') ? code.replace('= null', `= '${fingerprintOf()}'`) : null,
}
