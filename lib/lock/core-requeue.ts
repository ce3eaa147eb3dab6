/**
 * Which earlier run of a requeued Slurm job a command continues. Pure.
 *
 * A batch script may start several runs, and may skip some of them or change their arguments when it runs
 * again. A second run is less harmful than two experiments in one, so doubtful cases match nothing.
 */
import { sha256 } from '../rank/sha256.ts'

const SCRIPT = /\.(py|[cm]?[jt]s|sh)$/

/** Digests of the script and its arguments, which may hold secrets. Launcher options are left out. */
export function signatureOf(command: readonly string[]): string[] {
  const script = command.findIndex((word, i) => SCRIPT.test(word) || command[i - 1] === '-m')
  return command.slice(Math.max(0, script)).map((word) => sha256(word).slice(0, 12))
}

export interface EarlierRun {
  /** Empty if the process exited before its command line was read. */
  signature: readonly string[]
  isFinished: boolean
}

/** The candidates, best first. `earlier`: all runs of the job, in the order in which they should be used. */
export function continuable<Run extends EarlierRun>(
  earlier: readonly Run[],
  signature: readonly string[],
): Run[] {
  const same = earlier.filter((run) => run.signature.join() === signature.join())
  if (same.length > 0) return same
  const isOnly = earlier.length === 1
  return earlier.filter(({ signature: before, isFinished }) => {
    if (before.length === 0) return isOnly
    if (before[0] !== signature[0]) return false
    return isSubsequence(before, signature) ? isOnly || !isFinished : isOnly && !isFinished
  })
}

function isSubsequence(part: readonly string[], whole: readonly string[]): boolean {
  let found = 0
  for (const word of whole) if (word === part[found]) found++
  return found === part.length
}
