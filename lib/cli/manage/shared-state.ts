/** What a run keeps outside its directory: journals, spools, locks, resume records and MLflow events. */
import { existsSync, lstatSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { whyNotOurs } from '../../base/files.ts'
import { listStandbys, openReader, pendingDirs, shmDir } from '../../journal/index.ts'
import { journalName } from '../../journal/place.ts'
import { readBacklog } from '../../launch/backlog/backlog.ts'
import type { Undelivered } from '../../launch/backlog/core-backlog.ts'
import { tryLock } from '../../ledger/index.ts'
import { readJson } from '../../ledger/json-file.ts'
import { readEndpoint } from '../../ledger/run-directory.ts'
import { findMeeting, readMeeting, readShared, removeMeeting, removeShared } from '../../lock/meeting.ts'
import { resumeDir } from '../../lock/resume.ts'
import { meetingOfRun } from '../../rank/meeting.ts'
import { formerOf, listRuns, parentOf, type FoundRun } from '../../reader/find-run.ts'
import { homeOf } from '../sync/copies.ts'

export interface SharedState {
  run: string
  parent: string
  /** Directories that hold spools, and journals that did not fit in shared memory. */
  pending: string[]
  lockDirs: readonly string[]
  /** Processes of the run that have records on this node. */
  backlog: Undelivered[]
  meetings: string[]
}

/** Null if the directory is one of several copies of the run, since the others still need that state. */
export function findSharedState(found: FoundRun, lockDirs: readonly string[]): SharedState | null {
  const [{ run, dir }, parent] = [found, parentOf(found)]
  const isCopy = (other: FoundRun): boolean => other.run === run && other.dir !== dir
  if (homeOf(found, lockDirs) !== null || listRuns(parent).some(isCopy)) return null
  const parents = [parent, formerOf(found)]
  const last = readEndpoint(dir)?.meeting ?? ''
  const own = meetingOfRun(run, process.getuid?.() ?? 0)
  // A later job can have the same rendezvous ID, and its journals are not this run's.
  const meetings = last !== own && findMeeting(lockDirs, last)?.run === run ? [own, last] : [own]
  const all = [null, ...meetings].flatMap((meeting) => readBacklog({ run, dir, meeting, parents }, true))
  // An agent may outlive its run, and then removes its own journal.
  const left = all.filter(({ origin, isAlive }) => origin.role !== 'agent' || !isAlive)
  const backlog = [...new Map(left.map((one) => [one.origin.instance, one])).values()]
  const pending = [...new Set(parents.flatMap(pendingDirs))]
  return { run, parent, pending, lockDirs, backlog, meetings }
}

export function removeSharedState(state: SharedState): void {
  const { run, parent, lockDirs, meetings } = state
  removeBacklog(state)
  for (const lockDir of lockDirs.filter((one) => whyNotOurs(one) === null)) {
    freeKeys(lockDir, run)
    for (const id of meetings) if (readMeeting(lockDir, id)?.run === run) removeMeeting(lockDir, id)
  }
  for (const id of meetings) if (readShared(parent, id)?.run === run) removeShared(parent, id)
  const records = resumeDir(parent)
  const isOurs = (name: string): boolean =>
    /^(key|job)-\w+\.json$/.test(name) && namesRun(join(records, name), run)
  removeEntries(records, isOurs)
  for (const job of namesIn(records).filter((name) => name.startsWith('slurm-'))) {
    removeEntries(join(records, job), (name) => name.startsWith(`${run}.`))
  }
  // MLflow IDs have no dots, and those of nested runs add a number to that of the run with their data.
  const mlflowId = run.replaceAll('.', '_')
  const isMlflowId = (name: string): boolean => name === mlflowId || name.startsWith(`${mlflowId}-`)
  const mlflow = join(parent, '.mlflow')
  removeEntries(mlflow, isMlflowId)
  if (namesIn(mlflow).includes('.claims')) removeEntries(join(mlflow, '.claims'), isMlflowId)
}

function removeBacklog({ backlog, pending }: SharedState): void {
  for (const { origin } of backlog) {
    for (const place of [shmDir(process.env), ...pending]) {
      removeEntries(join(place, origin.meeting), (name) => name.startsWith(`${origin.instance}.`))
      const standby = listStandbys(place).find(({ instance }) => instance === origin.instance)
      const journal = standby?.path ?? join(place, journalName(origin.instance))
      if (!existsSync(journal)) continue
      const reader = openReader(journal)
      try {
        reader.remove()
      } finally {
        reader.close()
      }
    }
  }
}

/** Without an end mark, the key of a crashed run stays reserved for a while. */
function freeKeys(lockDir: string, run: string): void {
  for (const name of namesIn(lockDir).filter((one) => /^[0-9a-f]{64}\.json$/.test(one))) {
    const holder = join(lockDir, name)
    const lock = namesRun(holder, run) ? tryLock(holder.replace(/json$/, 'lock')) : null
    try {
      if (lock?.state()['run'] !== run) continue
      lock.advance({ ...lock.state(), ended: '1' })
      rmSync(holder, { force: true })
    } finally {
      lock?.release()
    }
  }
}

const namesRun = (path: string, run: string): boolean => readJson<{ run?: string }>(path)?.run === run

/** Empty for a symbolic link, so that nothing is deleted through one. */
function namesIn(directory: string): string[] {
  try {
    return lstatSync(directory).isDirectory() ? readdirSync(directory) : []
  } catch {
    return []
  }
}

function removeEntries(directory: string, matches: (name: string) => boolean): void {
  for (const name of namesIn(directory).filter(matches)) {
    rmSync(join(directory, name), { recursive: true, force: true })
  }
}
