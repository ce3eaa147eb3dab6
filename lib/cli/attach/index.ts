/**
 * Decides which run a job continues, before training starts (docs/guide/resume.md).
 *
 * It runs as a short process of its own: the supervisor and the clients do not load SQLite, and jobs that
 * resume nothing do not pay for it. The job's aggregator then opens the run. If the aggregator of another job
 * holds it, the job's agents deliver to that one (agent/discovery/follow.ts).
 */
import { dirname } from 'node:path'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { say } from '../../base/terminal.ts'
import { RESUME_MODES, type Attached, type Provisional } from '../../launch/selection/attach.ts'
import { fullDiskOf, fullDiskText } from '../../ledger/full-disk.ts'
import { writeJson } from '../../ledger/json-file.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { restartCount, unusedPath, type Unused } from '../../lock/resume.ts'
import { mustBeComplete } from '../../query/copy.ts'
import { sha256 } from '../../rank/sha256.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { runToResume } from '../../reader/run-to-resume.ts'
import { awaitStartingRun } from '../../reader/starting-run.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { givenKeyOf } from '../../record/run-id.ts'
import { closedPath, mustHaveAccess } from './access.ts'
import type { InBucket } from './bucket.ts'
import { consoleSizes } from './console.ts'
import { findByKey, findRequeued, findsAliases, projectOf, reserve } from './find.ts'
import { admit, isOfOwnLaunch, isTakenByOther } from './launch.ts'
import { awaitStored, hasData, look } from './look.ts'
import { findStage, isFinished, laterStages } from './stages.ts'
import type { Caller, StageCall } from './types.ts'

/** The run that the caller's job is in already: its supervisor opened it, or torchrun restarted the ranks. */
export interface Opened extends FoundRun {
  /** What the supervisor found, if it attached to the run. */
  attached: Pick<Attached, 'key' | 'resumed' | 'provisional' | 'stagesSince'> | null
}

/** @throws RankzeroError USAGE, NO_SUCH_RUN, COLLISION, LOCK_HELD, NOT_WRITABLE, UNAVAILABLE. */
export async function attach(caller: Caller, opened: Opened | null): Promise<Attached> {
  if (!isBucketDir(caller.place.dir)) return attachTo(caller, opened, null)
  const { withBucket } = await import('./bucket.ts')
  return withBucket(caller, (bucket) => attachTo(caller, opened, bucket))
}

async function attachTo(caller: Caller, opened: Opened | null, bucket: InBucket | null): Promise<Attached> {
  const { meeting, key, resume } = caller
  const none = { run: null, dir: null, meeting, resumed: false, lastStep: null, key, served: false }
  if (caller.stage !== undefined) return { ...none, ...(await attachStage(caller, caller.stage, bucket)) }
  if (caller.earlier) await awaitStored(caller.place, caller.earlier)
  const { found, provisional } = await choose(caller, opened, bucket)
  if (found === null) {
    if (resume === null) await bucket?.verify()
    if (caller.isRemote && provisional === undefined && bucket === null) warnUnseen(caller)
    return { ...none, ...(provisional && { provisional }) }
  }
  const isOwn = found.run === opened?.run
  if (!isOwn && isOfOwnLaunch(found, caller)) return { ...none, ...found, served: true }
  if (!isOwn && resume !== 'never') {
    mustHaveAccess(found)
    mustBeComplete(found.dir)
  }
  const check = (exists: boolean): void => {
    if (isOwn) return
    if (resume === 'must' && !exists) throw missing(caller)
    if (resume !== 'never' || !exists) return
    throw new RankzeroError(
      'COLLISION',
      `resume is 'never', but run ${found.run} already has key '${key}'`,
      "choose another key, or set resume to 'allow'",
    )
  }
  try {
    const guest = isOwn ? null : (bucket?.asGuest(found) ?? null)
    if (guest === null && (resume !== 'never' || isOwn)) await bucket?.awaitTurn(found, isOwn)
    const { resumed, lastStep, continuation, at, members } = await admit(guest ?? found, caller, isOwn, check)
    const isStaged = !isOwn && resumed && (await hasStages(found, caller, bucket))
    const stagesSince = isOwn ? opened.attached?.stagesSince : isStaged ? at : undefined
    const answer = {
      ...none,
      ...found,
      lastStep,
      continuation,
      served: look(guest ?? found).isServed,
      ...(guest && {
        dir: guest.dir,
        meeting: sha256(`guest\0${meeting}\0${found.run}\0${caller.role}`).slice(0, 32),
      }),
      ...(stagesSince !== undefined && { stagesSince }),
      ...(key === null && { storedKey: storedKeyOf(found) }),
      ...(caller.isSupervisor && {
        before: { processes: members, console: consoleSizes(guest ?? found, caller) },
      }),
      // A run that another node of this job has just created will get whatever project the script names.
      ...(provisional && resumed && { provisional }),
    }
    if (isOwn) return { ...answer, resumed: resumed || opened.attached?.resumed === true }
    if (opened === null && !(await leavesHeadRun(caller, found, resumed))) return { ...answer, resumed }
    if (opened?.attached === null && look(opened).status?.members.length === 0) {
      writeJson(unusedPath(opened.dir), { resumed: found.dir, role: caller.role } satisfies Unused)
    }
    return { ...answer, resumed, meeting: sha256(`resume\0${answer.meeting}\0${found.run}`).slice(0, 32) }
  } catch (error) {
    const errno = fullDiskOf(error)
    if (errno !== null && !isOwn && hasData(found, caller.place)) {
      const why = `cannot continue run ${found.run}: ${fullDiskText(errno, found.dir)}`
      throw new RankzeroError('NOT_WRITABLE', why, 'free space, and start the job again', { cause: error })
    }
    const isCollision = error instanceof RankzeroError && error.code === 'COLLISION'
    // The aggregator of a new run then picks a free key.
    if (isCollision && caller.onCollision === 'rename' && resume === 'allow') return none
    throw error
  }
}

/** For a rank that does not see the run which its job has opened. */
async function leavesHeadRun(caller: Caller, found: FoundRun, resumed: boolean): Promise<boolean> {
  if (caller.headRun === undefined) return false
  const run = await caller.headRun()
  // A node that shares the directory would see the head's run. In a bucket, that run has no earlier job.
  return run === null ? resumed || !caller.isRemote : run !== found.run
}

async function hasStages(found: FoundRun, caller: Caller, bucket: InBucket | null): Promise<boolean> {
  const { status } = look(found)
  if (caller.role !== DEFAULT_ROLE || caller.isPool || status?.stage?.of !== found.run) return false
  // Listing a bucket is expensive, and a job that was interrupted in its first run has rarely had another.
  if (isFinished(status)) await bucket?.fetchAll()
  return status.stage.outlived === true || laterStages(found).length > 0
}

/** Empty if the caller stays in the first run, to which its job is admitted already. */
async function attachStage(
  caller: Caller,
  stage: StageCall,
  bucket: InBucket | null,
): Promise<Partial<Attached>> {
  const found = await findStage(caller, stage)
  if (stage.isFirst && found?.run === stage.of) return {}
  // Each job of a run has the same rendezvous IDs, but may use them for other stages.
  const meeting = sha256(`stage\0${caller.meeting}\0${stage.since}`).slice(0, 32)
  if (found === null) return { meeting }
  mustHaveAccess(found)
  mustBeComplete(found.dir)
  await bucket?.awaitTurn(found, false)
  const { resumed, lastStep, continuation } = await admit(found, { ...caller, job: meeting }, false, () => {})
  return { ...found, meeting, resumed, lastStep, continuation }
}

interface Choice {
  found: FoundRun | null
  provisional?: Provisional
}

async function choose(caller: Caller, opened: Opened | null, bucket: InBucket | null): Promise<Choice> {
  const { resume, key, place } = caller
  if (opened !== null && (isConfirmed(opened, caller) || isKnownAs(opened, caller))) return { found: opened }
  if (resume === null) return { found: opened ?? (restartCount(place.env) > 0 ? findRequeued(caller) : null) }
  if (!RESUME_MODES.includes(resume)) return { found: named(caller, resume) }
  if (key === null && resume === 'never') return { found: opened }
  if (key === null) {
    throw new RankzeroError(
      'USAGE',
      `resume is '${resume}', but no run key identifies the run to continue`,
      'pass --key or init(key=...), or set RANKZERO_KEY',
    )
  }
  if (!caller.isRemote) awaitStartingRun(place.dir, key)
  await bucket?.fetchByKey(key, opened?.run ?? null)
  const keyed = findByKey(caller, opened?.run ?? null)
  if (caller.isSupervisor && caller.project === null && keyed.size > 0) return guess(caller, keyed)
  const [left, another] = [...keyed.values()].filter((one) => leavesProject(one, caller))
  const found = keyed.get(projectOf(caller)) ?? (another ? null : (left ?? null))
  if (found !== null || caller.isRemote) return { found }
  if (resume === 'must') throw missing(caller)
  const claim = async (run: string): Promise<void> => bucket?.claim(key, run)
  return { found: await reserve(caller, opened?.attached === null ? opened : null, claim) }
}

/** Whether the script asks for the run that its supervisor has chosen. */
function isConfirmed(opened: Opened, caller: Caller): boolean {
  const { attached } = opened
  if (attached === null) return false
  if (caller.key !== null && caller.key !== attached.key && caller.resume !== null) return false
  const { provisional } = attached
  if (provisional === undefined || leavesProject(opened, caller)) return true
  return (provisional.project ?? caller.defaultProject) === projectOf(caller)
}

/** The caller leaves it to rank 0 to name the project, as the earlier ranks of that run did. */
const leavesProject = (found: FoundRun, { project, seat, isSupervisor }: Caller): boolean =>
  project === null && seat !== '0' && !isSupervisor && look(found).status?.stage?.leavesProject === true

/** Whether the script asks for it by a key that an earlier launch has passed, or by its ID. */
function isKnownAs(opened: Opened, caller: Caller): boolean {
  if (caller.key === null || !findsAliases(caller)) return false
  if (caller.earlier === caller.meeting || caller.key === opened.run) return true
  const status = opened.attached === null ? null : look(opened).status
  return status?.project === projectOf(caller) && status.aliases?.includes(caller.key) === true
}

/**
 * A supervisor does not know the project that its script will pass to init(). If one project has the key, it
 * opens that run, and init() confirms or corrects the choice. Otherwise init() chooses.
 */
function guess(caller: Caller, keyed: ReadonlyMap<string, FoundRun>): Choice {
  const { resume, name, onCollision, defaultProject } = caller
  const [project, found] = keyed.entries().next().value!
  const isNamed = project !== defaultProject
  const { status } = look(found)
  // The run may be another project's, so it must neither stop this job nor reach this job's trackers.
  const isNew = (one: string): boolean => one !== 'local' && !status?.backends.some((own) => own.name === one)
  const stopsJob = (): boolean =>
    resume === 'never' || closedPath(found) !== undefined || isTakenByOther(found, caller)
  const isUnsafe = isNamed && (caller.backends.some(isNew) || stopsJob())
  return {
    found: keyed.size > 1 || isUnsafe ? null : found,
    provisional: {
      resume,
      name,
      'on-collision': onCollision,
      project: isNamed ? project : null,
      leavesProject: status?.stage?.leavesProject,
    },
  }
}

/** Once per node. It cannot tell a directory that is not shared from a head node that has yet to start. */
function warnUnseen({ resume, isSupervisor, place: { dir, env } }: Caller): void {
  const isRestart = Number(env['TORCHELASTIC_RESTART_COUNT']) > 0
  if (resume === 'never' && !isRestart) return
  const hasSupervisorWarned = env['RANKZERO_MEETING'] && (env['RANKZERO_RESUME'] || restartCount(env) > 0)
  if (!isSupervisor && (hasSupervisorWarned || Number(env['LOCAL_RANK']) > 0)) return
  say(
    `this node sees no run to resume in ${dir}. If the head node resumes one, run.resumed is false and ` +
      'calls without a step start at 0 here; put the directory on shared storage, or pass step= to log()',
  )
}

function storedKeyOf({ dir }: FoundRun): string | null {
  const status = readStatus(dir)
  return status && givenKeyOf(status)
}

function named({ place, isSupervisor }: Caller, run: string): FoundRun {
  const found = runToResume(place.dir, run)
  if (isSupervisor || dirname(found.dir) === place.dir) return found
  throw new RankzeroError(
    'USAGE',
    `the run to resume, ${found.dir}, is not in ${place.dir}`,
    `set RANKZERO_DIR to ${dirname(found.dir)}`,
  )
}

const missing = (caller: Caller): RankzeroError =>
  new RankzeroError(
    'NO_SUCH_RUN',
    `resume is 'must', but no run in ${caller.place.dir} has key '${caller.key}' ` +
      `(project '${projectOf(caller)}')`,
    "check the key, the project and the directory, or set resume to 'allow' to create the run",
  )
