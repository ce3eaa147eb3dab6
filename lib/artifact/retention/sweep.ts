/**
 * The second step of gc: contents that nothing has needed for the time of grace are removed from the store.
 *
 * Whoever finds a content there, and counts on it, gives it a new time (`renew`). He may do so at any moment;
 * so a content is moved aside first, and comes back if its time is new.
 */
import { readdirSync, renameSync, rmSync, statSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import { GC_BATCH } from '../limits.ts'
import { tell } from '../changes.ts'
import { storeOf } from '../index.ts'
import { removeLaidOut } from '../store/laid-out.ts'
import { unlinkBlob } from '../oci/layout.ts'
import type { Needs, Reach } from './reach.ts'
import type { RegistryFile } from '../registry-file.ts'
import { removeStamp, stampedAt } from '../store/usage.ts'
import { versionsWhere } from '../version-rows.ts'

export interface SweepOptions extends Needs {
  /** ms that contents stay after nothing needs them. */
  graceMs: number
  who: string
}

export interface Contents {
  contents: number
  bytes: number
}

const GONE = '.gone-'
/** What a row of `unneeded` is of, where it is a version. */
const VERSION = /^(.+):(\d+)$/
/** … and where nothing else tells which contents these were. */
const ALONE = /^(stray$|asset of )/

/** In batches, so that nobody waits long for the registry. */
export function sweep(file: RegistryFile, reach: Reach, options: SweepOptions): Contents {
  const freed = { contents: 0, bytes: 0 }
  const before = options.now - options.graceMs
  let [byVersions, byOthers] = [new Set<string>(), new Set<string>()]
  let known = -1
  for (let last = '', isMore = true; isMore;) {
    isMore = file.write(() => {
      const rows = file.all(`SELECT digest, of FROM unneeded WHERE since <= ? AND digest > ? ORDER BY digest
        LIMIT ?`, before, last, GC_BATCH)
      // Another process has written since: what it says may need any of them.
      const version = file.number('PRAGMA data_version')!
      if (rows.length > 0 && version !== known) {
        [byVersions, byOthers] = [reach.byVersions(versionsWhere(file, 'true')), reach.byOthers(options)]
        known = version
      }
      const gone = rows.flatMap((row) => {
        const digest = last = String(row['digest'])
        const size = byOthers.has(digest) ? 'found'
          : byVersions.has(digest) ? null : removeContent(storeOf(file.parent), digest, before)
        if (size === 'found') file.run('UPDATE unneeded SET since = ? WHERE digest = ?', options.now, digest)
        // A version that needs it notes it anew when it goes.
        else file.run('DELETE FROM unneeded WHERE digest = ?', digest)
        return typeof size === 'number' ? [{ digest, size, of: String(row['of']) }] : []
      })
      report(file, gone, options)
      for (const of of new Set(gone.map((one) => one.of))) {
        const [, name, number] = VERSION.exec(of) ?? []
        if (name !== undefined) removeLaidOut(file.parent, name, Number(number))
      }
      freed.contents += gone.length
      freed.bytes += bytesOf(gone)
      return rows.length === GC_BATCH
    })
  }
  return freed
}

interface Gone {
  digest: string
  size: number
  of: string
}

const bytesOf = (gone: readonly Gone[]): number => gone.reduce((all, { size }) => all + size, 0)

/** A line for each version, whose manifest names its contents; assets of runs have one each. */
function report(file: RegistryFile, gone: readonly Gone[], { now, who }: SweepOptions): void {
  const line = (name: string, some: readonly Gone[]): void => {
    const what = some.length === 1 ? `sha256:${some[0]!.digest}` : `${some.length} contents`
    tell(file, { at: now, who, what: 'free', name, version: null, detail: `${what}, ${bytesOf(some)} bytes` })
  }
  for (const name of new Set(gone.map(({ of }) => of))) {
    const own = gone.filter(({ of }) => of === name)
    if (ALONE.test(name)) for (const one of own) line(name, [one])
    else line(name, own)
  }
}

/** Its size; null: it is not there; `found`: somebody counts on it. */
function removeContent(store: string, digest: string, before: number): number | 'found' | null {
  const [path, aside] = [join(store, digest), join(store, `${GONE}${digest}`)]
  try {
    if (Math.max(statSync(path).mtimeMs, stampedAt(store, digest)) > before) return 'found'
    renameSync(path, aside)
    const { mtimeMs, size } = statSync(aside)
    if (Math.max(mtimeMs, stampedAt(store, digest)) > before) {
      renameSync(aside, path)
      return 'found'
    }
    unlinkBlob(store, digest)
    unlinkSync(aside)
    removeStamp(store, digest)
    return size
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return null
    throw error
  }
}

/**
 * After a kill: what was moved aside comes back, and what was never finished goes. Who still writes a file
 * gives it a time after `before`.
 */
export function recover(store: string, before: number): void {
  for (const entry of readdirSync(store, { withFileTypes: true })) {
    const isLeftover = entry.name.startsWith('.') || /^(index\.json|oci-layout)\..*tmp$/.test(entry.name)
    if (!entry.isFile() || !isLeftover) continue
    const path = join(store, entry.name)
    if (entry.name.startsWith(GONE)) renameSync(path, join(store, entry.name.slice(GONE.length)))
    else if ((statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? before + 1) <= before) {
      rmSync(path, { force: true })
    }
  }
}
