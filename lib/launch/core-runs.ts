/**
 * The runs of a job as this node's supervisor sees them: which there are, and which of them are over while
 * COMMAND goes on. Pure.
 *
 * In: what the loggers of this node say they have begun and ended (rank/job.ts). Out: the runs, in order.
 * Invariants: a run is over only when nobody of this node who may still log to it lives; the newest run of
 * the job stays open until COMMAND is over or its processes begin another, since they may be started again.
 */
import { JOIN_TIMEOUT_MS } from '../base/limits.ts'
import type { JobRun } from '../rank/index.ts'

export interface RunOfJob {
  meeting: string
  /** Process ids of those who log to it, with their present place: none of them goes back. */
  pids: number[]
  over: boolean
}

export interface RunsFacts {
  /** Meeting id of the first run. */
  job: string
  isAlive: (pid: number) => boolean
  /** How long ago a run was seen first (ms). */
  ageOf: (meeting: string) => number
  /** COMMAND or a worker has exited with an error, and no rank is started again. */
  hasFailed?: boolean
}

/** The ranks that have begun the job's first run all log to another one than the supervisor opened. */
export function isDiverted(lines: readonly JobRun[], job: string): boolean {
  const first = lines.filter(({ base, nth, meeting }) => base === job && nth === 0 && meeting !== '')
  return first.length > 0 && first.every(({ meeting }) => meeting !== job)
}

/** The process has ended this run and then begun another, as the trials of a search do. */
function beginsAnother(lines: readonly JobRun[], pid: number, meeting: string): boolean {
  const last = lines.findLastIndex((one) => one.pid === pid && one.meeting === meeting)
  return lines[last]!.exit != null &&
    lines.slice(last + 1).some((one) => one.pid === pid && one.meeting !== '' && one.exit == null)
}

export function runsOf(lines: readonly JobRun[], facts: RunsFacts): RunOfJob[] {
  const begun = lines.filter(({ meeting, exit }) => meeting !== '' && exit == null)
  const hasEnded = (pid: number, meeting: string): boolean =>
    lines.some((one) => one.pid === pid && one.meeting === meeting && one.exit != null)
  const isGone = (pid: number, meeting: string): boolean => hasEnded(pid, meeting) || !facts.isAlive(pid)
  return [...new Set(begun.map(({ meeting }) => meeting))].map((meeting) => {
    const members = begun.filter((one) => one.meeting === meeting)
    const { base, nth } = members[0]!
    const pids = [...new Set(members.map(({ pid }) => pid))]
    const others = begun.filter((one) => one.base === base && one.meeting !== meeting)
    const isNewest = !others.some((one) => one.nth > nth)
    const isComing = others.some((one) =>
      one.nth < nth && !others.some(({ pid, nth: at }) => pid === one.pid && at > nth)
      && !pids.includes(one.pid) && facts.isAlive(one.pid))
    const ranks = new Set(members.map(({ rank }) => rank)).size
    const isWhole = nth > 0 || ranks >= members[0]!.world || facts.ageOf(meeting) >= JOIN_TIMEOUT_MS
    const hasMovedOn = base === facts.job && pids.every((pid) => beginsAnother(lines, pid, meeting))
    // A program with an experiment of its own is over with its process.
    const mayEnd = base !== facts.job || !isNewest || hasMovedOn
    // How a script of several runs exits says nothing about one that has finished before.
    const isSpared = facts.hasFailed === true && (nth > 0 || hasMovedOn) && pids.every((pid) =>
      lines.some((one) => one.pid === pid && one.meeting === meeting && one.exit === 0))
    const over = isSpared || (mayEnd && isWhole && !isComing && pids.every((pid) => isGone(pid, meeting)))
    return { meeting, pids, over }
  })
}
