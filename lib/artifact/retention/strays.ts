/**
 * Contents that no version, no lease and no run of this directory has ever named.
 *
 * They may be what a run that was removed had logged, or what a node keeps whose run directory is elsewhere:
 * they go only when somebody says so.
 */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { storeOf } from '../index.ts'
import { Reach, type Needs } from './reach.ts'
import type { RegistryFile } from '../registry-file.ts'
import { stampedAt } from '../store/usage.ts'

/** Digests with sizes. `before`: what is newer may be named soon. */
export function straysIn(file: RegistryFile, needs: Needs, before: number): Map<string, number> {
  const store = storeOf(file.parent)
  // Listed first: what comes later is not among them.
  const names = readdirSync(store).filter((name) => /^[0-9a-f]{64}$/.test(name))
  const reach = new Reach(file)
  const known = file.read(() => new Set([
    ...reach.byOthers(needs),
    // Also of leases that are over: gc knows what to do with them.
    ...file.all('SELECT digest FROM unneeded UNION SELECT digest FROM leases')
      .map(({ digest }) => String(digest)),
    ...reach.byVersions(file.all(`SELECT json_extract(manifest, '$.digest') AS digest FROM versions
      WHERE removed IS NULL`).map(({ digest }) => ({ digest: String(digest).replace('sha256:', '') }))),
  ]))
  const strays = new Map<string, number>()
  for (const name of names) {
    const facts = known.has(name) ? undefined : statSync(join(store, name), { throwIfNoEntry: false })
    if (facts === undefined) continue
    if (Math.max(facts.mtimeMs, stampedAt(store, name)) <= before) strays.set(name, facts.size)
  }
  return strays
}
