/** A job that no rank has joined leaves the run that it was to resume as it was. */
import { join } from 'node:path'
import { DISK_ANSWER_MS } from '../../base/limits.ts'
import { ask, jsonAside } from '../../base/subprocess.ts'
import { say } from '../../base/terminal.ts'
import { consolePath, statusPath } from '../../ledger/run-paths.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { JobContext, JobPart } from '../part.ts'

export function unjoinedJobs({
  options,
  run: { run, dir, guest },
  runs,
  among: { earlier },
}: JobContext): JobPart {
  // The ranks of a job that only uses diagnosis never join, and all its launches belong together.
  if (earlier === undefined || earlier.processes === 0) return {}
  const role = options.role ?? DEFAULT_ROLE
  /** Processes on other nodes, and members of a pool, leave no trace in the job's log. */
  const hasOthers = async (runDir: string): Promise<boolean> => {
    const { members = [], omitted } = (await jsonAside<RunStatus>(statusPath(runDir))) ?? {}
    const listed = members.filter((one) => (one.role ?? DEFAULT_ROLE) === role)
    return listed.length + (omitted?.members[role] ?? 0) > earlier.processes
  }
  return {
    commandExited: async (code) => {
      if (runs.hasLogger) return
      runs.note({ type: 'withdrawn', unlessJoined: true })
      if (code === 0 || guest || run === null || dir === null) return
      if (!(await hasOthers(dir))) runs.beginForFailure(run)
    },
    afterEnd: async () => {
      const [other] = runs.later.values()
      if (!runs.isWithdrawn || dir === null || other?.run == null) return
      const [from, to] = [dir, join(options.dir, other.run)].map((one) => consolePath(one, role))
      const move = JSON.stringify({ from, to, kept: earlier.console })
      const answer = await ask([...options.cli, 'attach', `--move-console=${move}`], DISK_ANSWER_MS)
      if (answer?.stdout.trim() !== '{}') say(`this job's output could not be moved, and stays in ${from}`)
    },
  }
}
