/**
 * Whether an exiting trainer, whose records are delivered, still has to wait for the end of its run. Pure.
 *
 * A container stops with its command and takes agent and aggregator along, so the last rank of a node waits
 * for the final status. Earlier ranks do not: a launcher, or a rank that trains on, may be waiting for them.
 */
import { EXIT_FAILED_GRACE_MS } from './limits.ts'

/** What keeps a run open: ranks of this job that are running or have not joined, or only other jobs. */
export type OpenRanks = 'running' | 'missing' | 'other-jobs'

export interface ExitFacts {
  /** How long the trainer has been waiting. */
  waitedMs: number
  exitTimeoutMs: number
  /** It exits with an error or by a signal. */
  hasFailed: boolean
  /** Live processes of the run on this node. 'dependent': ranks that it started, or that stop with it. */
  localRanks: 'none' | 'dependent' | 'independent'
  isAggregatorLocal: boolean
  openRanks: OpenRanks | null
  /**
   * Whether missing ranks can still join. 'alive': processes of the job on this node may yet call init().
   * 'gone': the launcher has none left. 'remote': they are in other pods or on other nodes. 'unknown': no
   * launcher started them, so they may run one after another.
   */
  missingRanks: () => 'alive' | 'gone' | 'remote' | 'unknown'
}

/** 'abandon-missing': wait, and ask the aggregator to end the run without the ranks that never joined. */
export type ExitAction = 'release' | 'wait' | 'abandon-missing'

export function exitAction(facts: ExitFacts): ExitAction {
  const { waitedMs, localRanks, openRanks } = facts
  const waitForLive = facts.hasFailed && waitedMs >= EXIT_FAILED_GRACE_MS ? 'release' : 'wait'
  if (localRanks !== 'none') return localRanks === 'dependent' ? waitForLive : 'release'
  // Ranks on other nodes need the aggregator, which may stop with this trainer's container.
  if (openRanks === 'running') return facts.isAggregatorLocal ? waitForLive : 'release'
  // They start their own aggregator if this one stops.
  if (openRanks === 'other-jobs') return 'release'
  if (openRanks === null) return 'wait'
  // The other half of the timeout is for the backends.
  const isOverdue = waitedMs >= facts.exitTimeoutMs / 2
  switch (facts.missingRanks()) {
    case 'gone': return 'abandon-missing'
    case 'remote': return isOverdue ? 'abandon-missing' : 'wait'
    case 'alive': return isOverdue ? 'release' : waitForLive
    default: return 'release'
  }
}
