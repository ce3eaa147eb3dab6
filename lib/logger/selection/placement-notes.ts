/** What a launch prints about the run that it got. */
import type { Placement } from '../../rank/index.ts'

type Texts = Partial<Record<Placement['verdict'], string>>

const NEW_RUN_REASONS: Texts = {
  several: 'the job has had several runs, and it may repeat or skip any of them',
  running: 'another launch of this job is still running',
  ended: 'the run that it retries has ended, since it had no rank on the node of rankzero run',
  name: "it has another project, name or key than the job's first run",
  config: "its config is not known to equal that of the job's first run",
  script: "it runs another script than the job's first run",
  arguments: "it has other arguments than the job's first run",
  repeat: 'it repeats a command that is not known to have failed',
  failed: 'it repeats a failed command without asking to resume',
}
const SHARING = "To share a run, pass the same key with resume: 'allow' to init() in each program."
const ADVICE: Texts = {
  repeat: 'To share a run, pass --key KEY --resume allow to rankzero run.',
  failed:
    'To continue the failed run instead, pass --key KEY --resume allow to rankzero run, ' +
    "or a key with resume: 'allow' to init().",
}
const WARNINGS: Texts = {
  follows:
    'another process with this rank already logged to this run, so values at the same step ' +
    'overwrite each other. For separate runs, give each process a name: init({ name }).',
  nodes:
    "this launch stays in the job's first run, and overwrites values at the same step, because its " +
    'nodes cannot agree on a new run. Put rankzero run in front of each launcher, instead of the script.',
}

export function placementNote(verdict: Placement['verdict'], role: string | undefined): string | undefined {
  if (verdict === 'running' && role !== undefined) {
    return (
      `another live process is rank 0 of role '${role}', so this one logs to a separate run. ` +
      "To merge them, pass rank: 'auto', or a rank and worldSize."
    )
  }
  const reason = NEW_RUN_REASONS[verdict]
  return reason === undefined
    ? WARNINGS[verdict]
    : `this launch starts a new run, because ${reason}. ${ADVICE[verdict] ?? SHARING}`
}
