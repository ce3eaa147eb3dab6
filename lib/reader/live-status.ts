import { existsSync } from 'node:fs'
import { PICTURE_FRESH_MS } from '../aggregator/limits.ts'
import { wallMs } from '../base/clock.ts'
import { BUCKET_SILENT_MS } from '../base/limits.ts'
import { processAlive } from '../base/platform.ts'
import { isHeld, isNetwork } from '../ledger/index.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { SILENT_AFTER_MS, WATCH_GIVE_UP_NODES_MS } from './limits.ts'
import { fencePath } from '../lock/meeting.ts'
import { incompleteWarning, isCopy, warnIncomplete, whyIncomplete } from '../query/copy.ts'
import {
  GOOD_HEALTH, NO_BOOKS, type MemberStatus, type ProcessStatus, type RunStatus,
} from '../record/run-status.ts'
import { readEdits, withEdits } from '../query/edits.ts'
import { mayRead, mayWrite } from './permissions.ts'
import { nameOf, parentOf, type FoundRun } from './find-run.ts'

/** The output of `rankzero status --json`. docs/contributing/storage.md describes the other fields. */
export interface ShownStatus extends RunStatus {
  /** One of the states in docs/reference/endings.md, such as `live`, `ended` or `interrupted`. */
  state: string
  /** rankzero's own processes. `alive` is null for those on other hosts. */
  processes: (ProcessStatus & { alive: boolean | null })[]
  /** Diagnosed problems and alerts. */
  findings: NonNullable<RunStatus['findings']>
  /** What to do when the run cannot end automatically. */
  remedy?: string
  /** Set by `rankzero status` if the run has ended and its derived files lack points. */
  unindexed?: true
  /** What is missing, if the directory is an incomplete copy of the run. */
  incomplete?: string
  /** Set by `rankzero status`: how to get the files that the run or its copy lacks. */
  missingAssets?: string
  /** Set by `rankzero archive`. */
  archived?: true
  /** Set if the run is shown as ended, although its job keeps it open and may continue it. */
  keptOpen?: true
}

/** For readers. Commands that change or wait for a run use the status as `lookAt` returns it. */
export function withTrialEnd(status: ShownStatus): ShownStatus {
  const { trial, state } = status
  if (trial === undefined) return status
  const timed = { ...status, endedAt: trial.endedAt }
  if (trial.finished !== true || (state !== 'live' && state !== 'draining')) return timed
  return { ...timed, state: 'ended', status: 'finished', keptOpen: true }
}

/** The aggregator's picture, with what it cannot know: whether it and its peers still live. */
export function lookAt(found: FoundRun, picture = readStatus(found.dir)): ShownStatus {
  const edited = withEdits(picture ?? unknown(found), readEdits(found.dir))
  // It may have been moved since.
  const lacking = whyIncomplete(found.dir, picture)
  warnIncomplete(found.dir, lacking)
  const status = {
    ...edited, dir: found.dir, findings: picture?.findings ?? [],
    ...lacking !== null && { incomplete: incompleteWarning(lacking) },
  }
  if (status.bucket !== undefined) return inBucket(found, status)
  const processes = status.processes
    .map((one) => ({ ...one, alive: one.pid === 0 ? null : processAlive(one) }))
  const ageMs = Math.max(0, wallMs() - status.updatedAt)
  const head = processes.findLast(({ role }) => role === 'aggregator')?.alive
  const isOver = status.state === 'ended'
  if (isOver || head === true || (head === null && ageMs < SILENT_AFTER_MS)) return { ...status, processes }
  const held = isServed(found.dir)
  // Another one has just followed, or it is in a container of this host, where its pid means nothing to us.
  if (held === true && ageMs < PICTURE_FRESH_MS) return { ...status, processes }
  const health = { ...GOOD_HEALTH, ...status.health, lag: null, stragglers: [], hang: null }
  const seen = { ...status, processes, health }
  // It has just begun, or reads the ledger before it paints.
  if (held === true) return { ...seen, state: status.updatedAt === 0 ? 'opening' : 'recovering' }
  const helper = processes.find(({ alive }) => alive === true) ?? livingRank(status)
  if (helper !== undefined) {
    const remedy = `its ${helper.role} (pid ${helper.pid}) is starting a new aggregator; if the run does not `
      + 'recover, run: rankzero doctor'
    return { ...seen, state: 'recovering', members: membersNow(status), remedy }
  }
  if (head === null && isCopy(found.dir, picture)) {
    const remedy = `this is a copy, so copy it again for newer values; if the job has died: ${syncOf(found)}`
    return { ...seen, state: 'silent', members: unheard(status, ageMs), remedy }
  }
  if (head === null && held === null) {
    const remedy = `if ${status.host} is permanently down: ${syncOf(found)}`
    return { ...seen, state: 'silent', members: unheard(status, ageMs), remedy }
  }
  // An agent of another node takes over what it can reach, after a while.
  const others = processes.some(({ role, host }) => role === 'agent' && host !== status.host)
  if (others && ageMs < WATCH_GIVE_UP_NODES_MS) return { ...seen, state: 'recovering' }
  return { ...seen, state: 'interrupted', members: membersNow(status), remedy: syncOf(found) }
}

/** Its processes are on another machine, or were, so only its commits tell whether it lives. */
function inBucket(found: FoundRun, status: RunStatus & Pick<ShownStatus, 'findings'>): ShownStatus {
  const seen = { ...status, processes: status.processes.map((one) => ({ ...one, alive: null })) }
  const silentMs = sourceOfRun(found.dir).knownAt(found.run) - (status.bucket?.heardAt ?? -Infinity)
  if (status.state === 'ended' || silentMs < BUCKET_SILENT_MS) return seen
  const members = status.members.map((one) => one.state === 'live' ? { ...one, state: 'gone' } : one)
  const health = { ...GOOD_HEALTH, ...status.health, lag: null, stragglers: [], hang: null }
  const remedy = `rankzero sync ${found.run} --dir ${status.bucket?.url}`
  return { ...seen, state: 'interrupted', members, health, remedy }
}

/** A trainer that lives starts an agent when it misses one. */
function livingRank({ members }: RunStatus): { role: string; pid: number } | undefined {
  const living = members.find((member) => member.state === 'live' && aliveNow(member) === true)
  return living === undefined ? undefined : { role: `rank ${living.rank}`, pid: living.pid }
}

/** Nobody is left to say so: ranks of this host that are not there any more are not live. */
const membersNow = ({ members }: RunStatus): MemberStatus[] => members.map((member) =>
  member.state === 'live' && aliveNow(member) === false ? { ...member, state: 'gone' } : member)

const aliveNow = ({ host, pid, procStart }: MemberStatus): boolean | null =>
  processAlive({ host, pid, procStart })

/** The picture has stood still since, and so has the age of their last record. */
const unheard = ({ members }: RunStatus, ageMs: number): MemberStatus[] => members.map((member) =>
  member.state !== 'live' ? member
    : { ...member, state: 'silent', lagMs: member.lagMs === null ? null : member.lagMs + ageMs })

/**
 * Whether an aggregator holds the run directory. Null: it cannot be told, since another user's lock is closed
 * to us, or since a free lock means nothing on a file system that may not share locks between hosts.
 */
function isServed(dir: string): boolean | null {
  const lock = fencePath(dir)
  if (!existsSync(lock)) return false
  if (!mayRead(lock)) return null
  return isHeld(lock) || (isNetwork(dir) ? null : false)
}

function syncOf(found: FoundRun): string {
  const sync = `rankzero sync ${nameOf(found)} --dir ${parentOf(found)}`
  return mayWrite(found.dir) ? sync : `ask the run's owner to run: ${sync}`
}

/** A run whose aggregator was gone before its first picture. `fault`: why its ledger does not tell more. */
export function unknown({ run, dir }: FoundRun, fault: string | null = null): RunStatus {
  return {
    run,
    key: '',
    project: '',
    name: '',
    dir,
    host: '',
    term: 0,
    state: 'opening',
    status: null,
    reason: null,
    fault,
    ranks: 0,
    startedAt: 0,
    endedAt: null,
    updatedAt: 0,
    failed: [],
    processes: [],
    members: [],
    params: [],
    metricCount: 0,
    metrics: [],
    backends: [],
    books: NO_BOOKS,
    health: GOOD_HEALTH,
  }
}
