/**
 * The file in which the loggers of one node say which runs of their job they have begun (rank/job.ts).
 *
 * One JSON line each, appended by one write, so that the order of the lines is the same for all who read it.
 * The supervisor reads it to know of each run; whoever ends the job on this node (supervisor or agent)
 * removes it. In shared memory only, also where journals are on a disk: that may hang, and nobody waits for
 * it here. Without the file all goes on: then a process that is started again counts its runs from the first.
 */
import { closeSync, constants, mkdirSync, openSync, readFileSync, statSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { whyNotOurs } from '../base/files.ts'
import { isInMemory, shmDir } from './index.ts'
import { JOB_RUNS_BYTES_MAX } from './limits.ts'
import type { JobRun } from '../rank/index.ts'

const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants

export function jobRunsPath(env: NodeJS.ProcessEnv, job: string): string {
  const shm = shmDir(env)
  return join(isInMemory(shm) ? shm : shmDir({}), `${job}.runs`)
}

/** In order; `launch`: of this one only. What cannot be read is nothing. */
export function readJobRuns(path: string, launch?: string): JobRun[] {
  try {
    if (whyNotOurs(dirname(path)) !== null || statSync(path).size > JOB_RUNS_BYTES_MAX) return []
    return readFileSync(path, 'utf8').split('\n').flatMap(parsed)
      .filter((one) => launch === undefined || one.launch === launch)
  } catch {
    return []
  }
}

/** Never throws: where it cannot be written, nobody reads it. */
export function addJobRun(path: string, one: JobRun): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    if (whyNotOurs(dirname(path)) !== null) return
    const fd = openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW, 0o600)
    try {
      writeSync(fd, `${JSON.stringify(one)}\n`)
    } finally {
      closeSync(fd)
    }
  } catch {
    // Full, or not ours.
  }
}

/** Half written by a killed process, or of another version: not a line. */
function parsed(line: string): JobRun[] {
  try {
    const one = JSON.parse(line) as Partial<JobRun>
    const isWhole = typeof one.base === 'string' && typeof one.meeting === 'string'
      && Number.isSafeInteger(one.nth) && Number.isSafeInteger(one.rank) && Number.isSafeInteger(one.pid)
    return isWhole ? [one as JobRun] : []
  } catch {
    return []
  }
}
