/**
 * Removes what is left in `.assets/snapshots` after storing and after crashes. snapshot.ts describes the
 * directory. A finished snapshot may be the only copy of a version, which the caller must rule out.
 */
import { existsSync, lstatSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { SNAPSHOT_DIGEST_MS } from '../limits.ts'
import { INVENTORY, snapshotsOf } from '../snapshot.ts'

export interface Leftover {
  /** `unfinished`: its process has not returned from the call. `result`: it has been stored. */
  state: 'unfinished' | 'finished' | 'result'
  id: string
  /** Of the process that took the snapshot. */
  instance: string
  /** When the entry last changed, ms since the epoch. */
  changedAt: number
}

const SNAPSHOT = /^(([0-9a-f]+)-[0-9a-f]{12})(\.stored)?$/

/**
 * Removes the snapshots that `isObsolete` selects, and shared copies that no snapshot links to. Never throws:
 * what cannot be removed now is tried again by the next call.
 * @param digestMs Age from which the digests kept for late ranks are removed.
 */
export function cleanSnapshots(
  parent: string, isObsolete: (leftover: Leftover) => boolean, digestMs = SNAPSHOT_DIGEST_MS,
): void {
  const root = snapshotsOf(parent)
  const removeIf = (name: string, test: (path: string) => boolean): void => {
    try {
      if (test(join(root, name))) rmSync(join(root, name), { recursive: true, force: true })
    } catch {
      // Another process has removed it, or it belongs to another user.
    }
  }
  const names = namesIn(root)
  for (const name of names) {
    const [, id, instance = '', stored] = SNAPSHOT.exec(name) ?? []
    if (id === undefined) continue
    removeIf(name, (path) => {
      const isStored = names.has(`${id}.stored`)
      const state = isStored ? 'result' : existsSync(join(path, INVENTORY)) ? 'finished' : 'unfinished'
      return (isStored && stored === undefined)
        || isObsolete({ state, id, instance, changedAt: lstatSync(path).mtimeMs })
    })
  }
  for (const name of names) {
    if (/\.copy(ing)?$/.test(name)) removeIf(name, (path) => lstatSync(path).nlink === 1)
    const limitMs = name.endsWith('.sha256') ? digestMs : name.endsWith('.tmp') ? SNAPSHOT_DIGEST_MS : null
    if (limitMs !== null) removeIf(name, (path) => wallMs() + 1 - lstatSync(path).mtimeMs >= limitMs)
  }
}

function namesIn(directory: string): Set<string> {
  try {
    return new Set(readdirSync(directory))
  } catch {
    return new Set()
  }
}
