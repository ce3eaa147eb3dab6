/** Tells a launcher's `restart()` of one training from the start of another. Pure. */
import type { Member } from '../model.ts'

type Open = Record<string, unknown>

/** They repeat the same command, so a difference is only a timestamp or the like. */
const RESTARTING = new Set(['torchelastic', 'slurm', 'slurm-pmi2', 'pals'])

const jobOf = (member: Member): string => member.unpack().origin.job ?? member.unpack().origin.meeting

const labelOf = ({ name, config }: Open): string => JSON.stringify([name, config])

/** Whether a restarted process has another name or config than the one that had its rank in this job. */
export function isOtherTraining(member: Member, open: Open): boolean {
  if (open['restarted'] !== true || RESTARTING.has(String(open['source'])) || member.isChild) return false
  const lives = member.rank?.lives ?? []
  const previous = lives.slice(0, lives.indexOf(member)).findLast(({ isChild }) => !isChild)
  const before = previous && jobOf(previous) === jobOf(member) ? previous.unpack().open : null
  return before !== null && labelOf(before) !== labelOf(open)
}
