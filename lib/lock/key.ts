import { createHash } from 'node:crypto'
import { rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs, pollEvery, sleep, wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { overwriteJson, readJson, writeJson } from '../ledger/json-file.ts'
import { tryLock, type LockDb } from '../ledger/lockdb.ts'
import { JOIN_TIMEOUT_MS } from '../base/limits.ts'
import { hostName } from '../base/platform.ts'
import { HOLDER_BEAT_MS, KEY_FREE_MS, LOCK_POLL_MS } from './limits.ts'
import { makeLockDir } from './election.ts'
import type { Etcd } from './etcd.ts'
import type { Holder } from './holder.ts'
import { Lease } from './lease.ts'

export type { Holder }

export interface KeyRequest {
  lockDir: string
  project: string
  /** Where the key must be free too: trackers know no projects. */
  domains?: readonly string[]
  key: string
  run: string
  dir: string
  /** Meeting id of the first run of the job: a run waits for one of the same job that came before it. */
  job?: string
  onCollision: 'fail' | 'wait' | 'rename'
  /** See `Holder.passing`. It is asked at each heartbeat. */
  isPassing?: (() => boolean) | undefined
  /** Called when a wait begins and whenever the holder changes. */
  waiting?: (holder: Holder) => void
  /** True ends a wait (the job is over): the request then fails as a collision. */
  stopped?: () => boolean
  /** Hosts that share no lock directory know of each other by these. Null: there are none. */
  servers?: Etcd | null
  /** Claims the key in the run's bucket, and returns who holds it there instead. Never rejects. */
  elsewhere?: ((claim: Pick<Holder, 'project' | 'key' | 'run' | 'job'>) => Promise<Holder | null>) | undefined
  /** They gave the key to another run, for good. `wasOurs`: after this one, which trackers may know by it. */
  lost?: (holder: Holder, wasOurs: boolean) => void
  /** The key is surely ours again (''), or it is not, and why. */
  changed?: (why: string) => void
}

export interface KeyHold {
  /** The key that was got; differs from the request's under `rename`. */
  readonly key: string
  /** Grows with every holder of this key in this lock directory, and at the lock servers. */
  readonly term: number
  /** Why another run may have the key by now, so that trackers must not be called under it; ''. */
  unsure(): string
  /** Marks the end, frees the key at once; idempotent. Resolves when the lock servers know it, too. */
  end(): Promise<void>
  /** Frees the key without an end mark, as a crash would; idempotent. */
  release(): void
}

/**
 * Gets the key, or fails with COLLISION (its `detail.holder` is the Holder). One run may take its own key
 * again at once (its aggregator was restarted); another run only when the key was ended, or unheld without an
 * end mark for KEY_FREE_MS.
 */
export async function acquireKey(request: KeyRequest): Promise<KeyHold> {
  makeLockDir(request.lockDir)
  let key = request.key
  let seen = ''
  let told = ''
  const rests: Rests = new Map()
  for (let suffix = 2, own = 0; ;) {
    const got = await unlessElsewhere(await tryKey(request, key, rests), request)
    if ('hold' in got) return got.hold
    const { holder } = got
    // Two looks must agree: a candidate holds the lock for an instant while it looks, and a new holder needs
    // an instant to write who it is.
    const sure = holder !== null && holder.run === seen
    seen = holder?.run ?? ''
    const isNear = holder?.run === request.run || (holder?.passing === true && request.onCollision !== 'wait')
      || (holder?.job !== undefined && holder.job === request.job)
    if (sure && isNear) {
      // Ours from before, or our job's last run, whose ranks have ended it: it goes in a moment.
      const patience = holder.run === request.run ? KEY_FREE_MS : JOIN_TIMEOUT_MS
      if (++own * LOCK_POLL_MS > patience) throw collision(request.project, key, holder)
    } else if (sure && request.onCollision === 'rename') {
      key = `${request.key}-${suffix++}`
      continue
    } else if (sure && (request.onCollision === 'fail' || request.stopped?.() === true)) {
      throw collision(request.project, key, holder)
    } else if (sure && told !== holder.run) {
      told = holder.run
      request.waiting?.(holder)
    }
    await sleep(LOCK_POLL_MS)
  }
}

/**
 * How long a key has been without a beat: by the wall clock, or as long as we have looked ourselves. Where
 * the clock was set back an hour after the last beat, the first alone would be an hour late.
 */
class Rest {
  #beat = ''
  #since = 0

  isOver({ run, beat }: Holder): boolean {
    return this.isUnchanged(`${run} ${beat}`) || wallMs() - beat >= KEY_FREE_MS
  }

  /** Whether every look for KEY_FREE_MS has seen this mark. */
  isUnchanged(mark: string): boolean {
    const now = monotonicMs()
    if (mark !== this.#beat) this.#since = now
    this.#beat = mark
    return now - this.#since >= KEY_FREE_MS
  }
}

/** By lock, while it is waited for. */
type Rests = Map<string, Rest>

function restOf(rests: Rests, lock: string): Rest {
  const rest = rests.get(lock) ?? new Rest()
  rests.set(lock, rest)
  return rest
}

/** One look, without waiting: all of its locks, or none. */
async function tryKey(request: KeyRequest, key: string, rests: Rests): Promise<Tried> {
  const { servers = null } = request
  if (servers === null) {
    const got = tryLocks(request, key, rests)
    return 'holder' in got ? got : { hold: holdAll(got, request, key, null) }
  }
  const names = domainsOf(request).map((domain) => nameOf(domain, key))
  // First, and without a lock: who waits for another host must not seem to hold the key on this one.
  const known = await servers.read(names).catch(() => [])
  const other = known.find((entry) => entry !== null && entry.holder.run !== request.run)
  if (other != null) return { holder: other.holder }
  const got = tryLocks(request, key, rests)
  if ('holder' in got) return got
  const lease = new Lease({
    servers, names, holder: holderOf(request, key, wallMs()), over: got[0]!.lock.state()['mark'],
    waits: request.onCollision === 'wait', lost: request.lost ?? (() => {}),
    changed: request.changed ?? (() => {}),
  })
  const holder = await lease.begin()
  try {
    if (holder === null) return { hold: holdAll(got, request, key, lease) }
  } catch (error) {
    lease.release()
    throw error
  }
  for (const { lock } of got) lock.release()
  return { holder }
}

type Tried = { hold: KeyHold } | { holder: Holder | null }

async function unlessElsewhere(got: Tried, { elsewhere, project, run, job }: KeyRequest): Promise<Tried> {
  if (!('hold' in got) || elsewhere === undefined) return got
  const holder = await elsewhere({ project, key: got.hold.key, run, ...job === undefined ? {} : { job } })
  if (holder === null) return got
  await got.hold.end()
  return { holder }
}

const domainsOf = ({ project, domains = [] }: KeyRequest): string[] => [project, ...domains]
const nameOf = (domain: string, key: string): string =>
  createHash('sha256').update(`${domain}\0${key}`).digest('hex')

function tryLocks(request: KeyRequest, key: string, rests: Rests): Lock[] | { holder: Holder | null } {
  const locks: Lock[] = []
  // All in the same order, so that two that wait never wait for each other.
  for (const domain of domainsOf(request)) {
    const got = tryLocked(request, domain, key, rests)
    if ('holder' in got) {
      for (const { lock } of locks) lock.release()
      return got
    }
    locks.push(got)
  }
  return locks
}

function holdAll(locks: readonly Lock[], request: KeyRequest, key: string, lease: Lease | null): KeyHold {
  const holds = locks.map(({ lock, base }) => hold(lock, base, request, key, lease))
  return {
    key, term: holds[0]!.term, unsure: () => lease?.unsure() ?? '',
    async end() {
      // Those of this host at once, whoever waits for the rest.
      for (const hold of holds) hold.end()
      await lease?.end()
    },
    release() {
      for (const hold of holds) hold.release()
      lease?.release()
    },
  }
}

interface Lock { lock: LockDb; base: string }

function tryLocked(
  { lockDir, run }: KeyRequest, domain: string, key: string, rests: Rests,
): Lock | { holder: Holder | null } {
  const base = join(lockDir, nameOf(domain, key))
  const lock = tryLock(`${base}.lock`)
  if (lock === null) return { holder: readJson<Holder>(`${base}.json`) }
  const last = lock.state()
  const holder = readJson<Holder>(`${base}.json`)
  const own = last['run'] === undefined || last['run'] === run
  const rest = restOf(rests, base)
  const rested = holder === null ? isAbandoned(`${base}.json`, rest) : rest.isOver(holder)
  if (own || last['ended'] === '1' || rested) return { lock, base }
  lock.release()
  return { holder }
}

/** For a holder file that cannot be read. Where locks are node-local, a live holder may be writing it. */
function isAbandoned(path: string, rest: Rest): boolean {
  try {
    const stats = statSync(path, { throwIfNoEntry: false })
    return stats === undefined || rest.isUnchanged(`modified ${stats.mtimeMs}`)
  } catch {
    return rest.isUnchanged('inaccessible')
  }
}

const holderOf = ({ project, run, dir, job, isPassing }: KeyRequest, key: string, since: number): Holder => ({
  project, key, run, dir, ...job === undefined ? {} : { job }, host: hostName(), pid: process.pid, since,
  beat: wallMs(), ...isPassing?.() === true && { passing: true },
})

interface FileHold { term: number; end(): void; release(): void }

function hold(lock: LockDb, base: string, request: KeyRequest, key: string, lease: Lease | null): FileHold {
  const { run, dir } = request
  // By its mark, whoever gets this lock after us knows that we are gone from the lock servers, too.
  const state = (ended: '0' | '1'): Record<string, string> =>
    ({ run, dir, ended, ...lease === null ? {} : { mark: lease.mark } })
  const term = lock.advance(state('0'), (lease?.revision ?? 0) - 1)
  const since = wallMs()
  writeJson(`${base}.json`, holderOf(request, key, since))
  const stopHeartbeat = pollEvery(() => HOLDER_BEAT_MS, () => {
    try {
      // A reader that meets this write cannot read the file, and looks again.
      overwriteJson(`${base}.json`, holderOf(request, key, since))
    } catch {
      // A full disk cannot take the lock from us: the kernel holds it. Only the rest period may begin early.
    }
  })
  let held = true
  const free = (ended: boolean): void => {
    if (!held) return
    held = false
    stopHeartbeat()
    if (ended) {
      lock.advance(state('1'))
      rmSync(`${base}.json`, { force: true })
    }
    lock.release()
  }
  return { term, end: () => free(true), release: () => free(false) }
}

export function collision(project: string, key: string, holder: Holder): RankzeroError {
  const since = new Date(holder.since).toISOString()
  return new RankzeroError(
    'COLLISION',
    `run key '${key}' (project '${project}') is held by run ${holder.run} on host ${holder.host}, ` +
      `pid ${holder.pid}, since ${since}, run directory ${holder.dir}`,
    'wait for that run to end, choose another --key or --project, or use --on-collision wait or rename',
    { detail: { holder } },
  )
}
