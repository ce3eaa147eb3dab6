/** Copies of each node's job log in the shared directory, which place a Slurm step (rank/steps.ts). */
import { mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { readOwn } from '../base/files.ts'
import { hostName } from '../base/platform.ts'
import type { NodeLog } from '../rank/steps.ts'
import { bootId } from './index.ts'
import { readJobLog, sizeOfJobLog, type LoggedClaim } from './job-runs.ts'
import { JOB_RUNS_BYTES_MAX } from './limits.ts'
import { isRunning } from './process.ts'

const SUFFIX = '.node'

/** @param mark The supervisor's, which ends with the boot ID of its node. */
export function readOwnLog(path: string, mark: string): NodeLog & { live: LoggedClaim[] } {
  const events = readJobLog(path, mark)
  const claims = events.filter((event) => 'home' in event)
  const known = new Set(claims.flatMap(({ exited }) => exited))
  const live = claims.filter(({ claim, pid, start }) => !known.has(claim) && isRunning(pid, start))
  const exited = claims.filter((one) => !live.includes(one)).map(({ claim }) => claim)
  return { events, exited, live, hasSupervisor: mark.endsWith(bootId()) }
}

export const readOtherLogs = (dir: string): NodeLog[] =>
  readdirSync(dir)
    .filter((name) => name.endsWith(SUFFIX) && name !== hostName() + SUFFIX)
    .map((name) => JSON.parse(readOwn(join(dir, name), 2 * JOB_RUNS_BYTES_MAX).toString()) as NodeLog)

/**
 * Returns a function that updates this node's copy if the log has grown or a rank has exited.
 * @param dir Named after the supervisor's mark.
 */
export function logPublisher(path: string, dir: string): () => void {
  let last = { size: 0, live: [] as LoggedClaim[] }
  return () => {
    const size = sizeOfJobLog(path)
    if (size === 0 || (size === last.size && last.live.every(({ pid, start }) => isRunning(pid, start))))
      return
    const { live, ...log } = readOwnLog(path, basename(dir))
    const copy = join(dir, hostName() + SUFFIX)
    try {
      // The supervisor removes the directory at its end, so an exit alone must not create it again.
      if (size !== last.size) mkdirSync(dir, { recursive: true, mode: 0o700 })
      writeFileSync(`${copy}.tmp`, JSON.stringify(log), { mode: 0o600 })
      renameSync(`${copy}.tmp`, copy)
    } catch {
      // The next step reports it if the directory cannot be written.
    }
    last = { size, live }
  }
}
