/**
 * Room agent: one process per node and job, between the journals of its ranks and the runs' aggregators.
 *
 * In: journals and spools of one job; acknowledgements. Out: batches, ENDs, spool files, trimmed and
 * deleted journals.
 * Invariants: one agent per node and run, by a kernel lock; every record is sent until it is acknowledged
 * or on disk; journals of other jobs are not touched; it outlives any trainer and dies without loss at
 * any instant.
 * It decides nothing about points: what is a duplicate, a row or an end state is the aggregator's.
 * What happens when the head's node is gone is in docs/reference/failover.md.
 *
 * job: arrivals → a shift for each run: feed (journal, spool) → drain → uplink (core-uplink: go-back-N) →
 * transport; deaths tells who is gone.
 */
import { Storer } from '../artifact/storer.ts'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { hostName } from '../base/platform.ts'
import { elect } from '../lock/index.ts'
import { COMMAND_OVER } from '../daemon/spawn.ts'
import { Heads } from './failover/heads.ts'
import { agentLockName, JobAgent } from './job.ts'
import type { AgentOptions } from './shift.ts'

export type { AgentOptions } from './shift.ts'
export { drainIntervalMs, heartbeatMs } from './core-pace.ts'

/** For the command line: this host, and heads started through `cli`. */
export function agentOptions(
  o: Omit<AgentOptions, 'node' | 'startHead' | 'storer'> & { cli: readonly string[] | null },
): AgentOptions {
  const { meeting: job, run, env, cli } = o
  const heads = cli === null ? null : new Heads(cli, env)
  return {
    ...o,
    node: hostName(),
    storer: cli === null ? null : new Storer(cli, env),
    startHead({ meeting, dir, wide, run: taken, adopt, apart, supervised, begunAt, worker }) {
      if (heads === null) throw new Error('cannot find the rankzero command (RANKZERO_CLI, PATH)')
      const isFirst = meeting === job
      const resumed = (isFirst ? run : null) ?? taken
      heads.start(meeting, [
        '--meeting', meeting, '--dir', dir, '--begun-at', `${begunAt}`, '--asked-at', `${wallMs()}`,
        ...resumed === null ? [] : ['--resume', resumed],
        ...wide ? ['--wide'] : [], ...adopt ? ['--adopt'] : [], ...apart ? ['--apart'] : [],
        ...isFirst ? [] : ['--job', job],
        ...env['SLURM_JOB_ID'] && worker !== undefined ? ['--signature-of', `${worker}`] : [],
        // One that goes on has seen its supervisor.
        ...supervised && !isFirst && resumed === null ? ['--supervised'] : [],
      ])
    },
  }
}

/** Exit status of the process: 0; a loser of the election leaves at once. */
export async function runAgent(options: AgentOptions): Promise<number> {
  let job: JobAgent | null = null
  let told = false
  const ignore = (): void => {}
  const term = (): void => {
    told = true
    job?.term()
  }
  // These reach a whole process group or terminal; the agent has to outlive what they are meant for.
  const deaf = ['SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGPIPE'] as const
  for (const signal of deaf) process.on(signal, ignore)
  const commandOver = (): void => job?.commandOver()
  process.on('SIGTERM', term).on(COMMAND_OVER, commandOver)
  try {
    for (let again = true; again;) {
      const office = elect(options.lockDir, agentLockName(options.meeting, options.node))
      if (office === null) return 0
      job = new JobAgent(options, monotonicMs)
      try {
        const worked = job.work()
        if (told) job.term()
        await worked
      } finally {
        office.release()
      }
      // A logger that opened its journal just now saw an agent at work and started none.
      again = job.somethingNew()
    }
    return 0
  } finally {
    for (const signal of deaf) process.off(signal, ignore)
    process.off('SIGTERM', term).off(COMMAND_OVER, commandOver)
  }
}
