/** `rankzero run` with RANKZERO_MODE=disabled: COMMAND runs, and no run, journal or daemon exists. */
import { constants } from 'node:os'
import { freePort, pythonDir, pythonPath, takerDir, workerEnv } from './command.ts'
import { outcomeOf, statusOf } from './core-outcome.ts'
import type { SuperviseOptions } from './options.ts'
import { withOpenMpiCopies } from './open-mpi.ts'
import { whyNotRunnable } from './runnable.ts'
import { listen, type Heard } from './signals/signals.ts'
import { Workers } from './workers.ts'

/** The script still imports the client, and a tracker that is taken over must not reach its server. */
export function disabledEnv(options: SuperviseOptions): NodeJS.ProcessEnv {
  const { env, take, key, pythonPath: hasClient } = options
  const ours = { taker: take.length > 0 ? takerDir() : null, python: hasClient ? pythonDir() : null }
  const own = { RANKZERO_DIAGNOSIS: '0', ...(key !== null && { RANKZERO_KEY: key }) }
  return { ...env, ...own, PYTHONPATH: pythonPath(env['PYTHONPATH'], ours) }
}

/** Returns the exit status of COMMAND. */
export async function runDisabled(options: SuperviseOptions): Promise<number> {
  const { command, nproc, onFailure } = options
  const missing = whyNotRunnable(command, options.env)
  if (missing !== null) throw missing
  const remote = { RANKZERO_STARTUP: options.take.length > 0 ? (takerDir() ?? undefined) : undefined }
  const env = withOpenMpiCopies(disabledEnv(options), options.secrets, remote)
  const port = nproc === null ? 0 : await freePort()
  const heard = ({ signal, passOn, again, isRepeat }: Heard): void => {
    if (passOn && !isRepeat) workers.terminate()
    if (!passOn && signal === 'SIGTERM') workers.noteGroupTerm()
    if (again) workers.killLater()
  }
  const unlisten = listen(
    options.forwardSignals,
    env,
    heard,
    (signal) => workers.forward(signal),
    options.stopSignal,
  )
  const workers = new Workers({
    command,
    nproc,
    onFailure,
    console: null,
    onExit: () => {},
    envOf: (rank) => (rank < 0 ? env : workerEnv(env, rank, nproc ?? 1, port)),
  })
  try {
    return statusOf(outcomeOf(await workers.done), constants.signals)
  } finally {
    unlisten()
  }
}
