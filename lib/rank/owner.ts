/**
 * The mark that a logger leaves in its environment, so that children who inherited its rank log into its run:
 * RANKZERO_OWNER="<pid>:<rank>:<worldSize>:<localRank>:<meeting>:<instance>:<job>:<named>:<dir>".
 * The instance is followed by `@<role>@pool@<last step>@<config>@<key>`, each part empty where it does not
 * apply. The key is UTF-8 in hexadecimal.
 */
import { wholeNumber } from './launchers.ts'
import type { Env, Facts } from './types.ts'

export interface Owner {
  pid: number
  rank: number
  worldSize: number
  localRank: number
  /** Of its present run. */
  meeting: string
  instance: string
  job: string
  /** See `namedOf`. */
  named: string
  /** Parent of the run directories; the last field, as it may have colons. */
  dir: string
  /** Absent for the default role. */
  role?: string
  pool?: true
  /** Of the run that it resumed. */
  lastStep?: number
  /** See `configDigest`. */
  config?: string
  /** `run.key`. */
  key?: string | null
}

export function formatOwner(owner: Owner): string {
  const { pid, rank, worldSize, localRank, meeting, instance, job, named, dir, role, pool, lastStep } = owner
  const key = Buffer.from(owner.key ?? '').toString('hex')
  const member = [instance, role, pool && 'pool', lastStep, owner.config, key].join('@').replace(/@+$/, '')
  return [pid, rank, worldSize, localRank, meeting, member, job, named, dir].join(':')
}

/**
 * The owner of a logger above us (or in our own process, seen from a worker thread); null when there is none.
 */
export function parseOwner(env: Env, facts: Facts): Owner | null {
  const [pid, rank, worldSize, localRank, meeting = '', member = '', job = '', named = '', ...dir] =
    (env.RANKZERO_OWNER ?? '').split(':')
  const [instance = '', role, pool, last = '', config, key = ''] = member.split('@')
  const owner: Owner = {
    pid: wholeNumber(pid), rank: wholeNumber(rank), worldSize: wholeNumber(worldSize),
    localRank: wholeNumber(localRank), meeting, instance, job, named, dir: dir.join(':'),
    ...role && { role }, ...pool === 'pool' && { pool: true },
    .../^\d{1,16}$/.test(last) && { lastStep: Number(last) }, ...config && { config },
    .../^([0-9a-f]{2})+$/.test(key) && { key: Buffer.from(key, 'hex').toString() },
  }
  if (!(owner.rank < owner.worldSize) || Number.isNaN(owner.localRank) || owner.dir === '') return null
  const near = owner.pid === facts.pid || facts.ancestors.some((process) => process.pid === owner.pid)
  return near ? owner : null
}

/** Whether this tuple is the owner's own, inherited and not given anew. */
export function isOwnedTuple(
  owner: Owner, mine: Pick<Owner, 'rank' | 'worldSize' | 'localRank'>,
): boolean {
  return owner.rank === mine.rank && owner.worldSize === mine.worldSize && owner.localRank === mine.localRank
}
