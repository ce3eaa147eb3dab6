/** The environment in which a supervisor starts COMMAND. */
import { installation } from '../base/installation.ts'
import { hostName } from '../base/platform.ts'
import { childEnv, pythonDir, takerDir } from './command.ts'
import { launcherOf, nprocHint, remoteHint } from './core-command.ts'
import { withOpenMpiCopies } from './open-mpi.ts'
import { supervisorMark, type SuperviseOptions } from './options.ts'
import type { JobContext } from './part.ts'

/** As in _logger/agent.py. */
const NO_API_KEY = 'withheld-by-rankzero'

/** Batch systems whose launchers carry the environment to all nodes of the job. */
const IN_ALLOCATION = ['SLURM_JOB_ID', 'PBS_JOBID', 'LSB_JOBID']

/** Comet scripts read this variable, although only the aggregator needs its value. */
const needsCometKey = ({ take, env }: SuperviseOptions): boolean =>
  take.includes('comet') && Boolean(env['COMET_API_KEY'])

/** What every process of the job gets, apart from a rank. */
export function jobEnv({ options, run: first, place, peers }: JobContext): NodeJS.ProcessEnv {
  const { env, cli, dir, passKeys, secrets, pythonPath, take, diagnosis } = options
  const { run, meeting, head, secretFile } = first
  const child = childEnv(env, {
    run,
    meeting,
    head,
    secretFile,
    dir,
    cli,
    supervisor: supervisorMark(),
    passKeys,
    secrets,
    python: pythonPath ? pythonDir() : null,
    taker: take.length > 0 || (pythonPath && diagnosis) ? takerDir() : null,
  })
  if ((options.attach?.resume ?? 'never') !== 'never') child['RANKZERO_RESUMES'] = meeting
  child['RANKZERO_UNDECLARED'] = peers === null ? undefined : env['SLURM_STEP_ID'] || 'none'
  child['RANKZERO_RUN_NAME'] = options.sessionArgs.find((arg) => arg.startsWith('--name='))?.slice(7)
  child['RANKZERO_RUN_KEY'] = options.givenKey ?? undefined
  child['RANKZERO_STEPS'] = place.env['RANKZERO_STEPS']
  if (needsCometKey(options)) child['COMET_API_KEY'] ??= NO_API_KEY
  return child
}

/** For a COMMAND that runs once, and so may be Open MPI. @param child The result of `jobEnv`. */
export const launcherEnv = ({ options, peers }: JobContext, child: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  withOpenMpiCopies(child, options.secrets, {
    ...(peers !== null && !child['RANKZERO_HEAD'] && { RANKZERO_HEAD: hostName() }),
    ...(needsCometKey(options) && { COMET_API_KEY: NO_API_KEY }),
  })

/** Warnings for a COMMAND whose ranks may not get this environment, or may ignore their ranks in it. */
export function environmentHints({ command, nproc, env, take }: SuperviseOptions): string[] {
  const inAllocation = IN_ALLOCATION.some((name) => env[name] !== undefined)
  const needsPath = take.length > 0 && installation().by !== 'pip'
  const remote = remoteHint(launcherOf(command), inAllocation, env, needsPath)
  return [remote, nprocHint(command, nproc, env)].flatMap((line) => line || [])
}
