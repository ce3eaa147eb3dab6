/** Opens a supervisor's journals: one in its first run, and one in each run that its job begins or joins. */
import { messageOf } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { jobRunsPath } from '../journal/job-runs.ts'
import { peerMeeting } from '../rank/index.ts'
import { EventLog, type EventLogOptions } from './events.ts'
import { supervisorMark, type JobSetup } from './options.ts'
import type { JobContext } from './part.ts'
import { RunName } from './run-name.ts'
import { Runs, type RunsOptions } from './runs.ts'
import { Peers } from './selection/peers.ts'

export function openContext(setup: JobSetup, hooks: Pick<RunsOptions, 'onLook' | 'onWithdrawn'>): JobContext {
  const { options, run, among } = setup
  const log = openFirstLog(setup)
  const peers = log && openPeers(setup, log)
  const runs = new Runs({
    job: run.meeting,
    path: jobRunsPath(options.env, run.meeting),
    dir: options.dir,
    first: peers ?? log,
    launch: supervisorMark(),
    // This journal may arrive after those of the ranks have gone. Without the ID, it would start a new run.
    open: ({ meeting, runId, isLocal, isGuest }) =>
      openLog(setup, meeting, isLocal, { run: runId, ...(isGuest && { guest: true }) }),
    isResumed: among.isResumed,
    hasStages: among.hasStages,
    ...hooks,
  })
  return { ...setup, runs, peers, name: new RunName(setup, log) }
}

function openFirstLog(setup: JobSetup): EventLog | null {
  try {
    return openLog(setup, setup.run.meeting)
  } catch (error) {
    say(`cannot record the exit statuses of this run: ${messageOf(error)}`)
    return null
  }
}

function openPeers(setup: JobSetup, log: EventLog): Peers | null {
  const {
    options,
    place,
    among: { undeclared },
    run: { run, meeting },
  } = setup
  if (!undeclared || run === null) return null
  return new Peers({
    ...undeclared,
    place,
    log,
    run,
    path: jobRunsPath(options.env, meeting),
    mark: supervisorMark(),
    open: ({ run: head, laterRun }, rendezvous) =>
      openLog(setup, peerMeeting(meeting), rendezvous === null, {
        ...(laterRun === undefined ? { run: head } : { leadsTo: laterRun }),
        ...(rendezvous !== null && { guest: true, rendezvous }),
      }),
  })
}

/** @throws RankzeroError JOURNAL if no directory can hold a journal. */
function openLog(
  { options, run, among }: JobSetup,
  meeting: string,
  isLocal = false,
  overrides: Partial<EventLogOptions> = {},
): EventLog {
  const { dir, cli, nproc, overflowCap } = options
  // No other node would start the aggregator of a run that only this one knows.
  const env = isLocal ? { ...options.env, RANKZERO_HEAD: undefined } : options.env
  const guest = run.guest && !isLocal
  const alone = { sizes: { worldSize: 1, localWorldSize: 1 }, rendezvous: undefined }
  const { supervisors, sizes, again, rendezvous } = { ...among, ...(isLocal && alone) }
  const isFirst = meeting === run.meeting
  return new EventLog({
    jobRole: options.role ?? undefined,
    env,
    run: isFirst ? run.run : null,
    meeting,
    job: run.meeting,
    dir,
    cli,
    nproc,
    overflowCap,
    guest,
    head: guest ? run.head : null,
    launch: again ? null : supervisorMark(),
    sizes,
    rendezvous,
    // On nodes that have no rank in a later run, no supervisor knows of it.
    supervisors: isFirst ? supervisors : 1,
    ...overrides,
  })
}
