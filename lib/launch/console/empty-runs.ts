/** Explains a run that reads `finished` although the job has logged nothing to it. */
import { hostName } from '../../base/platform.ts'
import { jsonAside } from '../../base/subprocess.ts'
import { say } from '../../base/terminal.ts'
import { statusPath } from '../../ledger/run-paths.ts'
import { unusedPath } from '../../lock/resume.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { emptyRunHint } from '../core-command.ts'
import type { JobContext, JobPart } from '../part.ts'
import type { LoadFailures } from './load-failures.ts'

export function emptyRuns(context: JobContext, failures: LoadFailures): JobPart {
  const { options, run, runs, peers } = context
  const isHead = (): boolean => !run.guest && peers?.isPeer !== true
  return {
    // The real tracker has the data then.
    commandExited: async (code) => {
      if (options.take.length === 0 || code !== 0 || !isHead()) return
      const reason = failures.whyNothingTaken(runs.hasLogger)
      if (reason === null || (await mayLogElsewhere(context))) return
      if (!runs.hasLogger && (await jsonAside(unusedPath(run.dir ?? ''))) !== null) return
      for (const name of options.take) {
        const check = `--take ${name.replace(/\+$/, '')}`
        say(`${check} recorded nothing: ${reason}`)
        runs.note({ type: 'check-off', check, reason })
      }
    },
    // The status of an ended run lists all its processes, also those of other nodes and of pools.
    runEnded: ({ isUnused, status }) => {
      if (isUnused || status?.state !== 'ended' || status.status !== 'finished') return
      if (status.members.length > 0 || options.take.length > 0 || options.launcher !== undefined) return
      if (!isHead() || runs.hasLogger || runs.isWithdrawn || runs.later.size > 0) return
      say(emptyRunHint(options.env))
    },
  }
}

/** Processes on other nodes, and members of a pool, leave no trace in the job's log. */
async function mayLogElsewhere({ run: { dir, secretFile }, runs }: JobContext): Promise<boolean> {
  if (dir === null || (runs.hasLogger && !secretFile)) return false
  const status = await jsonAside<RunStatus>(statusPath(dir))
  return status?.members.some(({ host, pool }) => host !== hostName() || pool) === true
}
