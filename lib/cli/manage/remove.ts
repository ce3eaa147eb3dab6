/**
 * Deletes a run. Its directory is renamed while the run's lock is held, so readers and a resume see all of
 * the run or none of it. Artifact versions are in the shared store, which is not touched.
 */
import { lstatSync, readlinkSync, renameSync, unlinkSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { removeAbandoned, temporaryPath } from '../../base/temporary.ts'
import { syncDirectory } from '../../ledger/durable.ts'
import { readEndpoint, readStatus } from '../../ledger/run-directory.ts'
import { fencePath } from '../../lock/meeting.ts'
import { waitForLock } from '../../lock/wait.ts'
import { listRuns, nameOf, parentOf, type FoundRun } from '../../reader/find-run.ts'
import { lookAt, type ShownStatus } from '../../reader/live-status.ts'
import { isRunId } from '../../record/run-id.ts'
import type { Removal } from '../../ui/model/core-manage.ts'
import { REMOVE_LOCK_MS } from '../limits.ts'
import { isDelivered } from '../sync/deliver.ts'
import { foreignFilesOf } from './foreign-files.ts'
import { findSharedState, removeSharedState, type SharedState } from './shared-state.ts'
import { mustBeWritable } from './target.ts'

const syncOf = (found: FoundRun): string => `rankzero sync ${nameOf(found)} --dir ${parentOf(found)}`

/** Deletes runs for one command or request. */
export class Remover {
  readonly #lockDirs: readonly string[]
  /** Directories of ended runs. They copy no history, so their status is read only once. */
  readonly #ended = new Set<string>()

  constructor(lockDirs: readonly string[]) {
    this.#lockDirs = lockDirs
  }

  /** What deleting the run would mean. @throws RankzeroError LOCK_HELD, USAGE or OUTPUT if it is refused. */
  check(found: FoundRun): Removal {
    return this.#inspect(found).removal
  }

  /** @throws RankzeroError as `check`. */
  async remove(found: FoundRun): Promise<Removal> {
    const { removal, shared } = this.#inspect(found)
    if (removal.linkTo !== null) {
      unlinkSync(found.dir)
      return removal
    }
    const seen = readEndpoint(found.dir)?.term
    // An aggregator keeps the lock for a moment after its run has ended.
    const lock = await waitForLock(fencePath(found.dir), REMOVE_LOCK_MS)
    if (lock === null) throw inUse(found, 'is in use by another process')
    const trash = join(parentOf(found), '.removed')
    const hidden = temporaryPath(trash)
    try {
      if (readEndpoint(found.dir)?.term !== seen) throw inUse(found, 'was just resumed')
      if (isBucketRun(found.dir)) await (await import('../../bucket/manage.ts')).removeFromBucket(found.dir)
      hide(found, hidden)
    } finally {
      // NFS cannot remove a directory while one of its files is open.
      lock.release()
    }
    try {
      syncDirectory(parentOf(found))
      if (shared !== null) removeSharedState(shared)
      await rm(hidden, { recursive: true, force: true })
      removeAbandoned(trash)
    } catch (cause) {
      throw new RankzeroError(
        'OUTPUT',
        `run ${found.run} was deleted, but some of its files remain: ${messageOf(cause)}`,
        `delete ${hidden} to free the space`,
        { cause },
      )
    }
    return removal
  }

  #inspect(found: FoundRun): { removal: Removal; shared: SharedState | null } {
    const { run, dir } = found
    // Readers accept any directory with a status.json, which other programs write too.
    if (!isRunId(run) && readEndpoint(dir)?.ledger === undefined) {
      throw new RankzeroError(
        'USAGE',
        `${dir} is not a run directory, so it cannot be deleted`,
        'specify a run ID',
      )
    }
    mustBeWritable(found, parentOf(found))
    const status = lookAt(found)
    const about = { run, dir, name: status.name === run ? '' : status.name, linkTo: null, undelivered: false }
    if (lstatSync(dir).isSymbolicLink()) {
      return { removal: { ...about, linkTo: readlinkSync(dir) }, shared: null }
    }
    mustBeWritable(found, dir)
    mustBeOver(found, status)
    const shared = findSharedState(found, this.#lockDirs)
    const backlog = shared?.backlog ?? []
    if (backlog.some(({ isAlive }) => isAlive)) throw inUse(found, 'has a process that is still running')
    this.#mustHaveNoCopyingFork(found)
    const foreignFiles = foreignFilesOf(dir)
    const removal: Removal = {
      ...about,
      undelivered: backlog.length > 0 || !isDelivered(status),
      ...(foreignFiles.count > 0 && { foreignFiles }),
      ...(status.assets !== undefined && { keepsAssets: true }),
    }
    return { removal, shared }
  }

  #mustHaveNoCopyingFork(found: FoundRun): void {
    for (const other of listRuns(parentOf(found))) {
      const status = this.#ended.has(other.dir) ? null : readStatus(other.dir)
      if (status?.state === 'ended') this.#ended.add(other.dir)
      else if (status?.fork?.run === found.run && status.fork.state === 'copying') {
        throw new RankzeroError(
          'LOCK_HELD',
          `run ${found.run} cannot be deleted: its fork ${other.run} is still copying its history`,
          `wait for the copy, or if the fork was interrupted, run: ${syncOf(other)}`,
        )
      }
    }
  }
}

const inUse = ({ run }: FoundRun, why: string): RankzeroError =>
  new RankzeroError(
    'LOCK_HELD',
    `run ${run} ${why}, so it cannot be deleted`,
    'stop the job or wait for it to end',
  )

function mustBeOver(found: FoundRun, { state, host }: ShownStatus): void {
  if (state === 'ended' || state === 'interrupted') return
  if (state !== 'silent') throw inUse(found, 'is live')
  throw new RankzeroError(
    'LOCK_HELD',
    `run ${found.run} may still be live on ${host}, so it cannot be deleted`,
    `if that host is permanently down, first run: ${syncOf(found)}`,
  )
}

function hide({ run, dir }: FoundRun, hidden: string): void {
  try {
    renameSync(dir, hidden)
  } catch (cause) {
    const fix = `check the permissions of ${dir} and its parent`
    throw new RankzeroError('OUTPUT', `cannot delete run ${run}: ${messageOf(cause)}`, fix, { cause })
  }
}
