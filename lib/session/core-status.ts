/**
 * How a run ended, from what its members and its supervisors said. Pure.
 *
 * In: the members with their departures, the supervisors' events. Out: the final status and the failures in
 * time order.
 * Invariants: a failure that a later attempt of the same rank made good stays listed as recovered; workers
 * that we stopped ourselves are no failures.
 */
import { greatest } from '../base/extremes.ts'
import { CULPRIT_WAIT_MS, FAILURES_TOGETHER_MS } from './limits.ts'
import { blameOf, type Blame } from '../record/blame.ts'
import type { Failure, StopStatus } from '../record/run-status.ts'
import { Ends, isFailure, isLoss, type EndFacts, type MemberEnd } from './core-ends.ts'

export type FinalStatus = 'finished' | 'failed' | 'killed' | 'preempted' | 'partial' | 'lost'

export interface Verdict {
  status: FinalStatus
  failed: Failure[]
  /** What ended it from outside, though all may have gone well after that. */
  stopped: StopStatus | null
}

export function finalStatus(facts: EndFacts): Verdict {
  const ends = new Ends(facts)
  const failed = failures(ends).map(({ failure }) => failure)
  const stopped = stopOf(ends)
  const status = withEvidence(ends, failed, statusOf(ends, failed, stopped))
  const isStop = (status === 'finished' || status === 'failed') && wasInterrupted(ends, failed)
  return { status: isStop ? 'killed' : status, failed, stopped }
}

/** A framework has handled SIGTERM, and nothing else failed. Its ranks get SIGINT if their parent dies. */
function wasInterrupted({ last, now }: Ends, failed: readonly Failure[]): boolean {
  const exits = now.flatMap(({ event }) => event.type === 'command-exit' && isFailure(event) ? [event] : [])
  return last.some(({ endRecord }) => endRecord?.interrupted === true)
    && [...failed.filter(({ recovered }) => !recovered), ...exits]
      .every((one) => blameOf(one) === 'stopped' || blameOf(one) === 'peer')
}

/** For a session whose workers' exits were not all seen, or whose launcher has given its own exit status. */
function withEvidence(ends: Ends, failed: readonly Failure[], status: FinalStatus): FinalStatus {
  const exits = ends.now.flatMap(({ event }) =>
    event.type === 'command-exit' && event.reported ? [event] : [])
  if (exits.some(isFailure)) return 'failed'
  if (exits.length === 0 || (status !== 'finished' && status !== 'partial')) return status
  // Each node begins the last attempt at its own time, and its successes before that prove nothing.
  const starts = new Map(ends.facts.seen.flatMap(({ host, at, event }) =>
    event.type === 'started' ? [[host, at]] : []))
  const begun = greatest([...starts.values()])
  const well = ends.last.filter((one) =>
    ends.well(one) && (one.startedAt ?? 0) >= (starts.get(one.host) ?? begun))
  const wasRestarted = failed.some(({ at, recovered }) => recovered && at >= begun)
  const isFinal = ({ rank, at }: { rank: number; at: number }): boolean =>
    at >= begun && !well.some((one) => (one.startedAt ?? 0) > at && (one.rank === rank || wasRestarted))
  if (ends.facts.isPool !== true && ends.facts.crashes?.some(isFinal)) return 'failed'
  return well.length === 0 && exits.some(({ exit }) => exit === null) ? 'lost' : status
}

/** In the order of `Verdict.failed`. */
export const failedMembers = (ends: Ends): MemberEnd[] => failures(ends).flatMap(({ member }) => member ?? [])

function statusOf(ends: Ends, all: readonly Failure[], stopped: StopStatus | null): FinalStatus {
  const { last, now } = ends
  // What went with its node is listed; whether the run failed is for the others to say.
  const failed = all.filter(({ cause }) => cause !== 'node-lost')
  // A command that failed before any rank could log is a failed run; after a restart it would have exited
  // with 0.
  const badly = now.some(({ event }) => event.type === 'command-exit' && isFailure(event))
  const ended = now.some(({ event }) => event.type === 'command-exit')
  const well = last.filter((member) => ends.well(member)).length
  const whole = well === last.length && ends.isWhole && (ended || last.length > 0)
  const isBad = failed.some((failure) => !failure.recovered)
  // A launcher that stops the tasks of a failed one signals their supervisors too.
  const failedFirst = failed.some((one) =>
    !one.recovered && one.at < (stopped?.at ?? Infinity) && !isToldToGo(one) && one.at >= ends.attemptAt)
  if (stopped?.by !== undefined && !failedFirst) return 'preempted'
  // Ctrl-C may end the training early and leave the rest of the script to do.
  if (whole && !isBad && !badly) return 'finished'
  if ((stopped !== null && !failedFirst) || allToldToGo(ends)) return 'killed'
  if (failed.some((failure) => !failure.recovered)) return 'failed'
  if (badly && (failed.length === 0 || last.some(({ elastic }) => elastic !== undefined))) return 'failed'
  if (well === 0 && !ended) return 'lost'
  return whole ? 'finished' : 'partial'
}

/** The first signal from outside; what the batch system says of it may come with a later one. */
function stopOf({ now }: Ends): StopStatus | null {
  const signals = now.flatMap(({ host, at, event }) =>
    event.type === 'signal' ? [{ host, at, signal: event.signal, by: event.by }] : [])
  const first = signals.sort((a, b) => a.at - b.at)[0]
  if (first === undefined) return null
  const { host, at, signal } = first
  const by = signals.find((one) => one.by !== undefined)?.by
  return { signal, host, at, ...by === undefined ? {} : { by } }
}

/** The signal that it left by may have been seen later at its supervisor, on a busy machine. */
const isToldToGo = ({ signal, error }: Pick<Failure, 'signal' | 'error'>): boolean =>
  isTellingSignal(signal) || error?.type === 'KeyboardInterrupt'

const isTellingSignal = (signal: string | null): boolean =>
  signal !== null && ['SIGTERM', 'SIGINT', 'SIGHUP'].includes(signal)

/** Somebody stopped the whole job past its supervisor, as scancel does: each rank left by such a signal. */
function allToldToGo(ends: Ends): boolean {
  // A rank that has not joined the newest attempt tells nothing about it.
  const current = ends.last.map((member) => ends.left(member))
    .filter((left) => left === null || left.at >= ends.attemptAt)
  return ends.last.length >= Math.max(1, ends.facts.worldSize) && current.length > 0
    && current.every((left) => isTellingSignal(left?.signal ?? null))
}

interface Placed {
  failure: Failure
  /** The best that is known of the moment, in a clock of its node. */
  moment: number
  member?: MemberEnd
}

/** In time order; a worker that died before it could log is known from its supervisor alone. */
function failures(ends: Ends): Placed[] {
  const list: Placed[] = []
  for (const member of ends.facts.members) {
    if (member.state === 'conflict') continue
    const left = ends.left(member)
    if (left === null || left.stopped || !isLoss(left, ends.vanished(member, left))) continue
    const { rank, host, pid, lastStep, lastTime } = member
    const { exit, signal, cause, error, log, at, exact } = left
    list.push({ moment: exact ? at : lastTime ?? at, member, failure: {
      rank, host, pid, exit, signal, cause, ...(error === undefined ? {} : { error }),
      ...(log === undefined ? {} : { log }), lastStep, at, recovered: ends.recovered(member),
      ...member.archived && { summarized: true }, ...ends.sharesPid(member) && { attempt: member.attempt },
    } })
  }
  for (const { host, at, event } of ends.strays()) {
    const { rank, pid, exit, signal, stopped } = event
    if (stopped || !isFailure(event)) continue
    const recovered = ends.commandsWell && ends.now.every((later) => later.at >= at)
    list.push({ moment: at, failure: {
      rank, host, pid, exit, signal, cause: 'parent', lastStep: null, at, recovered,
    } })
  }
  return inOrder(list)
}

const BLAME_ORDER: readonly Blame[] = ['own', 'unclear', 'peer', 'stopped']

/**
 * Deaths are seen in rounds, and a launcher stops the others of a failed rank within a second. Among those
 * that were seen together, causes come before consequences, then the last sign of life decides.
 */
function inOrder(list: Placed[]): Placed[] {
  list.sort((a, b) => a.failure.at - b.failure.at)
  const groups: Placed[][] = []
  for (const one of list) {
    const group = groups.at(-1)
    const before = group?.at(-1)?.failure.at ?? -Infinity
    if (one.failure.at - before <= FAILURES_TOGETHER_MS || explains(one, group ?? [])) group!.push(one)
    else groups.push([one])
  }
  const told = ({ failure }: Placed): number => BLAME_ORDER.indexOf(blameOf(failure))
  return groups.flatMap((group) => group.sort((a, b) =>
    told(a) - told(b) || a.moment - b.moment || a.failure.at - b.failure.at
    || a.failure.rank - b.failure.rank))
}

/** Whether a process that fails late is what a group of ranks with broken collectives had lost. */
function explains({ failure, member }: Placed, group: readonly Placed[]): boolean {
  const startedAt = member?.startedAt ?? Infinity
  const first = group[0]?.failure
  if (first === undefined || startedAt > first.at || failure.at - first.at > CULPRIT_WAIT_MS) return false
  // By then, a SIGKILL is the launcher's.
  if (blameOf(failure) !== 'own' || (failure.signal !== null && failure.error === undefined)) return false
  return blameOf(first) === 'peer' && group.every((one) => blameOf(one.failure) !== 'own')
}
