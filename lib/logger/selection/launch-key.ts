/**
 * Keeps the ranks of a launch in one run if only some of them pass a key to resume.
 *
 * `rankzero run` opens a later run as soon as one rank begins it, and that run refuses a rank that has found
 * another. So the first rank in the job's log decides for the others.
 */
import { addToJobLog, readJobLog, type KeyLine } from '../../journal/job-runs.ts'
import { attach, type Attached, type Request } from './attach.ts'
import { readSettings } from '../settings.ts'
import { isFirst } from './where.ts'

const TOO_LATE = 'another rank has begun a run without the key to resume, so '
const REMEDY = '. Pass key and resume to init() on every rank.'

/** @throws RankzeroError as `attach` does. */
export function attachWithLaunch(request: Request, say: (line: string) => void): Attached {
  const { env, where, identity, settings, mode } = request
  const [key, { value, origin }] = [settings.key.value, settings.project]
  const project = origin.from === 'default' ? null : value
  const mine = key === null || mode === undefined ? null : { key, project, mode }
  const first = firstOfLaunch(request, mine)
  if (mine === null && first !== null) {
    const code = { key: first.key, project: first.project ?? undefined, dir: settings.dir }
    try {
      return attach({ ...request, settings: readSettings(code, env, () => {}), mode: first.mode }, say)
    } catch {
      // The rank that passed the key gets this error, and may handle it.
    }
  }
  if (mine === null || first !== null) return attach(request, say)
  if (!isFirst(where) && where.earlier !== where.meeting) {
    if (identity.rank === 0) say(`${TOO_LATE}this launch continues no earlier run${REMEDY}`)
    return attach({ ...request, mode: undefined }, say)
  }
  const found = attach(request, say)
  if (found.meeting !== where.meeting) say(`${TOO_LATE}its values are not in run ${found.run}${REMEDY}`)
  return found
}

function firstOfLaunch({ env, where, identity }: Request, wanted: KeyLine['wanted']): KeyLine['wanted'] {
  const { rank, worldSize, role } = identity
  if (worldSize === 1 || role || where.path === null || !where.launchId || !env.RANKZERO_MEETING)
    return wanted
  const launch = `${where.launchId}.${where.nth}`
  addToJobLog(where.path, { launch, rank, wanted })
  const lines = readJobLog<KeyLine>(where.path, launch)
  // A rank whose init() has thrown may call it again, with other options.
  return (lines.findLast((line) => line.rank === lines[0]?.rank) ?? { wanted }).wanted
}
