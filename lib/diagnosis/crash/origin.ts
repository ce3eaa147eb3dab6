/** Which of the failed processes of one attempt failed first, and not because of another. Pure. */
import { DEATH_LAG_MS } from './limits.ts'
import type { Suspect } from './suspects.ts'

export interface Attempt {
  /** Without those that ended after the job was stopped from outside. */
  suspects: readonly Suspect[]
  worldSize: number
  /** Some rank exited with 0, which breaks its connections too. */
  hasCleanExit: boolean
  /** The run has ended as `failed`. */
  hasFailed: boolean
}

export interface Origin {
  /** The first one comes first. Empty: the origin is unknown. */
  culprits: Suspect[]
  /** The failure that the finding describes. */
  first: Suspect
}

/** Null if nothing has crashed. */
export function originOf(attempt: Attempt): Origin | null {
  const all = attempt.suspects.toSorted((a, b) => a.at - b.at || a.failure.rank - b.failure.rank)
  const suspects = all.filter(({ blame }) => blame !== 'stopped')
  if (!attempt.hasFailed && !suspects.some(({ isCertain }) => isCertain)) return null
  if (suspects.length === 0) return null
  if (attempt.worldSize === 1) return { culprits: [suspects[0]!], first: suspects[0]! }

  const own = suspects.filter(({ blame }) => blame === 'own')
  const kills = own.filter((one) => isKill(one) && !isLaunchersKill(one, all))
  const first = firstOwn(own, kills, all)
  if (first !== undefined) return { culprits: [first, ...own.filter((one) => isAlike(one, first))], first }
  if (wasStoppedFirst(all)) return null
  const candidates = [...kills, ...suspects.filter(({ blame }) => blame === 'unclear')]
  const only = kills.length === 1 ? kills[0] : soleCandidate(candidates, attempt)
  if (only !== undefined) return { culprits: [only], first: only }
  const isLost = ({ failure }: Suspect): boolean => failure.cause === 'node-lost'
  if (candidates.length > 0 && candidates.every(isLost))
    return { culprits: candidates, first: candidates[0]! }
  return { culprits: [], first: kills[0] ?? suspects.find(({ isCertain }) => isCertain) ?? suspects[0]! }
}

/** Launchers send SIGKILL too, so it takes more to blame a rank for it. */
const isKill = ({ failure, traceback }: Suspect): boolean =>
  failure.signal === 'SIGKILL' && traceback === undefined

/** It came well after the first failure, or after a SIGTERM on its node. */
const isLaunchersKill = (kill: Suspect, all: readonly Suspect[]): boolean =>
  kill.at > all[0]!.at + DEATH_LAG_MS ||
  all.some(
    ({ blame, failure, diedAt }) =>
      blame === 'stopped' &&
      failure.host === kill.failure.host &&
      (diedAt ?? Infinity) < (kill.diedAt ?? kill.at),
  )

/** The first exception, exit status or fatal signal, unless a SIGKILL came before it. */
function firstOwn(own: Suspect[], kills: Suspect[], all: Suspect[]): Suspect | undefined {
  const lastPeerAt = all.findLast(({ blame }) => blame === 'peer')?.at ?? -Infinity
  const others = own.filter((one) => !isKill(one))
  // A death by a signal happened before it was seen; an exception carries its own time.
  const moment = (one: Suspect): number =>
    one.at - (one.failure.signal !== null && one.traceback === undefined ? DEATH_LAG_MS : 0)
  const credible = others.filter((one) => one.isCertain || one.at <= lastPeerAt)
  const first =
    credible.sort((a, b) => moment(a) - moment(b))[0] ??
    (kills.length === 0 ? others.find(({ diedAt }) => diedAt !== null) : undefined)
  if (first === undefined) return undefined
  const isBefore = (kill: Suspect): boolean =>
    kill.at < moment(first) || (kill.at <= moment(first) + DEATH_LAG_MS && diedFirst(kill, all))
  if (kills.some(isBefore)) return undefined
  // A rank that was told to stop may fail in any way while it cleans up.
  const isLate = all.some((one) => one.blame === 'stopped' && one.at < moment(first) - DEATH_LAG_MS)
  return isLate ? undefined : first
}

/** No launcher can have killed it in response to another death. Nodes report at different times. */
function diedFirst(kill: Suspect, all: readonly Suspect[]): boolean {
  const lag = ({ failure }: Suspect): number => (failure.host === kill.failure.host ? 0 : DEATH_LAG_MS)
  return all.every((one) => one === kill || (kill.diedAt ?? kill.at) + lag(one) < (one.diedAt ?? Infinity))
}

/** The others lost their connections to a rank that was stopped from outside. */
function wasStoppedFirst(all: readonly Suspect[]): boolean {
  const stopped = all.filter(({ blame }) => blame === 'stopped')
  if (stopped.length === 0) return false
  const rest = all.filter(({ blame }) => blame !== 'stopped')
  // A rank with no known status was probably stopped too.
  if (rest.every(({ isCertain }) => !isCertain)) return true
  if (stopped[0]!.traceback !== undefined && stopped[0]!.at < rest[0]!.at && !rest.some(isKill)) return true
  const deaths = (some: Suspect[]): number =>
    some.reduce((min, one) => Math.min(min, one.diedAt ?? min), Infinity)
  // A launcher's SIGTERM follows a signal, or a death of unknown cause, too closely to tell their order.
  if (rest.some((one) => one.blame === 'unclear' || isKill(one) || one.failure.signal === 'SIGABRT'))
    return stopped[0]!.at < rest[0]!.at - DEATH_LAG_MS
  return stopped[0]!.at < rest[0]!.at || deaths(stopped) <= deaths(rest)
}

/** A network error or an unknown status is the origin only if every other rank is accounted for. */
function soleCandidate(candidates: Suspect[], attempt: Attempt): Suspect | undefined {
  const { suspects, worldSize, hasCleanExit } = attempt
  const isComplete = !hasCleanExit && suspects.length >= worldSize
  return candidates.length === 1 && isComplete ? candidates[0] : undefined
}

/** The same exception from the same line. Numbers in its message, such as the rank, may differ. */
function isAlike(one: Suspect, first: Suspect): boolean {
  if (one === first || (first.failure.error ?? first.frame) === undefined) return false
  const key = ({ failure: { error }, frame }: Suspect): string =>
    [error?.type, error?.message.replace(/0x[\da-f]+|\d+/g, '0'), frame?.file, frame?.line].join('\n')
  return key(one) === key(first)
}
