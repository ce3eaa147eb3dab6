/** Restores the variables that `rankzero run` passes through Open MPI as copies (launch/open-mpi.ts). */
import { bootId } from '../../journal/index.ts'

export const isCopy = (name: string): boolean =>
  name.startsWith('OMPI_RANKZERO_') || name === 'OMPI_COMET_API_KEY'

/** Changes `env`. The copies are removed, so that a variable that is withheld from a child stays unset. */
export function restoreOpenMpiCopies(env: NodeJS.ProcessEnv): void {
  if (env['OMPI_COMM_WORLD_RANK'] === undefined) return
  const mark = env['RANKZERO_SUPERVISOR']
  // On the supervisor's host, a missing variable was unset on purpose. Another job's copies do not apply.
  const isInherited =
    mark !== undefined && (mark !== env['OMPI_RANKZERO_SUPERVISOR'] || mark.endsWith(`:${bootId()}`))
  for (const name of Object.keys(env).filter(isCopy)) {
    if (!isInherited) env[name.slice('OMPI_'.length)] ??= env[name]
    delete env[name]
  }
}
