/** Where the locks of a run here would be, tried for real; and whether lock servers answer. */
import { resolveKeys } from '../../config/keys.ts'
import { findSetting, type Sources } from '../../config/find.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import type { Finding } from '../../backend/index.ts'
import { uniqueName } from '../../base/temporary.ts'

const OTHER = 'set RANKZERO_LOCK_DIR to a directory that only you can write to, '
  + 'on a file system that supports locks'

/** Loaded here, as SQLite may not load, which is a finding of its own. */
export async function findLocks(
  lockDirs: readonly string[], meeting: string,
): Promise<{ dir: string; findings: Finding[] }> {
  const [first = ''] = lockDirs
  try {
    const { elect } = await import('../../lock/index.ts')
    const { findLockDir } = await import('../../lock/place.ts')
    const { dir, instead } = findLockDir(lockDirs, meeting)
    elect(dir, `doctor-${uniqueName()}`)?.release()
    const what = `locks are in ${dir}, which other nodes cannot see: ${instead}`
    return { dir, findings: instead === null ? [] : [{ level: 'warning', what, remedy: ONLY_HERE }] }
  } catch (error) {
    const known = error instanceof RankzeroError ? error.remedy : null
    const what = `cannot acquire a lock in ${first}: ${messageOf(error)}`
    return { dir: first, findings: [{ level: 'error', what, remedy: known ?? OTHER }] }
  }
}

const ONLY_HERE = 'if runs on several nodes may use the same run key, set RANKZERO_LOCK_DIR to a directory '
  + 'that those nodes share; otherwise no action is needed'

export interface LockServer {
  server: string
  /** Of etcd; null: it does not answer. */
  version: string | null
}

/** None, where none are set. */
export async function askLockServers(
  sources: Sources,
): Promise<{ lockServers: LockServer[]; findings: Finding[] }> {
  const [servers, user, caBundle] = (['lockServers', 'lockUser', 'caBundle'] as const)
    .map((name) => findSetting(name, sources).value) as [string[], string | null, string | null]
  if (servers.length === 0) return { lockServers: [], findings: [] }
  const { Etcd } = await import('../../lock/etcd.ts')
  const { lockPassword: password } = await resolveKeys(sources, ['lockPassword'])
  const etcd = new Etcd({ servers, user, password, caBundle })
  const versions = await etcd.versions()
  // Most of them must be there, and let us in, before any of them says who has a key.
  const why = await etcd.read(['doctor']).then(() => null, messageOf)
  etcd.close()
  const silent = versions.flatMap(({ version }) => version instanceof Error ? [version.message] : [])
  const findings: Finding[] = why !== null
    ? [{ level: 'error', what: `cannot read run keys from the lock servers: ${why}`, remedy: NO_SERVERS }]
    : silent.map((why) => {
      const what = `a lock server is unreachable: ${why}`
      return { level: 'warning', what, remedy: ONE_LESS }
    })
  const lockServers = versions.map(({ server, version }) =>
    ({ server, version: version instanceof Error ? null : version }))
  return { lockServers, findings }
}

const NO_SERVERS = 'check RANKZERO_LOCK_SERVERS, RANKZERO_LOCK_USER and RANKZERO_LOCK_PASSWORD; until the '
  + 'servers respond, runs with a run key send nothing to trackers'
const ONE_LESS = 'the remaining servers still have a quorum; restart it before another one fails'
