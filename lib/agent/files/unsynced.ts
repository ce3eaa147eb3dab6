/**
 * Makes the contents of assets durable before their records leave the journal. Clients only write them, since
 * two `fsync` calls per file would take most of a small file's time on the training thread.
 */
import { open } from 'node:fs/promises'
import { contentPath, storeOf, type Content } from '../../artifact/index.ts'
import { syncDirectory } from '../../ledger/durable.ts'
import { FILES_SYNCED_AT_ONCE } from '../limits.ts'

/**
 * A file that is gone or cannot be synced must not hold back later records. Reading it reports the damage.
 */
const ignore = (): void => {}

export class UnsyncedContents {
  readonly #parent: string
  readonly #paths = new Set<string>()
  #isSyncing = false

  /** @param parent The parent of the run directories. */
  constructor(parent: string) {
    this.#parent = parent
  }

  add(content: Content): void {
    this.#paths.add(contentPath(this.#parent, content))
  }

  /** Whether all are durable. If not, they are synced in the background, and then `done` is called. */
  areDurable(done: () => void): boolean {
    if (this.#paths.size > 0 && !this.#isSyncing) void this.#sync(done)
    return this.#paths.size === 0
  }

  /** For the spool, which is written without a pause. */
  syncNow(): void {
    if (this.#paths.size === 0) return
    for (const path of [...this.#paths, storeOf(this.#parent), this.#parent]) {
      try {
        // It syncs a file just as well.
        syncDirectory(path)
      } catch {
        // See `ignore`.
      }
    }
    this.#paths.clear()
  }

  async #sync(done: () => void): Promise<void> {
    this.#isSyncing = true
    const paths = [...this.#paths]
    for (let at = 0; at < paths.length; at += FILES_SYNCED_AT_ONCE) {
      await Promise.all(paths.slice(at, at + FILES_SYNCED_AT_ONCE).map(syncPath))
    }
    // The store itself may be new.
    await Promise.all([storeOf(this.#parent), this.#parent].map(syncPath))
    for (const path of paths) this.#paths.delete(path)
    this.#isSyncing = false
    done()
  }
}

const syncPath = (path: string): Promise<void> =>
  open(path, 'r')
    .then((file) => file.sync().finally(() => file.close()))
    .catch(ignore)
