/**
 * Decides which run a job continues, before training starts (docs/guide/resume.md).
 *
 * It runs as a short process of its own: the supervisor and the clients do not load SQLite, and jobs that
 * resume nothing do not pay for it. The job's aggregator then opens the run. If the aggregator of another job
 * holds it, the job's agents deliver to that one (agent/discovery/follow.ts).
 */
import { dirname } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import { say } from '../../base/terminal.ts'
import { RESUME_MODES, type Attached } from '../../launch/attach.ts'
import { writeJson } from '../../lock/meeting.ts'
import { restartCount, unusedPath, type Unused } from '../../lock/resume.ts'
import { sha256 } from '../../rank/sha256.ts'
import { findRun, type FoundRun } from '../../reader/find-run.ts'
import { findByKey, findRequeued, reserve } from './find.ts'
import { admit } from './launch.ts'
import { look } from './look.ts'
import type { Caller } from './types.ts'

/** The run that the caller's job is in already: its supervisor opened it, or torchrun restarted the ranks. */
export interface Opened extends FoundRun {
  /** What the supervisor found, if it attached to the run. */
  attached: { key: string | null; resumed: boolean } | null
}

/** @throws RankzeroError USAGE, NO_SUCH_RUN, COLLISION, LOCK_HELD. */
export async function attach(caller: Caller, opened: Opened | null): Promise<Attached> {
  const { meeting, key, resume } = caller
  const none = { run: null, dir: null, meeting, resumed: false, lastStep: null, key, served: false }
  const found = await choose(caller, opened)
  if (found === null) {
    if (caller.isRemote) warnUnseen(caller)
    return none
  }
  const isOwn = found.run === opened?.run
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
    const { resumed, lastStep } = await admit(found, caller, isOwn, check)
    const answer = { ...none, ...found, lastStep, served: look(found).isServed }
    if (isOwn) return { ...answer, resumed: resumed || opened.attached?.resumed === true }
    if (opened === null) return { ...answer, resumed }
    if (opened.attached === null && look(opened).status?.members.length === 0) {
      writeJson(unusedPath(opened.dir), { resumed: found.dir, role: caller.role } satisfies Unused)
    }
    return { ...answer, resumed, meeting: sha256(`resume\0${meeting}\0${found.run}`).slice(0, 32) }
  } catch (error) {
    const isCollision = error instanceof RankzeroError && error.code === 'COLLISION'
    // The aggregator of a new run then picks a free key.
    if (isCollision && caller.onCollision === 'rename' && resume === 'allow') return none
    throw error
  }
}

async function choose(caller: Caller, opened: Opened | null): Promise<FoundRun | null> {
  const { resume, key, place } = caller
  if (opened?.attached && (key === null || key === opened.attached.key || resume === null)) return opened
  if (resume === null) return opened ?? (restartCount(place.env) > 0 ? findRequeued(caller) : null)
  if (!RESUME_MODES.includes(resume)) return named(caller, resume)
  if (key === null && resume === 'never') return opened
  if (key === null) {
    throw new RankzeroError(
      'USAGE',
      `resume is '${resume}', but no run key identifies the run to continue`,
      'pass --key or init(key=...), or set RANKZERO_KEY',
    )
  }
  const found = findByKey(caller, opened?.run ?? null)
  if (found !== null || caller.isRemote) return found
  if (resume === 'must') throw missing(caller)
  return reserve(caller, opened?.attached === null ? opened : null)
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

function named({ place, isSupervisor }: Caller, run: string): FoundRun {
  const found = findRun(place.dir, run)
  if (isSupervisor || dirname(found.dir) === place.dir) return found
  throw new RankzeroError(
    'USAGE',
    `the run to resume, ${found.dir}, is not in ${place.dir}`,
    `set RANKZERO_DIR to ${dirname(found.dir)}`,
  )
}

const missing = ({ key, project, place }: Caller): RankzeroError =>
  new RankzeroError(
    'NO_SUCH_RUN',
    `resume is 'must', but no run in ${place.dir} has key '${key}' (project '${project ?? 'default'}')`,
    "check the key, the project and the directory, or set resume to 'allow' to create the run",
  )
