/** What a batch system says of a job that it stops. Pure. */

/**
 * Out of Slurm's `scontrol show job`, while the job has its SIGTERM and is not gone yet; undefined: somebody
 * cancelled it. `restarts`: of the life that asks, since a requeue counts the next one at once.
 */
export function whyStopped(text: string, restarts: number): string | undefined {
  const field = (name: string): string => new RegExp(`(?:^|\\s)${name}=(\\S+)`).exec(text)?.[1] ?? ''
  const state = field('JobState')
  if (state === 'TIMEOUT' || field('Reason') === 'TimeLimit') return 'time limit'
  if (state === 'PREEMPTED' || /^\d{4}-/.test(field('PreemptTime'))) return 'preemption'
  return Number(field('Restarts')) > restarts ? 'requeue' : undefined
}
