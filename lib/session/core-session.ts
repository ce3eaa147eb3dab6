/**
 * Room session, its core: the states of the one open experiment and when it may close. Pure; time is an
 * argument.
 *
 * In: facts about members and supervisors. Out: the next state.
 * Invariants: `ended` is reached once and is final; nothing is admitted after `draining` began that was not
 * known before.
 * It does not talk to backends (session/index.ts) and does not decide how the run ended (core-status.ts).
 */
import { JOIN_TIMEOUT_MS } from '../base/limits.ts'
import { ACK_LINGER_MS, NODE_LOST_MS, RUN_LINGER_MS } from './limits.ts'
import { RankzeroError } from '../base/errors.ts'

export type SessionState = 'closed' | 'acquiring' | 'live' | 'draining' | 'ended' | 'refused'

/** refused: the key is another run's; the data stays local, so the run drains and ends as any other. */
const NEXT: Record<SessionState, readonly SessionState[]> = {
  closed: ['acquiring'],
  acquiring: ['live', 'refused', 'closed'],
  live: ['draining', 'refused', 'acquiring'],
  refused: ['draining', 'acquiring'],
  draining: ['ended', 'acquiring'],
  ended: ['acquiring'],
}

export function checkTransition(from: SessionState, to: SessionState): void {
  if (NEXT[from].includes(to)) return
  throw new RankzeroError(
    'INTERNAL',
    `invalid run state transition from ${from} to ${to}`,
    'report this bug and include the run directory',
  )
}

export interface DrainFacts {
  now: number
  /** When this aggregator opened the session. */
  openedAt: number
  worldSize: number
  joinedRanks: number
  firstJoinAt: number | null
  /** Last time that an instance joined or ended, or a record came. */
  lastChangeAt: number
  supervisors: number
  /** How many of them this job has, as far as they know. */
  supervisorsExpected: number
  /** When the last of them was gone and all of it admitted; -Infinity: none is. */
  supervisorsEndedAt: number
  /** Each supervisor has said how its COMMAND ended; one that was killed has not, and its ranks go on. */
  commandsOver: boolean
  /** The head's container stops soon, so missing nodes get only this long after `supervisorsEndedAt`. */
  patienceMs?: number
  /** A supervisor began this life of the run, and has not joined yet. */
  supervised: boolean
  /** Ranks may be on other nodes, which a supervisor of this one knows nothing about. */
  wide: boolean
  /** `sync` serves the run: who has not come by now has nobody to bring him. */
  closing?: boolean
  /** The run had ended before this aggregator opened it. */
  isReopened?: boolean
  /** Last time that an agent announced somebody; -Infinity: none has yet. */
  helloAt?: number
  /** No agent is connected, so none waits for an acknowledgement. */
  deserted?: boolean
  /** Since the last member joined, an exiting trainer has asked for the end once these ranks have ended. */
  endAfter?: 'all-ranks' | 'joined-ranks' | null
}

/**
 * The one supervisor has ended, and its agent has announced before whoever logged below it: on one node that
 * is all there will be. An aggregator that begins after that end is there for what an agent still has.
 */
const isAllThere = (facts: DrainFacts): boolean =>
  facts.supervisors === 1 && facts.supervisorsExpected === 1 && facts.commandsOver && !facts.wide
  && facts.closing !== true && facts.supervisorsEndedAt >= facts.openedAt

/** Every owner is gone. True when nothing more can come: whoever was still to come had his time. */
export function mayDrain(facts: DrainFacts): boolean {
  const { now } = facts
  const { helloAt = facts.openedAt } = facts
  const isAwaited = facts.endAfter === 'joined-ranks'
    || (facts.endAfter === 'all-ranks' && facts.joinedRanks >= facts.worldSize)
  // The agent that asks has sent everything; those of other nodes get the usual grace period.
  const isPrompt = isAwaited && !facts.supervised && facts.supervisors === 0
  if (isPrompt && (!facts.wide || now - facts.lastChangeAt >= RUN_LINGER_MS)) return true
  const lingerMs = !isAllThere(facts) ? RUN_LINGER_MS : facts.deserted === true ? 0 : ACK_LINGER_MS
  if (now - Math.max(facts.lastChangeAt, helloAt) < lingerMs) return false
  // The agent that brings what is left, or the next job, comes after us.
  const awaitsAgent = (facts.closing === true || facts.isReopened === true) && helloAt === -Infinity
  if (awaitsAgent && now - facts.openedAt < NODE_LOST_MS) return false
  const patience = facts.closing ? NODE_LOST_MS : JOIN_TIMEOUT_MS
  if (facts.supervised && facts.closing !== true) return now - facts.openedAt >= patience
  const waited = now - (facts.firstJoinAt ?? facts.openedAt)
  // On a busy machine, the agent that started this aggregator can take seconds to announce its first rank.
  if (facts.firstJoinAt === null && facts.closing !== true) return waited >= patience
  // Tasks of one job come one after the other; a short one may be done before the last has come.
  const orphans = !facts.commandsOver && facts.closing !== true
    && (facts.joinedRanks === 0 || facts.joinedRanks < facts.worldSize)
  const whole = !orphans && (!facts.wide || facts.joinedRanks >= facts.worldSize)
  if (facts.supervisors >= facts.supervisorsExpected && whole) return true
  const isStopping = facts.patienceMs !== undefined && now - facts.supervisorsEndedAt >= facts.patienceMs
  if (isStopping && facts.closing !== true) return true
  if (facts.supervisors > 0) return waited >= patience
  if (facts.firstJoinAt === null) return waited >= patience
  return facts.joinedRanks >= facts.worldSize || waited >= patience
}
