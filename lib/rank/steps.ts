/**
 * Places a launch of a Slurm step as if the whole job ran on one node. Pure.
 *
 * The nodes of a job may have seen different launches, so one of them merges all their logs and decides for
 * the others (cli/attach/step.ts).
 */
import { present } from '../base/assert.ts'
import type { RunClaim } from './claim.ts'
import { hasResumeOption } from './continuing.ts'
import { trialBase } from './job.ts'
import { place, retriableBases, type Decision, type JobEvent } from './placement.ts'
import { sha256 } from './sha256.ts'
import { stays } from './verdict.ts'

type ClaimEvent = Extract<JobEvent, RunClaim>

/** The job's log on one node. */
export interface NodeLog {
  events: readonly JobEvent[]
  /** The claims whose processes are gone. */
  exited: readonly string[]
  hasSupervisor: boolean
}

/** A decision as the other nodes find it. */
export interface StepRecord {
  key: string
  claim: ClaimEvent
  decision: Decision
}

export interface JobLogs {
  own: NodeLog
  others: readonly NodeLog[]
  records: readonly StepRecord[]
}

const claimsOf = ({ events }: NodeLog): ClaimEvent[] => events.filter((event) => 'home' in event)
const isOnOneNode = ({ nodes, master }: RunClaim): boolean => nodes === 1 || master.startsWith('127.')

/** The same for the first rank of a launch on each of its nodes. */
export function launchKey(own: NodeLog, mine: RunClaim): string {
  if (isOnOneNode(mine)) return mine.claim
  const nameOf = ({ step, world, program }: RunClaim): string => `${step} ${world} ${program.script}`
  const placements = place(own.events)
  const ordinal = claimsOf(own)
    .filter((one) => nameOf(one) === nameOf(mine) && placements.get(one.claim)?.launchId === one.claim)
    .findIndex(({ claim }) => claim === mine.claim)
  return sha256(`${nameOf(mine)} ${ordinal}`).slice(0, 32)
}

/**
 * `isStale`: another node may have yet to report something that would change the decision.
 * @param isHomeTaken Another launch is about to log to the first run.
 */
export function decideStep(
  logs: JobLogs,
  mine: ClaimEvent,
  isHomeTaken = false,
): { decision: Decision; isStale: boolean } {
  const { own, others, records } = logs
  const events = merged(logs)
  const remote = others.flatMap((log) => log.events)
  // An agent leaves as soon as its ranks have ended their runs, or is killed with them.
  const exited = new Set([
    ...[own, ...others].flatMap((log) => log.exited),
    ...remote.flatMap((event) => ('nth' in event && event.exit != null ? (event.claim ?? []) : [])),
  ])
  const presumedExited = outliving(events, own).filter((claim) => !exited.has(claim))
  const last = { ...mine, nodes: 1, exited: [...exited, ...presumedExited] }
  const placed = present(place([...events, last]).get(mine.claim), 'each claim is placed')
  const { base, verdict, followsTraining, labels } = placed
  // Only the supervisor keeps a later run open for a retry, and it knows only the runs of its own node.
  const isOpen = [own, ...others].some((log) => log.hasSupervisor && retriableBases(log.events).has(base))
  const hasEnded = base !== mine.home && (verdict === 'retry' || verdict === 'restart') && !isOpen
  const instead = hasEnded ? 'ended' : verdict === 'first' && isHomeTaken ? 'running' : null
  const decision: Decision = { base, verdict, followsTraining, labels, order: records.length }
  const mayBeRetry = !stays(verdict) && (Boolean(mine.resumes) || hasResumeOption(mine))
  return {
    decision: instead ? { ...decision, base: trialBase(mine.home, mine.claim), verdict: instead } : decision,
    isStale: presumedExited.length > 0 || mayBeRetry || verdict === 'first' || verdict === 'running',
  }
}

/** The claims of launches whose ranks on this node have all exited. */
function outliving(events: readonly JobEvent[], own: NodeLog): string[] {
  const [placements, exited] = [place(events), new Set(own.exited)]
  const isOver = new Map<string | undefined, boolean>()
  for (const { claim } of claimsOf(own)) {
    const launch = placements.get(claim)?.launchId
    isOver.set(launch, exited.has(claim) && isOver.get(launch) !== false)
  }
  return [...placements].flatMap(([claim, { launchId }]) => (isOver.get(launchId) === true ? claim : []))
}

/** The events of all nodes in the order of their decisions. Each claim keeps the run that it has got. */
function merged({ own, others, records }: JobLogs): JobEvent[] {
  const ordered = [own, ...others].flatMap(({ events }) => withOrder(events))
  const known = new Set(ordered.flatMap(([, event]) => ('home' in event ? event.claim : [])))
  const unreported = records
    .filter(({ claim }) => !known.has(claim.claim))
    .flatMap(({ claim, decision }) => withOrder([claim, { decided: claim.claim, decision }]))
  return [...ordered, ...unreported].sort(([a], [b]) => a - b).map(([, event]) => event)
}

function withOrder(events: readonly JobEvent[]): [order: number, JobEvent][] {
  const placements = place(events)
  const orders = new Map(
    events.flatMap((one) => ('decided' in one ? [[one.decided, one.decision?.order]] : [])),
  )
  const begun = new Set(events.flatMap((event) => ('nth' in event ? event.claim : [])))
  let order = -1
  return events.flatMap((event): [number, JobEvent][] => {
    if (!('home' in event)) return 'decided' in event ? [] : [[order, event]]
    const placed = present(placements.get(event.claim), 'each claim is placed')
    if (!begun.has(event.claim) && !orders.has(placed.launchId)) return []
    order = Math.max(order, orders.get(placed.launchId) ?? order)
    return [
      [order, { ...event, nodes: 1 }],
      [order, { decided: event.claim, decision: { ...placed, order } }],
    ]
  })
}
