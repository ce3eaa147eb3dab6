/** Creates the parts of a supervisor, and passes its events to all of them. */
import { pollEvery } from '../base/clock.ts'
import { ask, jsonAside } from '../base/subprocess.ts'
import { END_LOOK_MS } from '../delivery/limits.ts'
import { statusPath } from '../ledger/run-paths.ts'
import type { RunStatus } from '../record/run-status.ts'
import { Uploads } from './backlog/uploads.ts'
import { emptyRuns } from './console/empty-runs.ts'
import { FindingPrinter } from './console/findings.ts'
import { LoadFailures } from './console/load-failures.ts'
import { reportAgent, watchDaemons } from './daemons.ts'
import { isEarlierEnd, report } from './finish.ts'
import { WATCH_INTERVAL_MS } from './limits.ts'
import { supervisorMark } from './options.ts'
import type { EndedRun, JobContext, JobPart } from './part.ts'
import { reportReplay } from './replay.ts'
import { watchKey } from './selection/reused-key.ts'
import { unjoinedJobs } from './selection/unjoined.ts'

export class Parts {
  /** Its progress also extends the waits for the runs. */
  readonly uploads: Uploads
  /** Stops restarting the agent and the aggregator. */
  readonly unwatch: () => void
  readonly #all: JobPart[]
  readonly #stopPolling: () => void

  constructor(context: JobContext) {
    const { options, run, place, among, runs, name } = context
    const printer = new FindingPrinter(options.env)
    const failures = new LoadFailures(supervisorMark())
    const noteFailures = (isLast: boolean): void => {
      for (const event of failures.take(isLast)) runs.note(event)
    }
    const ifOpen = (act: () => Promise<void> | void): JobPart => ({
      runEnded: ({ isFirst, status }) => (isFirst && status?.state !== 'ended' ? act() : undefined),
    })
    this.uploads = new Uploads(() => printer.shm, run.meeting)
    this.unwatch = watchdog(context)
    this.#all = [
      findings(context, printer),
      this.uploads,
      ifOpen(() => reportAgent(place, run.meeting, runs.beat())),
      unjoinedJobs(context),
      watchKey(options, run, among.isResumed === true) ?? {},
      reports(context),
      // It reads the load failures before the next part removes them.
      emptyRuns(context, failures),
      { poll: () => noteFailures(false), commandExited: () => noteFailures(true) },
      ifOpen(() => reportReplay(place.lockDirs, run.meeting)),
      { afterEnd: () => removeSteps(place.env['RANKZERO_STEPS']) },
      name,
      { close: this.unwatch },
      runs,
    ]
    this.#stopPolling = pollEvery(
      () => WATCH_INTERVAL_MS,
      () => {
        for (const part of this.#all) part.poll?.()
      },
    )
  }

  async commandExited(code: number): Promise<void> {
    for (const part of this.#all) await part.commandExited?.(code)
  }

  async runEnded(run: EndedRun): Promise<void> {
    for (const part of this.#all) await part.runEnded?.(run)
  }

  async afterEnd(until: number): Promise<void> {
    for (const part of this.#all) await part.afterEnd?.(until)
  }

  close(): void {
    this.#stopPolling()
    for (const part of this.#all) part.close?.()
  }
}

function reports({ runs }: JobContext): JobPart {
  /** A script can end a run and resume it. Its last end is reported. */
  const isResumedLater = ({ run, meeting }: EndedRun): boolean =>
    ([...runs.later.values()].findLast((later) => later.run === run)?.meeting ?? meeting) !== meeting
  return {
    runEnded: (one) => {
      if (!one.isUnused && !(one.isFirst && runs.isWithdrawn) && !isResumedLater(one)) report(one)
    },
  }
}

function findings({ run, runs, name }: JobContext, printer: FindingPrinter): JobPart {
  return {
    poll: () => {
      // Of the supervisors of a job, only the head's prints, so that it knows at exit what is left.
      if (run.guest && !name.isApart) return
      runs.name()
      printer.look(run.meeting, name.id)
      for (const later of runs.later.values()) printer.look(later.meeting, later.run)
    },
    runEnded: ({ meeting, run: id, status, isFirst }) => {
      if (!(isFirst && runs.isWithdrawn)) printer.finish(meeting, status, id)
    },
  }
}

function watchdog({ place, run, runs, name }: JobContext): () => void {
  return watchDaemons({
    place,
    run: run.run,
    meeting: run.meeting,
    aggregatorPid: run.guest || run.joined ? null : (run.pid ?? 0),
    beat: () => runs.beat(),
    goesOn: () => runs.later.size > 0,
    ended: async () => {
      const dir = await name.dir()
      const status = dir === null ? null : await jsonAside<RunStatus>(statusPath(dir))
      return status?.state === 'ended' && !(run.joined && isEarlierEnd(status))
    },
  })
}

/** @param dir Where the Slurm steps of a script have agreed on their runs, if it is a path. */
async function removeSteps(dir: string | undefined): Promise<void> {
  if (dir?.startsWith('/')) await ask(['rm', '-rf', '--', dir], END_LOOK_MS)
}
