/** Which recipe of docs/guide/slurm.md lets a job of this cluster save before it is stopped. */
import type { Finding } from '../../backend/index.ts'
import { answer } from './programs.ts'

export async function slurmFindings(env: NodeJS.ProcessEnv): Promise<Finding[]> {
  return env['SLURM_JOB_ID'] ? recipeFindings(await answer('scontrol', ['show', 'config'], env)) : []
}

/** @param config The output of `scontrol show config`. */
export function recipeFindings(config: string): Finding[] {
  const get = (name: string): string | undefined => new RegExp(`^${name} *= *(\\S.*)`, 'm').exec(config)?.[1]
  const [tracking, children] = [get('ProctrackType')?.trim(), get('SignalChildrenProcesses')?.trim()]
  if (tracking === undefined) return []
  if (tracking !== 'proctrack/cgroup' || /^(yes|true|1)$/i.test(children ?? '')) {
    const setting = tracking === 'proctrack/cgroup' ? 'SignalChildrenProcesses' : tracking
    const what = `with ${setting}, Slurm's TERM can reach the ranks, so they cannot save at a preemption`
    return [{ level: 'info', what, remedy: "use the Slurm guide's recipe with --signal=B:USR1@120" }]
  }
  const unless = children === undefined ? ', unless cgroup.conf sets SignalChildrenProcesses=yes' : ''
  const what = `with proctrack/cgroup, Slurm signals only the tasks${unless}`
  const remedy =
    `to save at a preemption, within ${get('KillWait')?.trim() ?? 'KillWait'}, use ` +
    '"srun rankzero run --stop-signal TERM"; the recipe with --signal=B: works too'
  return [{ level: 'info', what, remedy }]
}
