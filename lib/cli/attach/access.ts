/** Whether this user may continue a run, which a colleague may have started. */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { readEndpoint } from '../../ledger/run-directory.ts'
import { endpointPath, ledgerPath } from '../../ledger/run-paths.ts'
import { RankzeroError } from '../../base/errors.ts'
import { isHeld } from '../../ledger/lockdb.ts'
import { fencePath } from '../../lock/meeting.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { mayRead, mayWrite } from '../../reader/permissions.ts'

const PRIVATE = ['secret', 'endpoint.json', 'requests.log*']

/** The first path that a job must write and this user may not; undefined if there is none. */
export function closedPath({ dir }: FoundRun): string | undefined {
  const launches = join(dir, 'launches')
  const ledger = ['', '-wal', '-shm', '-journal'].map((suffix) => ledgerPath(dir) + suffix)
  const closed = [dir, ...ledger, fencePath(dir), launches].find((path) => !mayWrite(path))
  if (closed !== undefined || !existsSync(launches)) return closed
  const roles = readdirSync(launches).map((name) => join(launches, name))
  return roles.flatMap((role) => [role, join(role, 'lock')]).find((path) => !mayWrite(path))
}

/** @throws RankzeroError NOT_WRITABLE. */
export function mustHaveAccess(found: FoundRun): void {
  const path = closedPath(found)
  if (path === undefined) return
  const { uid, mode } = statSync(path)
  const except = PRIVATE.map((name) => `! -name '${name}'`).join(' ')
  throw new RankzeroError(
    'NOT_WRITABLE',
    `user ${process.getuid?.()} cannot continue run ${found.run}: ${path} belongs to user ${uid} and has ` +
      `mode ${(mode & 0o777).toString(8)}`,
    `use another key, or --fork-from. To share the run, its owner sets umask 002 for later jobs and runs: ` +
      `find ${found.dir} ${except} -exec chmod g+rwX {} +`,
  )
}

/** The user whose aggregator holds the run, if that is another one. Its secret is closed to this user. */
export function otherHolder({ dir }: FoundRun): number | null {
  const path = endpointPath(dir)
  // The owner of the file may be a mapped user, as on NFS with root_squash.
  const uid = mayRead(path) ? readEndpoint(dir)?.uid : statSync(path, { throwIfNoEntry: false })?.uid
  return uid !== undefined && uid !== process.getuid?.() && isHeld(fencePath(dir)) ? uid : null
}
