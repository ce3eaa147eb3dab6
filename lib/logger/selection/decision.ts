/** Waits for the decision that all nodes of a launch share (step.ts and find-head.ts in cli/attach). */
import { monotonicMs, sleepSync } from '../../base/clock.ts'
import { askSync, parseJson } from '../../base/subprocess.ts'
import {
  addToJobLog,
  nodesScope,
  readJobLog,
  type JobLine,
  type LoggedClaim,
  type NodeLine,
} from '../../journal/job-runs.ts'
import type { Env, JobEvent, RunClaim } from '../../rank/index.ts'
import { JOB_LOG_POLL_MS, STEP_WAIT_MS } from '../limits.ts'

export const UNDECIDED =
  'the nodes of this step cannot agree on its run, because the runs directory is not known to be shared or ' +
  'did not respond. It may overwrite an earlier step. Put rankzero run in front of each srun.'

export const UNANSWERED =
  'this node did not log in an earlier launch, and rank 0 has not named the run of this one. Its values ' +
  'may go to an earlier run. Put rankzero run in front of each launcher.'

/** Whether the head may know more launches: it has had one alone, or this rank has run without `init()`. */
export function hasMissedLaunch(path: string, mine: LoggedClaim, events: readonly JobLine[]): boolean {
  if (!mine.root || mine.root === mine.home || mine.role || mine.under) return false
  const known = new Set(events.flatMap((one) => ('home' in one ? one.pid : [])))
  const lines = readJobLog<NodeLine>(path, nodesScope(mine.launch))
  return lines.some((one) => ('run' in one ? one.laterRun : one.rank === mine.rank && !known.has(one.pid)))
}

/**
 * A first step on all nodes has nothing to agree on, unless another step has reached this node before it.
 * Later claims do not count, because the ranks of a node wait for their first one to ask.
 */
export function needsDecision(
  env: Env,
  { step }: RunClaim,
  launchId: string,
  events: readonly JobEvent[],
): boolean {
  if (step !== '0' || env.SLURM_STEP_NUM_NODES !== env.SLURM_JOB_NUM_NODES) return Boolean(step)
  for (const claim of events.filter((event) => 'home' in event)) {
    if (claim.claim === launchId) break
    if (claim.step && claim.step !== step) return true
  }
  return false
}

/** The first rank on each node asks. Returns false to that rank if there is no answer. */
export function awaitDecision(
  env: Env,
  path: string,
  { claim, launch, step }: LoggedClaim,
  launchId: string,
): boolean {
  const [dir = '', until] = [step ? env.RANKZERO_STEPS : '', monotonicMs() + STEP_WAIT_MS]
  const isFirst = claim === launchId
  if (step && !dir.startsWith('/')) return !isFirst
  if (isFirst) {
    const request = `--step=${JSON.stringify([path, launch, dir, claim])}`
    const cli = parseJson<string[]>(env.RANKZERO_CLI ?? '') ?? ['rankzero']
    askSync(['env', 'NODE_OPTIONS=', ...cli, 'attach', request], STEP_WAIT_MS)
  }
  for (; ; sleepSync(JOB_LOG_POLL_MS)) {
    if (readJobLog(path, launch).some((event) => 'decided' in event && event.decided === launchId))
      return true
    if (isFirst || monotonicMs() >= until) break
  }
  // The first line counts, so a late answer cannot divide the ranks of this node.
  addToJobLog(path, { launch, decided: launchId, decision: null })
  return false
}
