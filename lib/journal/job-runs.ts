/**
 * The log of a job's launches and runs on this node (rank/placement.ts).
 *
 * One JSON line each, appended by one write, so that the order of the lines is the same for all who read it.
 * The supervisor reads it to know of each run; whoever ends the job on this node (supervisor or agent)
 * removes it. In shared memory only, also where journals are on a disk: that may hang, and nobody waits for
 * it here. Without the file, each launch takes itself for the first.
 */
import {
  closeSync, constants, mkdirSync, openSync, readdirSync, readFileSync, statSync, writeSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { whyNotOurs } from '../base/files.ts'
import { isInMemory, shmDir } from './index.ts'
import { JOB_LOG_KEPT_MS, JOB_RUNS_BYTES_MAX } from './limits.ts'
import { isRunning, removeFile } from './process.ts'
import type { JobEvent, JobRun, NodeClaim, RunClaim } from '../rank/index.ts'

/** `start` is the `procStart` of `pid`, and `launch` is as in `JobRun`. */
export type LoggedClaim =
  Extract<JobEvent, RunClaim> & { pid: number; start: number; thread: number; launch: string }
export type JobLine =
  LoggedClaim | JobRun | (Extract<JobEvent, { trained: string } | { decided: string }> & { launch: string })

/**
 * A rank of a launch with undeclared nodes, or the run that its supervisor has found
 * (launch/selection/peers.ts).
 */
export type NodeLine =
  ((NodeClaim & { at: number }) | { run: string; isSameHost: boolean; laterRun?: string | undefined })
  & { launch: string }
export const nodesScope = (mark: string): string => `${mark} nodes`

/** A supervisor that is declared as node 0 (launch/selection/declared.ts). */
export interface SeatLine { launch: string; pid: number; start: number }

/** What a read has waited for in vain (reader/pending-programs.ts). */
export interface TimeoutLine { launch: string; timedOut: string[] }

type AnyLine = JobLine | KeyLine | NodeLine | SeatLine | TimeoutLine

/** What a rank is about to resume (logger/selection/launch-key.ts). `launch` names one run of one launch. */
export interface KeyLine {
  launch: string
  rank: number
  wanted: { key: string; project: string | null; mode: string } | null
}

const { O_WRONLY, O_APPEND, O_CREAT, O_NOFOLLOW } = constants

export function jobRunsPath(env: NodeJS.ProcessEnv, job: string): string {
  const shm = shmDir(env)
  return join(isInMemory(shm) ? shm : shmDir({}), `${job}.runs`)
}

/** In order; `launch`: of this one only. What cannot be read is nothing. */
export function readJobLog<Line extends AnyLine = JobLine>(path: string, launch?: string): Line[] {
  try {
    if (whyNotOurs(dirname(path)) !== null) return []
    return readFileSync(path).toString('utf8', 0, JOB_RUNS_BYTES_MAX).split('\n')
      .filter((line) => line.includes(launch ?? '')).flatMap(parsed<Line>)
      .filter((one) => launch === undefined || one.launch === launch)
  } catch {
    return []
  }
}

export function sizeOfJobLog(path: string): number {
  try {
    return statSync(path, { throwIfNoEntry: false })?.size ?? 0
  } catch {
    return 0
  }
}

export const readJobRuns = (path: string, launch?: string): JobRun[] =>
  readJobLog(path, launch).filter((line) => 'meeting' in line)

/** Never throws: where it cannot be written, nobody reads it. */
export function addToJobLog(path: string, one: AnyLine): void {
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

/** Whether a live rank has yet to end its run, so that others of its launch may still come. */
function isInUse(path: string): boolean {
  const ended = new Set(readJobRuns(path).flatMap(({ claim, exit }) => exit == null ? [] : [claim]))
  return readJobLog(path).some((one) =>
    'home' in one && one.world > 1 && !ended.has(one.claim) && isRunning(one.pid, one.start))
}

/**
 * For an agent that leaves a node without a supervisor. One on another node may start a further launch here,
 * and never says when it ends, so its log stays until a later agent finds it expired.
 */
export function releaseJobLog(path: string, hasRemoteSupervisor: boolean): void {
  if (!hasRemoteSupervisor && !isInUse(path)) removeFile(path)
  try {
    for (const name of readdirSync(dirname(path)).filter((one) => one.endsWith('.runs'))) {
      const other = join(dirname(path), name)
      if (wallMs() - statSync(other).mtimeMs > JOB_LOG_KEPT_MS && !hasLiveProcess(other)) removeFile(other)
    }
  } catch {
    // Another agent is doing the same.
  }
}

const hasLiveProcess = (path: string): boolean =>
  readJobLog(path).some((one) => 'home' in one && isRunning(one.pid, one.start))

/** A full file system may cut a line short. */
function parsed<Line extends AnyLine>(line: string): Line[] {
  try {
    const one = JSON.parse(line) as Line
    return typeof one.launch === 'string' ? [one] : []
  } catch {
    return []
  }
}
